package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// byHub enables relay mode.
var byHub = []string{"FEDERATION_EXCHANGE=relay"}

// lanes returns the number of consumers at site i by peer.
func (m mesh) lanes(t *testing.T, i int) map[federation.SiteID]int {
	t.Helper()
	s, err := m.reader(t, i).JetStream().Stream(t.Context(), subject.AlertStream(m.Sites[i].ID))
	if err != nil {
		t.Fatal(err)
	}
	peers := map[federation.SiteID]int{}
	names := s.ConsumerNames(t.Context())
	for name := range names.Name() {
		peers[subject.ConsumerPeer(name)]++
	}
	if err := names.Err(); err != nil {
		t.Fatal(err)
	}
	return peers
}

// relayed waits until all secondaries use relay mode for the links between them, or none does.
func (m mesh) relayed(t *testing.T, want bool) {
	t.Helper()
	m.awaitPeers(t) // a site has neither consumers nor a link for an unknown peer, which would pass for relay mode
	for i := 1; i < len(m.Sites); i++ {
		natstest.Eventually(t, fmt.Sprintf("relay mode between the secondaries, as site %d sees it, is %v", i, want), func() bool {
			lanes := m.lanes(t, i)
			for j := range m.Sites {
				if j == i {
					continue
				}
				at := meshtest.SiteID(j)
				own := 2
				if want && j > 0 {
					own = 0
				}
				if lanes[at] != own {
					return false
				}
				for _, l := range m.topology(t, j).Links { // the peers must know it too
					if l.Peer(at) == meshtest.SiteID(i) && (l.PeerView == nil || l.PeerView.Relayed != (want && j > 0)) {
						return false
					}
				}
			}
			return true
		})
	}
}

// heard returns a function that returns all messages that the functions of site i could receive, as one text.
func (m mesh) heard(t *testing.T, i int) func() string {
	t.Helper()
	var mu sync.Mutex
	var all strings.Builder
	nc := m.Sites[i].Bus(t, m.Sites[i].ID, "listener").Conn()
	for _, subj := range []string{subject.Inbox(m.Sites[i].ID) + ".>", "aurora.alerts.>"} {
		if _, err := nc.Subscribe(subj, func(msg *natsgo.Msg) {
			mu.Lock()
			defer mu.Unlock()
			all.Write(msg.Data)
		}); err != nil {
			t.Fatal(err)
		}
	}
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
	return func() string {
		mu.Lock()
		defer mu.Unlock()
		return all.String()
	}
}

func TestPrimaryForwardsAlertsInRelayMode(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 4, Settings: byHub})
	const b, c, d = 1, 2, 3
	m.relayed(t, true)
	if got := m.lanes(t, 0); len(got) != 3 {
		t.Errorf("the primary has consumers for %v", got)
	}
	raised := m.raise(t, b, alert("passed on", federation.Critical))
	lesser := m.raise(t, b, alert("passed on too", federation.High))
	for _, i := range []int{0, c, d} {
		for _, a := range []federation.Alert{raised, lesser} {
			got := m.arrives(t, i, a.Title)
			if len(got) != 1 || got[0].Source != "federation:site-b" || got[0].Origin.SiteID != "site-b" ||
				got[0].Origin.AlertID != a.ID {
				t.Errorf("site %d has %+v", i, got)
			}
		}
	}
	m.raise(t, 0, alert("of the primary", federation.Critical))
	for _, i := range []int{b, c, d} {
		m.arrives(t, i, "of the primary")
	}

	// A new version is forwarded too, and a retracted alert is deleted from the stream of the primary.
	m.change(t, b, raised.ID, federation.AlertPatch{Status: federation.Escalated})
	natstest.Eventually(t, "the new version is at site-d", func() bool {
		got := m.titled(t, d, raised.Title)
		return len(got) == 1 && got[0].Origin.Status == federation.Escalated
	})
	m.change(t, b, raised.ID, federation.AlertPatch{Retraction: "a drill"})
	natstest.Eventually(t, "the alert is retracted at site-d", func() bool {
		got := m.titled(t, d, raised.Title)
		return len(got) == 1 && got[0].Retraction != nil
	})
	remaining, _ := m.remaining(t, 0) // the retracted alert must be deleted
	for _, payload := range remaining {
		if strings.Contains(payload, raised.ID) && strings.Contains(payload, raised.Title) {
			t.Errorf("the stream of the primary still contains %s", payload)
		}
	}
	for i := range m.Sites {
		if n := m.total(t, i, ""); n != 3 {
			t.Errorf("site %d has %d alerts", i, n)
		}
	}
}

