package timeline

import (
	"context"
	"slices"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// rebuiltIn returns the participants of a case that do not have it, because they were rebuilt after they had written
// to it.
func (t timeline) rebuiltIn(ctx context.Context, caseID string) ([]federation.SiteID, error) {
	rebuilt, err := t.store.Rebuilds(ctx)
	if err != nil || len(rebuilt) == 0 {
		return nil, err
	}
	entries, err := t.store.EntriesAbout(ctx, federation.AboutCase(caseID))
	return rebuilt.LackingCase(entries), err
}

// checkRebuilt returns an error for an invitation or an offer to a site that cannot get the case.
func (w caseChange) checkRebuilt() error {
	site := w.in.Site
	if w.in.Offer != nil {
		site = w.in.Offer.To
	}
	if !slices.Contains(w.rebuilt, site) {
		return nil
	}
	return fault.New(fault.Conflict, "%s was rebuilt, and cannot get a case on which it had worked before: open a case "+
		"that follows this one, and invite it there", site)
}
