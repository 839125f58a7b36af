package e2e_test

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/natstest"
)

// One site restores a backup of its database. Afterwards all sites have the same alerts, and a sensor log that is read
// again creates no second alert.
func TestRestoredSiteConvergesWithPeers(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	for _, exchange := range []federation.Exchange{federation.ExchangeDirect, federation.ExchangeHub} {
		for i, tier := range []federation.Tier{federation.Primary, federation.Secondary} {
			t.Run(fmt.Sprintf("%s, %s", tier, exchange), func(t *testing.T) { restoreSite(t, i, exchange) })
		}
	}
}

// restoreSite tests a mesh of three sites in which site i restores its database. The last site is its peer.
func restoreSite(t *testing.T, i int, exchange federation.Exchange) {
	const peer = 2
	m := start(t, meshtest.Options{Sites: 3, Settings: append([]string{"FEDERATION_EXCHANGE=" + string(exchange)}, comparing...)})
	m.relayed(t, exchange == federation.ExchangeHub)
	source := federation.FederatedSource + string(meshtest.SiteID(i))
	resolved := m.raise(t, i, from("edr", "resolved after the backup", federation.High))
	retracted := m.raise(t, i, from("edr", "retracted after the backup", federation.High))
	edited := m.raise(t, i, from("edr", "edited after the backup and after the restore", federation.High))
	m.arrives(t, peer, edited.Title)

	backup := filepath.Join(t.TempDir(), "backup.db")
	copyDatabase(t, databaseFile(m.Sites[i]), backup)
	m.change(t, i, resolved.ID, federation.AlertPatch{Status: federation.Resolved})
	m.change(t, i, retracted.ID, federation.AlertPatch{Retraction: "a test"})
	m.change(t, i, edited.ID, federation.AlertPatch{Description: new("before the restore")})
	record := from("edr", "raised after the backup", federation.Critical)
	record.ExternalID = "event 1"
	raised := m.raise(t, i, record)
	m.arrives(t, peer, raised.Title)
	m.raise(t, peer, from("edr", "of the peer", federation.High))
	m.arrives(t, i, "of the peer")
	natstest.Eventually(t, "the peer has all changes", func() bool {
		got := m.titled(t, peer, edited.Title)
		return got[0].Description == "before the restore" && m.titled(t, peer, retracted.Title)[0].Retraction != nil &&
			m.titled(t, peer, resolved.Title)[0].Origin.Status == federation.Resolved
	})
	for _, s := range slices.Backward(m.Sites) {
		s.Stop()
	}
	replaceDatabase(t, m.Sites[i], backup)
	m = startSites(t, m.Mesh)
	after := m.change(t, i, edited.ID, federation.AlertPatch{Description: new("after the restore")})
	natstest.Eventually(t, "the site has its alerts again", func() bool {
		a, err := m.api[i].Alert(t.Context(), raised.ID)
		b, errB := m.api[i].Alert(t.Context(), retracted.ID)
		c, errC := m.api[i].Alert(t.Context(), resolved.ID)
		return err == nil && errB == nil && errC == nil && a.RecoveredFrom != "" && b.Retraction != nil &&
			c.Status == federation.Resolved
	})
	m.arrives(t, i, "of the peer")
	natstest.Eventually(t, "the peers have the edit", func() bool {
		for at := range m.Sites {
			if got := m.titled(t, at, edited.Title); got[0].Description != after.Description {
				return false
			}
		}
		return true
	})

	if again := m.raise(t, i, record); again.ID != raised.ID {
		t.Errorf("the record that is read again belongs to %s, want %s", again.ID, raised.ID)
	}
	last := m.raise(t, i, from("edr", "last", federation.High))
	m.arrives(t, peer, last.Title)
	if n := m.total(t, peer, source); n != 5 {
		t.Errorf("the peer has %d alerts of the site, want 5", n)
	}
}

// copyDatabase makes a backup of the SQLite database of a running site.
func copyDatabase(t *testing.T, database, backup string) {
	t.Helper()
	db, err := sql.Open("sqlite", "file:"+database)
	if err != nil {
		t.Fatal(err)
	}
	_, err = db.ExecContext(t.Context(), "VACUUM INTO ?", backup)
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
}

// databaseFile returns the path of the SQLite database of a site.
func databaseFile(s *meshtest.Site) string {
	return strings.TrimPrefix(s.Settings().DatabaseURL, "sqlite:")
}

// replaceDatabase moves a backup into the place of the SQLite database of a stopped site.
func replaceDatabase(t *testing.T, s *meshtest.Site, backup string) {
	t.Helper()
	for _, suffix := range []string{"", "-wal", "-shm"} {
		must(0, os.RemoveAll(databaseFile(s)+suffix))(t)
	}
	must(0, os.Rename(backup, databaseFile(s)))(t)
}
