package store_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/rules/alertrule"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store"
	"github.com/auroramesh/auroramesh/shared/store/internal/dbtest"
)

func TestStormsOnEveryDatabase(t *testing.T) { dbtest.Run(t, stormIsCountedExactlyAndCatchUpIsNone) }

func init() {
	moreCalls["Storms"] = append(moreCalls["Storms"], func(ctx context.Context, s *store.Store) error {
		defer smallWindows(s)()
		_, err := s.Storms(ctx, dbtest.After(time.Hour), 1)
		return err
	})
}

func stormIsCountedExactlyAndCatchUpIsNone(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	storm, late := alertrule.Rule{Origin: "site-b", Sensor: "ids", Title: "scan"}, alertrule.Rule{Origin: "site-c", Sensor: "ids", Title: "scan"}
	for i := range 30 {
		address, at := fmt.Sprint("192.0.2.", i+1), dbtest.After(time.Duration(i-2)*time.Second)
		old := noise(t, late, federation.High, address, at)
		old.Origin.RaisedAt = dbtest.After(-time.Hour)
		storeNoise(t, s, old, noise(t, storm, federation.Severities()[i%2], address, at))
	}
	earlier := alertrule.Rule{Sensor: "edr", Title: "worm"}
	for i := range 6 {
		storeNoise(t, s, noise(t, earlier, federation.Severities()[i%2], fmt.Sprint("192.0.2.", i+1), dbtest.T0))
	}
	for _, window := range []int{20, 100} { // the smaller one has none of the earlier alerts
		dbtest.DB(s).SearchLimits.Counted = window
		dbtest.Equal(t, "storms", must(s.Storms(t.Context(), dbtest.T0, 5))(t),
			[]alertrule.Storm{{Rule: storm, OriginName: "Peer", Alerts: 28}, {Rule: earlier, Alerts: 6}})
	}
}
