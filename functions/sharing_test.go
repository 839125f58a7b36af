package functions_test

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/sharing"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

var (
	defaultGate = federation.Gate{MinSeverity: federation.High}

	outboundB = ask.GateOf{Peer: "site-b", Direction: federation.Outbound}
	inboundB  = ask.GateOf{Peer: "site-b", Direction: federation.Inbound}
	outboundC = ask.GateOf{Peer: "site-c", Direction: federation.Outbound}
	inboundC  = ask.GateOf{Peer: "site-c", Direction: federation.Inbound}
)

// sharingSite is a site that runs sharing and knows site-b. It has a replacement for peeradmit.
type sharingSite struct {
	*testing.T
	bus        *function.Bus
	admitCalls atomic.Int32 // successful requests to peeradmit
	admitFails atomic.Bool
}

func startSharing(t *testing.T, gate federation.Gate, st *store.Store) *sharingSite {
	t.Helper()
	storetest.AddPeer(t, st, own, "site-b", noon)
	server := natstest.Start(t, own)
	s := &sharingSite{T: t, bus: natstest.Bus(t, server, own, "test")}
	bus := natstest.Bus(t, server, own, "sharing")
	natstest.Run(t, bus, sharing.New(gate, st, bus, prometheus.NewRegistry(), slog.New(slog.DiscardHandler),
		func() time.Time { return noon }))
	admit := func(context.Context, ask.None) (ask.None, error) {
		if s.admitFails.Load() {
			return ask.None{}, errors.New("test error")
		}
		s.admitCalls.Add(1)
		return ask.None{}, nil
	}
	natstest.Run(t, natstest.Bus(t, server, own, "peeradmit"), function.Function{
		Name: "peeradmit", Triggers: []function.Trigger{function.Reply(ask.AdmitPeers, admit)},
	})
	return s
}

func (s *sharingSite) client() *function.Bus { return s.bus }

// equal reports an error unless a request succeeded with the wanted response.
func (s *sharingSite) equal(what string, got, want any, err error) {
	s.Helper()
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		s.Errorf("%s: %v (-want +got):\n%s", what, err, diff)
	}
}

// unset returns the gate of a peer for which nothing is set.
func unset(g ask.GateOf, known bool) ask.PeerGate {
	minSeverity := defaultGate.MinSeverity
	if g.Direction == federation.Inbound {
		minSeverity = federation.Info
	}
	return ask.PeerGate{Peer: g.Peer, Direction: g.Direction, Known: known, MinSeverity: minSeverity,
		Sources: []string{}, ExceptSources: []string{}, StripIOCs: []federation.IOCType{}, Set: []string{}}
}

func TestGatesAreSetListedAndReset(t *testing.T) {
	s := startSharing(t, defaultGate, storetest.Open(t))
	want := unset(outboundC, false)
	want.ExceptSources, want.StripIOCs = []string{"edr", "ids"}, []federation.IOCType{"ip", "url"}
	want.Set, want.UpdatedAt = []string{"except_sources", "strip_iocs"}, &noon
	want.Warnings = []string{
		`"edr" matches no sensor that this site knows.`, `"ids" matches no sensor that this site knows.`,
	}
	got, err := request(s, ask.SetGate, ask.GateChange{GateOf: outboundC, Gate: federation.GateSetting{
		ExceptSources: []string{"ids", "edr", "ids"}, StripIOCs: []federation.IOCType{"url", "ip"},
	}})
	s.equal("response to the change", got, want, err)
	if n := s.admitCalls.Load(); n != 1 {
		t.Errorf("peeradmit got %d requests, want 1", n)
	}
	all, err := request(s, ask.SharingGates, ask.None{})
	s.equal("all gates", all.Gates,
		[]ask.PeerGate{unset(outboundB, true), unset(inboundB, true), want, unset(inboundC, false)}, err)
	got, err = request(s, ask.ResetGate, outboundC)
	s.equal("response to the reset", got, unset(outboundC, false), err)
}

func TestGateChangeFailsIfItCannotBeApplied(t *testing.T) {
	s := startSharing(t, defaultGate, storetest.Open(t))
	s.admitFails.Store(true)
	if _, err := request(s, ask.SetGate, ask.GateChange{GateOf: outboundB}); !fault.Is(err, fault.Unavailable) {
		t.Errorf("set: got the error %v, want %s", err, fault.Unavailable)
	}
	if _, err := request(s, ask.ResetGate, outboundB); !fault.Is(err, fault.Unavailable) {
		t.Errorf("reset: got the error %v, want %s", err, fault.Unavailable)
	}
	// Inbound gates do not need peeradmit.
	if _, err := request(s, ask.SetGate, ask.GateChange{GateOf: inboundB}); err != nil {
		t.Errorf("set an inbound gate: %v", err)
	}
}

func TestGatesCanBeSetWithoutFederation(t *testing.T) {
	s := startSharing(t, federation.Gate{MinSeverity: federation.High, Closed: true}, storetest.Open(t))
	_, err := request(s, ask.SetGate, ask.GateChange{GateOf: outboundB})
	if n := s.admitCalls.Load(); err != nil || n != 0 {
		t.Errorf("got %v and %d requests to peeradmit, want none", err, n)
	}
}

