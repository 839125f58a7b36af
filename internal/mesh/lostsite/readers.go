package lostsite

import (
	"slices"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// CaseReaders returns the participants that have a case. entries is its timeline, or nil for the result of a change.
func CaseReaders(c federation.Case, entries []ask.TimelineEntry) []federation.SiteID {
	return slices.DeleteFunc(slices.Clone(c.Sites), func(site federation.SiteID) bool {
		return slices.Contains(c.Rebuilt, site) ||
			slices.ContainsFunc(entries, func(e ask.TimelineEntry) bool { return e.Site == site && e.BeforeRebuild })
	})
}
