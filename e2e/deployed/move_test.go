//go:build linux

package deployed_test

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
)

// The site has no peer that could return a lost alert.
func TestBackupMovesSiteBetweenDatabases(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "frankfurt")
	m.Init()
	m.Serve()
	m.raise("on SQLite")
	m.Run("people", "add", "ana", "--role", "admin")
	before := m.Run("alerts", "--json")
	m.Stop()
	first, withSQLite := m.backUp(), m.Env

	m.Env = append(slices.Clone(m.Env), "DATABASE_URL="+sitetest.Database(t))
	m.fails("restore move.tar.gz", "serve")
	m.Run("restore", first)
	m.Run("sharing", "resume", "--yes")
	m.Serve()
	if after := m.Run("alerts", "--json"); after != before || !strings.Contains(after, "on SQLite") {
		t.Errorf("the alerts have changed from %s to %s", before, after)
	}
	m.prints("ana admin link not used yet", "people")
	m.raise("on PostgreSQL")
	m.Stop()
	if names, err := exec.Command("tar", "-tf", m.backUp()).Output(); err != nil ||
		strings.Contains(string(names), "auroramesh.db") {
		t.Errorf("the backup contains %s (%v), want no old database", names, err)
	}

	m.Run("restore", first) // by mistake
	kept, err := filepath.Glob(filepath.Join(m.Dir, "replaced-*.tar.gz"))
	if err != nil || len(kept) != 1 {
		t.Fatalf("the replaced databases are %v (%v), want one", kept, err)
	}
	m.Env = withSQLite
	m.Run("restore", kept[0])
	m.Run("sharing", "resume", "--yes")
	m.Serve()
	m.raise("on SQLite again")
	m.has(3)
	m.prints("ana admin link not used yet", "people")
}
