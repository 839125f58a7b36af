package ask

import (
	"github.com/auroramesh/auroramesh/internal/sitelog/logrules"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// CaseDocument is a case with its whole timeline. The case is the result of [federation.MergeCase] for Entries, and
// each entry has the signature of its site. Therefore, anybody who knows the keys of the sites can check the document.
type CaseDocument struct {
	federation.Case
	// Rules is the number of the rules by which the case was merged. It is 0 in the documents of version 0.3.0 and older.
	Rules   int             `json:"rules,omitempty"`
	Entries []TimelineEntry `json:"entries"`
}

// NewCaseDocument merges the entries about a case. ok is false if the entry that opened the case is missing.
func NewCaseDocument(timeline []TimelineEntry) (d CaseDocument, ok bool) {
	entries := make([]federation.Entry, len(timeline))
	for i, e := range timeline {
		entries[i] = e.Entry
	}
	d.Entries, d.Rules = timeline, logrules.OfCases
	d.Case, ok = federation.MergeCase(entries)
	return d, ok
}

// ReadCase reads the whole timeline of a case and merges it, so that the case and its entries always match. The
// function next returns a page of the timeline.
func ReadCase(id CaseID, next func(CaseTimelineQuery) (CaseTimelinePage, error)) (CaseDocument, error) {
	if err := id.Validate(); err != nil {
		return CaseDocument{}, err
	}
	var entries []TimelineEntry
	for q := (CaseTimelineQuery{CaseID: id}); ; q.After = entries[len(entries)-1].ID {
		page, err := next(q)
		if err != nil {
			return CaseDocument{}, err
		}
		if entries = append(entries, page.Items...); !page.More || len(page.Items) == 0 {
			break
		}
	}
	c, ok := NewCaseDocument(entries)
	if !ok {
		return CaseDocument{}, fault.New(fault.NotFound, "there is no case %q at this site", id.ID)
	}
	return c, nil
}
