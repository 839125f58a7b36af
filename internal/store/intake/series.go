package intake

import (
	"context"
	"maps"
	"slices"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// This file closes the earlier events of a series; see [federation.NewAlert.Series].

// readSeries reads the open findings of the series that the records end.
func (b *recordBatch) readSeries(ctx context.Context, tx bun.IDB, all []NewRecord) error {
	var ended []string
	for _, r := range all {
		if r.Record.EndsSeries() {
			ended = append(ended, r.Record.Series)
		}
	}
	if len(ended) == 0 {
		return nil
	}
	q := tx.NewSelect().Where("series IN ? AND series <> '' AND open", bun.Tuple(sqldb.Distinct(ended)))
	return b.readFindings(ctx, q)
}

// readFirstEvents adds the first events of open alerts to their series. Their findings name none if version 0.6.0 has
// stored them, or if a peer has returned their alert.
func (b *recordBatch) readFirstEvents(ctx context.Context, tx bun.IDB, all []NewRecord) error {
	series := map[string]string{} // by the ID of the finding
	for _, r := range all {
		if !r.Record.EndsSeries() {
			continue
		}
		if a := b.newest(r.Record, false); a != nil {
			if id, ok := r.Record.FirstEventOf(a.Alert); ok && b.findings[id].Series == "" {
				series[id] = r.Record.Series
			}
		}
	}
	if len(series) == 0 {
		return nil
	}
	ids := slices.Collect(maps.Keys(series))
	if err := b.readFindings(ctx, tx.NewSelect().Where("id IN ?", bun.Tuple(ids))); err != nil {
		return err
	}
	for id, s := range series {
		if f, ok := b.findings[id]; ok {
			f.Series = s
			b.findings[id] = f
		}
	}
	return nil
}

// readFindings adds the findings that a query selects.
func (b *recordBatch) readFindings(ctx context.Context, q *bun.SelectQuery) error {
	var rows []alertdb.FindingRow
	err := q.Model(&rows).Scan(ctx)
	for _, r := range rows {
		b.findings[r.ID] = r.Finding()
	}
	return err
}

// endSeries closes the other open events that began before a record ended. It returns the last of their alerts, or nil.
func (b *recordBatch) endSeries(i int, r federation.Record) (last *batchAlert) {
	if !r.EndsSeries() {
		return nil
	}
	var ended []string
	for id, f := range b.findings {
		if r.Ends(f) {
			ended = append(ended, id)
		}
	}
	slices.Sort(ended)
	for _, id := range ended {
		f, event := b.findings[id], r
		event.ID, event.ObservedAt = f.ID, f.ObservedAt
		a := b.alerts[f.AlertID]
		if a != nil && !a.IsClosed() {
			if b.match(event, a) != a { // the sender may not close it
				continue
			}
			a.addRecord(b, i, event, f)
			last = a
		}
		b.remember(f, event, f.AlertID)
	}
	return last
}
