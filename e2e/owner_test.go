package e2e_test

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestOwnerAtPeerIsCheckedClosesAtOriginAndIsFreed(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 3})
	m.awaitPeers(t)
	atPeer := func(args ...string) string { // without the ID of the site
		t.Helper()
		code, out := run(t, []string{"DATABASE_URL=" + m.Sites[1].Settings().DatabaseURL}, args...).finish(t)
		if code != 0 {
			t.Fatal(out)
		}
		return out
	}
	atPeer("people", "add", "analyst", "--role=analyst")
	atPeer("people", "add", "reader", "--role=viewer")
	apiclient.Person("colleague")(m.api[1]) // a closure by the analyst would count if the assignment overtook it
	assign := func(id, to, warning string) {
		t.Helper()
		out := command(t, "alerts", "assign", id, "--to", to, "--take-over", "--api-base="+m.Sites[0].API)
		if !strings.Contains(out, warning) || strings.Contains(out, "Warning") != (warning != "") {
			t.Errorf("%s: got %q, want the warning %q", to, out, warning)
		}
	}
	id, here := m.raise(t, 0, alert("Beacon", federation.High)).ID, m.arrives(t, 1, "Beacon")[0].ID
	red := alert("Insider", federation.High)
	red.TLP = federation.TLPRed
	assign(m.raise(t, 0, red).ID, "analyst@site-b", "label red")
	assign(m.raise(t, 0, alert("Scan", federation.Medium)).ID, "analyst@site-b", "not shared with site-b")
	assign(id, "reader@site-b", "has no analyst")
	assign(id, "nobody@site-b", "has no analyst")
	assign(id, "analyst@site-x", "site-b or site-c")
	assign(id, "analyst@site-b", "")
	closed := m.raise(t, 0, alert("Closed there", federation.High)).ID
	m.change(t, 1, m.arrives(t, 1, "Closed there")[0].ID, federation.AlertPatch{Status: federation.Resolved})
	assign(closed, "analyst@site-b", "has closed the alert")
	m.setGate(t, 2, "site-b", federation.Outbound, federation.GateSetting{MinSeverity: federation.Critical})
	m.raise(t, 2, alert("Third site", federation.High))
	assign(m.arrives(t, 0, "Third site")[0].ID, "analyst@site-b", "ask site-c to share it")
	c := m.openCase(t, 0, ask.NewCase{Title: "Beacons"})
	if out := command(t, "cases", "edit", c, "--assignee=analyst@site-b", "--api-base="+m.Sites[0].API); !strings.Contains(out, "invite it first") {
		t.Errorf("a site outside the case: got %q", out)
	}

	await := func(status federation.AlertStatus, owners int) {
		t.Helper()
		natstest.Eventually(t, "the third site sees the status "+string(status)+" at the origin", func() bool {
			a := m.arrives(t, 2, "Beacon")[0]
			return a.Origin.Status == status && len(a.Owners) == owners
		})
	}
	apiclient.Person("analyst")(m.api[1])
	m.Sites[1].Line.Set(linkproxy.Cut)
	assign(id, "analyst@site-b", "has not confirmed")
	waiting := m.raise(t, 0, alert("During the outage", federation.High)).ID
	natstest.Eventually(t, "nobody behind the cut link can act", func() bool {
		out := command(t, "alerts", "assign", waiting, "--to=other@site-b", "--take-over", "--api-base="+m.Sites[0].API)
		return strings.Contains(out, "until its link works")
	})
	m.change(t, 1, here, federation.AlertPatch{Status: federation.FalsePositive, Reason: "a backup job"})
	m.Sites[1].Line.Set(linkproxy.Pass)
	await(federation.FalsePositive, 1)
	m.change(t, 1, here, federation.AlertPatch{Status: federation.New})
	await(federation.New, 1)
	m.hasEntries(t, "Beacon", 9)
	if out := atPeer("people", "remove", "analyst", "--yes"); !strings.Contains(out, "unassigned: 2 alerts.") { // with "Closed there"
		t.Errorf("the removal prints %q", out)
	}
	await(federation.New, 0)
}
