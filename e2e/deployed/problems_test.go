//go:build linux

package deployed_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"database/sql"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// receiver records the requests that it accepts. While it is paused, it answers as a workflow of Teams that is off.
type receiver struct {
	*httptest.Server
	isPaused atomic.Bool
	mu       sync.Mutex
	bodies   []string
}

func newReceiver(t *testing.T) *receiver {
	r := &receiver{}
	r.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		body, err := io.ReadAll(request.Body)
		if err != nil || r.isPaused.Load() {
			http.Error(w, `{"error":{"code":"WorkflowTriggerIsNotEnabled"}}`, http.StatusBadRequest)
			return
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.bodies = append(r.bodies, string(body))
		w.WriteHeader(http.StatusAccepted)
	}))
	t.Cleanup(r.Close)
	return r
}

// with returns the bodies that contain a text.
func (r *receiver) with(text string) (found []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, body := range r.bodies {
		if strings.Contains(body, text) {
			found = append(found, body)
		}
	}
	return found
}

func (r *receiver) gets(t *testing.T, text string) {
	t.Helper()
	natstest.Within(t, 90*time.Second, "the receiver gets "+text, func() bool { return len(r.with(text)) > 0 })
}

// pairWith starts a primary and a secondary. prepare returns further settings of the secondary.
func pairWith(t *testing.T, prepare func(*machine) []string) (berlin, lisbon *machine) {
	berlin, lisbon = newMachine(t, "berlin"), newMachine(t, "lisbon")
	berlin.Init()
	berlin.Serve()
	lisbon.Join(berlin.Site)
	lisbon.Env = append(lisbon.Env, prepare(lisbon)...)
	lisbon.Serve()
	lisbon.hasNoProblem()
	return berlin, lisbon
}

func (m *machine) databaseURL() string {
	return sitetest.Setting(sitetest.Settings(m.t, m.Dir), "DATABASE_URL")
}

func (m *machine) store() *store.Store {
	st, err := store.Open(m.t.Context(), m.databaseURL())
	m.check(err)
	m.t.Cleanup(func() { m.check(st.Close()) })
	return st
}

func (m *machine) execute(driver, dsn string, statements ...string) {
	m.t.Helper()
	db, err := sql.Open(driver, dsn)
	m.check(err)
	for _, s := range statements {
		_, err = db.ExecContext(m.t.Context(), s)
		m.check(err)
	}
	m.check(db.Close())
}

func TestProblemsOfSourcesAndTargetsAreShownEverywhere(t *testing.T) {
	t.Parallel()
	chat, operators := newReceiver(t), newReceiver(t)
	const sources = "sources: [{name: ids, file: eve.json, silent_after: %s}]"
	targets := fmt.Sprintf("targets: {chat: {kind: teams, url: %q, group_for: 1s, alerts: }, "+
		"operators: {kind: slack, url: %q, group_for: 1s, problems: true}}", chat.URL, operators.URL)
	berlin, m := pairWith(t, func(m *machine) []string {
		m.write("eve.json", "")
		return []string{
			"SOURCES_FILE=" + m.write("sources.yaml", fmt.Sprintf(sources, "1h")), "NOTIFY_FILE=" + m.write("notify.yaml", targets),
		}
	})
	repairSources := func() { m.write("sources.yaml", fmt.Sprintf(sources, "1h")) }
	m.write("sources.yaml", "sources: [")
	m.hasProblem(berlin, problems.SourcesFile, "SOURCES_FILE is not valid", repairSources)
	m.write("notify.yaml", "targets: [")
	m.hasProblem(berlin, problems.TargetsFile, "NOTIFY_FILE is not valid", func() { m.write("notify.yaml", targets) })

	st := m.store()
	chat.isPaused.Store(true)
	m.raise("ransomware")
	m.hasProblem(berlin, problems.Target, "Notifications for chat fail", func() {
		natstest.Eventually(t, "the target has rejected four attempts", func() bool {
			states, err := st.NotificationTargets(t.Context(), []string{"chat"})
			return err == nil && states[0].Attempts > 3
		})
		chat.isPaused.Store(false)
	})
	chat.gets(t, "ransomware")

	pause := func(d time.Duration) {
		m.check(st.ChangeTarget(t.Context(), "chat", func(s *federation.NotificationTarget) { s.NextAt = time.Now().Add(d) }))
	}
	pause(time.Hour)
	old := federation.Notification{Target: "chat", About: "old", At: time.Now().Add(-5 * time.Minute), Body: []byte("{}")}
	m.check(st.AddNotifications(t.Context(), []federation.Notification{old}))
	m.hasProblem(berlin, problems.TargetBehind, "Notifications for chat are late", func() { pause(0) })

	m.write("sources.yaml", fmt.Sprintf(sources, "1m"))
	m.hasProblem(berlin, problems.Source, "The source ids is silent", func() {
		operators.gets(t, "The source ids is silent")
		repairSources()
	})
	operators.gets(t, "Ended: The source ids is silent")
	if got := operators.with("The source ids is silent"); len(got) != 2 {
		t.Errorf("the target has got %q, want the start and the end", got)
	}
}

