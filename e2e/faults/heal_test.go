//go:build linux

package faults_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestServeHealsAfterWrongClock(t *testing.T) {
	t.Parallel()
	if wanted(t); !settableClock(nil) {
		t.Skip("SKIPPED, NO CLOCK CAN BE SET on this architecture")
	}
	const days = 400 * 24 * time.Hour
	for _, ahead := range []time.Duration{2 * time.Hour, -2 * time.Hour, days, -days} {
		for _, restarts := range []bool{false, true} {
			t.Run(fmt.Sprintf("%v restart %t", ahead, restarts), func(t *testing.T) {
				t.Parallel()
				a, b := servePair(t, nil, "RETENTION_CLOSED_ALERTS_DAYS=30", "FEDERATION_BACKLOG_MAX_AGE_HOURS=1")
				healClock(t, a, b, ahead, restarts)
				healClock(t, b, a, ahead, restarts)
			})
		}
	}
}

func healClock(t *testing.T, s, peer *served, ahead time.Duration, restarts bool) {
	m := s.m
	set := func(d time.Duration) {
		if !restarts {
			s.setClock(d)
			return
		}
		s.stop()
		if s.Program = sitetest.Program(t); d != 0 {
			s.Program = filepath.Join(m.dir, "wrong")
			m.fatal(copyWithClock(sitetest.Program(t), s.Program, d))
		}
		s.start()
	}
	closed := func(title string) string {
		a, err := s.api.Update(t.Context(), s.raise(title), federation.AlertPatch{Status: federation.Resolved})
		m.fatal(err)
		return a.ID
	}
	certificates := func() (all []byte) {
		files, err := filepath.Glob(filepath.Join(s.dir, "*.crt"))
		m.fatal(err)
		for _, f := range files {
			data, err := os.ReadFile(f)
			m.fatal(err)
			all = append(all, data...)
		}
		return all
	}
	ids, before := []string{closed("before")}, certificates()
	m.verifyEffects(s.node) // a clock that is days ahead deletes waiting events
	set(ahead)
	ids = append(ids, closed("with the wrong clock"))
	const beats = "SELECT 1 FROM sites WHERE id = '%s' AND heartbeat_sent_at - %d BETWEEN 0 AND 600e6"
	s.awaitf(beats, s.id, time.Now().Add(ahead).UnixMicro())
	s.awaitf("SELECT 1 FROM recovery WHERE instr(state, 'doubt_until')")

	set(0)
	corrected := time.Now()
	peer.awaitf(beats, s.id, corrected.UnixMicro())
	m.exchangeAlerts(s.node, peer.node)
	m.verifyEffects(s.node)
	s.awaitHealthy(corrected.Add(time.Minute))
	peer.awaitHealthy(corrected.Add(time.Minute))
	t.Logf("%s was healthy %.0f s after the correction", s.id, time.Since(corrected).Seconds())
	for _, id := range ids {
		s.awaitf("SELECT 1 FROM alerts WHERE id = '%s'", id)
		peer.awaitf("SELECT 1 FROM site_log WHERE about_id = '%s'", id)
		peer.awaitf("SELECT 1 FROM alerts WHERE origin_alert_id = '%s'", id)
	}
	if len(before) == 0 || !bytes.Equal(before, certificates()) {
		t.Errorf("%s has replaced a certificate", s.id)
	}
}

// At its first start, a site cannot know that its clock is wrong.
func TestServeReplacesCertificateFromFuture(t *testing.T) {
	t.Parallel()
	if wanted(t); !settableClock(nil) {
		t.Skip("SKIPPED, NO CLOCK CAN BE SET on this architecture")
	}
	servePair(t, func(s *served) {
		wrong := filepath.Join(s.m.dir, "wrong")
		s.m.fatal(copyWithClock(sitetest.Program(t), wrong, 400*24*time.Hour))
		for _, binary := range []string{wrong, sitetest.Program(t)} {
			s.Program = binary
			s.start()
			natstest.Within(t, time.Minute, "it is renewed", func() bool { return s.logged("certificate renewed") > 0 })
			s.stop()
		}
	})
}

