// Package valuelist divides a pasted text into the values of a search. [federation.ReadValue] reads and refangs each
// of them.
//
// An import of indicators omits doubtful values, because a firewall may block them. A search must miss none, so this
// package returns every value, including assets, and also all text that it has not used.
package valuelist

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Max is the highest number of different values in a list.
const Max = 100

// List is the content of a pasted text.
type List struct {
	Values     []federation.SearchTerm // without duplicates, in the order of the text
	Duplicates int
	Invalid    []Invalid
	Ignored    []string // headings and notes, without duplicates

	lines int // that are not blank
	seen  map[string]bool
}

// Invalid is an entry that nearly is a value.
type Invalid struct {
	Line    int
	Text    string
	Allowed string
}

// IsSingle reports whether the text is no list, so that all of it is the value to search for.
func (l List) IsSingle() bool {
	return l.lines < 2 && (len(l.Values) == 0 || len(l.Values)+l.Duplicates+len(l.Invalid) < 2)
}

// Validate returns an error if the list has no value or too many.
func (l List) Validate() error {
	switch n := len(l.Values); {
	case n == 0:
		return fault.New(fault.Invalid, "the list has no valid value: use IOCs, networks, techniques or assets")
	case n > Max:
		return fault.New(fault.Invalid, "the list has %d different values: use at most %d, and begin the next list with %s",
			n, Max, l.Values[Max].Value)
	}
	return nil
}

var (
	bullet     = regexp.MustCompile(`^(?:(?:[-*+•·▪◦–>]+|\d{1,3}[.)])\s+|[•·▪◦]\s*|-+\b)+`)
	spacedSign = regexp.MustCompile(`(?i) ?([\[({]) ?(\.|dot|@|at) ?([\])}]) ?`)
	lineEnd    = regexp.MustCompile(`\r\n?|[\n\v\x{2028}]`)
	quoted     = regexp.MustCompile(`^["“][^"“”]+["”],?$`)
	cellEnd    = regexp.MustCompile(`\t|[,;|]\s|["'”][,;]|[,;]["“]`)
	caption    = regexp.MustCompile(`^[\w-]+[:=]`)
	// assetName matches words such as ws-1, dc01 and fw.corp, and MAC addresses.
	assetName = regexp.MustCompile(`^\pL[\pL\d]*([-_.][\pL\d]+|\d\d)[\w.-]*$|^(\w\w:){5}\w\w$`)
	hashName  = regexp.MustCompile(`(?i)^sha-?\d+$`)
)

// Bullet returns the bullet or number with which a line begins, or an empty text.
func Bullet(line string) string { return bullet.FindString(line) }

// JoinSigns removes the spaces around defanged signs, as in "evil [.] example".
func JoinSigns(text string) string { return spacedSign.ReplaceAllString(text, "$1$2$3") }

// Read returns the values in a text.
func Read(text string) List {
	l := List{seen: map[string]bool{}}
	lines := lineEnd.Split(text, -1)
	withColumns := 0
	for _, line := range lines {
		if line = strings.Trim(strings.TrimSpace(line), ",;"); line != "" {
			l.lines++
		}
		if strings.ContainsAny(line, ",;") {
			withColumns++
		}
	}
	isCSV := withColumns > 1 && 2*withColumns > l.lines
	for i, line := range lines {
		line = strings.TrimSpace(line)
		l.addLine(i+1, readLine(line[len(Bullet(line)):], isCSV))
	}
	slices.Sort(l.Ignored)
	l.Ignored = slices.Compact(l.Ignored)
	return l
}

func (l *List) addLine(number int, entries []entry) {
	var ignored []string
	for _, e := range entries {
		switch key := strings.ToLower(e.value); {
		case e.err != nil:
			wrong := fault.Of(e.err).Fields[0]
			l.Invalid = append(l.Invalid, Invalid{number, wrong.Value, wrong.Allowed})
		case e.isText:
			ignored = append(ignored, e.text)
		case l.seen[key]:
			l.Duplicates++
		default:
			l.seen[key], l.Values = true, append(l.Values, federation.IndicatorTerm(e.kind, e.value))
		}
	}
	if len(ignored) > 0 {
		l.Ignored = append(l.Ignored, strings.Join(ignored, " "))
	}
}