// A peer must not receive an alert that its gate rejects, neither from the origin nor from the primary.
func TestGateForSpecificPeerAppliesInRelayMode(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 4, Settings: byHub})
	const b, c, d = 1, 2, 3
	m.relayed(t, true)
	m.setGate(t, b, "site-d", federation.Outbound, federation.GateSetting{MinSeverity: federation.Critical})
	if lanes := m.lanes(t, b); lanes["site-d"] != 2 || lanes["site-c"] != 0 {
		t.Errorf("after the gate was set site-b has the consumers %v", lanes)
	}
	wire := m.heard(t, d)
	m.raise(t, b, alert("refused for site-d", federation.High))
	m.raise(t, b, alert("let through to site-d", federation.Critical))
	m.arrives(t, c, "refused for site-d")
	m.arrives(t, c, "let through to site-d")
	m.arrives(t, d, "let through to site-d")
	m.raise(t, c, alert("the marker", federation.High)) // the primary forwards it after all earlier alerts
	m.arrives(t, d, "the marker")
	natstest.Eventually(t, "the observer has read the marker", func() bool { return strings.Contains(wire(), "the marker") })
	text := wire()
	for title, want := range map[string]bool{"refused for site-d": false, "let through to site-d": true} {
		if at := strings.Index(text, title); at >= 0 != want {
			t.Errorf("site-d received %q: %v: %s", title, at >= 0, text[max(at-200, 0):max(at+400, 0)])
		}
	}
	if got := m.titled(t, d, "refused for site-d"); len(got) != 0 {
		t.Errorf("site-d has %+v", got)
	}

	// A wider gate for the primary must not affect the other sites.
	m.setGate(t, b, "site-a", federation.Outbound, federation.GateSetting{MinSeverity: federation.Low})
	m.raise(t, b, alert("for the primary alone", federation.Low))
	m.arrives(t, 0, "for the primary alone")
	m.raise(t, b, alert("for all", federation.High))
	m.arrives(t, c, "for all")
	m.raise(t, 0, alert("the last marker", federation.High))
	m.arrives(t, c, "the last marker")
	for _, i := range []int{c, d} {
		if got := m.titled(t, i, "for the primary alone"); len(got) != 0 {
			t.Errorf("site %d has %+v", i, got)
		}
	}
}

