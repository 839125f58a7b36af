package label

import (
	"bytes"
	"regexp"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Field says what the name of a field or column tells about its values. Higher values are more certain.
type Field int

// The kinds of fields.
const (
	Other Field = iota // it contains no labels
	Tags               // it contains tags, some of which may be labels, such as "tlp:red"
	Hint               // its name mentions TLP, so a value such as "red" is a label; other values mean nothing
	Level              // each value is a label
)

// FieldOf returns the kind of a field. Letter case and separators in its name do not matter. The name can also be a
// path such as "Tag.0.name", because some exports join the names of nested fields.
func FieldOf[T string | []byte](name T) (kind Field) {
	start := 0
	for i := range len(name) {
		if name[i] == '.' {
			kind, start = max(kind, min(fieldOf(name[start:i]), Hint)), i+1
		}
	}
	return max(kind, fieldOf(name[start:]))
}

// fieldOf is [FieldOf] for a name without dots. It does not allocate, because it runs for each field of each record.
func fieldOf[T string | []byte](name T) Field {
	var buffer [64]byte
	letters, lastWord, previous, hasTLP := buffer[:0], 0, byte(0), false
	for i := max(0, len(name)-len(buffer)); i < len(name); i++ {
		c := name[i]
		if lower := c | 0x20; 'a' <= lower && lower <= 'z' {
			if p := previous | 0x20; p < 'a' || p > 'z' || c != lower && previous == p {
				lastWord = len(letters)
			}
			letters = append(letters, lower)
			hasTLP = hasTLP || string(letters[lastWord:]) == "tlp"
		}
		previous = c
	}
	switch string(letters) {
	case "tlp", "tlplevel", "tlplabel", "tlpmarking", "trafficlightprotocol", "trafficlightprotocollevel",
		"objectmarkingrefs", "markingref":
		return Level
	case "maxtlp", "tlpversion": // a limit of a Cortex analyzer, and a field of ECS
		return Other
	case "tagname", "tagnames", "markingdefinition", "markingdefinitions":
		return Tags
	}
	if hasTLP || bytes.HasSuffix(letters, []byte("tlp")) && !bytes.HasSuffix(letters, []byte("otlp")) { // OpenTelemetry
		return Hint
	}
	switch string(letters[lastWord:]) {
	case "tag", "tags", "label", "labels", "marking", "markings", "classification":
		return Tags
	}
	return Other
}

// Add adds a value of a field of the given kind.
func (f *Found) Add(kind Field, text string, m Markings) {
	switch kind {
	case Level:
		f.AddValue(text, m)
	case Hint, Tags:
		for tag := range Split(text) {
			f.AddTag(tag, m)
			if kind == Hint {
				f.addHint(tag)
			}
		}
	case Other:
	}
}

// AddField adds the text of a field whose format has no types. Only the standard markings are known.
func (f *Found) AddField(name, text string) {
	if kind := FieldOf(name); kind == Level {
		f.AddNumber(strings.TrimSpace(text), nil)
	} else {
		f.Add(kind, text, nil)
	}
}

// StricterValue returns the value that counts if a field has two: other if it contains a stricter label than usual, and
// usual otherwise. Two unknown markings cannot be compared, so they are joined to one that stays unresolved.
func StricterValue(name, other, usual string) string {
	if other == "" || other == usual {
		return usual
	}
	var a, b Found
	a.AddField(name, other)
	b.AddField(name, usual)
	switch {
	case a.Unresolved != "" && b.Unresolved != "":
		return other + "," + usual
	case a.TLP != "" && a.TLP.Stricter(b.TLP.OrDefault()):
		return other
	}
	return usual
}

// addHint adds a text if it is a label that forbids sharing.
func (f *Found) addHint(text string) {
	t, ok := parse(text)
	if !ok {
		t, ok = numbers[strings.TrimSpace(text)]
	}
	if ok && !t.Shareable() {
		f.TLP = Strictest(f.TLP, t)
	}
}

// numbers contains the labels of TheHive 5. In older versions and in Cortex, 3 is red; both labels forbid sharing.
var numbers = map[string]federation.TLP{
	"0": federation.TLPClear, "1": federation.TLPGreen, "2": federation.TLPAmber, "3": federation.TLPAmberStrict,
	"4": federation.TLPRed,
}

// AddNumber adds a label that is written as a number. Unless m defines the number, it means the same as in TheHive.
func (f *Found) AddNumber(number string, m Markings) {
	if _, isDefined := m[number]; !isDefined && numbers[number] != "" {
		number = string(numbers[number])
	}
	f.AddValue(number, m)
}

// strict matches a label that forbids sharing in a longer text.
var strict = regexp.MustCompile(`(?i)\b(?:tlp|traffic-light-protocol)[ :_="'-]*(red|amber[ +_-]*strict)\b`)

// InText returns the strictest label that forbids sharing in a text such as a title, or an empty label.
func InText(text string) (t federation.TLP) {
	for _, match := range strict.FindAllStringSubmatch(text, -1) {
		found, _ := parse(match[1]) // the pattern matches only labels
		t = Strictest(t, found)
	}
	return t
}

// IsStrict reports whether the whole text is a label that forbids sharing, with the prefix TLP.
func IsStrict(text string) bool { return text != "" && strict.FindString(text) == text }
