package sqldb_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/auroramesh/auroramesh/internal/plaintest"
	"github.com/auroramesh/auroramesh/internal/testprogram"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store"
	"github.com/auroramesh/auroramesh/shared/store/internal/dbtest"
	"github.com/auroramesh/auroramesh/shared/store/postgrestest"
)

// startPgBouncer runs PgBouncer for a database until the test ends, and returns its DSN. mode is session or
// transaction.
func startPgBouncer(t *testing.T, dsn, mode string) string {
	t.Helper()
	program := testprogram.Find(t, "pgbouncer")
	server := dbtest.Must(pgx.ParseConfig(dsn))(t)
	l := dbtest.Must(net.Listen("tcp", "127.0.0.1:0"))(t)
	_, port, err := net.SplitHostPort(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	password := ""
	if server.Password != "" {
		password = " password=" + server.Password
	}
	config := fmt.Sprintf(`[databases]
site = host=%s port=%d dbname=%s user=%s%s
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %s
unix_socket_dir =
auth_type = any
pool_mode = %s
default_pool_size = 10
`, server.Host, server.Port, server.Database, server.User, password, port, mode)
	file := filepath.Join(t.TempDir(), "pgbouncer.ini")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{file}
	if os.Geteuid() == 0 { // it refuses to run as root
		args = append([]string{"-u", "postgres"}, args...)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	running := exec.Command(program, args...)
	running.Stderr = t.Output()
	if err := running.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := running.Process.Kill(); err != nil {
			t.Error(err)
		}
		_ = running.Wait() // it was killed
	})
	pooled := "postgres://site@127.0.0.1:" + port + "/site?sslmode=disable"
	plaintest.Eventually(t, "PgBouncer answers", func() bool {
		conn, err := pgx.Connect(t.Context(), pooled)
		return err == nil && conn.Close(t.Context()) == nil
	})
	return pooled
}

func TestStoreWorksThroughPgBouncer(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"session", "transaction"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			f := dbtest.Fixture{DSN: startPgBouncer(t, postgrestest.Start(t), mode)}
			stores := []*store.Store{f.Migrated(t), f.Open(t)}
			dbtest.AtOnce(t, 8, func(i int) (int, error) {
				s := stores[i%2]
				for n := range 10 {
					e := dbtest.AuditEntry(fmt.Sprintf("%d-%d", i, n))
					a := dbtest.Raising(dbtest.AlertOf(t, e.ID, dbtest.T0))
					a.Audit, a.Share = &e, nil
					stored, err := s.RaiseAlerts(t.Context(), dbtest.Own.ID, federation.Gate{}, []store.NewRecord{a})
					if err != nil {
						return 0, err
					}
					e.ID += "-changed"
					ctx := access.WithChangeRecord(t.Context(), access.NewChangeRecord(e))
					patch := federation.AlertPatch{Status: federation.Resolved}
					if _, err := s.UpdateAlert(ctx, "", stored.Records[0].Alert.ID, patch, dbtest.T0, nil); err != nil {
						return 0, err
					}
					if _, _, err := s.Inbound(t.Context(), dbtest.Own.ID, federation.Gate{}); err != nil {
						return 0, err
					}
				}
				return 0, nil
			})
			if v := dbtest.Must(stores[0].VerifyAudit(t.Context(), nil))(t); v.Broken != nil || v.Records != 160 {
				t.Errorf("%d audit records, broken %+v", v.Records, v.Broken)
			}
			if mode == "transaction" {
				return // PgBouncer shares the connections, so their settings are not those of one client
			}
			for name, want := range map[string]string{
				"statement_timeout": "30s", "lock_timeout": "10s", "idle_in_transaction_session_timeout": "1min",
			} {
				var got string
				if err := dbtest.DB(stores[0]).Reader.NewRaw("SHOW "+name).Scan(t.Context(), &got); err != nil || got != want {
					t.Errorf("%s is %q, %v, want %q", name, got, err, want)
				}
			}
		})
	}
}
