package indicatordb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/indicator/stix"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// A site can add a value again after its erasure. The entry then has a higher order and a later time than the erasure.
// The order alone does not show this, because an entry that a restore has lost can have a higher one too.

func (r indicatorRow) isAddedAfter(erasure federation.Entry) bool {
	return r.Order > erasure.Order && r.CreatedAt.After(erasure.At)
}

// appendAfterErasures adds indicators of this site. An erased one gets a later time than its erasure, also if the clock
// has gone back.
func appendAfterErasures(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID,
	all []federation.Indicator, at time.Time) error {
	erasures, err := logdb.OwnErasuresSince(ctx, tx, own, at, federation.AboutIndicators(own))
	if err != nil {
		return err
	}
	isErased := map[string]bool{}
	afterErasures := at
	for _, e := range erasures {
		b, _ := e.Erasure()
		isErased[b.Indicator] = true
		afterErasures = sqldb.Latest(afterErasures, e.At.Add(time.Microsecond))
	}
	var erased, others []federation.Indicator
	for _, i := range all {
		if isErased[indicatorID(own, i.Type, i.Value)] {
			erased = append(erased, i)
		} else {
			others = append(others, i)
		}
	}
	if err := appendIndicators(ctx, tx, head, own, federation.EntryIndicator, others, at); err != nil {
		return err
	}
	return appendIndicators(ctx, tx, head, own, federation.EntryIndicator, erased, afterErasures)
}

// renewIfAddedAgain revokes the STIX ID of an indicator of a peer and gives it a new one, if the peer has added the
// value again after an erasure. This site has then applied the later entry first, for example because it was away.
func renewIfAddedAgain(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, r indicatorRow,
	erasure federation.Entry, at time.Time) (isRenewed bool, err error) {
	if r.Site == own || r.Order <= erasure.Order {
		return false, nil
	}
	var later []logdb.Row
	err = tx.NewSelect().Model(&later).Where("about_id = ?", erasure.About).Where("about = ?", erasure.About).
		Where("kind = ?", federation.EntryIndicator).Where("ord > ?", erasure.Order).Order("ord").Scan(ctx)
	isSame := func(i federation.Indicator) bool { return i.Type == r.Type && i.Value == r.Value }
	first := slices.IndexFunc(later, func(e logdb.Row) bool {
		return e.At.After(erasure.At) && slices.ContainsFunc(e.Entry().Indicators(), isSame)
	})
	if err != nil || first < 0 {
		return false, err
	}
	revocation := r.revocation(head, at)
	r.CreatedAt = later[first].At
	r.UpdatedAt = sqldb.Stamp(sqldb.Latest(r.UpdatedAt.Time, r.CreatedAt.Time))
	r.AddedAt = head.NextArrival(at)
	r.STIXID = stix.ID(r.indicator())
	return true, replaceIndicators(ctx, tx, []indicatorRow{r, revocation})
}
