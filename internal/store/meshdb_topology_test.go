package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestTopologyOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, topologyHasHubAndStartOfFailure, lastReportedChangeOfLinkIsStored)
}

func topologyHasHubAndStartOfFailure(t *testing.T, f dbtest.Fixture) {
	s, own, limits := f.Migrated(t), dbtest.Own.ID, federation.Thresholds{Degraded: time.Minute, Down: time.Hour}
	dbtest.Must(s.RecordOwnHeartbeat(t.Context(), dbtest.Own, dbtest.T0))(t)
	if err := s.SetHub(t.Context(), own, "relay-1"); err != nil {
		t.Fatal(err)
	}
	dbtest.Must(s.RecordOwnHeartbeat(t.Context(), dbtest.Own, dbtest.After(time.Second)))(t)
	storetest.AddPeer(t, s, own, "site-b", dbtest.T0)
	for _, age := range []time.Duration{limits.Degraded, limits.Down} {
		dbtest.Must(s.DowngradeSilent(t.Context(), own, dbtest.After(age), limits))(t)
	}
	top := dbtest.Must(s.Topology(t.Context(), own, dbtest.After(limits.Down), limits))(t)
	dbtest.Equal(t, "hub", top.Sites[0].Hub, federation.SiteID("relay-1"))
	dbtest.Equal(t, "start of the failure", top.Links[0].Since, dbtest.After(limits.Degraded))
}

func lastReportedChangeOfLinkIsStored(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	down, up := federation.Transition{ID: "link-a-b", To: "down"}, federation.Transition{ID: "link-a-b", To: "healthy"}
	if err := errors.Join(s.SetReportedLink(t.Context(), down), s.SetReportedLink(t.Context(), up)); err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "reported links", dbtest.Must(s.ReportedLinks(t.Context()))(t), map[string]federation.Transition{up.ID: up})
}
