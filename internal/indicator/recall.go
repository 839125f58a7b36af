package indicator

import (
	"encoding/json"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// With a recall, a site ends the sharing of an indicator that has become amber+strict or red. See
// docs/adr/0048-a-recall-names-entries.md.

// MaxRecalled is the highest number of entries that one recall names.
const MaxRecalled = 500

// Recall is the body of a [federation.EntryIndicatorWithdrawn], with the fields of a recall.
type Recall struct {
	federation.IndicatorBody
	// Entries has the IDs of the recalled entries. Each site ends their indicators, and gives them to no other site.
	Entries []string `json:"recalls,omitempty"`
	// Until is when the last indicator in these entries ends.
	Until time.Time `json:"recalls_until,omitzero"`
	// IsFallback marks a withdrawal that version 0.6.0 writes with each recall, for older peers. It names the values.
	IsFallback bool `json:"recall_fallback,omitempty"`
}

// ReadRecall returns the body of a withdrawal, and the zero value for any other entry.
func ReadRecall(e federation.Entry) (b Recall) {
	if e.Kind != federation.EntryIndicatorWithdrawn || json.Unmarshal(e.Body, &b) != nil ||
		len(b.Entries) > MaxRecalled || b.Until.UTC().Year() < 1 || b.Until.UTC().Year() > 9999 {
		return Recall{}
	}
	return b
}

// IsFallback reports whether an entry has [Recall.IsFallback]. No peer may get such an entry.
func IsFallback(e federation.Entry) bool { return ReadRecall(e).IsFallback }
