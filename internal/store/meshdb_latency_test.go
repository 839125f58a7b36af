package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestLatencyOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		linkMinutesAreStoredAndExpire,
	)
}

func linkMinutesAreStoredAndExpire(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	start := dbtest.T0.Truncate(time.Hour).Add(time.Hour)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", start), start)
	for i := range 130 { // two minutes and ten seconds; in the second minute, half of the echoes are lost
		o := federation.Answered
		if i >= 60 && i%2 == 0 {
			o = federation.Lost
		}
		dbtest.Echoed(t, s, o, start.Add(time.Duration(i)*time.Second))
	}
	three := 3.0
	first := federation.LatencyPoint{At: start, MedianMs: &three, MaxMs: &three, Echoes: 60}
	second := federation.LatencyPoint{At: start.Add(time.Minute), MedianMs: &three, MaxMs: &three, Echoes: 60, Lost: 30}
	dbtest.Equal(t, "minutes", dbtest.Must(s.LinkMinutes(t.Context(), dbtest.LinkAB, start, start.Add(time.Hour), 1))(t),
		[]federation.LatencyPoint{first, second})
	both := first
	both.Echoes, both.Lost = 120, 30
	dbtest.Equal(t, "two minutes per point",
		dbtest.Must(s.LinkMinutes(t.Context(), dbtest.LinkAB, start, start.Add(time.Hour), 2))(t),
		[]federation.LatencyPoint{both})
	dbtest.Echoed(t, s, federation.Answered, start.Add(meshdb.MinutesAge+time.Hour))
	dbtest.Equal(t, "after their expiry",
		len(dbtest.Must(s.LinkMinutes(t.Context(), dbtest.LinkAB, start, start.Add(time.Minute), 1))(t)), 0)
}
