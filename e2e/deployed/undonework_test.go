//go:build linux

package deployed_test

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// pagingPair is a primary and a secondary with the default intervals. Both send their pages to one receiver.
type pagingPair struct {
	berlin, paris *machine
	pager         *receiver
}

// startPagingPair starts the primary with the given flags, calls then, and starts the secondary.
func startPagingPair(t *testing.T, then func(*machine), flags ...string) pagingPair {
	p := pagingPair{newMachine(t, "berlin"), newMachine(t, "paris"), newReceiver(t)}
	targets := fmt.Sprintf("targets: {pager: {kind: alertmanager, url: %q, problems: true, repeat_every: 5s}}", p.pager.URL)
	for _, m := range []*machine{p.berlin, p.paris} {
		m.withDefaults()
		m.Env = append(m.Env, "NOTIFY_FILE="+m.write("notify.yaml", targets))
	}
	p.berlin.Init()
	p.berlin.Serve(flags...)
	then(p.berlin)
	p.paris.Join(p.berlin.Site)
	p.paris.Serve()
	p.paris.hasNoProblem()
	return p
}

// hasSentNoPage waits until both sites have sent their state for the given time, and checks that it was always empty.
func (p pagingPair) hasSentNoPage(t *testing.T, d time.Duration) {
	t.Helper()
	want := len(p.pager.with("")) + 2*int(d/(5*time.Second))
	natstest.Eventually(t, "the sites have repeated their state", func() bool { return len(p.pager.with("")) >= want })
	if pages := p.pager.with("AuroraProblem"); len(pages) > 0 {
		t.Fatalf("the pager has got %q", pages)
	}
}

// Several meshes share the list of functions, because the test mostly waits.
func TestEachStoppedFunctionIsOnWallAndPager(t *testing.T) {
	const turns = 6
	var names []string
	for _, e := range functions.BuiltIn() {
		names = append(names, e.Name)
	}
	pairs, running := map[string]pagingPair{}, map[string]*sitetest.Process{}
	run := func(m *machine, name string) {
		running[name] = sitetest.Start(t, t.TempDir(), name, m.Env, sitetest.Program(m.t), "run", name)
	}
	for group := range slices.Chunk(names, turns) {
		p := startPagingPair(t, func(m *machine) {
			for _, name := range group {
				run(m, name)
			}
			m.isHealthy()
		}, "--without", strings.Join(group, ","))
		for _, name := range group {
			pairs[name] = p
		}
	}
	pairs[names[0]].hasSentNoPage(t, 15*time.Second)
	for turn := range turns {
		for i := turn; i < len(names); i += turns {
			running[names[i]].Kill(t)
		}
		began := time.Now()
		for i := turn; i < len(names); i += turns {
			name, p := names[i], pairs[names[i]]
			natstest.Within(t, time.Minute-time.Since(began), "a wall and the pager name "+name, func() bool {
				if len(p.pager.with(`"kind":"function","severity":"critical","site":"berlin","subject":"`+name+`"`)) == 0 {
					return false
				}
				at, title := p.paris, "has a stopped function: "+name
				if name == "heartbeat" {
					at, title = p.berlin, "The function heartbeat does not answer"
				}
				_, wall := at.page("/wall")
				return strings.Contains(wall, title)
			})
			t.Logf("%s is named after at most %.0f s", name, time.Since(began).Seconds())
			run(p.berlin, name)
		}
		for i := turn; i < len(names); i += turns {
			pairs[names[i]].paris.hasNoProblem()
		}
	}
}

func TestOmittedFunctionsAndTwentyRestartsOpenNoPage(t *testing.T) {
	t.Parallel()
	omitted := []string{"--without", "hubs,renewal,invoke,sources"}
	p := startPagingPair(t, func(*machine) {}, omitted...)
	p.paris.write("eve.json", "")
	p.paris.Env = append(p.paris.Env, "SOURCES_FILE="+p.paris.write("sources.yaml", "sources: [{name: ids, file: eve.json}]"))
	p.paris.OwnProcess = true // from its next start
	for i := range 20 {
		if i%2 == 0 {
			p.paris.Stop()
		} else {
			p.paris.Kill()
		}
		p.paris.Serve()
		if i%5 == 0 {
			p.berlin.Stop()
			p.berlin.Serve(omitted...)
		}
		exchange(fmt.Sprint("restart ", i), 2*(i+1), p.berlin, p.paris)
	}
	p.hasSentNoPage(t, time.Minute)
	if _, report := p.berlin.page("/report"); strings.Contains(report, "cannot check") {
		t.Error("the report has a false problem")
	}
}

