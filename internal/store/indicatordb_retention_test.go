package store_test

import (
	"testing"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestRetentionOfIndicatorsOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		entryStaysAsLongAsEntryThatItReplaces,
	)
}

func entryStaysAsLongAsEntryThatItReplaces(t *testing.T, f dbtest.Fixture) {
	author := dbtest.LogSite{ID: dbtest.Own.ID, Store: f.Migrated(t)}
	late := dbtest.LogSite{ID: "site-z", Store: dbtest.Fixture{DSN: "sqlite::memory:"}.Migrated(t)}
	i, other := dbtest.WatchedFor("203.0.113.7", ""), dbtest.WatchedFor("203.0.113.8", "")
	i.Until = dbtest.Days(365)
	dbtest.AddIndicators(t, author.Store, dbtest.T0, i)
	i.Until, other.Until = dbtest.Days(7), dbtest.Days(7)
	dbtest.AddIndicators(t, author.Store, dbtest.Days(1), i)
	dbtest.AddIndicators(t, author.Store, dbtest.Days(1), other)
	dbtest.Must(author.Store.WithdrawIndicators(t.Context(), dbtest.Own.ID, []federation.Indicator{i}, dbtest.Days(2)))(t)

	dbtest.Equal(t, "entries deleted after 40 days", dbtest.ExpireIndicators(t, author.Store, dbtest.Days(40)), 1)
	dbtest.ReadLog(t, late, author, dbtest.Days(40))
	dbtest.Equal(t, "active at a new site", dbtest.ActiveIndicators(t, late.Store, dbtest.Days(40)), []string(nil))
	dbtest.Equal(t, "entries deleted after 400 days", dbtest.ExpireIndicators(t, author.Store, dbtest.Days(400)), 3)
}
