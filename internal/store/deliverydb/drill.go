package deliverydb

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/drillreport"
)

// MaxDrills is the number of drill reports that the site stores.
const MaxDrills = 20

type drillRow struct {
	bun.BaseModel `bun:"table:drills,alias:d"`
	Run           string          `bun:"run,pk"`
	KeptAt        sqldb.Timestamp `bun:"kept_at"`
	Report        string          `bun:"report"`
}

// SaveDrill stores the report of a drill. A drill interrupts a link and checks that no alert is lost. SaveDrill keeps
// only the newest 20 reports and ignores a second report of the same drill.
func (s Tables) SaveDrill(ctx context.Context, r drillreport.Report, at time.Time) error {
	data, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("encoding the report of a drill: %w", err)
	}
	row := drillRow{Run: r.Run, KeptAt: sqldb.Stamp(at), Report: string(data)}
	return s.db.Write(ctx, "saving the report of a drill", func(ctx context.Context, tx bun.Tx) error {
		if _, err := sqldb.Insert(ctx, tx, &row); err != nil {
			return err
		}
		newest := tx.NewSelect().Model((*drillRow)(nil)).Column("run").OrderExpr("kept_at DESC, run DESC").Limit(MaxDrills)
		_, err := tx.NewDelete().Model((*drillRow)(nil)).Where("run NOT IN (?)", newest).Exec(ctx)
		return err
	})
}

// Drills returns the stored reports, newest first.
func (s Tables) Drills(ctx context.Context) ([]drillreport.Report, error) {
	var rows []drillRow
	if err := s.db.Reader.NewSelect().Model(&rows).OrderExpr("kept_at DESC, run DESC").Scan(ctx); err != nil {
		return nil, sqldb.Failed("reading the reports of the drills", err)
	}
	all := make([]drillreport.Report, len(rows))
	for i, r := range rows {
		if err := json.Unmarshal([]byte(r.Report), &all[i]); err != nil {
			return nil, fmt.Errorf("reading the report of the drill %s: %w", r.Run, err)
		}
	}
	return all, nil
}