func TestProblemsOfStateOfSiteAreShownEverywhere(t *testing.T) {
	t.Parallel()
	var valid []byte
	berlin, m := pairWith(t, func(m *machine) []string {
		var err error
		valid, err = os.ReadFile(filepath.Join(m.Dir, "ca.crt"))
		m.check(err)
		return []string{"CERTIFICATE_FILES=" + m.write("proxy.crt", string(valid))}
	})
	ctx, api := t.Context(), m.api[0]
	m.write("proxy.crt", expiringCertificate(m))
	m.hasProblem(berlin, problems.Certificate, "needs a new certificate", func() { m.write("proxy.crt", string(valid)) })

	_, err := api.SaveFunction(ctx, federation.OwnFunction{Name: "owner", On: []federation.FunctionTrigger{federation.OnDemand}})
	m.check(err)
	m.hasProblem(berlin, problems.OwnFunction, "owner has no replica", func() { m.check(api.RemoveFunction(ctx, "owner")) })

	for i := range 501 {
		_, _, _, err := api.Raise(ctx, federation.NewAlert{
			Title: "Port scan", Source: "ids", Severity: federation.Low,
			IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.Domain, Value: fmt.Sprintf("scanner-%d.example", i)}}},
		})
		m.check(err)
	}
	m.hasProblem(berlin, problems.Storm, "has a storm of alerts", func() {
		if _, text := berlin.page("/mesh"); strings.Contains(text, "Port scan") {
			t.Error("the peer has the title of the rule")
		}
		m.Run("mutes", "add", "--title", "Port scan", "--reason", "our scanner")
	})

	for reason, p := range map[federation.HoldReason]problems.Problem{
		federation.HoldLost:     {Kind: problems.Hold, Title: "This site sends no alerts"},
		federation.HoldRestored: {Kind: problems.Suspended, Title: "This site suspends people"},
	} {
		_, err = m.store().SetHold(ctx, reason, true, time.Now())
		m.check(err)
		m.hasProblem(berlin, p.Kind, p.Title, func() { m.Run("sharing", "resume", "--yes") })
	}

	change := func(statement string) {
		m.execute("sqlite", strings.TrimPrefix(m.databaseURL(), "sqlite:")+"?_pragma=busy_timeout(30000)", statement)
	}
	change("ALTER TABLE sources RENAME TO hidden")
	m.hasProblem(berlin, problems.Unchecked, "cannot check its sources", func() { change("ALTER TABLE hidden RENAME TO sources") })

	change("CREATE TRIGGER stuck BEFORE DELETE ON outbox BEGIN SELECT RAISE(ABORT, 'stuck'); END")
	m.raise("stays in the outbox")
	change("UPDATE outbox SET queued_at = queued_at - 60000000")
	m.hasProblem(berlin, problems.Stalled, "has stopped publishing", func() { change("DROP TRIGGER stuck") })
	berlin.hasNoProblem()
}

