package e2e_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// deliveries returns the state of both directions to the only peer of a site.
func deliveries(t *testing.T, c *apiclient.Client) (out, in federation.Delivery) {
	t.Helper()
	d, err := c.Deliveries(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if len(d.Deliveries) != 2 {
		return out, in // the peer is not known yet
	}
	return d.Deliveries[0], d.Deliveries[1]
}

// equals reports whether n is set and equal to want.
func equals(n *int, want int) bool { return n != nil && *n == want }

func TestLedgerShowsBacklogWhileLinkIsInterrupted(t *testing.T) {
	t.Parallel()
	m, proxy := proxied(t, meshtest.Options{})
	state := func(id string) federation.DeliveryState {
		t.Helper()
		d, err := m.api[0].AlertDeliveries(t.Context(), id)
		if err != nil {
			t.Fatal(err)
		}
		if len(d.Deliveries) != 1 {
			return ""
		}
		return d.Deliveries[0].State
	}
	// Wait until both sites pull, so that the alerts wait only because of the interrupted link.
	before := m.raise(t, 0, alert("before", federation.High))
	for i := range 2 {
		m.raise(t, i, alert(fmt.Sprintf("first of %d", i), federation.High))
		m.arrives(t, 1-i, fmt.Sprintf("first of %d", i))
	}
	natstest.Eventually(t, "both are stored", func() bool {
		out, in := deliveries(t, m.api[0])
		return equals(out.Stored, 2) && equals(out.Pending, 0) && in.Reachable && equals(in.Stored, 1) &&
			equals(in.Pending, 0)
	})
	// The peer can acknowledge an alert before it is deleted from the outbox.
	natstest.Eventually(t, "the first alert is stored",
		func() bool { return state(before.ID) == federation.DeliveryStored })

	proxy.Set(linkproxy.Cut)
	var last federation.Alert
	for n := range 3 {
		last = m.raise(t, 0, alert(fmt.Sprintf("cut off %d", n), federation.Critical))
		m.raise(t, 0, alert(fmt.Sprintf("kept %d", n), federation.Info)) // the gate rejects it
		natstest.Eventually(t, fmt.Sprintf("%d wait", n+1), func() bool {
			out, _ := deliveries(t, m.api[0])
			return equals(out.Pending, n+1) && equals(out.Stored, 2) && equals(out.Shared, n+3)
		})
	}
	natstest.Eventually(t, "the ledger shows the age of the oldest alert and that the peer is unreachable", func() bool {
		out, in := deliveries(t, m.api[0])
		return out.OldestPendingSeconds != nil && *out.OldestPendingSeconds > 1 && out.OldestPendingAt != nil &&
			!in.Reachable && in.Pending == nil && equals(in.Stored, 1)
	})
	if got := state(last.ID); got != federation.DeliveryQueued {
		t.Errorf("a waiting alert has the state %q", got)
	}

	proxy.Set(linkproxy.Pass)
	natstest.Eventually(t, "all alerts are stored", func() bool {
		out, in := deliveries(t, m.api[0])
		return equals(out.Stored, 5) && equals(out.Pending, 0) && out.OldestPendingAt == nil && in.Reachable
	})
	if got := state(last.ID); got != federation.DeliveryStored {
		t.Errorf("an alert that has waited has the state %q", got)
	}
	for _, a := range every(t, m.api[1], "federation:site-a") {
		d, err := m.api[1].AlertDeliveries(t.Context(), a.ID)
		if err != nil || d.OriginSite != "site-a" || len(d.Deliveries) != 0 {
			t.Errorf("the deliveries of the alert at the peer: %+v, %v", d, err)
		}
	}
	if _, err := m.api[0].AlertDeliveries(t.Context(), "nobody"); fault.Of(err).Code != fault.NotFound {
		t.Errorf("an unknown alert: %v", err)
	}
}

// spoiled raises an alert at site i that peers reject, because the origin in its shared payload is not the site of the
// stream.
func (m mesh) spoiled(t *testing.T, i int, title string) federation.Alert {
	t.Helper()
	site := m.identity(i)
	st := m.database(t, i)
	a := alert(title, federation.Critical).Alert("spoiled-"+title, time.Now())
	payload, err := json.Marshal(federation.Share(a, site))
	if err != nil {
		t.Fatal(err)
	}
	bad := altered(t, string(payload), `"origin_site":"`+string(site.ID)+`"`, `"origin_site":"site-x"`)
	out := []outboxdb.Outgoing{
		{Subject: subject.Alert(a.Severity), MsgID: a.ID, Priority: a.Severity.Rank(), AlertID: a.ID, Payload: []byte(bad)},
	}
	if _, _, err := st.RaiseAlert(t.Context(), a, out); err != nil {
		t.Fatal(err)
	}
	return a
}

func TestLedgerShowsAlertsRejectedByPeer(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{})
	const n = 11
	var good []federation.Alert
	raise := func() { good = append(good, m.raise(t, 0, alert(fmt.Sprint("good ", len(good)), federation.Critical))) }
	for range n / 2 {
		raise()
	}
	bad := m.spoiled(t, 0, "bad")
	for range n / 2 {
		raise()
	}
	natstest.Eventually(t, "all alerts except one are stored", func() bool {
		out, _ := deliveries(t, m.api[0])
		return equals(out.Shared, n) && equals(out.Acknowledged, n) && equals(out.Refused, 1) && equals(out.Stored, n-1) &&
			equals(out.Pending, 0)
	})
	if got := m.total(t, 1, "federation:site-a"); got != n-1 {
		t.Errorf("the peer has %d", got)
	}
	delivery := func(a federation.Alert) federation.AlertDelivery {
		t.Helper()
		d, err := m.api[0].AlertDeliveries(t.Context(), a.ID)
		if err != nil || len(d.Deliveries) != 1 {
			t.Fatalf("the deliveries of %s: %+v, %v", a.Title, d, err)
		}
		return d.Deliveries[0]
	}
	for _, a := range good { // the peer can acknowledge an alert before it is deleted from the outbox
		natstest.Eventually(t, a.Title+" is stored", func() bool { return delivery(a).State == federation.DeliveryStored })
	}
	if d := delivery(bad); d.State != federation.DeliveryRejected ||
		d.Detail != "alert from site-a names the origin site-x but is signed by site-a" {
		t.Errorf("the delivery of the invalid alert is %+v", d)
	}
	line := `aurora_federation_deliveries_refused{peer="site-b",site="site-a"} 1` + "\n"
	natstest.Eventually(t, "the metric shows the rejected alert",
		func() bool { return strings.Contains(metrics(t, m.Sites[0].API), line) })
	if out := command(t, "deliveries", "--api-base="+m.Sites[0].API, bad.ID); !strings.Contains(out, "refused") ||
		!strings.Contains(out, "names the origin site-x") {
		t.Errorf("the command shows %s", out)
	}
}
