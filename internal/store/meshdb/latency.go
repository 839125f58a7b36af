package meshdb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// MinutesAge is the retention period of the latency statistics per minute.
const MinutesAge = 31 * 24 * time.Hour

// MinuteRow has the latency statistics of a link for one minute.
type MinuteRow struct {
	bun.BaseModel `bun:"table:link_minutes,alias:lm"`
	LinkID        string   `bun:"link_id,pk"`
	Minute        int64    `bun:"minute,pk"`
	MedianMs      *float64 `bun:"median_ms"`
	MaxMs         *float64 `bun:"max_ms"`
	Echoes        int      `bun:"echoes"`
	Lost          int      `bun:"lost"`
}

func minuteOf(t time.Time) int64 { return t.Unix() / 60 }

// completedMinute returns the statistics of the minute of the last echo if the next echo belongs to a later minute.
func completedMinute(link string, was federation.Probe, next time.Time) (row MinuteRow, ended bool) {
	if was.At.IsZero() || minuteOf(next) <= minuteOf(was.At) {
		return row, false
	}
	p := was.Minute()
	return MinuteRow{
		LinkID: link, Minute: minuteOf(was.At), MedianMs: p.MedianMs, MaxMs: p.MaxMs, Echoes: p.Echoes, Lost: p.Lost,
	}, true
}

// saveMinutes stores the statistics of completed minutes and deletes expired statistics of the same links. Most echoes
// complete no minute, so it usually does nothing.
func saveMinutes(ctx context.Context, tx bun.Tx, over []MinuteRow, at time.Time) error {
	if len(over) == 0 {
		return nil
	}
	if err := sqldb.InsertAll(ctx, tx, over, true, "", nil); err != nil {
		return err
	}
	links := make([]string, len(over))
	for i, m := range over {
		links[i] = m.LinkID
	}
	_, err := tx.NewDelete().Model((*MinuteRow)(nil)).Where("link_id IN ?", bun.Tuple(links)).
		Where("minute < ?", minuteOf(at.Add(-MinutesAge))).Exec(ctx)
	return err
}

// LinkMinutes returns the latency of a link in the given period, oldest first. Each point covers the given number of
// minutes. Intervals without echoes are omitted.
func (s Tables) LinkMinutes(ctx context.Context, link string, from, to time.Time,
	step int) ([]federation.LatencyPoint, error) {
	var rows []struct {
		Minute   int64    `bun:"minute"`
		MedianMs *float64 `bun:"median_ms"`
		MaxMs    *float64 `bun:"max_ms"`
		Echoes   int      `bun:"echoes"`
		Lost     int      `bun:"lost"`
	}
	err := s.db.Reader.NewSelect().Model((*MinuteRow)(nil)).ColumnExpr("minute / ? * ? AS minute", step, step).
		ColumnExpr("avg(median_ms) AS median_ms").ColumnExpr("max(max_ms) AS max_ms").
		ColumnExpr("sum(echoes) AS echoes").ColumnExpr("sum(lost) AS lost").
		Where("link_id = ?", link).Where("minute >= ?", minuteOf(from)).Where("minute <= ?", minuteOf(to)).
		GroupExpr("1").OrderExpr("1").Scan(ctx, &rows)
	if err != nil {
		return nil, sqldb.Failed("reading the latency of "+link, err)
	}
	points := make([]federation.LatencyPoint, len(rows))
	for i, r := range rows {
		points[i] = federation.LatencyPoint{
			At: time.Unix(r.Minute*60, 0).UTC(), MedianMs: r.MedianMs, MaxMs: r.MaxMs, Echoes: r.Echoes, Lost: r.Lost,
		}
	}
	return points, nil
}
