//go:build linux

package deployed_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// withAdmins starts a primary that requires sign-in, and has the administrators ana and ben. It returns an API key.
func withAdmins(t *testing.T, flags ...string) (m *machine, key string) {
	t.Helper()
	m = newProcess(t, "site-a")
	m.Env = append(m.Env, "HTTP_AUTH=required")
	m.Init(flags...)
	m.Serve()
	key = regexp.MustCompile(`amk_\w+`).FindString(m.Run("api-key", "create", "--name", "ops", "--scope", "admin"))
	m.Run("people", "add", "ana", "--role", "admin")
	m.Run("people", "add", "ben", "--role", "admin")
	m.api[0] = client(t, m.HTTPAddress, key)
	return m, key
}

// rejectsKey checks that the site rejects the key of its client for a reason.
func (m *machine) rejectsKey(reason string) {
	m.t.Helper()
	_, err := m.api[0].Keys(m.t.Context(), ask.Page{})
	if !fault.Is(err, fault.Unauthorized) || !strings.Contains(err.Error(), reason) {
		m.t.Errorf("a request with the key ends with %v, want %q", err, reason)
	}
}

func TestRestoreKeepsChangesMadeWhileSiteWasStopped(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"SQLite", "PostgreSQL"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			var flags []string
			if kind == "PostgreSQL" && os.Getenv(wanted) != "" {
				flags = []string{"--database-url", sitetest.Database(t)}
			}
			m, key := withAdmins(t, flags...)
			m.prints("with this version", "doctor")
			backup := m.backUp()
			m.Stop()
			id, _ := access.IDOf(key)
			m.Run("people", "remove", "ana", "--yes")
			m.Run("api-key", "revoke", id)
			head := regexp.MustCompile(`\d+:[0-9a-f]{64}`).FindString(m.Run("audit", "verify"))
			m.says([]string{"restore", backup}, "stays ended")
			m.Serve()
			m.rejectsKey("revoked")
			m.says([]string{"audit"}, "restore site site-a: backup=20", "remove person ana")
			m.Run("invite", "site-b")
			m.says([]string{"audit"}, "back up site site-a", "invite site site-b")
			m.Run("audit", "verify", "--noted", head)
			m.prints("SIGN-IN ben admin link not used yet", "people")
		})
	}
}

func TestRestoreOverDamagedDatabaseAppliesCopyAndSuspendsTheRest(t *testing.T) {
	t.Parallel()
	m, _ := withAdmins(t)
	if _, err := m.api[0].ResetPerson(t.Context(), "ben"); err != nil { // waits for a copy in JetStream
		t.Fatal(err)
	}
	backup := m.backUp()
	if _, err := m.api[0].RemovePerson(t.Context(), "ana"); err != nil {
		t.Fatal(err)
	}
	m.Stop()
	if err := os.WriteFile(filepath.Join(m.Dir, "auroramesh.db"), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	m.says([]string{"restore", backup}, "cannot be read", "suspended")
	m.Serve()
	m.prints("SIGN-IN ben admin suspended", "people") // JetStream lacks the changes at a stopped site
	m.rejectsKey("suspended")
}

func TestRestoreWithoutPeersSuspendsAccessUntilResume(t *testing.T) {
	t.Parallel()
	m, _ := withAdmins(t)
	backup := m.backUp()
	m.destroy()
	m.Run("restore", backup)
	m.Serve()
	m.Stop()
	m.says([]string{"restore", backup}, "suspended") // the new database, stream and peer confirm nothing
	m.Serve()
	m.add("site-b").prints("site-a .*online", "sites")
	m.prints("API keys are suspended", "doctor")
	m.rejectsKey("suspended")
	m.Run("people", "reset", "ben")
	m.prints("ana admin suspended never ben admin link not used yet", "sharing", "resume")
	m.Run("sharing", "resume", "--yes")
	natstest.Eventually(t, "the key works", func() bool {
		_, err := m.api[0].Keys(t.Context(), ask.Page{})
		return err == nil
	})
}

func TestRemovalThatNoPeerKnowsStaysInForceWhileAlertsCross(t *testing.T) {
	t.Parallel()
	a, _ := withAdmins(t)
	b := a.add("site-b")
	exchange("before the backup", 2, a, b)
	backup := a.backUp()
	b.Stop()
	a.Run("people", "remove", "ana", "--yes")
	a.destroy()
	a.Run("restore", backup)
	a.Serve()
	b.Serve()
	old := a.api[0]
	key := regexp.MustCompile(`amk_\w+`).FindString(a.Run("api-key", "create", "--name", "new", "--scope", "admin"))
	a.api[0] = client(t, a.HTTPAddress, key)
	exchange("after the restore", 4, a, b)
	a.api[0] = old
	a.rejectsKey("suspended")
	a.prints("ana admin suspended", "people")
	a.prints("good new .* suspended ops", "api-key", "list")
}
