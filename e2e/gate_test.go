package e2e_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// three starts three sites and waits until each knows the others as peers.
func three(t *testing.T) mesh {
	t.Helper()
	m := start(t, meshtest.Options{Sites: 3})
	m.awaitPeers(t)
	return m
}

// awaitPeers waits until every site knows all others. A site is ready before it has received their heartbeats.
func (m mesh) awaitPeers(t *testing.T) {
	t.Helper()
	for i := range m.Sites {
		natstest.Eventually(t, fmt.Sprintf("site %d knows all others", i),
			func() bool { return len(m.topology(t, i).Sites) == len(m.Sites) })
	}
}

// setGate sets the gate of site i for a peer.
func (m mesh) setGate(t *testing.T, i int, peer federation.SiteID, d federation.Direction, s federation.GateSetting) {
	t.Helper()
	if _, err := m.api[i].SetGate(t.Context(), ask.GateOf{Peer: peer, Direction: d}, s); err != nil {
		t.Fatal(err)
	}
}

// from returns an alert of a source with two IOCs of different types.
func from(source, title string, s federation.Severity) federation.NewAlert {
	return federation.NewAlert{Title: title, Severity: s, Source: source,
		IOCs: federation.IOCInput{Items: []federation.IOC{
			{Type: federation.Domain, Value: "evil.example"}, {Type: federation.IP, Value: "192.0.2.7"},
		}}}
}

// titles returns the sorted titles of the alerts from a source at site i.
func (m mesh) titles(t *testing.T, i int, source string) []string {
	t.Helper()
	titles := []string{}
	for _, a := range every(t, m.api[i], source) {
		titles = append(titles, a.Title)
	}
	slices.Sort(titles)
	return titles
}

