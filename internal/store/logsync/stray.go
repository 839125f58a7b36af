package logsync

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/indicatordb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/policydb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// DeleteStrayEntries deletes up to limit entries that have been useless since the given time: those whose alert or case
// has not arrived, those whose indicators have ended, and replaced policies. An entry about an indicator stays as long
// as each entry that it replaces.
func (s Tables) DeleteStrayEntries(ctx context.Context, before time.Time, limit int) (n int, err error) {
	err = s.db.Write(ctx, "deleting entries without an alert", func(ctx context.Context, tx bun.Tx) error {
		var rows []logdb.Row
		q := tx.NewSelect().Model(&rows).Where("stray_at < ?", sqldb.Stamp(before)).
			Where("id NOT IN (?)", tx.NewSelect().Model((*policydb.PolicyRow)(nil)).Column("entry_id")).
			Order("stray_at").Limit(int64(limit))
		if err := sqldb.ForUpdateSkipping(q).Scan(ctx); err != nil || len(rows) == 0 {
			return err
		}
		present, err := alertsPresent(ctx, tx, rows)
		if err != nil {
			return err
		}
		needed, err := indicatordb.ReplacedUntil(ctx, tx, rows, before)
		if err != nil {
			return err
		}
		for _, r := range rows {
			if until, isNeeded := needed[r.ID]; isNeeded || present[r.About] {
				err = logdb.SetStrayAt(ctx, tx, r.ID, until) // zero if its alert has arrived
			} else {
				n++
				err = logdb.Delete(ctx, tx, r.ID)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return n, err
}

// alertsPresent returns for each given [federation.Entry.About] whether its alert or case is stored.
func alertsPresent(ctx context.Context, tx bun.IDB, rows []logdb.Row) (map[string]bool, error) {
	present, about := map[string]bool{}, map[string]string{}
	var ids, hashes, cases []string
	for _, r := range rows {
		caseID, isCase := r.Entry().Case()
		switch {
		case isCase:
			cases, about[caseID] = append(cases, caseID), r.About
		case r.About == r.AboutID: // not about an alert
			_, isIndicator := federation.Entry{About: r.About}.IndicatorAuthor()
			present[r.About] = !isIndicator && r.Kind != federation.EntryPolicy // these are deleted after their end
		case r.AboutSite == "":
			ids, about[r.AboutID] = append(ids, r.AboutID), r.About
		default:
			hash := federation.ReplayHash(r.AboutSite, r.AboutID)
			hashes, about[hash] = append(hashes, hash), r.About
		}
	}
	for _, q := range []struct {
		model  any
		column string
		values []string
	}{{(*alertdb.Row)(nil), "id", ids}, {(*alertdb.Row)(nil), "dedup_hash", hashes}, {(*casedb.Row)(nil), "id", cases}} {
		if len(q.values) == 0 {
			continue
		}
		var found []string
		if err := tx.NewSelect().Model(q.model).Column(q.column).
			Where("? IN ?", bun.Ident(q.column), bun.Tuple(sqldb.Distinct(q.values))).Scan(ctx, &found); err != nil {
			return nil, err
		}
		for _, v := range found {
			present[about[v]] = true
		}
	}
	return present, nil
}