func TestServeHealsAfterFullDisk(t *testing.T) {
	t.Parallel()
	a, b := servePair(t, func(s *served) {
		s.m.fatal(os.MkdirAll(s.storeDir, 0o700))
		if s.m.disk(s.node, "1g"); !smallDisk(s.node) {
			t.SkipNow()
		}
		if _, err := s.Try("serve"); err == nil || !strings.Contains(err.Error(), "need 4.5 GB") {
			t.Errorf("a new site on a small disk: %v", err)
		}
		s.Env = append(s.Env, "FEDERATION_BACKLOG_MAX_MEGABYTES=16")
	})
	a.m.fatal(fillDisk(a.node))
	for i := range 12 {
		a.raise(fmt.Sprint("full ", i))
	}
	natstest.Within(t, time.Minute, "the site names the disk", func() bool { return a.logged("restarts by itself") > 0 })
	ledger, err := a.api.Deliveries(t.Context())
	if a.m.fatal(err); *ledger.Deliveries[0].Pending == 0 {
		t.Error("no alert counts as pending")
	}
	a.m.fatal(os.Truncate(a.ballast, 900<<20)) // less room than the limits of the streams
	b.awaitf("SELECT 1 WHERE (SELECT count(*) FROM alerts WHERE instr(title, 'full ')) = 12")
	a.awaitHealthy(time.Now().Add(time.Minute))
	a.Run("invite", "paris") // reloads the server
	if a.m.verifyEffects(a.node); !a.IsRunning() {
		t.Error("the process has ended")
	}
}

func TestServeRepeatsNothingAfterRestore(t *testing.T) {
	t.Parallel()
	var log *os.File
	a, b := servePair(t, func(s *served) {
		var err error
		log, err = os.Create(filepath.Join(s.m.dir, "sensor.json"))
		s.m.fatal(err)
		t.Cleanup(func() { s.m.fatal(log.Close()) })
		file := filepath.Join(s.m.dir, "sources.yaml")
		s.m.fatal(os.WriteFile(file, []byte("sources: [{name: ids, file: sensor.json}]"), 0o600))
		s.Env = append(s.Env, "SOURCES_FILE="+file)
	})
	m, backup := a.m, filepath.Join(a.m.dir, "backup.tar.gz")
	record := func(title string, label federation.TLP) {
		_, err := fmt.Fprintf(log, `{"title":%q,"severity":"critical","tlp":%q,"source":"ids","observed_at":%q}`+"\n", title, label,
			time.Now().Format(time.RFC3339Nano))
		m.fatal(err)
		a.awaitf("SELECT 1 FROM alerts WHERE title = '%s'", title)
	}
	record("in the backup", federation.TLPRed)
	a.awaitf("SELECT 1 FROM sources WHERE last_cursor <> ''")
	a.Run("backup", backup)
	record("shared record", federation.TLPAmber)
	record("local record", federation.TLPRed)
	for i := range 4 {
		a.raise(fmt.Sprint("here ", i))
		b.raise(fmt.Sprint("there ", i))
	}
	const shared, all = "SELECT id FROM alerts WHERE tlp <> 'red' ORDER BY id", 11
	a.awaitf(shared+" LIMIT 1 OFFSET %d", all-1)
	b.awaitf(shared+" LIMIT 1 OFFSET %d", all-1)
	awaitIdle := func(alerts int) {
		natstest.Within(t, time.Minute, "all are handled", func() bool { return a.effects.count() >= alerts })
		a.awaitf("SELECT 1 WHERE NOT EXISTS (SELECT 1 FROM notifications WHERE done_at IS NULL UNION " +
			"SELECT 1 FROM function_calls WHERE done_at IS NULL)")
	}
	awaitIdle(all + 2)
	before, err := a.column(t.Context(), shared)
	m.fatal(err)

	a.stop()
	if settableClock(nil) { // an hour passes
		a.Program = filepath.Join(m.dir, "later")
		m.fatal(copyWithClock(sitetest.Program(t), a.Program, time.Hour))
		b.setClock(time.Hour)
	}
	a.Run("restore", backup, "--yes")
	a.start()
	a.awaitf("SELECT 1 FROM alerts WHERE title = 'local record'")
	if after, err := a.column(t.Context(), shared); err != nil || !slices.Equal(before, after) {
		t.Errorf("the alerts were %v, and are %v (%v)", before, after, err)
	}
	m.exchangeAlerts(a.node, b.node)
	awaitIdle(all + 4)
	if n := a.effects.total(); n != 2*(all+4) {
		t.Errorf("%d alerts have caused %d notifications and calls", all+4, n)
	}
	report := a.Run("doctor")
	for _, want := range []string{"returned: 9 from london", "read again: ids", "The last backup is", "db.replaced-"} {
		if !strings.Contains(report, want) {
			t.Errorf("doctor does not say %q:\n%s", want, report)
		}
	}
	if n := a.logged("recovery finished"); n != 1 {
		t.Errorf("the log has %d reports, want 1", n)
	}
}

