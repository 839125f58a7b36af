package feed

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/timetext"
	"github.com/auroramesh/auroramesh/internal/rules/label"
	"github.com/auroramesh/auroramesh/shared/stix"
)

// stixID matches the ID of a STIX object in JSON.
var stixID = regexp.MustCompile(`"id"\s*:\s*"[a-z0-9-]+--`)

// object is an indicator or a marking definition.
type object struct {
	stix.Object
	Labels   []string `json:"labels"`
	Types    []string `json:"indicator_types"`
	Granular []struct {
		Marking string `json:"marking_ref"`
	} `json:"granular_markings"`
	DefinitionType string `json:"definition_type"`
	// Definition and Extensions have another form in other types of objects.
	Definition json.RawMessage `json:"definition"`
	Extensions json.RawMessage `json:"extensions"`

	data   json.RawMessage // the whole object
	bundle label.Found     // the labels of the bundle around it
}

// definition returns the marking that the object defines.
func (o object) definition() label.Definition {
	var level struct {
		TLP string `json:"tlp"`
	}
	var extensions map[string]struct {
		TLP string `json:"tlp_2_0"`
	}
	// A field that is missing or has another form contains no level.
	_, _ = json.Unmarshal(o.Definition, &level), json.Unmarshal(o.Extensions, &extensions)
	d := label.Definition{ID: o.ID, Type: o.DefinitionType, Texts: []string{o.Name, level.TLP}, JSON: o.data}
	for _, e := range extensions {
		d.Texts = append(d.Texts, e.TLP)
	}
	return d
}

// labels returns the labels of an indicator.
func (o object) labels(m label.Markings) label.Found {
	found := o.bundle
	for _, ref := range o.Markings {
		found.AddValue(ref, m)
	}
	for _, part := range o.Granular {
		found.AddValue(part.Marking, m)
	}
	for _, tag := range o.Labels {
		found.AddTag(tag, m)
	}
	return restrict(found, o.data, m)
}

// readSTIX reads the indicators among STIX objects. The last version of an object counts. bundle is the document
// that contains them in its field objects, or nil.
func (s Source) readSTIX(all []json.RawMessage, bundle []byte) (List, error) {
	var list List
	markings := s.knownMarkings().Clone()
	last := map[string]object{}
	var order []string
	for _, data := range all {
		var head struct{ Type, ID string }
		if err := decode(data, s.Name(), &head); err != nil {
			return List{}, err
		}
		if strings.HasPrefix(head.ID, "indicator--") { // a misspelt type must not withdraw its values unnoticed
			head.Type = "indicator"
		}
		o := object{data: data}
		switch strings.ToLower(strings.TrimSpace(head.Type)) {
		case "marking-definition":
			if json.Unmarshal(data, &o) == nil { // otherwise the marking stays unresolved
				markings.Define(o.definition())
			}
		case "indicator":
			if json.Unmarshal(data, &o) != nil {
				if err := decode(withRepairedTimes(data), s.Name()+": "+head.ID, &o); err != nil {
					return List{}, err
				}
			}
			known, ok := last[o.ID]
			if !ok {
				order = append(order, o.ID)
			}
			if !ok || o.Modified.After(known.Modified) || o.Revoked && o.Modified.Equal(known.Modified) {
				last[o.ID] = o
			}
		case "ipv4-addr", "ipv6-addr", "domain-name", "url", "file", "email-addr":
			list.omit(head.ID, "observed objects, which are no indicators")
		}
	}
	outer := restrict(label.Found{}, bundle, markings, "objects")
	for _, id := range order {
		o := last[id]
		o.bundle = outer
		list.addIndicator(s, o, markings)
	}
	return list, nil
}

// withRepairedTimes returns an indicator with its times in RFC 3339. All times of STIX are in UTC.
func withRepairedTimes(data []byte) []byte {
	var fields map[string]json.RawMessage
	if json.Unmarshal(data, &fields) != nil {
		return data
	}
	for _, name := range []string{"created", "modified", "valid_from", "valid_until"} {
		if at, ok := timetext.ParseAsUTC(strings.Trim(string(fields[name]), `"`)); ok {
			fields[name] = []byte(`"` + at.Format(time.RFC3339Nano) + `"`)
		}
	}
	repaired, err := json.Marshal(fields)
	if err != nil { // the fields were decoded from JSON
		return data
	}
	return repaired
}

// clockTolerance is the time by which the clock of a publisher may be ahead.
const clockTolerance = 5 * time.Minute

func (l *List) addIndicator(s Source, o object, markings label.Markings) {
	switch {
	case o.Revoked:
		l.skipEnded(o.ID, "revoked indicators")
	case o.ValidUntil != nil && !o.ValidUntil.After(s.Now):
		l.skipEnded(o.ID, endedValues)
	case !s.Now.IsZero() && o.ValidFrom.After(s.Now.Add(clockTolerance)):
		l.skipEnded(o.ID, "indicators that are not valid yet")
	case slices.Contains(o.Types, "benign") || slices.Contains(o.Labels, "benign"): // STIX 2.0 uses labels
		l.skipEnded(o.ID, "indicators of the type benign")
	case o.PatternType != "" && o.PatternType != "stix":
		l.reject(o.ID, o.Pattern, "a pattern in another language than STIX")
	default:
		l.addPattern(s, o, markings)
	}
}

func (l *List) addPattern(s Source, o object, markings label.Markings) {
	terms, ok := stix.ParsePattern(o.Pattern)
	if !ok {
		l.reject(o.ID, o.Pattern, "a pattern that is more than a list of values")
		return
	}
	e := entry{where: o.ID, changed: cmp.Or(o.Modified, o.Created, o.ValidFrom)}
	e.Reason, e.TLP = shorten(o.Reason()), l.labelOf(o.labels(markings))
	if o.ValidUntil != nil {
		e.Until = *o.ValidUntil
	}
	for _, t := range terms {
		if t.Type == "" {
			l.reject(o.ID, t.Value, unknownType)
		} else {
			l.addCell(s, e, string(t.Type), t.Value)
		}
	}
}