// entry is a part of a line.
type entry struct {
	text, kind, value string
	err               error
	isText            bool // only its line can show that it is the name of an asset
}

func readEntry(text string) entry {
	e := entry{text: text}
	e.kind, e.value, e.err = federation.ReadValue("", text)
	isDefanged := strings.Contains(text, "[.]") && assetName.MatchString(e.value)
	e.isText = e.kind == federation.Asset && !isDefanged
	return e
}

func (e entry) is(types ...federation.IOCType) bool {
	return slices.Contains(types, federation.IOCType(e.kind))
}

func (e entry) isValue() bool { return e.err == nil && !e.isText }

func (e entry) isProse() bool {
	return e.isText && (!assetName.MatchString(e.value) || hashName.MatchString(e.value))
}

// readLine returns the entries of a line. Words that are no IOCs count as assets if they are alone in the line, or if
// all of them look like names of hosts. Otherwise, the other sites would get the sentences of a report.
func readLine(line string, isCSV bool) (all []entry) {
	if whole := readEntry(line); quoted.MatchString(line) || whole.is(federation.UserAgent) {
		whole.isText = false
		return []entry{whole}
	}
	for _, cell := range cellEnd.Split(line, -1) {
		all = append(all, readCell(strings.Trim(cell, " |"), isCSV)...)
	}
	isHeading := strings.HasPrefix(line, "#") || strings.HasSuffix(strings.TrimRight(line, "*"), ":")
	if !isHeading && (len(all) == 1 || !slices.ContainsFunc(all, entry.isProse)) {
		for i := range all {
			all[i].isText = false
		}
	}
	return all
}

// readCell returns the entries of a cell. Spaces separate them, except in a path or a registry key.
func readCell(cell string, isCSV bool) (all []entry) {
	for word := range strings.FieldsSeq(strings.ReplaceAll(JoinSigns(cell), "](h", "] (h")) {
		for _, part := range splitWord(word, isCSV) {
			if strings.ContainsFunc(part, unicode.IsLetter) || strings.ContainsFunc(part, unicode.IsDigit) {
				all = append(all, readWord(part))
			}
		}
	}
	if len(all) == 0 || !all[0].is(federation.FilePath, federation.RegistryKey) ||
		!strings.ContainsAny(all[0].text, `\/`) || isCSV && strings.ContainsAny(cell, ",;") {
		return all
	}
	beginsValue := func(e entry) bool {
		return e.isValue() && (!e.is(federation.FilePath) || e.value[0] == '/' || strings.Contains(e.value, `:\`))
	}
	if whole := readEntry(cell); whole.isValue() && !slices.ContainsFunc(all[1:], beginsValue) {
		return []entry{whole}
	}
	return all
}

// splitWord divides a text at commas, semicolons and bars. Outside CSV, these belong to a URL unless a value follows.
func splitWord(word string, isCSV bool) (parts []string) {
	for word != "" {
		end := len(word)
		if i := strings.IndexAny(word[1:], ",;|"); i >= 0 {
			end = i + 1
		}
		part, last := strings.TrimLeft(word[:end], ",;|"), len(parts)-1
		if !isCSV && last >= 0 && readWord(parts[last]).is(federation.URL) && readEntry(part).isText {
			parts[last] += word[:end]
		} else {
			parts = append(parts, part)
		}
		word = word[end:]
	}
	return parts
}

// readWord reads a word without the punctuation of its sentence, and without a caption such as "ip=".
func readWord(word string) entry {
	text := strings.TrimSuffix(strings.TrimPrefix(strings.TrimRight(word, ".!"), "**"), "**")
	if !strings.HasSuffix(text, "::") {
		text = strings.TrimSuffix(text, ":")
	}
	for _, pair := range []string{"()", "[]"} {
		left, right := pair[:1], pair[1:]
		switch open := strings.Count(text, left) - strings.Count(text, right); {
		case open > 0:
			text = strings.TrimPrefix(text, left)
		case open < 0:
			text = strings.TrimSuffix(text, right)
		case strings.HasPrefix(text, left) && strings.HasSuffix(text, right):
			text = text[1 : len(text)-1]
		}
	}
	e := readEntry(text)
	if name := caption.FindString(text); e.isText && name != "" {
		if rest := readEntry(text[len(name):]); rest.isValue() {
			return rest
		}
	}
	return e
}
