// Package label reads the sharing labels that other programs write: TLP 1.0 and 2.0 in their spellings, the marking
// definitions of STIX, and the distribution of MISP. All formats and imports use it, so that they agree.
//
// The strictest label counts. A marking that cannot be resolved counts as amber+strict, so its data stays at the site.
package label

import (
	"iter"
	"maps"
	"strings"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// stixPrefix begins the ID of each marking definition.
const stixPrefix = "marking-definition--"

// stixIDs contains the marking definitions of TLP 2.0.
var stixIDs = map[federation.TLP]string{
	federation.TLPClear:       stixPrefix + "94868c89-83c2-464b-929b-a1a8aa3c8487",
	federation.TLPGreen:       stixPrefix + "bab4a63c-aed9-4cf5-a766-dfca5abac2bb",
	federation.TLPAmber:       stixPrefix + "55d920b0-5e8b-4f79-9ee9-91f868d9b421",
	federation.TLPAmberStrict: stixPrefix + "939a9414-2ddd-4d32-a0cd-375ea402b003",
	federation.TLPRed:         stixPrefix + "e828b379-4e03-4974-9ac4-e53a884c97c1",
}

// standard contains the markings that need no definition.
var standard = func() Markings {
	m := Markings{
		// TLP 1.0, as STIX 2.1 defines it
		stixPrefix + "613f2e26-407d-48c7-9eca-b8e91df99dc9": federation.TLPClear,
		stixPrefix + "34098fce-860f-48ae-8e50-ebd3cc5e41da": federation.TLPGreen,
		stixPrefix + "f88d31f6-486f-44da-b317-01333bde0b82": federation.TLPAmber,
		stixPrefix + "5e57c739-391a-4eb3-b6be-7d15ca92d5ed": federation.TLPRed,
		stixPrefix + "826578e1-40ad-459f-bc73-ede076f81f37": federation.TLPAmberStrict, // of OpenCTI
		"tlp:ex:chr": "", // the tag of MISP for the Chatham House Rule, which does not limit the receivers
	}
	for t, id := range stixIDs {
		m[id] = t
	}
	return m
}()

// STIXID returns the ID of the marking definition for a label.
func STIXID(t federation.TLP) string { return stixIDs[t] }

// separators removes the characters with which programs join the words of a label.
var separators = strings.NewReplacer(":", "", "_", "", "-", "", "+", "", " ", "", ".", "", "=", "", `"`, "", "/", "")

// parse returns the label in a text such as "TLP:WHITE", "tlp_red" or "amber-strict".
func parse(text string) (t federation.TLP, ok bool) {
	switch word := strings.TrimPrefix(separators.Replace(strings.ToLower(text)), "tlp"); word {
	case "white":
		return federation.TLPClear, true
	case "amberstrict":
		return federation.TLPAmberStrict, true
	default:
		return federation.TLP(word), federation.TLP(word).Valid()
	}
}

// isMarking reports whether a tag claims to be a label.
func isMarking(tag string) bool {
	tag = strings.ToLower(tag)
	_, isLabel := parse(tag)
	return strings.HasPrefix(tag, stixPrefix) || strings.HasPrefix(tag, "tlp:") || strings.HasPrefix(tag, "tlp") && isLabel
}

// Markings maps markings in lower case to their labels. A marking with an empty label, such as a copyright statement,
// restricts nothing.
type Markings map[string]federation.TLP

// ParseMarkings reads the values of the flag --marking, each of which has the form MARKING=LABEL.
func ParseMarkings(wrong *fault.Fields, flags []string) Markings {
	m := Markings{}
	for _, text := range flags {
		at := strings.LastIndex(text, "=")
		t, ok := parse(text[at+1:])
		if at < 1 || !ok && t != "none" {
			wrong.Add("marking", text, "MARKING=LABEL with one of the labels "+federation.TLPForm+", or none")
			continue
		}
		if !ok {
			t = ""
		}
		m[strings.ToLower(strings.TrimSpace(text[:at]))] = t
	}
	return m
}

// Clone returns a copy to which definitions can be added.
func (m Markings) Clone() Markings {
	clone := Markings{}
	maps.Copy(clone, m)
	return clone
}

// Definition is a marking definition of STIX.
type Definition struct {
	ID   string
	Type string // its definition_type
	// Texts are its name, and the values of its fields tlp and tlp_2_0.
	Texts []string
	// JSON is the whole definition. A label that forbids sharing counts anywhere in it, such as in a statement.
	JSON []byte
}

// maxDefinitions limits the memory for the definitions of one source. Further ones stay unresolved.
const maxDefinitions = 10_000

// Define adds a definition, unless the marking is known already. A definition of TLP with an unknown level stays
// unresolved.
func (m Markings) Define(d Definition) {
	id := strings.ToLower(d.ID)
	if _, isKnown := m.resolve(id); isKnown || len(m) >= maxDefinitions || len(id) > 2*len(stixIDs[federation.TLPRed]) {
		return
	}
	isTLP := strings.EqualFold(d.Type, "tlp")
	found := InText(string(d.JSON))
	for _, text := range d.Texts {
		isTLP = isTLP || isMarking(text)
		if t, ok := parse(text); ok {
			found = Strictest(found, t)
		}
	}
	if found != "" || !isTLP {
		m[id] = found
	}
}

func (m Markings) resolve(marking string) (t federation.TLP, ok bool) {
	marking = strings.ToLower(marking)
	if t, ok = m[marking]; ok {
		return t, true
	}
	if t, ok = standard[marking]; ok {
		return t, true
	}
	return parse(marking)
}

// Strictest returns the stricter of two labels. Both may be empty.
func Strictest(a, b federation.TLP) federation.TLP {
	if a == "" || b != "" && b.Stricter(a) {
		return b
	}
	return a
}

// Found collects the labels of one record or value. The zero value has found none.
type Found struct {
	TLP        federation.TLP // the strictest label, or empty
	Unresolved string         // the first marking that could not be resolved, or empty
}

// AddValue adds the content of a field that is meant for labels. It may be empty.
func (f *Found) AddValue(text string, m Markings) {
	if text = strings.TrimSpace(text); text == "" {
		return
	}
	t, ok := m.resolve(text)
	if !ok {
		if t = federation.TLPAmberStrict; f.Unresolved == "" {
			f.Unresolved = text
		}
	}
	f.TLP = Strictest(f.TLP, t)
}

// AddTag adds a tag that may be a label, or tags with spaces between them. It ignores other tags.
func (f *Found) AddTag(text string, m Markings) {
	if text = strings.TrimSpace(text); isMarking(text) {
		f.AddValue(text, m)
	} else if _, level, ok := strings.Cut(strings.ToLower(text), " tlp:"); ok {
		f.AddValue("tlp:"+level, m) // with further words it is unresolved, because they can be part of the label
	} else if lower := strings.ToLower(text); strings.Contains(lower, "tlp") || strings.Contains(lower, "-protocol") {
		// such as ["apt tlp_red"], or iep:traffic-light-protocol="RED" of MISP
		f.TLP = Strictest(f.TLP, InText(strings.ReplaceAll(text, ".", ":")))
	}
}

// Split returns the labels or tags in a text that lists several of them.
func Split(list string) iter.Seq[string] {
	return strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' || r == ';' || r == '|' })
}

// AddDistribution adds the distribution of an event, object or attribute of MISP. 0 is "your organisation only",
// which its CSV export writes in words.
func (f *Found) AddDistribution(text string) {
	if text == "0" || strings.EqualFold(text, "your organisation only") {
		f.TLP = Strictest(f.TLP, federation.TLPAmberStrict)
	}
}

// Warning returns the text that tells the user of a command about a marking that could not be resolved.
func Warning(marking string) string {
	return "the marking " + marking + " is unknown and counts as amber+strict, so its data stays at this site. " +
		"To give it a label, use --marking '" + marking + "=LABEL'"
}
