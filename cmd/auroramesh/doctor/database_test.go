//go:build linux

package doctor

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
)

func TestConnectionsCheckReportsFullServer(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	dsn := sitetest.Database(t) // accepts 200 connections, 3 of them only from superusers
	c := config(load(t, map[string]string{"DATABASE_URL": dsn, "NATS_URL": natstest.Start(t, "site-a").ClientURL()}))
	if r := Examine(t.Context(), c).status("connections"); r.Status != OK {
		t.Errorf("an unused server has the result %+v", r)
	}
	open := 0
	for _, step := range []struct {
		open           int
		check, problem string
	}{
		{194, "connections", "of the 197 connections that PostgreSQL accepts are in use"},
		{200, "database", "the database has no free connection"},
	} {
		natstest.Eventually(t, "other clients have connected", func() bool {
			for ; open < step.open; open++ {
				conn, err := pgx.Connect(t.Context(), dsn)
				if err != nil { // the server has not ended the connection of the last examination yet
					return false
				}
				t.Cleanup(func() { _ = conn.PgConn().Conn().Close() })
			}
			return true
		})
		r := Examine(t.Context(), c).status(step.check)
		if len(r.Findings) != 1 || !strings.Contains(r.Findings[0].Problem, step.problem) ||
			!strings.Contains(r.Findings[0].Solution, "max_connections") {
			t.Errorf("with %d connections, the result is %+v", open, r)
		}
	}
}
