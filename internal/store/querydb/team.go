package querydb

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/relateddb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// peopleEntries is the number of the newest entries in which [Tables.People] looks for names.
const peopleEntries = 5000

// CaseOfAlerts returns one case for each of the given alerts that is in any, by the ID of the alert. It prefers an open
// case, and then the one with the latest entry.
func (s Tables) CaseOfAlerts(ctx context.Context, own federation.SiteID,
	ids []string) (map[string]federation.RelatedCase, error) {
	return relateddb.CaseOfAlerts(ctx, s.db, own, ids)
}

// People returns the sorted names of the people who have recently written entries at the site own, or to whom alerts
// were assigned there.
func (s Tables) People(ctx context.Context, own federation.SiteID) ([]string, error) {
	newest := s.db.Reader.NewSelect().Model((*logdb.Row)(nil)).Column("site", "person", "verified").
		ColumnExpr("CASE WHEN kind = ? THEN body ELSE '{}' END AS body", federation.EntryOwner).
		Where("position > 0").OrderExpr("position DESC").Limit(peopleEntries)
	var rows []logdb.Row
	if err := s.db.Reader.NewSelect().TableExpr("(?) AS newest", newest).Distinct().Column("person", "verified", "body").
		Where("site = ?", own).Scan(ctx, &rows); err != nil {
		return nil, sqldb.Failed("reading the names of people", err)
	}
	names := map[string]bool{}
	for _, r := range rows {
		if !r.Entry().IsByFunction() {
			names[r.Person] = true
		}
		var body federation.OwnerBody
		if json.Unmarshal([]byte(r.Body), &body) == nil {
			names[body.Owner] = true
		}
	}
	delete(names, "")
	return slices.Sorted(maps.Keys(names)), nil
}

// RelatedAlerts returns the other alerts that match the IOCs and assets of an alert, and their cases. The error is
// NotFound if the alert does not exist.
func (s Tables) RelatedAlerts(ctx context.Context, own federation.SiteID, id string) (federation.Related, error) {
	return relateddb.Find(ctx, s.db, own, id)
}
