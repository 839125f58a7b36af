package notifydb

import (
	"context"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

type reportedProblemRow struct {
	bun.BaseModel `bun:"table:reported_problems,alias:rp"`
	Target        string                                 `bun:"target,pk"`
	About         string                                 `bun:"about,pk"`
	Problem       sqldb.Document[federation.SiteProblem] `bun:"problem"`
}

// ReportedProblems returns the problems of whose start a target was notified, but not of their end.
func (s Tables) ReportedProblems(ctx context.Context, target string) (all []federation.SiteProblem, _ error) {
	var rows []reportedProblemRow
	err := s.db.Reader.NewSelect().Model(&rows).Where("target = ?", target).Order("about").Scan(ctx)
	for _, r := range rows {
		all = append(all, r.Problem.V)
	}
	return all, sqldb.Failed("reading the reported problems", err)
}

// ReportProblem stores the notification about the start or the end of a problem, unless another replica has done so.
func (s Tables) ReportProblem(ctx context.Context, p federation.SiteProblem, hasEnded bool,
	n federation.Notification) error {
	row := &reportedProblemRow{Target: n.Target, About: string(p.Kind) + "/" + p.Subject}
	row.Problem.V = p
	return s.db.Write(ctx, "storing a reported problem", func(ctx context.Context, tx bun.Tx) (err error) {
		var isNews bool
		if hasEnded {
			var deleted []string
			err = tx.NewDelete().Model(row).WherePK().Returning("about").Scan(ctx, &deleted)
			isNews = len(deleted) > 0
		} else {
			isNews, err = sqldb.Insert(ctx, tx, row)
		}
		if err != nil || !isNews {
			return err
		}
		return add(ctx, tx, "", []federation.Notification{n})
	})
}
