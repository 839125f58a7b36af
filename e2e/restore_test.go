package e2e_test

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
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

// Nobody touches the alerts after the restore. A restored restriction must not give their old content a new version.
func TestRestoreUndoesNoEditOfRestrictedAlert(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Settings: comparing})
	restrictions := map[string]federation.AlertPatch{
		"severity": {Severity: federation.Critical}, "label": {TLP: federation.TLPGreen},
		"red": {TLP: federation.TLPRed}, "retraction": {Retraction: "a mistake"}, "control": {Status: federation.Triaged},
	}
	ids := map[string]string{}
	for name := range restrictions {
		ids[name] = m.raise(t, 0, from("edr", name, federation.High)).ID
		m.arrives(t, 1, name)
	}
	backup := filepath.Join(t.TempDir(), "backup.db")
	copyDatabase(t, databaseFile(m.Sites[0]), backup)
	versions := map[string]int{}
	for name, restriction := range restrictions {
		m.change(t, 0, ids[name], federation.AlertPatch{Description: new("corrected"), Status: federation.Resolved})
		natstest.Eventually(t, "the peer has the edit", func() bool { return m.titled(t, 1, name)[0].Description != "" })
		versions[name] = m.change(t, 0, ids[name], restriction).Version
		natstest.Eventually(t, "the peer has the restriction", func() bool {
			return m.titled(t, 1, name)[0].Version == versions[name]
		})
	}

	m.restore(t, 0, backup)
	for name, id := range ids {
		own, atPeer := must(m.api[0].Alert(t.Context(), id))(t), m.titled(t, 1, name)[0]
		if atPeer.Description != "corrected" || atPeer.Version != versions[name] {
			t.Errorf("%s: the peer has version %d with %q, want %d", name, atPeer.Version, atPeer.Description, versions[name])
		}
		if isClosed := own.Status == federation.Resolved; isClosed == (name == "control") {
			t.Errorf("%s: the origin has the status %s", name, own.Status)
		}
		if !own.Withheld() && own.Description != "corrected" {
			t.Errorf("%s: the origin has the description %q", name, own.Description)
		}
	}
}

// The peer has compared the old alerts shortly before the restore.
func TestRecoveryEndsOnlyAfterOldAlertsHaveReturned(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	sites := newMesh(t, meshtest.Options{Settings: comparing})
	var id string
	onDay(t, sites, -30, 2, func(t *testing.T, m mesh) {
		id = m.raise(t, 0, alert("old", federation.High)).ID
		m.arrives(t, 1, "old")
	})
	sites.Options.Prepare = func(_ int, s *meshtest.Site) { s.Now = nil }
	m := startSites(t, sites)
	peer := m.storeOf(t, 1)
	natstest.Eventually(t, "the peer has compared the old alerts", func() bool {
		at, _, err := peer.LastCatchUp(t.Context(), "site-a")
		return err == nil && time.Since(at) < time.Minute
	})
	backup := filepath.Join(t.TempDir(), "backup.db")
	copyDatabase(t, databaseFile(m.Sites[0]), backup)
	m.change(t, 0, id, federation.AlertPatch{Status: federation.Resolved})
	m.raise(t, 0, alert("new", federation.High)) // its loss shows that the database went back
	m.arrives(t, 1, "new")

	m.restore(t, 0, backup)
	if got := must(m.api[0].Alert(t.Context(), id))(t); got.Status != federation.Resolved {
		t.Errorf("the old alert is %s after the recovery, want resolved", got.Status)
	}
}

// restore replaces the database of site i by a backup while its peers run, and waits for the end of its recovery.
func (m mesh) restore(t *testing.T, i int, backup string) {
	t.Helper()
	m.Sites[i].Stop()
	replaceDatabase(t, m.Sites[i], backup)
	m.Sites[i].Serve()
	natstest.Eventually(t, "the recovery has finished", func() bool {
		return strings.Contains(m.Sites[i].Log(), "recovery finished")
	})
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

// The peer is away at the restore, so the edit overtakes the version with the closure.
func TestEarlyEditAfterRestoreKeepsClosure(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Settings: comparing})
	id := m.raise(t, 0, from("edr", "closed", federation.High)).ID
	m.arrives(t, 1, "closed")
	backup := filepath.Join(t.TempDir(), "backup.db")
	copyDatabase(t, databaseFile(m.Sites[0]), backup)
	m.change(t, 0, id, federation.AlertPatch{Status: federation.Resolved})
	m.hasEntries(t, "closed", 1)
	m.Sites[1].Stop()
	m.Sites[0].Stop()
	replaceDatabase(t, m.Sites[0], backup)
	m.Sites[0].Serve()
	m.change(t, 0, id, federation.AlertPatch{Description: new("edited")})
	m.Sites[1].Serve()
	natstest.Eventually(t, "both sites have the edit and the closure", func() bool {
		own, atPeer := must(m.api[0].Alert(t.Context(), id))(t), m.titled(t, 1, "closed")[0]
		return own.Status == federation.Resolved && atPeer.Origin.Status == own.Status && atPeer.Description == "edited"
	})
}

