package meshdb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// IncidentRow is a time in which a site had a problem. It has only the title, which is free of the content of alerts.
type IncidentRow struct {
	bun.BaseModel `bun:"table:incidents,alias:inc"`
	Site          federation.SiteID      `bun:"site,pk"`
	Kind          federation.ProblemKind `bun:"kind"`
	Title         string                 `bun:"title,pk"`
	BeganAt       sqldb.Timestamp        `bun:"began_at,pk"`
	EndedAt       sqldb.Timestamp        `bun:"ended_at"`
}

func (r IncidentRow) isAbout(p federation.SiteProblem) bool {
	return r.Site == p.Site && r.Title == p.Title
}

// RecordProblems begins an incident for each new one of the present problems, unless it is pending, and ends the
// incidents of all others. It writes only if something has changed.
func (s Tables) RecordProblems(ctx context.Context, present []federation.SiteProblem, at time.Time) error {
	var ongoing, begun []IncidentRow
	if err := s.db.Reader.NewSelect().Model(&ongoing).Where("ended_at IS NULL").Order("site", "title").
		Scan(ctx); err != nil {
		return sqldb.Failed("reading the incidents", err)
	}
	for _, p := range present {
		if !p.Pending && !slices.ContainsFunc(ongoing, func(r IncidentRow) bool { return r.isAbout(p) }) {
			begun = append(begun, IncidentRow{Site: p.Site, Kind: p.Kind, Title: p.Title, BeganAt: sqldb.Stamp(at)})
		}
	}
	ended := slices.DeleteFunc(ongoing, func(r IncidentRow) bool { return slices.ContainsFunc(present, r.isAbout) })
	if len(begun)+len(ended) == 0 {
		return nil
	}
	return s.db.Write(ctx, "recording incidents", func(ctx context.Context, tx bun.Tx) error {
		for _, r := range ended {
			if _, err := tx.NewUpdate().Model(&r).Set("ended_at = ?", sqldb.Stamp(at)).WherePK().Exec(ctx); err != nil {
				return err
			}
		}
		for _, r := range begun {
			if _, err := sqldb.Insert(ctx, tx, &r); err != nil {
				return err
			}
		}
		return nil
	})
}

// RecordPastProblem stores the incident of a problem that lasted from p.Since to the given end.
func (s Tables) RecordPastProblem(ctx context.Context, p federation.SiteProblem, end time.Time) error {
	return s.db.Write(ctx, "recording an incident", func(ctx context.Context, tx bun.Tx) error {
		_, err := sqldb.Insert(ctx, tx, &IncidentRow{
			Site: p.Site, Kind: p.Kind, Title: p.Title, BeganAt: sqldb.Stamp(p.Since), EndedAt: sqldb.Stamp(end),
		})
		return err
	})
}
