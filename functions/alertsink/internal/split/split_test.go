package split

import (
	"errors"
	"fmt"
	"maps"
	"testing"

	"github.com/auroramesh/auroramesh/functions/alertsink/internal/inbound"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// version returns a version of an alert of site-b.
func version(id string, v int, s federation.Severity) inbound.Alert {
	return inbound.Alert{Said: federation.SharedAlert{
		OriginSite: "site-b", OriginID: id, AlertVersion: v,
		NewAlert: federation.NewAlert{Severity: s, Source: "edr", TLP: federation.TLPClear},
	}}
}

func TestSplitKeepsVersionsOfAnAlertInOneHalf(t *testing.T) {
	const alerts = 100
	var batch []inbound.Alert
	for i := range 2 * alerts { // the second half of the batch has version 2 of each alert
		batch = append(batch, version(fmt.Sprint(i%alerts), 1+i/alerts, federation.High))
	}
	halfOf := map[string]int{}
	for n, h := range halve(batch) {
		if len(h.alerts) < alerts/5 {
			t.Errorf("half %d has %d of %d alerts", n, len(h.alerts), len(batch))
		}
		for i, signed := range h.alerts {
			id := signed.Said.OriginID
			if first, seen := halfOf[id]; seen && first != n {
				t.Errorf("versions of alert %s are in both halves", id)
			}
			halfOf[id] = n
			if whole := batch[h.indexes[i]].Said; whole.OriginID != id || whole.AlertVersion != signed.Said.AlertVersion {
				t.Errorf("the index of version %d of alert %s is that of version %d of %s", signed.Said.AlertVersion, id,
					whole.AlertVersion, whole.OriginID)
			}
		}
	}
	if len(halfOf) != alerts {
		t.Errorf("the halves have %d of %d alerts", len(halfOf), alerts)
	}
}

func TestJoinResultsUsesIndexesOfTheWholeBatch(t *testing.T) {
	halves := []part{{indexes: []int{0, 3, 4}}, {indexes: []int{1, 2}}}
	failed := errors.New("database unavailable")
	for name, c := range map[string]struct {
		errs [2]error
		want error
	}{
		"both stored":         {[2]error{nil, nil}, nil},
		"first rejects some":  {[2]error{function.Rejected{1: "a"}, nil}, function.Rejected{3: "a"}},
		"second rejects some": {[2]error{nil, function.Rejected{1: "a"}}, function.Rejected{2: "a"}},
		"both reject some": {[2]error{function.Rejected{0: "a", 2: "b"}, function.Rejected{0: "c"}},
			function.Rejected{0: "a", 4: "b", 1: "c"}},
		"first fails":                    {[2]error{failed, nil}, failed},
		"first fails, second rejects":    {[2]error{failed, function.Rejected{1: "c"}}, failed},
		"first rejects, second fails":    {[2]error{function.Rejected{1: "c"}, failed}, failed},
		"second fails, first stores all": {[2]error{nil, failed}, failed},
	} {
		t.Run(name, func(t *testing.T) {
			got := joinResults(halves, func(i int) error { return c.errs[i] })
			var reasons, want function.Rejected
			if errors.As(c.want, &want) {
				if !errors.As(got, &reasons) || !maps.Equal(reasons, want) {
					t.Errorf("got %v (%T), want %v", got, got, want)
				}
			} else if !errors.Is(got, c.want) {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}