func TestFailingWorkAndBrokenFilesAreShownEverywhere(t *testing.T) {
	t.Parallel()
	const targets = "targets: {pager: {kind: alertmanager, url: %q, problems: true, silent_sources: {%s}}}"
	pager, mappings := newReceiver(t), t.TempDir()
	berlin, m := pairWith(t, func(m *machine) []string {
		return []string{"INGEST_MAPPINGS_DIR=" + mappings, "NOTIFY_FILE=" + m.write("notify.yaml", fmt.Sprintf(targets, pager.URL, ""))}
	})
	change := func(statement string) {
		m.execute("sqlite", strings.TrimPrefix(m.databaseURL(), "sqlite:")+"?_pragma=busy_timeout(30000)", statement)
	}
	raise := func() error {
		_, _, _, err := m.api[0].Raise(t.Context(), federation.NewAlert{Title: "Beacon", Source: "falcon", Severity: federation.Low})
		return err
	}
	m.write("notify.yaml", fmt.Sprintf(targets, pager.URL, "falcon: 1h"))
	m.hasProblem(berlin, problems.Source, "The source falcon is silent", func() {
		pager.gets(t, "falcon is silent")
		m.write("notify.yaml", fmt.Sprintf(targets, pager.URL, ""))
	})

	change("CREATE TRIGGER stuck BEFORE INSERT ON alerts BEGIN SELECT RAISE(ABORT, 'stuck'); END")
	natstest.Eventually(t, "the failures page", func() bool { return raise() != nil && len(pager.with("alertintake keeps failing")) > 0 })
	m.hasProblem(berlin, problems.Failing, "The function alertintake keeps failing", func() {
		change("DROP TRIGGER stuck")
		m.check(raise())
	})

	m.check(os.WriteFile(mappings+"/own.yaml", []byte("["), 0o600))
	m.hasProblem(berlin, problems.Mappings, "has an invalid mapping", func() { m.check(os.Remove(mappings + "/own.yaml")) })
	change("UPDATE audit SET who = 'x' || who WHERE seq = 1")
	m.hasProblem(berlin, problems.Audit, "The audit log is broken", func() { change("UPDATE audit SET who = substr(who, 2) WHERE seq = 1") })
	pager.isPaused.Store(true)
	m.write("notify.yaml", fmt.Sprintf(targets, pager.URL, " "))
	m.hasProblem(berlin, problems.CannotNotify, "Notifications for pager fail", func() { pager.isPaused.Store(false) })
}

func TestKnownProblemLeavesHeaderAndPagerUntilItEnds(t *testing.T) {
	t.Parallel()
	p := startPagingPair(t, func(*machine) {})
	m := p.berlin
	await := func(isShown bool) {
		t.Helper()
		sent := len(p.pager.with(""))
		natstest.Eventually(t, fmt.Sprint("header and pager have the problem: ", isShown), func() bool {
			_, header := m.page("/?part=away")
			all := p.pager.with("")
			return len(all) > sent && strings.Contains(all[len(all)-1], "lost_site") == isShown && strings.Contains(header, "paris") == isShown
		})
	}
	p.paris.Stop()
	await(true)
	m.fails("reason", "problems", "mark", "paris.lost_site")
	m.fails("within the next 30 days", "problems", "mark", "paris.lost_site", "--reason", "move", "--until", "31d")
	m.fails("there is no problem", "problems", "mark", "rome.lost_site", "--reason", "move")
	m.Run("problems", "mark", "paris.lost_site", "--reason", "new firewall", "--until", "30d")
	await(false)
	m.prints("mark.*paris.lost_site", "audit")
	m.Stop()
	m.Serve()
	m.prints("Known until .*new firewall", "problems")
	m.Run("problems", "unmark", "paris.lost_site")
	await(true)

	m.Run("problems", "mark", "paris.lost_site", "--reason", "new firewall")
	p.paris.Serve()
	m.prints("no problem", "problems")
	p.paris.Stop()
	await(true)
}

func TestLockedDatabaseOpensOnlyItsOwnPage(t *testing.T) {
	t.Parallel()
	p := startPagingPair(t, func(*machine) {})
	db, err := sql.Open("sqlite", strings.TrimPrefix(p.paris.databaseURL(), "sqlite:")+"?_txlock=immediate&_pragma=busy_timeout(30000)")
	p.paris.check(err)
	tx, err := db.BeginTx(t.Context(), nil)
	p.paris.check(err)
	began := time.Now()
	p.pager.gets(t, "it may be locked")
	t.Logf("paged after %.0f s", time.Since(began).Seconds())
	p.pager.gets(t, "paris cannot store alerts")
	p.paris.check(errors.Join(tx.Rollback(), db.Close()))
	p.berlin.hasNoProblem()
	empty := len(p.pager.with("[]"))
	natstest.Eventually(t, "the pages have ended", func() bool { return len(p.pager.with("[]")) > empty+12 })
	if all := strings.Join(p.pager.with(""), ""); strings.Count(all, `"kind"`) != strings.Count(all, `"kind":"database"`) {
		t.Errorf("the pager has got %s", all)
	}
}
