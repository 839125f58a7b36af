//go:build linux

package sqldb_test

import (
	"errors"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
)

func TestReplicaIsReadOnlyAndNotChosenAmongSeveralServers(t *testing.T) {
	t.Parallel()
	primary, replica := postgrestest.NewCluster(t), postgrestest.NewCluster(t)
	start := func(c postgrestest.Cluster) (stop func()) {
		server := c.Server()
		if err := errors.Join(server.Start(), c.Await(t.Context())); err != nil {
			t.Fatal(err)
		}
		return func() {
			if err := errors.Join(server.Process.Signal(os.Interrupt), server.Wait()); err != nil {
				t.Error(err)
			}
		}
	}
	defer start(primary)()
	stop := start(replica)
	dbtest.Fixture{DSN: primary.DSN()}.Migrated(t)
	dbtest.Fixture{DSN: replica.DSN()}.Migrated(t)
	stop()
	if err := os.WriteFile(replica.Data()+"/standby.signal", nil, 0o644); err != nil {
		t.Fatal(err)
	}
	defer start(replica)()

	both := replica.DSN() + "," + url.QueryEscape(primary.Dir())
	for dsn, isReadOnly := range map[string]bool{replica.DSN(): true, both: false, both + "&target_session_attrs=any": true} {
		s := dbtest.Must(store.Open(t.Context(), dsn))(t)
		if err := s.Ready(t.Context()); (err != nil) != isReadOnly || isReadOnly && !strings.Contains(err.Error(), "read-only") {
			t.Errorf("%s: %v", dsn, err)
		}
		if err := errors.Join(s.Readable(t.Context()), s.Close()); err != nil {
			t.Errorf("%s: %v", dsn, err)
		}
	}
}
