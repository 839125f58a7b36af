package upkeep

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// takeBackReason is the reason of the erasures of [Tables.TakeBackCopies].
const takeBackReason = "its origin has retracted the alert, or given it a label that forbids sharing"

// TakeBackCopies erases the copies in shareable cases of those local alerts that were retracted, or have got a label
// that forbids sharing. It examines the restrictions after a number, and returns the number for the next call.
func (s Tables) TakeBackCopies(ctx context.Context, own federation.SiteID, after int64,
	at time.Time) (next int64, err error) {
	const doing = "taking back the copies of alerts in cases"
	changes, next, err := restrictiondb.Since(ctx, s.db.Reader, restrictiondb.KeyAlert, after)
	if err != nil {
		return after, sqldb.Failed(doing, err)
	}
	withheldAt := map[string]time.Time{} // by the values of CaseAlertRow.About
	for _, change := range changes {
		var r federation.AlertRestriction
		if err := json.Unmarshal(change.Body, &r); err != nil {
			return after, sqldb.Failed(doing, err)
		}
		if (federation.Alert{TLP: r.TLP, Retraction: r.Retraction}).Withheld() {
			about := federation.AboutAlert(own, strings.TrimPrefix(change.Key, restrictiondb.KeyAlert))
			withheldAt[about], withheldAt[casedb.AboutRemoved(about)] = change.At(), change.At()
		}
	}
	for some := range slices.Chunk(slices.Sorted(maps.Keys(withheldAt)), 1000) {
		var inCases []string
		if err := s.db.Reader.NewSelect().Model((*casedb.CaseAlertRow)(nil)).Distinct().Column("about").
			Where("?", sqldb.In("about", some)).Scan(ctx, &inCases); err != nil {
			return after, sqldb.Failed(doing, err)
		}
		for _, about := range inCases {
			about = strings.TrimPrefix(about, casedb.AboutRemoved(""))
			if err := s.takeBack(ctx, own, about, withheldAt[about], at); err != nil {
				return after, err
			}
		}
	}
	return next, nil
}

// takeBack erases the shareable copies of an alert. If its label permits sharing again, those after withheldAt stay.
func (s Tables) takeBack(ctx context.Context, own federation.SiteID, about string, withheldAt, at time.Time) error {
	return s.db.Write(ctx, "taking back the copies of "+about, func(ctx context.Context, tx bun.Tx) error {
		return withEraser(ctx, tx, own, about, at, func(x *eraser) error {
			isWithheld := x.alert != nil && x.alert.Withheld() && !x.alert.AwaitsEdit()
			return x.orderCopies(ctx, about, NewErasure{Reason: takeBackReason}, func(e federation.Entry) bool {
				return e.TLP.Shareable() && !e.IsErased() && (isWithheld || e.At.Before(withheldAt))
			})
		})
	})
}
