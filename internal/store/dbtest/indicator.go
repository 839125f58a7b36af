package dbtest

import (
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// WatchedFor returns an indicator of this site for an IP address.
func WatchedFor(value, list string) federation.Indicator {
	return federation.Indicator{
		Site: Own.ID, Type: "ip", Value: value, Reason: "advisory", List: list, TLP: federation.TLPAmber,
		Until: T0.Add(30 * 24 * time.Hour), Sightings: []federation.Sighting{},
	}
}

// AddIndicators adds indicators of this site and returns how many have changed.
func AddIndicators(t *testing.T, s *store.Store, at time.Time, all ...federation.Indicator) int {
	t.Helper()
	return Must(s.AddIndicators(t.Context(), Own.ID, all, at))(t)
}

// RaiseWith raises an alert with the given IOCs.
func RaiseWith(t *testing.T, s *store.Store, at time.Time, iocs ...federation.IOC) {
	t.Helper()
	a := AlertOf(t, "alert at "+at.String(), at)
	a.IOCs = iocs
	if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
}

// Days returns the time n days after [T0].
func Days(n int) time.Time { return T0.AddDate(0, 0, n) }

// ExpireIndicators does what retention does at the given time, and returns the number of deleted entries.
func ExpireIndicators(t *testing.T, s *store.Store, now time.Time) int {
	t.Helper()
	n := Must(s.DeleteStrayEntries(t.Context(), now.AddDate(0, 0, -30), 500))(t)
	Must(s.DeleteEndedIndicators(t.Context(), now.AddDate(0, 0, -30), 500))(t)
	return n
}

// ActiveIndicators returns the value and the end of each active indicator, sorted.
func ActiveIndicators(t *testing.T, s *store.Store, now time.Time) (all []string) {
	t.Helper()
	for _, i := range Must(s.Indicators(t.Context(), federation.IndicatorQuery{}, now))(t).Items {
		if i.TLP.Shareable() {
			all = append(all, i.Value+" until "+i.Until.Format(time.DateOnly))
		}
	}
	slices.Sort(all)
	return all
}
