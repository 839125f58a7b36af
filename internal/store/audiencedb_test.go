package store_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/alertid"
	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/upkeep"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestLostOriginOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		lostOriginLeaksNothingAndSitesAgree,
		sitesForwardOnlyWhatReaderLacks,
		alertAfterStricterGateHasValidAudience,
		noteStaysPendingAtOlderPeer,
		staleHubReturnsNothingErasedOrRetracted,
		eachSiteErasesAlertOfFormerSite,
		stormDoesNotDisplaceSignedAlertsOfOthers,
	)
}

func sitesForwardOnlyWhatReaderLacks(t *testing.T, f dbtest.Fixture) {
	m, ctx := newLostMesh(t, f, 4), t.Context()
	add := func(value string) []federation.Indicator {
		i := dbtest.WatchedFor(value, "")
		i.Site = lostOrigin
		dbtest.Must(m.sites[lostOrigin].AddIndicators(ctx, lostOrigin, []federation.Indicator{i}, m.now()))(t)
		return []federation.Indicator{i}
	}
	active := func(site federation.SiteID) (values []string) {
		for _, i := range dbtest.Must(m.sites[site].ActiveIndicators(ctx, []string{"203.0.113.1", "203.0.113.2"}, m.now()))(t) {
			values = append(values, i.Value)
		}
		return values
	}
	first := add("203.0.113.1")
	m.eachPair(func(site, peer federation.SiteID) { m.read(site, peer, true) })
	add("203.0.113.2")
	dbtest.Must(m.sites[lostOrigin].WithdrawIndicators(ctx, lostOrigin, first, m.now()))(t)
	m.read("frankfurt", lostOrigin, true)
	m.loseOrigin()

	dbtest.Equal(t, "entries before the hub has caught up", m.read("paris", "frankfurt", false), 0)
	dbtest.Equal(t, "entries afterwards", m.read("paris", "frankfurt", true), 2)
	dbtest.Equal(t, "indicators at paris", active("paris"), []string{"203.0.113.2"})

	dbtest.Must(m.sites["london"].ForgetSite(ctx, "london", lostOrigin, m.now()))(t)
	m.read("london", "frankfurt", true)
	dbtest.Equal(t, "indicators at a site that has forgotten the origin", active("london"), []string(nil))

	dbtest.Must(m.sites["oslo"].PinKey(ctx, "oslo", "frankfurt", "key", m.now()))(t)
	dbtest.Equal(t, "entries for a new site without the key", m.read("oslo", "frankfurt", true), 0)
	m.join("oslo")
	m.read("oslo", "frankfurt", true) // the hub learns of the key
	m.read("oslo", "frankfurt", true)
	dbtest.Equal(t, "indicators after the key is pinned", active("oslo"), []string{"203.0.113.2"})
}

func alertAfterStricterGateHasValidAudience(t *testing.T, f dbtest.Fixture) {
	s, ctx := f.Migrated(t), t.Context()
	m := &lostMesh{t: t, sites: map[federation.SiteID]*store.Store{lostOrigin: s}, members: lostSites, clock: dbtest.T0}
	m.hear(lostOrigin)
	m.state()
	alert, earlier := dbtest.AlertOf(t, "Ransomware", m.now()), m.gates(lostOrigin)
	dbtest.Must(s.SetGate(ctx, "oslo", federation.Outbound, federation.GateSetting{ExceptSources: []string{"hr"}}, m.now()))(t)
	dbtest.Must(s.CompareGates(ctx, lostOrigin, m.gates(lostOrigin), m.now()))(t)
	later := m.gates(lostOrigin)
	dbtest.Must(s.CompareGates(ctx, lostOrigin, earlier, m.now()))(t) // a slow heartbeat
	m.state()

	statement := dbtest.Must(s.AudienceStatement(ctx, lostOrigin))(t)
	dbtest.Equal(t, "oslo is in the earlier audience", statement.Admits(audience.Of(earlier, alert, ""), "oslo"), false)
	dbtest.Equal(t, "oslo is in the later audience", statement.Admits(audience.Of(later, alert, ""), "oslo"), true)
}

