package feed

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/stix"
	"github.com/auroramesh/auroramesh/internal/kit/timetext"
	"github.com/auroramesh/auroramesh/internal/sharing/label"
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

	data json.RawMessage // the whole object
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

// whyEnded returns why an indicator is not valid at a time, or an empty string if it is valid.
func (o object) whyEnded(now time.Time) string {
	switch {
	case o.Revoked:
		return "revoked indicators"
	case o.ValidUntil != nil && !o.ValidUntil.After(now):
		return endedValues
	case !now.IsZero() && o.ValidFrom.After(now.Add(clockTolerance)):
		return "indicators that are not valid yet"
	case slices.Contains(o.Types, "benign") || slices.Contains(o.Labels, "benign"): // STIX 2.0 uses labels
		return "indicators of the type benign"
	}
	return ""
}
