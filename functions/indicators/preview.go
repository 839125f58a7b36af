package indicators

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/indicatorimport"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// previewImport returns what an import would change.
func (w watcher) previewImport(ctx context.Context, n ask.IndicatorImport) (ask.IndicatorsImported, error) {
	n.DryRun = true
	return w.importList(ctx, n)
}

// preview returns the result of a plan without its changes. It pauses at the given time, except among the withdrawals,
// because another replica would count them again.
func (s *ownSite) preview(ctx context.Context, plan *indicatorimport.Plan, end time.Time) (
	ask.IndicatorsImported, error) {
	dry := &drySite{ownSite: s, found: ask.ImportPreview{NeedsConfirm: plan.NeedsConfirm()}}
	result, err := plan.Apply(ctx, dry, func() bool { return !dry.isWithdrawing && s.w.now().After(end) })
	result.Preview = &dry.found
	return result, err
}

// drySite is an [ownSite] that only notes the changes.
type drySite struct {
	*ownSite
	found         ask.ImportPreview
	isWithdrawing bool
}

// AddIndicators implements [indicatorimport.Site].
func (s *drySite) AddIndicators(ctx context.Context, n ask.NewIndicators) (ask.IndicatorsAdded, error) {
	all, err := s.w.read(n, s.private)
	if err != nil {
		return ask.IndicatorsAdded{}, err
	}
	changed, excluded, err := s.w.store.PreviewImport(ctx, s.w.bus.Site().ID, all, s.w.now())
	s.found.Added, s.excluded = appendValues(s.found.Added, changed), s.excluded+excluded
	return ask.IndicatorsAdded{Added: len(changed)}, err
}

// WithdrawIndicators implements [indicatorimport.Site].
func (s *drySite) WithdrawIndicators(ctx context.Context, q ask.WithdrawnIndicators) (ask.IndicatorsWithdrawn, error) {
	gone, err := s.w.store.PreviewRemoval(ctx, s.w.bus.Site().ID, s.list, storedValues(q), s.w.now())
	s.found.Withdrawn, s.isWithdrawing = appendValues(s.found.Withdrawn, gone), true
	return ask.IndicatorsWithdrawn{Withdrawn: len(gone)}, err
}

func appendValues(values []string, all []federation.Indicator) []string {
	for _, i := range all {
		values = append(values, i.Value)
	}
	return values
}
