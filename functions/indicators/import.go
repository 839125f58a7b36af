package indicators

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/indicatorimport"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// importWriteTime is the time after which a request stops changing indicators. The client then continues the import
	// with another request, so that a long list does not exceed [ask.ImportTimeout].
	importWriteTime = 5 * time.Second
	// importPage is the number of indicators that an import reads from the database at once.
	importPage = 2000
)

// importList replaces the indicators of a list with its current values.
func (w watcher) importList(ctx context.Context, n ask.IndicatorImport) (ask.IndicatorsImported, error) {
	site := &ownSite{w: w, list: n.List, private: n.Private, sharesRestricted: n.SharesRestricted}
	end := w.now().Add(importWriteTime)
	compare := func() (plan indicatorimport.Plan, err error) {
		if n.SHA256 != "" {
			if n.Items, err = w.readListFile(ctx, n.SHA256); err != nil {
				return plan, err
			}
		}
		if plan, err = indicatorimport.Compare(ctx, site, n, w.now()); err != nil {
			return plan, err
		}
		leftOut, err := w.report(ctx, plan.Indicators())
		plan.AddReport(leftOut)
		return plan, err
	}
	return w.imports.Continue(n, compare, func(plan *indicatorimport.Plan) (result ask.IndicatorsImported, err error) {
		if n.DryRun {
			result, err = site.preview(ctx, plan, end)
		} else {
			result, err = plan.Apply(ctx, site, func() bool { return w.now().After(end) })
		}
		result.Excluded, result.Restricted = site.excluded, site.restricted
		return result, cmp.Or(err, ctx.Err()) // after its time limit, the client repeats the request
	})
}

// readListFile returns the items in an uploaded file.
func (w watcher) readListFile(ctx context.Context, sum string) ([]ask.IndicatorInput, error) {
	_, err := w.store.FileSize(ctx, sum) // otherwise the peers would be asked for a missing file
	if fault.Is(err, fault.NotFound) {
		return nil, badfield.Error("the import is not valid",
			"sha256", sum, "the SHA-256 of a file that was uploaded to this site")
	}
	if err != nil {
		return nil, err
	}
	file, err := filetransfer.Open(ctx, w.bus, sum)
	if err != nil {
		return nil, err
	}
	return indicatorimport.Decode(file)
}

// ownSite gives the import of one list access to the indicators of this site.
type ownSite struct {
	w        watcher
	list     string
	private  bool // see [ask.IndicatorImport.Private]
	excluded int  // values that were not added, because a person has withdrawn them

	sharesRestricted bool // see [ask.IndicatorImport.SharesRestricted]
	restricted       int  // values that were not added without it
}

// withoutRestricted removes the new indicators that would share a value which occurs here only in alerts that must not
// leave the site.
func (s *ownSite) withoutRestricted(ctx context.Context, all []federation.Indicator) ([]federation.Indicator, error) {
	if s.sharesRestricted {
		return all, nil
	}
	own := s.w.bus.Site().ID
	labelled, err := s.w.store.WithStoredLabels(ctx, own, all)
	if err != nil {
		return nil, err
	}
	var terms []federation.SearchTerm
	for _, i := range labelled {
		if i.TLP.Shareable() && i.STIXID == "" {
			terms = append(terms, federation.IndicatorTerm(i.Type, i.Value))
		}
	}
	restricted, err := s.w.store.OnlyInRestrictedAlerts(ctx, terms)
	s.restricted += len(restricted)
	return slices.DeleteFunc(all, func(i federation.Indicator) bool {
		return len(restricted) > 0 && slices.Contains(restricted, federation.IndicatorTerm(i.Type, i.Value))
	}), err
}

// Indicators implements [indicatorimport.Site].
func (s *ownSite) Indicators(ctx context.Context, q federation.IndicatorQuery) (ask.List[federation.Indicator], error) {
	q.Site, q.Limit = s.w.bus.Site().ID, importPage
	return s.w.store.Indicators(ctx, q, s.w.now())
}

// EachListed implements [indicatorimport.SharingSite].
func (s *ownSite) EachListed(ctx context.Context, list string, visit func(federation.Indicator)) error {
	for after := ""; ; {
		page, next, err := s.w.store.ListedIndicators(ctx, list, after, importPage, s.w.now())
		for _, i := range page {
			visit(i)
		}
		if after = next; err != nil || next == "" {
			return err
		}
	}
}

// AddIndicators implements [indicatorimport.Site].
func (s *ownSite) AddIndicators(ctx context.Context, n ask.NewIndicators) (ask.IndicatorsAdded, error) {
	all, err := s.w.read(n, s.private)
	if err != nil {
		return ask.IndicatorsAdded{}, err
	}
	if all, err = s.withoutRestricted(ctx, all); err != nil {
		return ask.IndicatorsAdded{}, err
	}
	added, excluded, err := s.w.store.ImportIndicators(ctx, s.w.bus.Site().ID, all, s.w.now())
	if err != nil {
		return ask.IndicatorsAdded{}, err
	}
	if s.excluded += excluded; added > 0 {
		s.w.wake(ctx, ask.SiteLog)
		s.w.wake(ctx, ask.Indicators)
	}
	return ask.IndicatorsAdded{Added: added, Unchanged: len(all) - added}, nil
}

// WithdrawIndicators implements [indicatorimport.Site]. It keeps the indicators that another list contains.
func (s *ownSite) WithdrawIndicators(ctx context.Context, q ask.WithdrawnIndicators) (ask.IndicatorsWithdrawn, error) {
	withdrawn, err := s.w.store.RemoveFromList(ctx, s.w.bus.Site().ID, s.list, storedValues(q), s.w.now())
	if err == nil {
		s.w.wake(ctx, ask.SiteLog)
	}
	return ask.IndicatorsWithdrawn{Withdrawn: withdrawn}, err
}

// storedValues returns the indicators of a request whose items are in the stored form.
func storedValues(q ask.WithdrawnIndicators) []federation.Indicator {
	all := make([]federation.Indicator, len(q.Items))
	for n, item := range q.Items {
		all[n] = federation.Indicator{Type: item.Type, Value: item.Value}
	}
	return all
}
