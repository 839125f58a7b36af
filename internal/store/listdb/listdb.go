// Package listdb lists, searches, counts and exports alerts. It only reads. It spells the filters of a list as a query,
// which package querydb answers.
package listdb

import (
	"context"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Tables has the operations of this package. A Store embeds it as ListTables.
type Tables struct {
	db *sqldb.DB
	of *querydb.Selection // a pointer keeps store.Store comparable
}

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db, new(querydb.Selection)} }

// ListsOf returns the operations for the site and the limit of time in a selection. Their lists have only the alerts
// that match its query. Without this, they search one window per call, and take the entries of all sites as touches.
func (s Tables) ListsOf(of querydb.Selection) Tables { return Tables{s.db, &of} }

func (s Tables) selection(f query.Filter) (querydb.Selection, error) {
	terms, err := query.Parse(f.String(), time.Time{}, "") // filters have no ages
	of := *s.of
	of.Query = slices.Concat(terms, of.Query)
	return of, err
}

// page returns a page of the alerts that pass the filters.
func (s Tables) page(ctx context.Context, f query.Filter, r querydb.PageRequest) (federation.QueryPage, error) {
	of, err := s.selection(f)
	if err != nil {
		return federation.QueryPage{}, err
	}
	r.Uncounted = true
	return querydb.New(s.db).QueryAlerts(ctx, of, r)
}
