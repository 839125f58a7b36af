package e2e_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// outbound returns the state of the deliveries from site i to a peer.
func (m mesh) outbound(t *testing.T, i int, peer federation.SiteID) federation.Delivery {
	t.Helper()
	all, err := m.api[i].Deliveries(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range all.Deliveries {
		if d.Peer == peer && d.Direction == federation.Outbound {
			return d
		}
	}
	return federation.Delivery{}
}

// If the primary acknowledges an alert but loses it, the ledger must not show the alert as stored, and reconciliation
// must find it and send it again.
func TestAlertsLostByForwardingPrimaryAreSentAgain(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 3, Settings: slices.Concat(comparing, byHub)})
	const b, c = 1, 2
	state := func(id string) (federation.DeliveryState, string) {
		t.Helper()
		all, err := m.api[b].AlertDeliveries(t.Context(), id)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range all.Deliveries {
			if d.Peer == "site-c" {
				return d.State, d.Detail
			}
		}
		return "", ""
	}
	m.relayed(t, true)
	known := m.raise(t, b, alert("known", federation.High))
	m.arrives(t, c, "known")
	natstest.Eventually(t, "the received alert is shown as stored", func() bool { // the ledger waits briefly for site-c
		s, why := state(known.ID)
		return s == federation.DeliveryStored && why == "confirmed by site-c"
	})
	natstest.Eventually(t, "the peer has confirmed the alert", func() bool {
		d := m.outbound(t, b, "site-c")
		return d.PassedBy == "site-a" && equals(d.Stored, 1) && equals(d.Pending, 0) && d.ProvedUntil != nil &&
			d.ProvedUntil.After(known.CreatedAt)
	})

	m.Sites[c].Line.Set(linkproxy.Cut)
	var last federation.Alert
	for n := range 3 {
		last = m.raise(t, b, alert(fmt.Sprintf("withheld %d", n), federation.Critical))
	}
	m.arrives(t, 0, last.Title)
	m.purge(t, 0, 4) // the hub has received the alerts but does not forward them
	natstest.Eventually(t, "the hub has acknowledged all alerts", func() bool {
		d := m.outbound(t, b, "site-a")
		return d.PassedBy == "" && equals(d.Stored, 4) && equals(d.Pending, 0)
	})
	if d := m.outbound(t, b, "site-c"); !equals(d.Stored, 1) || !equals(d.Pending, 3) || !equals(d.Shared, 4) {
		t.Errorf("the ledger shows %+v for alerts that only the hub has", d)
	}
	if s, why := state(last.ID); s != federation.DeliveryQueued ||
		!strings.HasPrefix(why, "site-a forwards it; site-c does not answer") {
		t.Errorf("an alert that only the hub has is %s: %s", s, why)
	}

	m.Sites[c].Line.Set(linkproxy.Pass)
	natstest.Eventually(t, "all alerts have arrived", func() bool { return m.total(t, c, "federation:site-b") == 4 })
	natstest.Eventually(t, "the peer has confirmed all alerts", func() bool {
		d := m.outbound(t, b, "site-c")
		return equals(d.Stored, 4) && equals(d.Pending, 0) && d.ProvedUntil.After(last.CreatedAt)
	})
	if n := m.resent(t, b); n != 3 {
		t.Errorf("%d alerts were sent again, want 3", n)
	}
	if lanes := m.lanes(t, b); lanes["site-c"] != 0 {
		t.Errorf("the hub did not forward them: site-b has the consumers %v", lanes)
	}
	if s, why := state(last.ID); s != federation.DeliveryStored {
		t.Errorf("an alert that was sent again is %s: %s", s, why)
	}
}
