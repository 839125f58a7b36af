// Package logrules numbers the rules by which a site derives data from the entries of the site log, such as the state
// of a case. Stored entries and exported cases contain this number.
// docs/adr/0025-derived-data-names-its-rules.md describes the design.
package logrules

import (
	"slices"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Current is the number of the rules of this version. Raise it if the same entries give other data than before, for
// example because of a new kind of entry or a new field. If this affects cases, also raise [OfCases], and extend
// [MergeCase] so that older exports stay valid.
//
//	1  version 0.2.0
//	2  version 0.3.0: summary, verdict and assignee of a case, removal of its alerts, takeover, erasures
//	3  what an erasure leaves in the files of a site
//	4  version 0.4.0: the own values of a case
//	5  version 0.5.0: indicators that are only watched, or confirmed for block lists
//	6  recalls of indicators, the mute rules of a policy that match networks, and who has added an alert to a case
//	7  the erasure of an indicator, and the owners that stay at their site
//	8  the releases of own functions, and the mark of an erasure that is meant for all sites
const Current = 8

// OfCases is the newest number that has changed how a case is merged. A case names this number, so that an older
// version can verify it although other rules have changed.
const OfCases = 4

// MergeCase is [federation.MergeCase] by the rules with the given number.
func MergeCase(rules int, entries []federation.Entry) (federation.Case, bool) {
	if rules >= 2 {
		c, ok := federation.MergeCase(entries)
		return KnownFields(rules, c), ok
	}
	entries = slices.Clone(entries)
	for i, e := range entries {
		if e.Kind == federation.EntryTakenOver || e.Kind == federation.EntryAlertRemoved {
			entries[i].Kind = "unknown" // it still counts for the time of the last entry
		}
	}
	c, ok := federation.MergeCase(entries)
	return KnownFields(rules, c), ok
}

// KnownFields returns the case without the fields that are newer than the rules with the given number.
func KnownFields(rules int, c federation.Case) federation.Case {
	if rules < 4 {
		c.Values = nil
	}
	if rules < 2 {
		c.Summary, c.Verdict, c.Assignee, c.RemovedAlerts = "", "", "", nil
	}
	return c
}
