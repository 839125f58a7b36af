//go:build linux

package deployed_test

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/sitetest"
)

// The site has no peer that could return a lost alert.
func TestBackupMovesSiteBetweenDatabases(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "frankfurt")
	m.init()
	m.serve()
	m.raise("on SQLite")
	m.run("people", "add", "ana", "--role", "admin")
	before := m.run("alerts", "--json")
	m.stop()
	first, withSQLite := m.backUp(), m.env

	m.env = append(slices.Clone(m.env), "DATABASE_URL="+sitetest.Database(t))
	m.fails("restore move.tar.gz", "serve")
	m.run("restore", first)
	m.run("sharing", "resume", "--yes")
	m.serve()
	if after := m.run("alerts", "--json"); after != before || !strings.Contains(after, "on SQLite") {
		t.Errorf("the alerts have changed from %s to %s", before, after)
	}
	m.prints("ana admin link not used yet", "people")
	m.raise("on PostgreSQL")
	m.stop()
	if names, err := exec.Command("tar", "-tf", m.backUp()).Output(); err != nil ||
		strings.Contains(string(names), "auroramesh.db") {
		t.Errorf("the backup contains %s (%v), want no old database", names, err)
	}

	m.run("restore", first) // by mistake
	kept, err := filepath.Glob(filepath.Join(m.dir, "replaced-*.tar.gz"))
	if err != nil || len(kept) != 1 {
		t.Fatalf("the replaced databases are %v (%v), want one", kept, err)
	}
	m.env = withSQLite
	m.run("restore", kept[0])
	m.run("sharing", "resume", "--yes")
	m.serve()
	m.raise("on SQLite again")
	m.has(3)
	m.prints("ana admin link not used yet", "people")
}
