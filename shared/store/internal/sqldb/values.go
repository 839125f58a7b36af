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