// watchSent returns a function that checks the number of alerts that site i has sent to a peer since this call. It counts
// the messages that the peer has answered, because the counter of the consumer includes repeated deliveries.
func (m mesh) watchSent(t *testing.T, i int, peer federation.SiteID) (check func(want int)) {
	t.Helper()
	var mu sync.Mutex
	sent := map[uint64]bool{}
	conn := m.reader(t, i).Conn()
	for _, lane := range subject.AlertConsumers(peer) {
		acks := "$JS.ACK." + subject.AlertStream(m.Sites[i].ID) + "." + lane.Consumer + ".>"
		if _, err := conn.Subscribe(acks, func(ack *nats.Msg) {
			about, err := (&nats.Msg{Reply: ack.Subject, Sub: ack.Sub}).Metadata()
			if err != nil {
				t.Error(err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			sent[about.Sequence.Stream] = true
		}); err != nil {
			t.Fatal(err)
		}
	}
	if err := conn.Flush(); err != nil {
		t.Fatal(err)
	}
	return func(want int) {
		t.Helper()
		got := 0
		natstest.Eventually(t, "the peer has answered the alerts", func() bool {
			mu.Lock()
			defer mu.Unlock()
			got = len(sent)
			return got >= want
		})
		if got != want {
			t.Errorf("%d alerts left for %s, want %d", got, peer, want)
		}
	}
}

func TestPeerReceivesOnlyAlertsThatItsGateAdmits(t *testing.T) {
	t.Parallel()
	m := three(t)
	m.setGate(t, 0, "site-b", federation.Outbound, federation.GateSetting{MinSeverity: federation.Low})
	m.setGate(t, 0, "site-c", federation.Outbound,
		federation.GateSetting{ExceptSources: []string{"honeypot"}, StripIOCs: []federation.IOCType{federation.IP}})

	preview, err := m.api[0].PreviewSharing(t.Context(), from("honeypot", "t", federation.High))
	want := []ask.PeerDecision{
		{
			Peer: "site-b",
			Decision: federation.Decision{
				Admitted: true, Rule: "admitted", Reason: "severity high is at least low, and tlp amber may be shared",
			},
			StrippedIOCs: []federation.IOCType{},
		},
		{
			Peer: "site-c", Decision: federation.Decision{Rule: "source", Reason: "source honeypot is excluded"},
			StrippedIOCs: []federation.IOCType{},
		},
	}
	if diff := cmp.Diff(want, preview.Peers); err != nil || diff != "" {
		t.Errorf("the preview of a honeypot's alert (-want +got): %v\n%s", err, diff)
	}
	preview, err = m.api[0].PreviewSharing(t.Context(), from("edr", "t", federation.High))
	if err != nil || len(preview.Peers) != 2 || !preview.Peers[1].Admitted ||
		!slices.Equal(preview.Peers[1].StrippedIOCs, []federation.IOCType{federation.IP}) {
		t.Errorf("the preview of any other: %+v, %v", preview, err)
	}

	checkSent := m.watchSent(t, 0, "site-c")
	low := m.raise(t, 0, from("edr", "low", federation.Low))
	trap := m.raise(t, 0, from("honeypot", "trap", federation.High))
	m.raise(t, 0, from("edr", "high", federation.High))
	m.published(t, 0, m.raise(t, 0, from("edr", "marker", federation.High)))
	m.arrives(t, 1, "low") // the outbox publishes by severity, so the marker can arrive earlier
	m.arrives(t, 1, "marker")
	m.arrives(t, 2, "marker")
	if diff := cmp.Diff([]string{"high", "low", "marker", "trap"}, m.titles(t, 1, "federation:site-a")); diff != "" {
		t.Errorf("site-b has (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{"high", "marker"}, m.titles(t, 2, "federation:site-a")); diff != "" {
		t.Errorf("site-c has (-want +got):\n%s", diff)
	}
	checkSent(2)
	if iocs := m.titled(t, 2, "high")[0].IOCs; len(iocs) != 1 || iocs[0].Type != federation.Domain {
		t.Errorf("at site-c the alert has the IOCs %v", iocs)
	}
	if iocs := m.titled(t, 1, "high")[0].IOCs; len(iocs) != 2 {
		t.Errorf("at site-b the alert has the IOCs %v", iocs)
	}
	for _, line := range []string{
		`aurora_sharing_decisions_total{decision="kept",peer="site-c",rule="source",site="site-a"} 1`,
		`aurora_sharing_decisions_total{decision="kept",peer="site-c",rule="min_severity",site="site-a"} 1`,
		`aurora_sharing_decisions_total{decision="admitted",peer="site-b",rule="admitted",site="site-a"} 4`,
	} {
		if text := metrics(t, m.Sites[0].API); !strings.Contains(text, line+"\n") {
			t.Errorf("the metrics contain %[2]s, want %[1]s", line, lines(text, "sharing_decisions"))
		}
	}
	for id, want := range map[string][]federation.DeliveryState{low.ID: {federation.DeliveryStored,
		federation.DeliveryNotShared}, trap.ID: {federation.DeliveryStored, federation.DeliveryNotShared}} {
		natstest.Eventually(t, "the ledger uses the gate of each peer", func() bool {
			d, err := m.api[0].AlertDeliveries(t.Context(), id)
			return err == nil && len(d.Deliveries) == 2 && d.Deliveries[0].State == want[0] && d.Deliveries[1].State == want[1]
		})
	}
}

func TestChangedGateAppliesImmediately(t *testing.T) {
	t.Parallel()
	m := three(t)
	checkSent := m.watchSent(t, 0, "site-b")
	m.raise(t, 0, from("edr", "before", federation.High))
	m.arrives(t, 1, "before")
	// Each step results in another kind of filter for the consumer of site-b.
	steps := []struct {
		setting federation.GateSetting
		marker  string // an admitted source
		passes  []string
	}{
		{federation.GateSetting{MinSeverity: federation.Critical}, "edr", []string{"critical edr", "critical ids"}},
		{federation.GateSetting{Sources: []string{"edr"}}, "edr", []string{"critical edr", "high edr"}},
		{
			federation.GateSetting{MinSeverity: federation.Low, ExceptSources: []string{"edr"}}, "ids",
			[]string{"critical ids", "high ids", "low ids"},
		},
		{federation.GateSetting{}, "edr", []string{"critical edr", "critical ids", "high edr", "high ids"}},
	}
	want := []string{"before"}
	for n, step := range steps {
		m.setGate(t, 0, "site-b", federation.Outbound, step.setting)
		var last federation.Alert
		for _, s := range []federation.Severity{federation.Low, federation.High, federation.Critical} {
			for _, source := range []string{"edr", "ids"} {
				last = m.raise(t, 0, from(source, fmt.Sprintf("%d %s %s", n, s, source), s))
			}
		}
		// The markers arrive after all other alerts of this step, so none of them can be sent with the next gate.
		m.published(t, 0, last)
		markers := []string{"critical marker"}
		m.raise(t, 0, from(step.marker, fmt.Sprintf("%d critical marker", n), federation.Critical))
		if step.setting.MinSeverity != federation.Critical {
			markers = append(markers, "high marker")
			m.raise(t, 0, from(step.marker, fmt.Sprintf("%d high marker", n), federation.High))
		}
		for _, marker := range markers {
			m.arrives(t, 1, fmt.Sprintf("%d %s", n, marker))
		}
		for _, p := range append(step.passes, markers...) {
			want = append(want, fmt.Sprintf("%d %s", n, p))
		}
	}
	slices.Sort(want)
	if diff := cmp.Diff(want, m.titles(t, 1, "federation:site-a")); diff != "" {
		t.Errorf("site-b has (-want +got):\n%s", diff)
	}
	checkSent(len(want))
}

func TestGateCanBeSetForUnknownPeer(t *testing.T) {
	m := start(t, meshtest.Options{})
	m.setGate(t, 0, "site-z", federation.Outbound, federation.GateSetting{Sources: []string{"edr"}})
	m.published(t, 0, m.raise(t, 0, from("edr", "for site-z too", federation.High)))
	natstest.Eventually(t, "the stream contains a copy for site-z", func() bool {
		site := m.Sites[0].ID
		s, err := m.reader(t, 0).JetStream().Stream(t.Context(), subject.AlertStream(site))
		if err != nil {
			t.Fatal(err)
		}
		info, err := s.Info(t.Context(), jetstream.WithSubjectFilter(subject.AllAlerts))
		return err == nil && info.State.Subjects[subject.AlertTo(federation.High, "site-z")] == 1
	})
	all, err := m.api[0].SharingGates(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, g := range all.Gates {
		if g.Peer == "site-z" && g.Direction == federation.Outbound && !g.Known && slices.Equal(g.Set, []string{"sources"}) &&
			g.MinSeverity == federation.High {
			return
		}
	}
	t.Errorf("the gate for site-z is missing: %+v", all)
}

func TestInboundGateRejectsAlerts(t *testing.T) {
	m := start(t, meshtest.Options{})
	m.setGate(t, 1, "site-a", federation.Inbound,
		federation.GateSetting{MinSeverity: federation.Critical, StripIOCs: []federation.IOCType{federation.IP}})
	refused := m.raise(t, 0, from("edr", "refused", federation.High))
	taken := m.raise(t, 0, from("edr", "taken", federation.Critical))
	if iocs := m.arrives(t, 1, "taken")[0].IOCs; len(iocs) != 1 || iocs[0].Type != federation.Domain {
		t.Errorf("the alert that was taken has the IOCs %v", iocs)
	}
	natstest.Eventually(t, "site-a shows one alert as rejected and one as stored at site-b", func() bool {
		d, err := m.api[0].AlertDeliveries(t.Context(), refused.ID)
		other, otherErr := m.api[0].AlertDeliveries(t.Context(), taken.ID)
		return err == nil && otherErr == nil && len(d.Deliveries) == 1 &&
			d.Deliveries[0].State == federation.DeliveryRejected &&
			d.Deliveries[0].Detail == "rejected by site-b: severity high is below the minimum critical" &&
			other.Deliveries[0].State == federation.DeliveryStored
	})
	if got := m.titles(t, 1, "federation:site-a"); !slices.Equal(got, []string{"taken"}) {
		t.Errorf("site-b has %v", got)
	}
	if text, line := metrics(t, m.Sites[1].API), `aurora_alerts_received_total{origin="site-a",outcome="refused",site="site-b"} 1`; !strings.Contains(text, line+"\n") {
		t.Errorf("the metrics contain %[2]s, want %[1]s", line, lines(text, "alerts_received"))
	}
	if letters, err := m.api[1].DeadLetters(t.Context(), ask.Page{}); err != nil || letters.Total != 0 {
		t.Errorf("the dead letters are %+v, %v", letters, err)
	}

	// A lower severity must reach site-b even if its gate now rejects the alert.
	if _, err := m.api[0].Update(t.Context(), taken.ID, federation.AlertPatch{Severity: federation.Low}); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the downgrade is at site-b",
		func() bool { return m.titled(t, 1, "taken")[0].Severity == federation.Low })

	if _, err := m.api[1].ResetGate(t.Context(), ask.GateOf{Peer: "site-a", Direction: federation.Inbound}); err != nil {
		t.Fatal(err)
	}
	m.raise(t, 0, from("edr", "once more", federation.High))
	if iocs := m.arrives(t, 1, "once more")[0].IOCs; len(iocs) != 2 {
		t.Errorf("after the reset an alert has the IOCs %v", iocs)
	}
}

// When a gate is widened, the consumer skips the alerts that the earlier gate rejected. They must not count as
// delivered.
func TestLedgerDoesNotCountSkippedAlertsAsDelivered(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Settings: comparing})
	m.raise(t, 0, alert("known", federation.High))
	m.arrives(t, 1, "known")
	m.setGate(t, 0, "site-b", federation.Outbound, federation.GateSetting{MinSeverity: federation.Critical})
	kept := m.raise(t, 0, alert("kept at first", federation.High))
	state := func() federation.DeliveryState {
		t.Helper()
		d, err := m.api[0].AlertDeliveries(t.Context(), kept.ID)
		if err != nil {
			t.Fatal(err)
		}
		return d.Deliveries[0].State
	}
	natstest.Eventually(t, "the alert is in the stream for other peers",
		func() bool { return m.inStream(t, 0, kept.ID) == 1 })
	if got := state(); got != federation.DeliveryNotShared {
		t.Errorf("with the narrow gate the state is %s", got)
	}
	if _, err := m.api[0].ResetGate(t.Context(), ask.GateOf{Peer: "site-b", Direction: federation.Outbound}); err != nil {
		t.Fatal(err)
	}
	m.raise(t, 0, alert("behind it", federation.High))
	m.arrives(t, 1, "behind it")
	natstest.Eventually(t, "the alert is stored", func() bool {
		stored := state() == federation.DeliveryStored
		if stored && len(m.titled(t, 1, "kept at first")) == 0 {
			t.Fatal("the ledger shows an alert as stored that the peer does not have")
		}
		return stored
	})
}