// The primary may only forward alerts that the origin has signed, unchanged and with the permission of the origin.
func TestPeerRejectsAlertsForgedOrForwardedWithoutPermission(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 3, Settings: byHub})
	const b, c = 1, 2
	m.relayed(t, true)
	hub := m.speaker(t, 0)
	shared := func(title string, r *federation.Relay) (federation.SharedAlert, []byte) {
		s := federation.Share(alert(title, federation.Critical).Alert("01-"+title, time.Now()), m.identity(b))
		s.Relay = r
		data, err := json.Marshal(s)
		if err != nil {
			t.Fatal(err)
		}
		return s, data
	}
	pass := func(id string, origin federation.SiteID, subj string, signed *natsgo.Msg, payload []byte) {
		t.Helper()
		p := federation.Proof{Site: origin, Subject: signed.Subject, Headers: map[string]string{
			function.HeaderKey:       signed.Header.Get(function.HeaderKey),
			function.HeaderSignature: signed.Header.Get(function.HeaderSignature),
		}}
		if _, err := hub.Store(t.Context(), []function.Message{{Subject: subj, ID: id, Payload: payload,
			Proof: &p}}); err != nil {
			t.Fatal(err)
		}
	}
	key, plain := m.key(t, b), subject.Alert(federation.Critical)
	from := subject.AlertFrom(federation.Critical, "site-b")
	_, leave := shared("with leave", &federation.Relay{})
	_, none := shared("without leave", nil)
	_, except := shared("not for site-c", &federation.Relay{Except: []federation.SiteID{"site-c"}})
	altered := []byte(strings.Replace(string(leave), "with leave", "altered", 1))
	// changed after signing
	pass("1", "site-b", from, function.SignMessage(key, "site-b", plain, leave), altered)
	// signed by another site
	pass("2", "site-b", from, function.SignMessage(natstest.Key(t, "site-b"), "site-b", plain, altered), altered)
	// without permission
	pass("3", "site-b", from, function.SignMessage(key, "site-b", plain, none), none)
	// not permitted for this peer
	pass("4", "site-b", from, function.SignMessage(key, "site-b", plain, except), except)
	// for another peer
	pass("5", "site-b", subject.AlertTo(federation.Critical, "site-c"),
		function.SignMessage(key, "site-b", plain+".to.site-a", leave), leave)
	// for another peer
	pass("6", "site-b", subject.AlertTo(federation.Critical, "site-c"),
		function.SignMessage(key, "site-b", plain+".via.site-d", leave), leave)
	// with another severity
	pass("7", "site-b", from, function.SignMessage(key, "site-b", subject.Alert(federation.High), leave), leave)
	// pretends to be from the receiver: dropped
	pass("8", "site-c", subject.AlertFrom(federation.Critical, "site-c"),
		function.SignMessage(key, "site-c", plain, altered), altered)
	// from an unknown site
	pass("9", "site-b", subject.AlertFrom(federation.Critical, "site-z"),
		function.SignMessage(key, "site-b", plain, leave), leave)
	// valid
	pass("10", "site-b", from, function.SignMessage(key, "site-b", plain, leave), leave)
	m.arrives(t, c, "with leave")
	m.counts(t, c, "alertsink", "alerts", identity.BadSignature, 1)
	m.counts(t, c, "alertsink", "alerts", identity.WrongKey, 1)
	m.counts(t, c, "alertsink", "alerts", identity.Misdirected, 6)
	for _, title := range []string{"altered", "without leave", "not for site-c"} {
		if got := m.titled(t, c, title); len(got) != 0 {
			t.Errorf("%q is stored: %+v", title, got)
		}
	}
	// These rejections are not recorded for the origin, so that the valid alert is still accepted.
	letters := 0
	natstest.Eventually(t, "site-c has stored the dead letters", func() bool {
		letters = must(m.api[c].DeadLetters(t.Context(), ask.Page{}))(t).Total
		return letters >= 8
	})
	if letters != 8 {
		t.Errorf("site-c has %d dead letters", letters)
	}
}

// away waits until the secondaries have received and handled the shutdown announcement of the primary.
func (m mesh) away(t *testing.T) {
	t.Helper()
	for i := 1; i < len(m.Sites); i++ {
		natstest.Eventually(t, fmt.Sprintf("site %d has received the shutdown announcement", i), func() bool {
			return m.status(t, i, "site-a") == federation.Offline
		})
		m.admits(t, i)
	}
}

// admits makes site i update its consumers immediately instead of at the next scheduled time.
func (m mesh) admits(t *testing.T, i int) {
	t.Helper()
	if _, err := askWithinLimit(t, m.reader(t, i), m.Sites[i].ID, ask.AdmitPeers, ask.None{}); err != nil {
		t.Fatal(err)
	}
}

// A restart of the functions of the primary must not end relay mode. If they stay down, the secondaries must exchange
// alerts directly.
func TestRelayModeSurvivesShortRestartOfPrimary(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 3, Settings: byHub, Prepare: onlyAt(2, "FEDERATION_DEGRADED_AFTER_SECONDS=2")})
	const b, c = 1, 2
	m.relayed(t, true)
	meshtest.StopFunctions(t, m.Sites[0].Functions())
	m.away(t)
	if lanes := m.lanes(t, b); len(lanes) != 1 || lanes["site-a"] != 2 {
		t.Errorf("during the restart of the primary site-b has the consumers %v", lanes)
	}
	m.raise(t, b, alert("meanwhile", federation.Critical))
	natstest.Eventually(t, "site-c pulls from site-b", func() bool { m.admits(t, c); return m.lanes(t, c)["site-b"] == 2 })
	m.raise(t, c, alert("without the primary", federation.Critical))
	m.arrives(t, b, "without the primary")
	m.api[0] = client(t, "http://"+m.Sites[0].StartFunctions().Addr())
	m.arrives(t, c, "meanwhile")
	m.relayed(t, true)
}

