package querydb

import (
	"context"
	"slices"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// sourceColumns contain the sensor of an alert of this site, and that of an alert from a peer.
var sourceColumns = []string{"source", "origin_source"}

// maxSources is the number of values that [distinct] returns.
const maxSources = 1000

// distinct returns the values of a column, except the empty one. It reads one entry of the column's index per value.
func distinct(ctx context.Context, db bun.IDB, table, column string) (values []string, err error) {
	err = db.NewRaw(`WITH RECURSIVE found (name) AS (
			SELECT (SELECT ?0 FROM ?2 WHERE ?0 > '' ORDER BY ?0 LIMIT 1)
			UNION ALL
			SELECT (SELECT ?0 FROM ?2 WHERE ?0 > found.name ORDER BY ?0 LIMIT 1) FROM found WHERE name IS NOT NULL
		) SELECT name FROM found WHERE name IS NOT NULL LIMIT ?1`, bun.Ident(column), maxSources, bun.Safe(table)).
		Scan(ctx, &values)
	return values, err
}

// AlertSources returns the sorted names of the sensors that have raised the stored alerts, at any site.
func (s Tables) AlertSources(ctx context.Context) ([]string, error) {
	own, ofPeers, err := Sensors(ctx, s.db.Reader)
	all := append([]string{}, slices.Concat(own, ofPeers)...)
	slices.Sort(all)
	return slices.Compact(all), err
}

// Sensors returns the names of the sensors of the stored alerts of this site, and of those of its peers.
func Sensors(ctx context.Context, db bun.IDB) (own, ofPeers []string, err error) {
	if own, err = distinct(ctx, db, "alerts", sourceColumns[0]); err == nil {
		ofPeers, err = distinct(ctx, db, "alerts", sourceColumns[1])
	}
	isSite := func(name string) bool { return strings.HasPrefix(name, federation.FederatedSource) }
	return slices.DeleteFunc(own, isSite), slices.DeleteFunc(ofPeers, isSite),
		sqldb.Failed("listing the sources of alerts", err)
}
