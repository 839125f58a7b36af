package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/policydb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestGateOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		gateIsSetForPeer,
		inboundReturnsGatesAndForwardingPeers,
		gateIsReset,
		concurrentSetGateStoresOneCompleteGate,
		newInboundGateDeletesRejections,
		updateGateKeepsOtherFields,
		updateGateRejectsInvalidResult,
		concurrentGateUpdatesAllApply,
		updateGateDeletesRejections,
		newGateAppliesImmediately,
	)
}

var (
	openGate    = federation.Gate{MinSeverity: federation.High}
	awkwardGate = federation.GateSetting{
		MinSeverity: federation.Low, Sources: []string{dbtest.Awkward, "edr"}, ExceptSources: []string{`\u0000`},
		StripIOCs: []federation.IOCType{federation.IP},
	}
)

func gates(t *testing.T, s *store.Store, d federation.Direction) federation.Gates {
	t.Helper()
	return dbtest.Must(s.Gates(t.Context(), dbtest.Own.ID, d, openGate))(t)
}

func gateIsSetForPeer(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.Equal(t, "without peers", gates(t, s, federation.Outbound), federation.Gates{
		Default: openGate, Peers: map[federation.SiteID]federation.Gate{},
	})
	dbtest.Must(s.RecordOwnHeartbeat(t.Context(), dbtest.Own, dbtest.T0))(t)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.T0), dbtest.T0)

	got := dbtest.Must(s.SetGate(t.Context(), "site-c", federation.Outbound, awkwardGate,
		dbtest.T0.Add(time.Nanosecond)))(t)
	want := policydb.PeerGate{Peer: "site-c", Direction: federation.Outbound, GateSetting: awkwardGate, UpdatedAt: dbtest.T0}
	dbtest.Equal(t, "the answer", got, want)
	dbtest.Equal(t, "outbound, for a known and an unknown peer", gates(t, s, federation.Outbound),
		federation.Gates{Default: openGate, Peers: map[federation.SiteID]federation.Gate{
			"site-b": openGate, "site-c": awkwardGate.Over(openGate),
		}})
	dbtest.Equal(t, "inbound", gates(t, s, federation.Inbound).Peers,
		map[federation.SiteID]federation.Gate{"site-b": openGate})

	dbtest.Must(s.SetGate(t.Context(), "site-b", federation.Inbound, federation.GateSetting{}, dbtest.T0))(t)
	dbtest.Must(s.SetGate(t.Context(), "site-c", federation.Outbound,
		federation.GateSetting{ExceptSources: []string{"ids"}}, dbtest.After(time.Second)))(t)
	all := dbtest.Must(s.PeerGates(t.Context()))(t)
	dbtest.Equal(t, "all", all, []policydb.PeerGate{
		{
			Peer: "site-b", Direction: federation.Inbound, GateSetting: federation.GateSetting{Sources: []string{},
				ExceptSources: []string{}, StripIOCs: []federation.IOCType{}}, UpdatedAt: dbtest.T0,
		},
		{
			Peer: "site-c", Direction: federation.Outbound, GateSetting: federation.GateSetting{Sources: []string{},
				ExceptSources: []string{"ids"}, StripIOCs: []federation.IOCType{}}, UpdatedAt: dbtest.After(time.Second),
		},
	})
}

func inboundReturnsGatesAndForwardingPeers(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.Must(s.RecordOwnHeartbeat(t.Context(), dbtest.Own, dbtest.T0))(t)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.T0), dbtest.T0)
	for range 2 { // the second call reuses the queries but not their results
		inbound, passed, err := s.Inbound(t.Context(), dbtest.Own.ID, openGate)
		if err != nil {
			t.Fatal(err)
		}
		dbtest.Equal(t, "the gates", inbound, gates(t, s, federation.Inbound))
		dbtest.Equal(t, "the peers", passed, dbtest.Must(s.Routes(t.Context(), dbtest.Own))(t).ForwardsFor)
		dbtest.Must(s.SetGate(t.Context(), "site-c", federation.Inbound, awkwardGate, dbtest.T0))(t)
		if err := s.SetForwarding(t.Context(), "site-b", true, dbtest.T0); err != nil {
			t.Fatal(err)
		}
	}
}

func gateIsReset(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	if err := s.DeleteGate(t.Context(), "site-b", federation.Outbound, dbtest.T0); err != nil {
		t.Errorf("resetting a gate that is not set: %v", err)
	}
	for _, d := range []federation.Direction{federation.Inbound, federation.Outbound} {
		dbtest.Must(s.SetGate(t.Context(), "site-b", d, awkwardGate, dbtest.T0))(t)
	}
	if err := s.DeleteGate(t.Context(), "site-b", federation.Outbound, dbtest.T0); err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "outbound", gates(t, s, federation.Outbound).For("site-b"), openGate)
	dbtest.Equal(t, "inbound", gates(t, s, federation.Inbound).For("site-b"), awkwardGate.Over(openGate))
}

func concurrentSetGateStoresOneCompleteGate(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 4)
	dbtest.AtOnce(t, len(stores), func(i int) (policydb.PeerGate, error) {
		source := string(rune('a' + i))
		return stores[i].SetGate(t.Context(), "site-b", federation.Outbound,
			federation.GateSetting{Sources: []string{source}, ExceptSources: []string{source + source}}, dbtest.T0)
	})
	g := gates(t, stores[0], federation.Outbound).For("site-b")
	if len(g.Sources) != 1 || len(g.ExceptSources) != 1 || g.ExceptSources[0] != g.Sources[0]+g.Sources[0] {
		t.Errorf("the gate mixes two settings: %+v", g)
	}
}

