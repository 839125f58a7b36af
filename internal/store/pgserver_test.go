package store_test

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestNewServerIsUsedOnlyAfterItsCheck(t *testing.T) {
	plaintest.Long(t)
	t.Parallel()
	for _, pooling := range []string{"none", "session", "transaction"} {
		t.Run(pooling, func(t *testing.T) {
			cluster := postgrestest.NewCluster(t)
			start := func() (stop func()) {
				server := cluster.Server()
				if err := server.Start(); err != nil {
					t.Fatal(err)
				}
				dbtest.Equal(t, "start", cluster.Await(t.Context()), nil)
				return func() {
					dbtest.Equal(t, "stop", errors.Join(server.Process.Signal(syscall.SIGINT), server.Wait()), nil)
				}
			}
			stop, dsn := start(), cluster.DSN()
			defer func() { stop() }()
			if pooling != "none" {
				dsn = dbtest.StartPgBouncer(t, dsn, pooling)
			}
			s := dbtest.Must(store.Open(t.Context(), dsn))(t)
			defer func() { dbtest.Equal(t, "close", s.Close(), nil) }()
			dbtest.Must(s.Migrate(t.Context()))(t)
			var checks atomic.Int64
			s.OnNewServer(func() error {
				if checks.Add(1) < 5 {
					return errors.New("not recovered yet")
				}
				return nil
			})
			dbtest.Must(s.Gates(t.Context(), dbtest.Own.ID, federation.Outbound, federation.Gate{}))(t)
			dbtest.Equal(t, "checks of the first server", checks.Load(), int64(0))

			stop()
			stop = start()
			plaintest.Eventually(t, "a single query works", func() bool { _, err := s.Holds(t.Context()); return err == nil })
			dbtest.Equal(t, "checks before the first use", checks.Load(), int64(5))
			dbtest.Must(s.Gates(t.Context(), dbtest.Own.ID, federation.Outbound, federation.Gate{}))(t)
			dbtest.Equal(t, "checks", checks.Load(), int64(5))
		})
	}
}
