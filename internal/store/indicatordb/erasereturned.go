package indicatordb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// HasLeft reports whether the indicator of an erasure is stored, and was shared before the erasure.
func HasLeft(ctx context.Context, tx bun.IDB, erasure federation.Entry) (bool, error) {
	b, _ := erasure.Erasure()
	stored, err := indicatorsByID(ctx, tx, []string{b.Indicator})
	r, isStored := stored[b.Indicator]
	if err != nil || !isStored || r.isAddedAfter(erasure) {
		return false, err
	}
	return r.mayHaveLeft(ctx, tx)
}

// repeatErasures schedules the erasures of returned indicators, and returns the indicators that they will remove. If
// the first erasure of an indicator has stayed at this site, it also goes to the peers; see [logdb.Extend]. The
// parameter returned has the first returned change of each indicator, and stored has the rows after the return.
func repeatErasures(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID,
	returned, stored map[string]indicatorRow, at time.Time) (erased []federation.Indicator, err error) {
	if len(returned) == 0 {
		return nil, nil
	}
	erasures, err := logdb.OwnErasuresSince(ctx, tx, own, time.Time{}, federation.AboutIndicators(own))
	if err != nil {
		return nil, err
	}
	isExtended := map[string]bool{}
	for _, e := range erasures {
		b, _ := e.Erasure()
		atPeers, isReturned := returned[b.Indicator]
		if !isReturned || atPeers.isAddedAfter(e) {
			continue
		}
		if !stored[b.Indicator].isAddedAfter(e) {
			erased = append(erased, atPeers.indicator())
		}
		if err := logdb.RepeatErasure(ctx, tx, e.ID, at); err != nil {
			return nil, err
		}
		if b.IsForAll && !isExtended[b.Indicator] {
			isExtended[b.Indicator] = true
			if err := logdb.Extend(ctx, tx, head, e, at); err != nil {
				return nil, err
			}
		}
	}
	return erased, nil
}
