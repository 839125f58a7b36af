package dbtest

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
)

// StartPgBouncer runs PgBouncer for a database until the test ends, and returns its DSN. mode is session or
// transaction.
func StartPgBouncer(t *testing.T, dsn, mode string) string {
	t.Helper()
	program := testprogram.Find(t, "pgbouncer")
	server := Must(pgx.ParseConfig(dsn))(t)
	l := Must(net.Listen("tcp", "127.0.0.1:0"))(t)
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
	running := exec.Command(program, args...) //nolint:gosec // the installed PgBouncer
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