// expiringCertificate returns a certificate that is valid for a day, in PEM.
func expiringCertificate(m *machine) string {
	public, key, err := ed25519.GenerateKey(nil)
	m.check(err)
	template := &x509.Certificate{NotAfter: time.Now().Add(24 * time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	m.check(err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func TestProblemOfReadOnlyDatabaseIsShownEverywhere(t *testing.T) {
	t.Parallel()
	operators := newReceiver(t)
	var dsn string
	berlin, m := pairWith(t, func(m *machine) []string {
		dsn = postgrestest.Start(t)
		targets := fmt.Sprintf("targets: {operators: {kind: slack, url: %q, problems: true}}", operators.URL)
		return []string{"DATABASE_URL=" + dsn, "NOTIFY_FILE=" + m.write("notify.yaml", targets)}
	})
	setReadOnly := func(value string) {
		m.execute("pgx", dsn, "SET default_transaction_read_only = off",
			"DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET default_transaction_read_only = "+value+"', current_database()); END $$",
			"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()")
	}
	setReadOnly("on")
	m.hasProblem(berlin, problems.Database, "This site cannot store alerts", func() {
		m.prints("database wrong .* the database is read-only", "doctor")
		operators.gets(t, "The database is read-only")
		setReadOnly("off")
	})
	operators.gets(t, "Ended: This site cannot store alerts")
	exchange("after the repair", 2, berlin, m)
}

func TestProblemOfFullDiskIsShownEverywhere(t *testing.T) {
	t.Parallel()
	disk := t.TempDir()
	berlin, m := pairWith(t, func(*machine) []string {
		if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=500m"); err != nil {
			t.Skipf("SKIPPED, NO SMALL DISK: %v", err)
		}
		t.Cleanup(func() {
			if err := syscall.Unmount(disk, syscall.MNT_DETACH); err != nil {
				t.Error(err)
			}
		})
		return []string{"DATABASE_URL=sqlite:" + disk + "/site.db"}
	})
	m.check(os.WriteFile(disk+"/ballast", make([]byte, 476<<20), 0o600))
	m.hasProblem(berlin, problems.Disk, "is low on disk space", func() { m.check(os.Remove(disk + "/ballast")) })
}

func TestProblemsBetweenSitesAreShownEverywhere(t *testing.T) {
	t.Parallel()
	berlin, london := newMachine(t, "berlin"), newMachine(t, "london")
	berlin.Init()
	berlin.Serve()
	firewall := natstest.LinkProxy(t, london.LeafnodeAddress)
	london.Join(berlin.Site, meshtest.StandbyFlags(firewall.Addr())...)
	london.Env = append(london.Env, "FEDERATION_DEGRADED_AFTER_SECONDS=10")
	london.Serve()
	paris := berlin.add("paris")
	berlin.prints("paris .* current$", "authority", "list")
	paris.hasNoProblem()
	firewall.Set(linkproxy.Cut)
	paris.hasProblem(berlin, problems.SecondHub, "cannot connect to london, the standby", func() { firewall.Set(linkproxy.Pass) })

	pin := func(keyOf federation.SiteID) {
		key, err := berlin.store().TrustedKey(t.Context(), keyOf)
		berlin.check(err)
		_, err = london.api[0].PinKey(t.Context(), "paris", key)
		london.check(err)
	}
	pin("berlin")
	paris.hasProblem(berlin, problems.Rejected, "This site is rejected by london", func() {
		paris.raise("with a wrong key")
		london.prints("alertsink", "deadletters")
		pin("paris")
	})
	london.hasProblem(berlin, problems.DeadLetters, "This site has dead letters", func() {
		letters, err := london.api[0].DeadLetters(t.Context(), ask.Page{})
		london.check(err)
		for _, l := range letters.Items {
			_, err = london.api[0].DropDeadLetter(t.Context(), ask.DeadLetterID{ID: l.ID})
			london.check(err)
		}
	})
}
