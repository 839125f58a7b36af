package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/shared/drillreport"
)

func TestDrillOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		lastDrillsAreStored,
	)
}

func lastDrillsAreStored(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	report := func(i int) drillreport.Report {
		return drillreport.Report{
			Run: fmt.Sprintf("run%02d", i), Link: "link-site-a-site-b", FaultAt: dbtest.T0, HealedAt: dbtest.After(time.Minute),
			Directions: []drillreport.Direction{{From: "site-a", To: "site-b", Accepted: i}},
		}
	}
	for i := range 23 {
		if err := s.SaveDrill(t.Context(), report(i), dbtest.After(time.Duration(i)*time.Minute)); err != nil {
			t.Fatal(err)
		}
	}
	again := report(22)
	again.Link = "another"
	if err := s.SaveDrill(t.Context(), again, dbtest.After(time.Hour)); err != nil {
		t.Fatal(err)
	}
	got := dbtest.Must(s.Drills(t.Context()))(t)
	if len(got) != deliverydb.MaxDrills {
		t.Fatalf("%d reports are stored", len(got))
	}
	dbtest.Equal(t, "the newest", got[0], report(22))
	dbtest.Equal(t, "the oldest", got[deliverydb.MaxDrills-1], report(3))
}