func newInboundGateDeletesRejections(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	other := dbtest.Rejected("3", 1, "source")
	other.OriginSite = "site-c"
	dbtest.Reject(t, s, nil, dbtest.Rejected("1", 1, "source"), dbtest.Rejected("2", 1, deliverydb.RuleDeadLetter), other)
	left := func() []string {
		var ids []string
		for _, origin := range []federation.SiteID{"site-b", "site-c"} {
			for _, r := range dbtest.Must(s.RejectedAlerts(t.Context(), origin))(t) {
				ids = append(ids, r.OriginID)
			}
		}
		return ids
	}
	dbtest.Must(s.SetGate(t.Context(), "site-b", federation.Outbound, awkwardGate, dbtest.T0))(t)
	dbtest.Equal(t, "after an outbound gate", left(), []string{"1", "2", "3"})
	dbtest.Must(s.SetGate(t.Context(), "site-b", federation.Inbound, awkwardGate, dbtest.T0))(t)
	dbtest.Equal(t, "after an inbound gate", left(), []string{"2", "3"})
	dbtest.Reject(t, s, nil, dbtest.Rejected("1", 1, "source"))
	if err := s.DeleteGate(t.Context(), "site-b", federation.Inbound, dbtest.T0); err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "after a reset", left(), []string{"2", "3"})
}

func updateGateKeepsOtherFields(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.Must(s.SetGate(t.Context(), "site-b", federation.Outbound, awkwardGate, dbtest.T0))(t)
	want := awkwardGate.Canonical()
	want.StripIOCs = []federation.IOCType{federation.Domain, federation.IP}
	got := dbtest.Must(s.UpdateGate(t.Context(), "site-b", federation.Outbound,
		federation.GatePatch{StripIOCs: &[]federation.IOCType{"ip", "domain", "ip"}}, dbtest.After(time.Second)))(t)
	dbtest.Equal(t, "the answer", got, policydb.PeerGate{
		Peer: "site-b", Direction: federation.Outbound, GateSetting: want, UpdatedAt: dbtest.After(time.Second),
	})
	dbtest.Equal(t, "the stored gate", dbtest.Must(s.PeerGates(t.Context()))(t), []policydb.PeerGate{got})
}

func updateGateRejectsInvalidResult(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	old := dbtest.Must(s.SetGate(t.Context(), "site-b", federation.Outbound,
		federation.GateSetting{Sources: []string{"edr"}, ExceptSources: []string{}, StripIOCs: []federation.IOCType{}},
		dbtest.T0))(t)
	_, err := s.UpdateGate(t.Context(), "site-b", federation.Outbound,
		federation.GatePatch{ExceptSources: &[]string{"edr"}}, dbtest.After(time.Second))
	if !fault.Is(err, fault.Invalid) || fault.Of(err).Fields[0].Name != "except_sources[0]" {
		t.Errorf("a source in both lists: %v", err)
	}
	dbtest.Equal(t, "the gate afterwards", dbtest.Must(s.PeerGates(t.Context()))(t), []policydb.PeerGate{old})
}

// Each store changes another field of the same gate at the same time. The gate does not exist before.
func concurrentGateUpdatesAllApply(t *testing.T, f dbtest.Fixture) {
	patches := []federation.GatePatch{
		{MinSeverity: new(federation.Critical)}, {Sources: &[]string{"edr"}}, {ExceptSources: &[]string{"ids"}},
		{StripIOCs: &[]federation.IOCType{federation.IP}},
	}
	want := federation.GateSetting{
		MinSeverity: federation.Critical, Sources: []string{"edr"}, ExceptSources: []string{"ids"},
		StripIOCs: []federation.IOCType{federation.IP},
	}
	stores := f.Replicas(t, len(patches))
	for _, peer := range []federation.SiteID{"site-b", "site-c", "site-d", "site-e", "site-f"} {
		dbtest.AtOnce(t, len(stores), func(i int) (policydb.PeerGate, error) {
			return stores[i].UpdateGate(t.Context(), peer, federation.Outbound, patches[i], dbtest.T0)
		})
		dbtest.Equal(t, string(peer), gates(t, stores[0], federation.Outbound).For(peer), want.Over(openGate))
	}
}

func updateGateDeletesRejections(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.Reject(t, s, nil, dbtest.Rejected("1", 1, "source"))
	dbtest.Must(s.UpdateGate(t.Context(), "site-b", federation.Inbound, federation.GatePatch{Sources: new([]string)},
		dbtest.T0))(t)
	dbtest.Equal(t, "rejected alerts", dbtest.Must(s.RejectedAlerts(t.Context(), "site-b"))(t), []deliverydb.RejectedAlert{})
}

// A new gate applies to all alerts that any replica raises afterwards.
func newGateAppliesImmediately(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 2)
	for i, least := range []federation.Severity{federation.Critical, federation.Low, federation.High} {
		dbtest.Must(stores[0].SetGate(t.Context(), "site-b", federation.Outbound, federation.GateSetting{MinSeverity: least},
			dbtest.After(0)))(t)
		raised := dbtest.Raise(t, stores[1],
			intake.NewRecord{Record: federation.Record{Alert: dbtest.AlertOf(t, string(least), dbtest.T0)},
				Share: func(g federation.Gates, _ federation.Alert) ([]outboxdb.Outgoing, error) {
					return []outboxdb.Outgoing{{MsgID: string(g.For("site-b").MinSeverity)}}, nil
				}})
		dbtest.Equal(t, "the gate", raised.Gates.For("site-b").MinSeverity, least)
		dbtest.Equal(t, "messages", dbtest.Messages(t, stores[1])[2*i], string(least)) // an event follows each
	}
}