func noteStaysPendingAtOlderPeer(t *testing.T, f dbtest.Fixture) {
	m, ctx := newLostMesh(t, f, 4), t.Context()
	id, paris := m.raise("Ransomware", federation.High, "edr", federation.TLPAmber).ID, m.sites["paris"]
	m.pull("paris")
	m.eachPair(func(site, peer federation.SiteID) { m.read(site, peer, true) })
	m.loseOrigin()
	m.note("paris", id, false)
	m.read("frankfurt", "paris", true)
	older := federation.Gate{Hold: federation.HoldOlderPeer}
	dbtest.Must(paris.EntriesFor(ctx, "paris", "london", logsync.EntriesRequest{}, older, m.now(), 4000, signEntry))(t)

	note := []string{m.view("paris", id).notes[0].ID}
	dbtest.Equal(t, "readers", dbtest.Must(paris.AlertReaders(ctx, "paris", id, m.gates("paris")))(t), []federation.LogReader{
		{Site: "frankfurt", Unread: []string{}}, {Site: "london", Unread: note, NeedsOrigin: true}, {Site: lostOrigin, Unread: note},
	})
}

func staleHubReturnsNothingErasedOrRetracted(t *testing.T, f dbtest.Fixture) {
	m, ctx := newLostMesh(t, f, 4), t.Context()
	var ids []string
	for _, title := range []string{"erased", "retracted", "valid"} {
		ids = append(ids, m.raise(title, federation.High, "edr", federation.TLPAmber).ID)
	}
	m.pull("frankfurt")
	m.read("frankfurt", lostOrigin, true)
	clear(m.backlog)
	origin := m.sites[lostOrigin]
	dbtest.Must(origin.Erase(ctx, lostOrigin, upkeep.NewErasure{Target: federation.EraseAlert, ID: ids[0]}, m.now()))(t)
	m.share(dbtest.Must(origin.UpdateAlert(ctx, lostOrigin, ids[1], federation.AlertPatch{Retraction: "no"}, m.now(), nil))(t))
	m.pull("paris")
	m.read("paris", lostOrigin, true)
	m.loseOrigin()

	m.fetch("paris", "frankfurt", false)
	dbtest.Equal(t, "alerts at a site that knows more than the hub", dbtest.Titles(t, m.sites["paris"]), []string{"valid"})
	m.read("frankfurt", "paris", false)
	m.fetch("frankfurt", "paris", true)
	m.fetch("london", "frankfurt", false)
	dbtest.Equal(t, "alerts from a hub that has caught up", dbtest.Titles(t, m.sites["london"]), []string{"valid"})
}

func stormDoesNotDisplaceSignedAlertsOfOthers(t *testing.T, f dbtest.Fixture) {
	const hub = "frankfurt"
	m := &lostMesh{t: t, sites: map[federation.SiteID]*store.Store{hub: f.Migrated(t)}, clock: dbtest.T0}
	send := func(origin federation.SiteID, s federation.Severity, n int) {
		var all []federation.SharedAlert
		for i := range n {
			all = append(all, federation.SharedAlert{
				OriginSite: origin, OriginID: fmt.Sprint(s, i), RaisedAt: m.now(), Audience: &federation.AlertAudience{Rules: 1},
				NewAlert: federation.NewAlert{Title: "alert", Severity: s, Source: "edr"},
			})
		}
		m.receive(hub, all, false)
	}
	limit := func(b federation.BacklogBound, before time.Time) (ids []string) {
		dbtest.Must(m.sites[hub].LimitSigned(t.Context(), b, before))(t)
		for _, origin := range []federation.SiteID{"oslo", "rome"} {
			for _, h := range m.signed(audiencedb.SignedQuery{Own: hub, Origin: origin, Peer: hub}) {
				ids = append(ids, h.ID)
			}
		}
		return ids
	}
	send("oslo", federation.Low, 1)
	later := m.now()
	send("rome", federation.Critical, 1)
	send("rome", federation.High, 60) // PostgreSQL uses COPY for so many
	dbtest.Equal(t, "within the limits", len(limit(federation.BacklogBound{Messages: 62, Bytes: 1 << 20}, time.Time{})), 62)
	dbtest.Equal(t, "by number", limit(federation.BacklogBound{Messages: 4}, time.Time{}),
		[]string{"low0", "critical0", "high58", "high59"})
	dbtest.Equal(t, "by size", limit(federation.BacklogBound{Bytes: 2500}, time.Time{}), []string{"low0", "critical0"})
	dbtest.Equal(t, "by age", limit(federation.BacklogBound{}, later), []string{"critical0"})
}

