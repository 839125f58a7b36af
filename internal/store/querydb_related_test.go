package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestRelatedOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, oldSevereAlertsComeFirst, copiesClosedAtOriginFollowOpenOnes)
}

func oldSevereAlertsComeFirst(t *testing.T, f dbtest.Fixture) {
	s, seen, n := f.Migrated(t), dbtest.Days(-7), 0
	raise := func(count int, severity federation.Severity) (id string) {
		for range count {
			n++
			a := federation.NewAlert{Title: fmt.Sprint(severity, " ", n), Severity: severity, Source: "ids",
				AffectedAssets: []string{"ws-1.corp.example"}, ObservedAt: &seen}
			stored, _, err := s.RaiseAlert(t.Context(), a.Alert(dbtest.NewID(t), dbtest.After(time.Duration(n)*time.Second)), nil)
			id = dbtest.Must(stored, err)(t).ID
		}
		return id
	}
	raise(2, federation.Critical)
	raise(4, federation.High)
	for _, c := range []struct {
		low  int
		rest string
	}{{10, "10 more: 1 high, 9 low"}, {100, "At least 101 more: 1 high, 100 low"}} {
		r := dbtest.Must(s.RelatedAlerts(t.Context(), dbtest.Own.ID, raise(c.low, federation.Low)))(t)
		var titles []string
		for _, a := range r.Alerts {
			titles = append(titles, a.Title)
			dbtest.Equal(t, "last seen", a.LastSeenAt.Unix(), seen.Unix())
		}
		dbtest.Equal(t, "alerts", titles, []string{"critical 2", "critical 1", "high 6", "high 5", "high 4"})
		dbtest.Equal(t, "rest", r.UnlistedText(), c.rest)
	}
}

func copiesClosedAtOriginFollowOpenOnes(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	var all []federation.Alert
	for i, status := range []federation.AlertStatus{federation.New, federation.New, federation.Resolved} {
		a := dbtest.Received(t, dbtest.NewID(t))
		a.AffectedAssets, a.Origin.Status = []string{"ws-1"}, status
		a.CreatedAt = dbtest.After(time.Duration(i) * time.Second)
		all = append(all, a)
	}
	dbtest.Reject(t, s, all) // stores them, and rejects none
	var got []string
	for _, a := range dbtest.Must(s.RelatedAlerts(t.Context(), dbtest.Own.ID, all[0].ID))(t).Alerts {
		got = append(got, fmt.Sprintf("%s %s %t", a.SiteID, a.SiteName, a.ClosedAtOrigin))
	}
	dbtest.Equal(t, "alerts", got, []string{"site-b Site B false", "site-b Site B true"})
}
