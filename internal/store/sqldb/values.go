package sqldb

import (
	"slices"
	"time"
)

// Latest returns the later of two times.
func Latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// Distinct returns the values sorted and without duplicates.
func Distinct(values []string) []string { return slices.Compact(slices.Sorted(slices.Values(values))) }

// Horizon returns the latest time that a correct clock can have stored for something that is due within the given
// delay. A later one comes from a clock that was ahead, and is due now. The clocks of replicas may differ a little.
func Horizon(at time.Time, delay time.Duration) Timestamp {
	return Stamp(at.Add(delay + 30*time.Second))
}
