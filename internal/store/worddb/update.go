package worddb

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
)

// blockAlerts is the number of alerts in a full block. Alerts with the same time of arrival stay together.
const blockAlerts = 128

// Update computes up to limit blocks that are missing or outdated, and returns their number.
func Update(ctx context.Context, tx bun.Tx, limit int) (n int, err error) {
	if tx.Dialect().Name() == dialect.PG { // one replica at a time; the number is arbitrary
		if _, err := tx.ExecContext(ctx, "SELECT pg_advisory_xact_lock(4707111425)"); err != nil {
			return 0, err
		}
	}
	for ; n < limit; n++ {
		changed, err := FirstChange(ctx, tx)
		if err != nil || changed.IsZero() {
			return n, err
		}
		gap, err := openGap(ctx, tx, changed)
		if err != nil {
			return n, err
		}
		if err := fillStart(ctx, tx, gap); err != nil {
			return n, err
		}
	}
	return n, nil
}

// FirstChange returns the earliest time for which a block is missing or outdated. Without one, it returns the end of
// the newest block that an older version has stored without short bits, or zero.
func FirstChange(ctx context.Context, db bun.IDB) (at sqldb.Timestamp, err error) {
	err = db.NewSelect().ColumnExpr("coalesce((?), (?))",
		db.NewSelect().Model((*changeRow)(nil)).ColumnExpr("min(created_at)"),
		db.NewSelect().Model((*blockRow)(nil)).ColumnExpr("max(until_at)").Where("NOT has_short")).Scan(ctx, &at)
	return at, err
}

// openGap deletes the block that contains a time, and returns the span without blocks around it. It also deletes a
// small block before it, so that new alerts and those that retention leaves come to share blocks.
func openGap(ctx context.Context, tx bun.Tx, at sqldb.Timestamp) (gap Span, err error) {
	var before, from []blockRow
	if err := errors.Join(
		tx.NewSelect().Model(&before).ExcludeColumn("bits").Where("until_at < ?", at).OrderExpr("until_at DESC").Limit(1).
			Scan(ctx),
		tx.NewSelect().Model(&from).ExcludeColumn("bits").Where("until_at >= ?", at).Order("until_at").Limit(2).Scan(ctx),
	); err != nil {
		return gap, err
	}
	gap = always
	if len(before) > 0 {
		if gap.After = before[0].Until; before[0].Alerts < blockAlerts*3/4 {
			gap.After = before[0].After
		}
	}
	if i := slices.IndexFunc(from, func(b blockRow) bool { return !b.After.Before(at.Time) }); i >= 0 {
		gap.Until = from[i].After
	}
	_, err = tx.NewDelete().Model((*blockRow)(nil)).Where("until_at > ? AND until_at <= ?", gap.After, gap.Until).Exec(ctx)
	return gap, err
}

// fillStart stores a block for the first alerts in a gap, and leaves a change for the rest of the gap.
func fillStart(ctx context.Context, tx bun.Tx, gap Span) error {
	var first []changeRow
	if err := tx.NewSelect().Model((*alertdb.Row)(nil)).Column("created_at").Where("?", gap.contains()).
		Order("created_at").Limit(blockAlerts+1).Scan(ctx, &first); err != nil {
		return err
	}
	block, done := blockRow{Span: gap, Alerts: min(len(first), blockAlerts), HasShort: true}, gap
	if len(first) > blockAlerts || len(first) > 0 && gap.Until.Equal(always.Until.Time) {
		block.Until = first[block.Alerts-1].CreatedAt
	}
	if len(first) > blockAlerts && block.Until.Before(gap.Until.Time) {
		done = block.Span
		rest := changeRow{CreatedAt: sqldb.Stamp(block.Until.Add(time.Microsecond))}
		if _, err := tx.NewInsert().Model(&rest).Exec(ctx); err != nil {
			return err
		}
	}
	// The changes are deleted before the texts are read. So a text that is committed meanwhile keeps its change.
	_, err := tx.NewDelete().Model((*changeRow)(nil)).Where("?", done.contains()).Exec(ctx)
	if err != nil || len(first) == 0 {
		return err
	}
	short := shortRow{Span: block.Span}
	if block.Bits, short.Bits, err = bitsOf(ctx, tx, block.Span); err != nil {
		return err
	}
	if _, err := tx.NewInsert().Model(&block).Exec(ctx); err != nil {
		return err
	}
	_, err = tx.NewInsert().Model(&short).Exec(ctx)
	return err
}

// bitsOf returns the bits for the texts and values of the alerts in a span.
func bitsOf(ctx context.Context, tx bun.Tx, s Span) (long, short bitSet, _ error) {
	rows, err := tx.QueryContext(ctx, "SELECT concat_ws(' ', ?0), false FROM alerts AS a WHERE ?1 UNION ALL "+
		"SELECT value, true FROM alert_marks WHERE ?1", bun.Safe(strings.Join(TextColumns(), ", ")), s.contains())
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = rows.Close() }() // Err returns the error
	long, short = make(bitSet, blockBytes), make(bitSet, blockBytes)
	for rows.Next() {
		var text string
		var isValue bool
		if err := rows.Scan(&text, &isValue); err != nil {
			return nil, nil, err
		}
		letters := folded(text)
		eachBit(letters, long.add)
		eachShortBit(letters, short.add)
		if isValue {
			eachEndBit(letters, short.add)
		}
	}
	return long, short, rows.Err()
}
