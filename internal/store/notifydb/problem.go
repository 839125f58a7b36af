package notifydb

import (
	"cmp"
	"context"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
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
	row := &reportedProblemRow{Target: n.Target, About: cmp.Or(p.ID, string(p.Kind)+"/"+p.Subject)} // 0.5.0: no ID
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

type knownProblemRow struct {
	bun.BaseModel `bun:"table:known_problems,alias:kp"`
	ID            string                                 `bun:"id,pk"`
	Problem       sqldb.Document[federation.SiteProblem] `bun:"problem"`
}

// KnownProblems returns the problems that are marked as known.
func (s Tables) KnownProblems(ctx context.Context) (all []federation.SiteProblem, _ error) {
	var rows []knownProblemRow
	err := s.db.Reader.NewSelect().Model(&rows).Scan(ctx)
	for _, r := range rows {
		all = append(all, r.Problem.V)
	}
	return all, sqldb.Failed("reading the known problems", err)
}

// SetKnownProblem stores a problem with its mark, or deletes it if it has none.
func (s Tables) SetKnownProblem(ctx context.Context, p federation.SiteProblem) error {
	row := &knownProblemRow{ID: p.ID}
	row.Problem.V = p
	return s.db.Write(ctx, "marking a problem", func(ctx context.Context, tx bun.Tx) error {
		_, err := tx.NewDelete().Model(row).WherePK().Exec(ctx)
		if err == nil && p.Known != nil {
			_, err = sqldb.Insert(ctx, tx, row)
		}
		return err
	})
}
