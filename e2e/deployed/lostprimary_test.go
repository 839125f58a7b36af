//go:build linux

package deployed_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// destroy kills the site and deletes its directory.
func (m *machine) destroy() {
	m.t.Helper()
	m.Kill()
	if err := os.RemoveAll(m.Dir); err != nil {
		m.t.Fatal(err)
	}
}

// backUp returns the path of a new backup.
func (m *machine) backUp() string {
	m.t.Helper()
	file := filepath.Join(m.t.TempDir(), m.id+".tar.gz")
	m.Run("backup", file)
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		m.t.Errorf("the backup is %v (%v), want the mode 0600", info, err)
	}
	return file
}

func TestBackupBringsDeletedPrimaryBack(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"SQLite", "PostgreSQL"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			a := newProcess(t, "site-a")
			var database []string
			if kind == "PostgreSQL" {
				database = []string{"--database-url", sitetest.Database(t)}
			}
			a.Init(database...)
			a.Serve()
			b := a.add("site-b")
			a.raise("of site-a before the backup")
			b.raise("of site-b before the backup")
			a.has(2)
			backup := a.backUp()
			a.fails("is running", "restore", backup)
			b.fails("the backup is of site-a", "restore", backup)
			a.raise("of site-a after the backup")
			b.raise("of site-b after the backup")
			a.has(4)
			b.has(4)
			a.destroy()
			b.raise("of site-b without a primary")

			// On the new machine, the directory has another path, and somebody has created a site.
			fresh := newProcess(t, "site-a")
			fresh.api = a.api
			if env := fresh.Env; kind == "PostgreSQL" {
				fresh.Init()
				fresh.fails("contains data that may be newer", "restore", backup)
				fresh.Env = append(slices.Clone(env), "DATABASE_URL="+sitetest.Database(t))
				fresh.Run("restore", backup)
				fresh.Env = env
			} else {
				fresh.Serve(fresh.AddressFlags()...)
				fresh.Stop()
				if out := fresh.Run("restore", backup); !strings.Contains(out, "Kept the replaced data") {
					t.Errorf("restore printed %q, want where it keeps the single site", out)
				}
			}
			fresh.Serve()
			if out := fresh.Run("config", "show"); len(database) > 0 && strings.Contains(out, database[1]) {
				t.Errorf("the restored site uses the database of the original: %s", out)
			}
			fresh.has(5)
			fresh.isHealthy()
			c := fresh.add("site-c")
			c.has(5)
			fresh.raise("after the restore")
			b.has(6)
		})
	}
}

func TestRestoreChecksBackupAndKeepsNewerRestrictions(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "site-a")
	a.Init()
	a.Serve()
	b := a.add("site-b")
	crosses(t, a.deployed, b.deployed, 0, "before the backup")
	backup := a.backUp()
	a.Run("backup", backup)
	a.fails("is not a backup", "backup", filepath.Join(a.Dir, "identity.nk"))
	a.Run("gates", "set", "site-b", "--except-sources", "hr")
	a.Run("authority", "revoke", "site-b")
	a.raise("after the backup")
	a.Stop()

	whole, err := os.ReadFile(backup)
	if err != nil {
		t.Fatal(err)
	}
	changed := append([]byte(nil), whole...)
	changed[len(changed)/2] ^= 1
	for want, contents := range map[string][][]byte{
		"incomplete or damaged": {whole[:len(whole)-4], whole[:len(whole)/2], changed},
		"is not a file that":    {nil, []byte("SQLite format 3")},
	} {
		for _, content := range contents {
			file := filepath.Join(t.TempDir(), "damaged")
			if err := os.WriteFile(file, content, 0o600); err != nil {
				t.Fatal(err)
			}
			a.fails(want, "restore", file)
		}
	}
	if err := os.Remove(filepath.Join(a.Dir, "identity.nk")); err != nil {
		t.Fatal(err)
	}
	a.Run("restore", backup)
	if kept, err := filepath.Glob(filepath.Join(a.Dir, "auroramesh.db.replaced-*Z")); err != nil || len(kept) != 1 {
		t.Errorf("the replaced databases are %v (%v), want one", kept, err)
	}
	a.Serve()
	a.has(1)
	b.hasPinned(a)
	if gates := a.Run("gates", "list"); !strings.Contains(gates, "hr") {
		t.Errorf("the restore has lost the gate:\n%s", gates)
	}
	if sites := a.Run("authority", "list"); !strings.Contains(sites, "revoked") {
		t.Errorf("the restore has lost the revocation:\n%s", sites)
	}
}

func TestRestoreLeavesReplacedSigningKeyDeleted(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "site-a")
	m.Init()
	m.Run("migrate")
	m.Run("identity", "replace", "--yes")
	backup, former := m.backUp(), filepath.Join(m.Dir, identity.FormerFile)
	if err := os.Remove(former); err != nil {
		t.Fatal(err)
	}
	m.Run("restore", backup)
	if _, err := os.Stat(former); err == nil {
		t.Error("the restore has brought the replaced key back")
	}
}

func TestPromoteBringsMeshBackWithoutPrimary(t *testing.T) {
	t.Parallel()
	a := newProcess(t, "site-a")
	a.Init()
	a.Serve()
	b, c := a.add("site-b"), a.add("site-c")
	for _, m := range []*machine{a, b, c} {
		m.raise("of " + m.id)
	}
	b.has(3)
	c.has(3)
	a.fails("already the primary", "promote", "--yes", "--host", "127.0.0.1")
	a.destroy()
	keys := b.Run("identity", "show") + c.Run("identity", "show")
	for _, m := range []*machine{b, c} {
		m.raise("of " + m.id + " without a primary")
		m.Stop()
	}

	b.fails("--host", "promote")
	b.fails("use --yes", "promote", "--host", "127.0.0.1")
	b.Run("promote", "--yes", "--host", "127.0.0.1", "--leafnode-listen", b.LeafnodeAddress)
	b.Serve()
	c.Run("join", b.Invite("site-c"))
	c.Serve()
	for _, m := range []*machine{b, c} {
		m.has(5)
		m.Run("sites", "forget", "site-a")
	}
	b.isHealthy()
	c.isHealthy()
	if now := b.Run("identity", "show") + c.Run("identity", "show"); now != keys {
		t.Errorf("the signing keys changed from %s to %s", keys, now)
	}
}
