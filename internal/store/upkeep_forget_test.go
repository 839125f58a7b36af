package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/stix"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestForgetOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		forgettingSiteKeepsItsAlerts,
		forgettingSiteEndsItsIndicatorsUntilItReturns,
	)
}

func forgettingSiteKeepsItsAlerts(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.Must(s.RecordOwnHeartbeat(t.Context(), dbtest.Own, dbtest.T0))(t)
	for _, peer := range []federation.SiteID{"site-b", "site-c"} {
		dbtest.MustRecordGossip(t, s, dbtest.GossipOf(peer, dbtest.T0), dbtest.T0)
	}
	alert := dbtest.Received(t, "1")
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{alert}, nil))(t)
	before := dbtest.SiteNamed(t, s, "site-b")
	dbtest.Equal(t, "the answer", dbtest.Must(s.ForgetSite(t.Context(), dbtest.Own.ID, "site-b", dbtest.T0))(t), before)
	dbtest.Equal(t, "the peers", dbtest.Must(s.Peers(t.Context(), dbtest.Own.ID))(t), []federation.SiteID{"site-c"})
	links := dbtest.Must(s.Links(t.Context()))(t)
	if len(links) != 1 || links[0].Peer(dbtest.Own.ID) != "site-c" {
		t.Errorf("the links are %+v", links)
	}
	dbtest.Equal(t, "its alert", dbtest.Must(s.Alert(t.Context(), alert.ID))(t), alert)

	_, err := s.ForgetSite(t.Context(), dbtest.Own.ID, "site-b", dbtest.T0)
	dbtest.IsFault(t, err, fault.NotFound, "does not know")
	_, err = s.ForgetSite(t.Context(), dbtest.Own.ID, dbtest.Own.ID, dbtest.T0)
	dbtest.IsFault(t, err, fault.Conflict, "this site itself")
	if r := dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.After(time.Minute)),
		dbtest.After(time.Minute)); !r.FirstSeen {
		t.Error("the site did not appear again")
	}
}

func forgettingSiteEndsItsIndicatorsUntilItReturns(t *testing.T, f dbtest.Fixture) {
	const peer, count = "site-b", 1001 // more than one transaction ends
	ctx, own := t.Context(), dbtest.Own.ID
	s, lost := f.Migrated(t), dbtest.Fixture{DSN: "sqlite::memory:"}.Migrated(t)
	all := make([]federation.Indicator, count+1)
	for i := range all {
		all[i] = dbtest.WatchedFor(fmt.Sprintf("10.0.%d.%d", i/256, i%256), "")
	}
	dbtest.Must(lost.AddIndicators(ctx, peer, all, dbtest.T0))(t)
	dbtest.Must(lost.WithdrawIndicators(ctx, peer, all[count:], dbtest.T0))(t)
	dbtest.AddIndicators(t, s, dbtest.T0, dbtest.WatchedFor("203.0.113.7", ""))
	read := func(at time.Time) {
		page := dbtest.Must(lost.EntriesFor(ctx, peer, own, logsync.EntriesRequest{}, dbtest.EveryGate, at, 1<<20,
			func(*federation.Entry) {}))(t)
		dbtest.Must(s.StoreEntries(ctx, own, peer, 0, page, at, func(federation.Entry, int64) error { return nil }))(t)
	}
	list := func(q federation.IndicatorQuery) federation.List[federation.Indicator] {
		return dbtest.Must(s.Indicators(ctx, q, dbtest.After(time.Hour)))(t)
	}
	one := federation.IndicatorQuery{Text: "10.0.3.200", State: federation.IndicatorsAll}
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf(peer, dbtest.T0), dbtest.T0)
	read(dbtest.T0)
	before := list(one).Items[0]

	dbtest.Must(s.ForgetSite(ctx, own, peer, dbtest.T0))(t)
	dbtest.Equal(t, "active after forgetting", list(federation.IndicatorQuery{}).Total, 1)
	ended := list(one).Items[0]
	if !ended.Withdrawn || !ended.Added.After(before.Added) || !ended.Updated.After(before.Updated) ||
		stix.ID(ended) != stix.ID(before) {
		t.Errorf("%+v has become %+v", before, ended)
	}

	read(dbtest.After(time.Minute))
	dbtest.Equal(t, "active after the return", list(federation.IndicatorQuery{}).Total, count+1)
	if again := list(one).Items[0]; stix.ID(again) == stix.ID(before) {
		t.Errorf("%+v has the revoked STIX ID", again)
	}

	// The site is unknown and has indicators, as after an interrupted call.
	dbtest.Equal(t, "the site", dbtest.Must(s.ForgetSite(ctx, own, peer, dbtest.After(time.Hour)))(t).ID,
		federation.SiteID(peer))
	dbtest.Equal(t, "active at the end", list(federation.IndicatorQuery{}).Total, 1)
}
