package notifydb

import (
	"context"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type reportedLinkRow struct {
	bun.BaseModel `bun:"table:reported_links,alias:rl"`
	Link          string                                `bun:"link,pk"`
	Change        sqldb.Document[federation.Transition] `bun:"last_change"`
}

// ReportedLinks returns the last change that was reported to the targets, by link ID.
func (s Tables) ReportedLinks(ctx context.Context) (map[string]federation.Transition, error) {
	var rows []reportedLinkRow
	err := s.db.Reader.NewSelect().Model(&rows).Scan(ctx)
	all := make(map[string]federation.Transition, len(rows))
	for _, r := range rows {
		all[r.Link] = r.Change.V
	}
	return all, sqldb.Failed("reading the reported links", err)
}

// SetReportedLink stores that the targets were notified of a change of a link.
func (s Tables) SetReportedLink(ctx context.Context, change federation.Transition) error {
	row := reportedLinkRow{Link: change.ID, Change: sqldb.Document[federation.Transition]{V: change}}
	_, err := s.db.Writer.NewInsert().Model(&row).On("CONFLICT (link) DO UPDATE").
		Set("last_change = EXCLUDED.last_change").Exec(ctx)
	return sqldb.Failed("storing a reported link", err)
}
