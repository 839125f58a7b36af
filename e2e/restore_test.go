package e2e_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/natstest"
	"github.com/auroramesh/auroramesh/shared/settings"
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
	dir := t.TempDir()
	o := demo.Options{
		Sites: 3, DataDir: dir, Version: "0.0.1", Log: testlog.Logger(t, "sites"),
		Configure: func(i int, s *settings.Settings) {
			comparing(i, s)
			s.Exchange = string(exchange)
		},
	}
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	d, err := demo.Start(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	m := mesh{Demo: d}
	for _, s := range d.Sites {
		m.api = append(m.api, client(t, s.API))
	}
	m.relayed(t, exchange == federation.ExchangeHub)
	source := federation.FederatedSource + string(demo.SiteID(i))
	resolved := m.raise(t, i, from("edr", "resolved after the backup", federation.High))
	retracted := m.raise(t, i, from("edr", "retracted after the backup", federation.High))
	edited := m.raise(t, i, from("edr", "edited after the backup and after the restore", federation.High))
	m.arrives(t, peer, edited.Title)

	backup := filepath.Join(t.TempDir(), "backup.db")
	database := filepath.Join(dir, string(demo.SiteID(i)), "auroramesh.db")
	copyDatabase(t, database, backup)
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
	if err := d.Stop(ctx); err != nil {
		t.Fatal(err)
	}

	for _, suffix := range []string{"", "-wal", "-shm"} {
		if err := os.RemoveAll(database + suffix); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Rename(backup, database); err != nil {
		t.Fatal(err)
	}
	m = start(t, o)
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
