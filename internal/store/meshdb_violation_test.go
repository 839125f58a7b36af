package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestViolationOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		violationsAddUp,
	)
}

func violationsAddUp(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	of := func(site federation.SiteID, value string, at time.Time) federation.Violation {
		return federation.Violation{Site: site, Kind: federation.TakenServerName, Value: value, Count: 1, At: at}
	}
	for _, all := range [][]federation.Violation{
		{
			of("site-m", "site-b", dbtest.T0), of("site-c", "site-b", dbtest.T0),
			of("site-m", "site-b", dbtest.After(time.Second)),
		},
		{of("site-m", "site-d", dbtest.After(time.Hour))},
	} {
		if err := s.RecordViolations(t.Context(), all); err != nil {
			t.Fatal(err)
		}
	}
	last := of("site-m", "site-d", dbtest.After(time.Hour))
	last.Count = 3
	dbtest.Equal(t, "all", dbtest.Must(s.Violations(t.Context(), time.Time{}))(t),
		[]federation.Violation{of("site-c", "site-b", dbtest.T0), last})
	dbtest.Equal(t, "the newest", dbtest.Must(s.Violations(t.Context(), dbtest.After(time.Minute)))(t),
		[]federation.Violation{last})
}