func eachSiteErasesAlertOfFormerSite(t *testing.T, f dbtest.Fixture) {
	m, ctx := newLostMesh(t, f, 3), t.Context()
	first := m.raise("first", federation.High, "edr", federation.TLPAmber)
	second := m.raise("second", federation.High, "edr", federation.TLPAmber)
	m.pull("london")
	var rejected intake.ReceivedBatch // by the inbound gate
	for _, s := range m.backlog["frankfurt"] {
		message := audience.Message{Payload: dbtest.Must(federation.Marshal(s))(t)}
		rejected.Signed = append(rejected.Signed, audience.SignedAlert{Message: message, Alert: &s})
		rejected.Rejected = append(rejected.Rejected,
			deliverydb.RejectedAlert{OriginSite: lostOrigin, OriginID: s.OriginID, Version: 1, RaisedAt: s.RaisedAt, At: m.now()})
	}
	hub := m.sites["frankfurt"]
	dbtest.Must(hub.ReceiveBatch(ctx, rejected))(t)
	erase := func(site federation.SiteID, id string, thisSiteOnly bool) error {
		n := upkeep.NewErasure{Target: federation.EraseAlert, ID: id, Reason: "personal data", ThisSiteOnly: thisSiteOnly}
		_, err := m.sites[site].Erase(ctx, site, n, m.now())
		return err
	}
	rejects := func(site federation.SiteID, id string, code fault.Code, want string) {
		t.Helper()
		if err := erase(site, id, false); !fault.Is(err, code) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", site, err, want)
		}
	}
	signedAt := func(site federation.SiteID) int {
		return len(m.signed(audiencedb.SignedQuery{Own: site, Origin: lostOrigin, Peer: site}))
	}
	const advice = "each site can erase its own copy"
	rejects("frankfurt", first.ID, fault.Conflict, "only madrid")
	m.check(hub.ReplaceRoster(ctx, "", meshdb.Roster{ID: "1", Revoked: []federation.SiteID{lostOrigin}}, m.now()))
	m.check(hub.RetireSite(ctx, "frankfurt", lostOrigin, m.now()))
	rejects("frankfurt", first.ID, fault.Conflict, advice)
	rejects("frankfurt", dbtest.NewID(t), fault.NotFound, advice)

	m.check(erase("frankfurt", alertid.AtPeer(lostOrigin, first.ID), true))
	dbtest.Equal(t, "signed copies after an erasure with the ID at the peers", signedAt("frankfurt"), 1)
	m.check(erase("frankfurt", second.ID, true))
	dbtest.Equal(t, "signed copies after an erasure with the ID at the origin", signedAt("frankfurt"), 0)
	m.read("london", "frankfurt", true)
	dbtest.Equal(t, "signed copies of the other hub", signedAt("london"), 2)
	m.receive("frankfurt", m.backlog["frankfurt"], true)
	dbtest.Equal(t, "signed copies after they were forwarded again", signedAt("frankfurt"), 0)

	m.check(m.sites["london"].AwaitRebuilt(ctx, "london", lostOrigin, "new", m.now()))
	rejects("london", first.ID, fault.Conflict, advice)
	dbtest.Must(m.sites["london"].AcceptRebuilt(ctx, "london", lostOrigin, "new", m.now()))(t)
	dbtest.Must(m.sites["london"].PinKey(ctx, "london", lostOrigin, "new", m.now()))(t)
	rejects("london", first.ID, fault.Conflict, advice)
	m.check(erase("london", first.ID, true))
	dbtest.Equal(t, "london has the alert", m.view("london", first.ID).hasAlert, false)
	later := m.raise("of the rebuilt site", federation.High, "edr", federation.TLPAmber)
	m.pull("london")
	rejects("london", later.ID, fault.Conflict, "only madrid")
}
