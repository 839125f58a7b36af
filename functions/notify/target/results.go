package target

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Limits for the results in the text of a notification.
const (
	shownResults = 3  // verdicts, and fields
	shownValue   = 60 // characters
)

// NeedsResults reports whether a result of an own function can make an alert match the rule of the target.
func (t *Target) NeedsResults() bool {
	if t.Alerts == nil {
		return false
	}
	terms, err := query.ParseStored(t.Alerts.Query, time.Now())
	return err == nil && terms.NeedsResults() // a file with an invalid query is rejected
}

// AddResults adds the fields and verdicts of the alerts to their notifications. The target must be allowed to see both
// the present label of an alert and the one in its notification.
func (m *Message) AddResults(t *Target, alerts []federation.Alert) {
	audience := federation.OutsideAudience(bool(t.Restricted))
	for _, a := range alerts {
		if len(a.Fields)+len(a.Verdicts) == 0 || !audience.SeesLabel(a.TLP) {
			continue
		}
		verdicts := federation.WorstFirst(a.Verdicts)
		for i, item := range m.Items {
			if item.Alert != nil && item.Alert.ID == a.ID && audience.SeesLabel(item.Alert.TLP) {
				item.Alert.Fields, item.Alert.Verdicts = a.Fields, verdicts[:min(len(verdicts), maxValues)]
				m.Items[i].Text += oneLine(" · " + describeResults(a.Fields, verdicts))
			}
		}
	}
}

// describeResults returns the first verdicts and fields in one line.
func describeResults(fields map[string]string, verdicts []federation.Verdict) string {
	var parts []string
	for _, v := range verdicts[:min(len(verdicts), shownResults)] {
		parts = append(parts, defang(textutil.Shorten(v.Value, shownValue))+" is "+string(v.Level))
	}
	names := slices.Sorted(maps.Keys(fields))
	for _, name := range names[:min(len(names), shownResults)] {
		parts = append(parts, name+": "+textutil.Shorten(fields[name], shownValue))
	}
	if more := len(fields) + len(verdicts) - len(parts); more > 0 {
		parts = append(parts, "and "+strconv.Itoa(more)+" more")
	}
	return strings.Join(parts, ", ")
}
