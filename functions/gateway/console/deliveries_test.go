package console

import (
	"testing"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestDeliveriesPageDoesNotCallHeldAlertsDelivered(t *testing.T) {
	for _, c := range []struct {
		hold federation.HoldReason
		lost int
		want string
	}{
		{"", 0, "No alert is missing."},
		{federation.HoldOlderPeer, 0, "This site holds its alerts for 1 peer."},
		{federation.HoldLost, 2, "This site holds its alerts for 1 peer, 2 alerts missing at the last reconciliation."},
	} {
		d := federation.Delivery{
			Peer: "site-01", Direction: federation.Outbound, Reachable: true, Pending: new(0), Hold: c.hold,
			Reconciliation: &federation.Reconciliation{Lost: c.lost},
		}
		page := newDeliveriesPage(federation.Deliveries{Deliveries: []federation.Delivery{d}}, guideMesh(2))
		if page.Summary != c.want {
			t.Errorf("hold %q: got %q, want %q", c.hold, page.Summary, c.want)
		}
	}
}
