package upkeep_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/dbtest"
)

func TestForgetOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		forgettingSiteKeepsItsAlerts,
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