func TestSiteHasNoGateForItself(t *testing.T) {
	s := startSharing(t, defaultGate, storetest.Open(t))
	g := ask.GateOf{Peer: own, Direction: federation.Inbound}
	_, setErr := request(s, ask.SetGate, ask.GateChange{GateOf: g})
	_, updateErr := request(s, ask.UpdateGate,
		ask.GateUpdate{GateOf: g, Patch: federation.GatePatch{Sources: new([]string)}})
	_, resetErr := request(s, ask.ResetGate, g)
	for name, err := range map[string]error{"set": setErr, "update": updateErr, "reset": resetErr} {
		if !fault.Is(err, fault.Invalid) || fault.Of(err).Fields[0].Name != "peer" {
			t.Errorf("%s: got the error %v", name, err)
		}
	}
}

func TestResponsesLargerThanOneMessageAreComplete(t *testing.T) {
	const peers = 3000 // their gates have more than 1 MiB
	st := storetest.Open(t)
	storetest.AddPeers(t, st, own, peers, noon)
	s := startSharing(t, defaultGate, st)
	all, err := request(s, ask.SharingGates, ask.None{})
	if err != nil || len(all.Gates) != 2*(peers+1) {
		t.Errorf("got %d gates, want %d: %v", len(all.Gates), 2*(peers+1), err)
	}
	preview, err := request(s, ask.PreviewSharing,
		federation.NewAlert{Title: "A", Severity: federation.High, Source: "edr"})
	if err != nil || len(preview.Peers) != peers+1 {
		t.Errorf("got %d decisions, want %d: %v", len(preview.Peers), peers+1, err)
	}
}

func TestUpdateGateKeepsOtherFields(t *testing.T) {
	s := startSharing(t, defaultGate, storetest.Open(t))
	if _, err := request(s, ask.SetGate, ask.GateChange{GateOf: outboundB,
		Gate: federation.GateSetting{MinSeverity: federation.Critical}}); err != nil {
		t.Fatal(err)
	}
	got, err := request(s, ask.UpdateGate, ask.GateUpdate{GateOf: outboundB,
		Patch: federation.GatePatch{StripIOCs: &[]federation.IOCType{federation.IP}}})
	want := unset(outboundB, true)
	want.MinSeverity, want.StripIOCs = federation.Critical, []federation.IOCType{federation.IP}
	want.Set, want.UpdatedAt = []string{"min_severity", "strip_iocs"}, &noon
	s.equal("updated gate", got, want, err)
	if n := s.admitCalls.Load(); n != 2 {
		t.Errorf("peeradmit got %d requests, want one per change", n)
	}
}

func TestPreviewAppliesMuteRules(t *testing.T) {
	st := storetest.Open(t)
	s := startSharing(t, defaultGate, st)
	rule := federation.NewMuteRule{Asset: "scan-02", Reason: "weekly scan", Until: noon.Add(time.Hour)}
	if _, err := st.AddMuteRule(t.Context(), "rule", rule, noon); err != nil {
		t.Fatal(err)
	}
	for host, want := range map[string]federation.SharingRule{"scan-02": federation.RuleMuted, "ws-1": federation.RuleAdmitted} {
		preview, err := request(s, ask.PreviewSharing, federation.NewAlert{
			Title: "A", Severity: federation.Critical, Source: "edr", AffectedAssets: []string{host},
		})
		if err != nil || len(preview.Peers) != 1 || preview.Peers[0].Rule != want {
			t.Errorf("%s: got %+v, %v", host, preview.Peers, err)
		}
	}
}

func TestPreviewSaysWhenPolicyDecides(t *testing.T) {
	st := storetest.Open(t)
	st.FollowPolicy(own, false)
	files := []federation.PolicyFile{{Path: federation.PolicyRulesFile, SHA256: storetest.AddFile(t, st, "name: baseline", noon)}}
	e, err := st.PublishPolicy(t.Context(), own, "baseline", files, noon)
	if err != nil {
		t.Fatal(err)
	}
	rules := federation.Policy{
		Gate:     federation.GateSetting{MinSeverity: federation.Medium, ExceptSources: []string{"lab"}},
		Severity: []federation.SeverityRule{{Source: "wazuh", Set: federation.Low}},
	}
	if err := st.ApplyPolicy(t.Context(), e, rules, noon); err != nil {
		t.Fatal(err)
	}
	s := startSharing(t, defaultGate, st)
	for source, want := range map[string]string{
		"lab":   "policy 1: source lab is excluded",
		"wazuh": "policy 1 sets the severity low; severity low is below the minimum high",
		"edr":   "severity high is at least high, and tlp amber may be shared",
	} {
		p, err := request(s, ask.PreviewSharing, federation.NewAlert{Title: "a", Severity: federation.High, Source: source})
		if err != nil || len(p.Peers) != 1 || p.Peers[0].Reason != want {
			t.Errorf("%s: got %+v, %v", source, p.Peers, err)
		}
		gate := ask.SharingGate{Federation: true, MinSeverity: federation.High, TLPs: federation.ShareableTLPs(),
			Policy: &ask.PolicyGate{Number: 1, GateSetting: rules.Gate}}
		s.equal("default gate", p.Gate, gate, err)
	}
	all, err := request(s, ask.SharingGates, ask.None{})
	s.equal("gates without the policy", all.Gates, []ask.PeerGate{unset(outboundB, true), unset(inboundB, true)}, err)
}
