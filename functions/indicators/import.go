package indicators

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicatorimport"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/filetransfer"
)

const (
	// importWriteTime is the time after which a request stops changing indicators. The client then continues the import
	// with another request, so that a long list does not exceed [ask.ImportTimeout].
	importWriteTime = 5 * time.Second
	// importPage is the number of indicators that an import reads from the database at once.
	importPage = 2000
)

// importList replaces the indicators of a list with its current values.
func (w watcher) importList(ctx context.Context, n ask.IndicatorImport) (result ask.IndicatorsImported, err error) {
	if n.SHA256 != "" {
		if n.Items, err = w.readListFile(ctx, n.SHA256); err != nil {
			return result, err
		}
	}
	plan, err := indicatorimport.Compare(ctx, ownSite{w}, n, w.now())
	if err != nil {
		return result, err
	}
	end := w.now().Add(importWriteTime)
	return plan.Apply(ctx, ownSite{w}, func() bool { return w.now().After(end) })
}

// readListFile returns the items in an uploaded file.
func (w watcher) readListFile(ctx context.Context, sum string) ([]ask.IndicatorInput, error) {
	_, err := w.store.FileSize(ctx, sum) // otherwise the peers would be asked for a missing file
	if fault.Is(err, fault.NotFound) {
		var wrong fault.Fields
		wrong.Add("sha256", sum, "the SHA-256 of a file that was uploaded to this site")
		return nil, wrong.Err("the import is not valid")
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

// ownSite gives an import access to the indicators of this site.
type ownSite struct{ w watcher }

// Indicators implements [indicatorimport.Site].
func (s ownSite) Indicators(ctx context.Context, q federation.IndicatorQuery) (ask.List[federation.Indicator], error) {
	q.Site, q.Limit = s.w.bus.Site().ID, importPage
	return s.w.store.Indicators(ctx, q, s.w.now())
}

// AddIndicators implements [indicatorimport.Site].
func (s ownSite) AddIndicators(ctx context.Context, n ask.NewIndicators) (ask.IndicatorsAdded, error) {
	return s.w.add(ctx, n)
}

// WithdrawIndicators implements [indicatorimport.Site].
func (s ownSite) WithdrawIndicators(ctx context.Context, q ask.WithdrawnIndicators) (ask.IndicatorsWithdrawn, error) {
	return s.w.withdraw(ctx, q)
}