// switched restarts the functions of site i with another exchange mode. Reconciliation is off, because it would hide
// alerts that the switch loses.
func (m *mesh) switched(t *testing.T, i int, e federation.Exchange, running []*site.Site) {
	t.Helper()
	if running[i] != nil {
		meshtest.StopFunctions(t, running[i])
	}
	m.Sites[i].Env = append(m.Sites[i].Env, "FEDERATION_EXCHANGE="+string(e))
	running[i] = m.Sites[i].StartFunctions(allExceptReconcile()...)
	m.api[i] = client(t, "http://"+running[i].Addr())
}

// allExceptReconcile returns the names of the functions of a site that never requests missing alerts.
func allExceptReconcile() []string {
	return slices.DeleteFunc(functions.Names(), func(name string) bool { return name == "reconcile" })
}

func TestSwitchOfExchangeModeUnderLoadLosesNoAlert(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 3})
	running := make([]*site.Site, len(m.Sites))
	for i := range m.Sites {
		meshtest.StopFunctions(t, m.Sites[i].Functions())
		m.switched(t, i, federation.ExchangeDirect, running)
	}
	m.relayed(t, false)

	// Repeat each request until it succeeds, because the functions reject it while they restart.
	load, stop := context.WithCancel(t.Context())
	raised := make([]int, len(m.Sites))
	next := func(i int) federation.NewAlert {
		severity := []federation.Severity{federation.Critical, federation.High}[raised[i]%2]
		return alert(fmt.Sprintf("load %d of site %d", raised[i], i), severity)
	}
	var raising sync.WaitGroup
	for i := range m.Sites {
		bus := m.Sites[i].Bus(t, m.Sites[i].ID, "raiser")
		raising.Go(func() {
			for load.Err() == nil {
				_, err := function.Ask(t.Context(), bus, m.Sites[i].ID, ask.RaiseAlert, next(i))
				switch {
				case err == nil: // if an earlier attempt has stored the alert, this one finds it
					raised[i]++
				case !fault.Is(err, fault.Unavailable) && !fault.Is(err, fault.Timeout):
					t.Errorf("raising at site %d: %v", i, err)
					return
				}
				select {
				case <-load.Done():
				case <-time.After(100 * time.Millisecond):
				}
			}
		})
	}
	defer raising.Wait()
	defer stop()
	for _, i := range []int{1, 0, 2} { // the primary second
		m.switched(t, i, federation.ExchangeHub, running)
	}
	m.relayed(t, true)
	for _, i := range []int{0, 2, 1} { // the primary first
		m.switched(t, i, federation.ExchangeDirect, running)
	}
	m.relayed(t, false)
	for _, i := range []int{2, 1, 0} { // the primary last
		m.switched(t, i, federation.ExchangeHub, running)
	}
	m.relayed(t, true)
	stop()
	raising.Wait()
	for i := range m.Sites {
		m.raise(t, i, next(i)) // the last request may have timed out although it has stored this alert
		raised[i]++
	}
	for i := range m.Sites {
		for j := range m.Sites {
			if i == j {
				continue
			}
			source := federation.FederatedSource + string(meshtest.SiteID(i))
			natstest.Eventually(t, fmt.Sprintf("site %d has all %d alerts of site %d", j, raised[i], i), func() bool {
				return m.total(t, j, source) >= raised[i]
			})
			titles := map[string]int{}
			for _, a := range every(t, m.api[j], source) {
				if titles[a.Title]++; titles[a.Title] > 1 || a.Origin.SiteID != meshtest.SiteID(i) ||
					!strings.HasSuffix(a.Title, fmt.Sprintf("of site %d", i)) {
					t.Errorf("site %d has %q of %s %d times", j, a.Title, a.Origin.SiteID, titles[a.Title])
				}
			}
			if len(titles) != raised[i] {
				t.Errorf("site %d has %d of the %d alerts of site %d", j, len(titles), raised[i], i)
			}
		}
		letters, err := m.api[i].DeadLetters(t.Context(), ask.Page{})
		if err != nil || letters.Total != 0 {
			t.Errorf("site %d has %d dead letters, %v", i, letters.Total, err)
		}
	}
	t.Logf("raised %v", raised)
}
