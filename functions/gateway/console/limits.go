package console

import (
	"slices"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Limits for the pages of a very large mesh, so that browsers stay responsive. Pages show sites, links and deliveries
// with problems first. The API and the command line return all of them.
const (
	mapCards     = 24 // in a larger mesh, at most half as many sites have a card
	maxFindings  = 12
	maxHistories = 12 // links whose status changes are listed
	matrixSites  = 60
	tableRows    = 500
)

// limitRows returns at most tableRows elements and the number of omitted elements. If it must omit some, it first keeps
// the elements for which urgent returns true.
func limitRows[T any](all []T, urgent func(T) bool) (rows []T, hidden int) {
	if len(all) <= tableRows {
		return all, 0
	}
	rows = slices.Clone(all)
	slices.SortStableFunc(rows, func(a, b T) int {
		switch x, y := urgent(a), urgent(b); {
		case x == y:
			return 0
		case x:
			return -1
		}
		return 1
	})
	return rows[:tableRows], len(all) - tableRows
}

// needsAttention reports whether a delivery has pending, lost, duplicated or extra alerts, or cannot be checked.
func needsAttention(d federation.Delivery) bool {
	r := d.Reconciliation
	return isUnreachable(d) || d.Pending == nil || *d.Pending > 0 || d.Gap != nil || d.Hold != "" ||
		r != nil && r.Lost+r.Duplicated+r.Extra > 0
}
