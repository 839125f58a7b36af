package sqldb_test

import (
	"context"
	"errors"
	"net/url"
	"testing"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/shared/fault"
)

func TestPostgresConnectionsUseConfiguredLimits(t *testing.T) {
	t.Parallel()
	dsn := postgrestest.Start(t)
	open := func(dsn string) *store.Store {
		s := dbtest.Must(store.OpenWithin(t.Context(), dsn, sqldb.Limits{
			MaxOpen: 3, MaxIdle: 1, MaxLifetime: time.Minute, MaxIdleTime: time.Minute, Statement: 300 * time.Millisecond,
			Lock: 50 * time.Millisecond,
		}))(t)
		t.Cleanup(func() {
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		})
		return s
	}
	s := open(dsn)
	dbtest.Must(s.Migrate(t.Context()))(t) // without a timeout
	if got := s.Stats().MaxOpenConnections; got != 3 {
		t.Errorf("the pool has up to %d connections", got)
	}
	_, err := dbtest.DB(s).Writer.NewRaw("SELECT pg_sleep(30)").Exec(t.Context())
	dbtest.IsFault(t, sqldb.Failed("sleeping", err), fault.Timeout, "the database did not finish in time")

	u := dbtest.Must(url.Parse(dsn))(t)
	q := u.Query()
	q.Set("statement_timeout", "7s")
	u.RawQuery = q.Encode()
	s = open(u.String()) // on a busy machine, any statement can take 300 ms
	tx := dbtest.Must(dbtest.DB(s).Writer.BeginTx(t.Context(), nil))(t)
	dbtest.Must(s.RecordOwnHeartbeat(t.Context(), dbtest.Own, dbtest.T0))(t)
	if _, err := tx.NewRaw("LOCK TABLE ?", bun.Ident("sites")).Exec(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, err = s.RecordOwnHeartbeat(t.Context(), dbtest.Own, dbtest.After(time.Second))
	dbtest.IsFault(t, err, fault.Unavailable, "the database does not answer")
	if err := tx.Rollback(); err != nil {
		t.Fatal(err)
	}

	for name, want := range map[string]string{
		"statement_timeout": "7s", "lock_timeout": "50ms", "application_name": "auroramesh",
	} {
		var got string
		if err := dbtest.DB(s).Reader.NewRaw("SHOW ?", bun.Ident(name)).Scan(t.Context(), &got); err != nil ||
			got != want {
			t.Errorf("%s is %q, %v, want %q", name, got, err, want)
		}
	}
}

func TestSmallPoolIsReadyWhileItsConnectionsAreInUse(t *testing.T) {
	t.Parallel()
	dsn := postgrestest.Start(t)
	dbtest.Fixture{DSN: dsn}.Migrated(t)
	limits := store.DefaultLimits
	limits.MaxOpen, limits.ReadyWhenBusy = 1, true
	s := dbtest.Must(store.OpenWithin(t.Context(), dsn, limits))(t)
	tx := dbtest.Must(dbtest.DB(s).Writer.BeginTx(t.Context(), nil))(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if err := errors.Join(s.Ready(ctx), tx.Rollback(), s.Close()); err != nil {
		t.Error(err)
	}
}