func TestServeOnNewMachineNeedsNoPersonForDecisionsOfPeer(t *testing.T) {
	t.Parallel()
	a, b := servePair(t, nil, "FEDERATION_POLICY_PUBLISHER=frankfurt")
	m, backup := a.m, filepath.Join(a.m.dir, "backup.tar.gz")
	b.Run("backup", backup)
	_, err := a.api.Erase(t.Context(), ask.NewErasure{Target: federation.EraseRawLog, ID: a.raise("secret"), Reason: "r"})
	m.fatal(err)
	b.awaitf("SELECT 1 FROM erasures WHERE first_at IS NOT NULL")
	policy := t.TempDir()
	m.fatal(os.WriteFile(filepath.Join(policy, "policy.yaml"), []byte("{name: hr, gate: {except_sources: [hr]}}"), 0o600))
	a.Run("policy", "publish", policy, "--yes")
	a.awaitf(`SELECT 1 FROM peer_tokens WHERE instr(token, '"number":1')`)

	b.stop()
	m.fatal(os.RemoveAll(b.dir))
	b.Run("restore", backup, "--yes")
	b.start()
	_, _, _, err = b.api.Raise(t.Context(), shareable("hr"))
	m.fatal(err)
	m.exchangeAlerts(a.node, b.node)
	b.awaitHealthy(time.Now().Add(time.Minute))
	a.awaitf("SELECT 1 WHERE NOT EXISTS (SELECT 1 FROM alerts WHERE origin_source = 'hr')")
}

func TestSchedulesResumeAfterClockWasBehindWithoutFunctions(t *testing.T) {
	t.Parallel()
	p := wanted(t)
	if !settableClock(nil) {
		t.Skip("SKIPPED, NO CLOCK CAN BE SET on this architecture")
	}
	m := up(t, options{programs: p, seed: 1})
	n := m.site("site-b")
	m.fatal(each(n.functions(), (*program).kill))
	m.fatal(n.nats.setClock(-time.Hour))
	m.fatal(backoff.Sleep(t.Context(), 3*time.Second)) // the length of the fault, in which the server sets its timer
	m.fatal(n.nats.setClock(0))
	m.fatal(each(n.functions(), start))
	seen := map[string]bool{}
	natstest.Within(t, time.Minute, "the site sends more heartbeats than a start causes", func() bool {
		if last, err := n.column(t.Context(), "SELECT last_heartbeat_at FROM sites WHERE id = 'site-b'"); err == nil {
			seen[last[0]] = true
		}
		return len(seen) > 20
	})
}