// One alert has a restored restriction, and the other one a version that was pending in the backup.
func TestRestoreUndoesNoEditAtPeerThatIsAwayForLong(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	var ahead atomic.Int64
	m := start(t, meshtest.Options{Settings: comparing, Prepare: func(_ int, s *meshtest.Site) {
		s.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	}})
	rated := m.raise(t, 0, from("edr", "rated", federation.High)).ID
	pending := m.raise(t, 0, beacon("host-1", federation.High))
	m.arrives(t, 1, pending.Title)
	m.raise(t, 0, beacon("host-2", federation.High)) // its version is due in ten seconds
	backup := filepath.Join(t.TempDir(), "backup.db")
	copyDatabase(t, databaseFile(m.Sites[0]), backup)
	m.change(t, 0, rated, federation.AlertPatch{Description: new("corrected"), Severity: federation.Critical})
	m.change(t, 0, pending.ID, federation.AlertPatch{Description: new("corrected")})
	isCorrected := func(i int) bool {
		return m.titled(t, i, "rated")[0].Description == "corrected" && m.titled(t, i, pending.Title)[0].Description == "corrected"
	}
	natstest.Eventually(t, "the peer has the edits", func() bool { return isCorrected(1) })
	m.Sites[1].Stop()
	m.Sites[0].Stop()
	replaceDatabase(t, m.Sites[0], backup)
	ahead.Store(int64(3 * time.Minute))
	m.Sites[0].Serve()
	ahead.Store(int64(federation.ReturnTime + 4*time.Minute))
	natstest.Eventually(t, "the recovery has finished", func() bool { return strings.Contains(m.Sites[0].Log(), "recovery finished") })
	succeeds(t)(m.storeOf(t, 0).ShareDueAlerts(t.Context(), "site-a", federation.Gate{}, m.Sites[0].Now(), 10,
		func(_ federation.Gates, a federation.Alert) ([]outboxdb.Outgoing, error) {
			return nil, fmt.Errorf("the alert %q gets a version", a.Title)
		}))
	m.Sites[1].Serve()
	natstest.Eventually(t, "both sites have the edits", func() bool { return isCorrected(0) && isCorrected(1) })
}

// Only one of the two alerts reaches the peer before the restore.
func TestRestoreSharesNoSecretThatWasRemovedBeforeLabelChanged(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Settings: comparing})
	m.awaitPeers(t)
	ids := map[string]string{}
	for _, title := range []string{"delivered", "unsent"} {
		n := from("edr", title, federation.High)
		n.Description, n.TLP = "secret", federation.TLPRed
		ids[title] = m.raise(t, 0, n).ID
	}
	backup := filepath.Join(t.TempDir(), "backup.db")
	copyDatabase(t, databaseFile(m.Sites[0]), backup)
	m.change(t, 0, ids["delivered"], federation.AlertPatch{Description: new("removed"), TLP: federation.TLPAmber})
	m.arrives(t, 1, "delivered")
	// No gate admits this severity, so no peer can return the edit.
	m.change(t, 0, ids["unsent"], federation.AlertPatch{Description: new("removed"), Severity: federation.Info})
	m.change(t, 0, ids["unsent"], federation.AlertPatch{TLP: federation.TLPAmber})
	m.restore(t, 0, backup)
	for i := range 2 {
		natstest.Eventually(t, "the site has the edit and the label amber", func() bool {
			a := m.titled(t, i, "delivered")[0]
			return !a.Withheld() && a.Description == "removed"
		})
	}
	if a := m.titled(t, 0, "unsent")[0]; a.TLP != federation.TLPRed || a.Severity != federation.Info {
		t.Errorf("the alert without its edit is %+v, want it red, with the restored severity", a)
	}
	if want := "until you set their label: " + ids["unsent"] + "."; !strings.Contains(m.Sites[0].Log(), want) {
		t.Errorf("the report of the recovery lacks %q", want)
	}
	m.change(t, 0, ids["unsent"], federation.AlertPatch{Description: new("removed again"), Severity: federation.High})
	m.change(t, 0, ids["unsent"], federation.AlertPatch{TLP: federation.TLPAmber})
	m.arrives(t, 1, "unsent")
	if a := m.titled(t, 1, "unsent")[0]; a.Description != "removed again" {
		t.Errorf("the peer has the description %q, want the repeated edit", a.Description)
	}
}
