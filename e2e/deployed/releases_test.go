//go:build linux

package deployed_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// releaseMesh returns three sites with the default sign-in, which releases need.
func releaseMesh(t *testing.T) (berlin, london, paris *machine) {
	t.Helper()
	berlin, london, paris = newProcess(t, "berlin"), newProcess(t, "london"), newProcess(t, "paris")
	for _, m := range []*machine{berlin, london, paris} {
		if m.UseDefaultSignIn(); m == berlin {
			m.Init()
			m.Serve()
		} else {
			berlin.admit(m)
		}
		key := regexp.MustCompile(`amk_\w+`).FindString(m.Run("api-key", "create", "--name", "test", "--scope", "admin"))
		m.api[0] = client(t, m.HTTPAddress, key)
	}
	for _, m := range []*machine{berlin, london, paris} {
		natstest.Within(t, sitetest.Timeout, m.id+" knows its peers", func() bool {
			top, err := m.api[0].Topology(t.Context())
			return err == nil && len(top.Sites) == 3
		})
	}
	return berlin, london, paris
}

// folder returns a release that puts the text of its table on each alert, and its version.
func (m *machine) folder(table string) (dir, version string) {
	m.t.Helper()
	dir = m.t.TempDir()
	const program = "#!/bin/sh\nread -r team <tables/team\n" +
		`echo "{\"fields\":{\"team\":\"$team$SUFFIX\"},\"note\":\"checked\"}"` + "\n"
	m.check(os.Mkdir(filepath.Join(dir, "tables"), 0o700))
	var files []federation.PolicyFile
	for path, text := range map[string]string{"run": program, "tables/team": table + "\n"} {
		m.check(os.WriteFile(filepath.Join(dir, path), []byte(text), 0o600))
		files = append(files, federation.PolicyFile{Path: path, SHA256: sha256Of(text)})
	}
	return dir, federation.Release{Files: files}.Version()
}

// release releases a table without waiting for the sites, and returns its version.
func (m *machine) release(table string, flags ...string) (version string) {
	m.t.Helper()
	dir, version := m.folder(table)
	m.Run(append([]string{"functions", "release", "triage", dir, "--wait", "0s"}, flags...)...)
	return version
}

// follows consents to the releases of berlin, and starts a runner.
func (m *machine) follows(flags ...string) *sitetest.Process {
	m.t.Helper()
	m.Run(append([]string{"functions", "add", "triage", "--on", "alert", "--from", "berlin"}, flags...)...)
	return m.startRunner()
}

func (m *machine) startRunner() *sitetest.Process {
	m.t.Helper()
	return sitetest.Start(m.t, m.Home, "runner-"+m.id, append(m.Env, "TMPDIR="+m.Home), sitetest.Program(m.t),
		"functions", "run", "triage", "--secrets", m.write("secrets.env", "SUFFIX=-"+m.id+"\n"))
}

// lists waits until the status of the function has a row.
func (m *machine) lists(site *machine, state, released, running string) {
	m.t.Helper()
	m.prints(fmt.Sprintf(`%s %s %s %s( |$)`, site.id, state, released, running), "functions", "status", "triage")
}

// matches waits until n alerts match a query.
func (m *machine) matches(query string, n int) {
	m.t.Helper()
	natstest.Within(m.t, sitetest.Timeout, fmt.Sprintf("%d alerts at %s match %s", n, m.id, query), func() bool {
		page, err := m.api[0].QueryAlerts(m.t.Context(), ask.QueryRequest{Query: "status:all " + query, Limit: 200})
		return err == nil && len(page.Items) == n
	})
}

func TestReleaseRunsOnlyAtSitesThatHaveConsented(t *testing.T) {
	t.Parallel()
	berlin, london, paris := releaseMesh(t)
	london.follows("--allow", "share")
	berlin.follows("--allow", "share", "--auto")
	berlin.fails("all, or one of berlin, london, paris", "functions", "release", "triage", first(berlin.folder("x")),
		"--to", "lodnon")

	one := berlin.release("network", "--to", "london,berlin")
	berlin.lists(berlin, "running", one, one)
	berlin.lists(london, "waiting", one, "-")
	london.prints(`tables/team added.*\+network`, "functions", "status", "triage")
	london.fails("is not the newest release", "functions", "approve", "triage", strings.Repeat("0", 12))
	london.Run("functions", "approve", "triage", one)
	berlin.lists(london, "running", one, one)
	if _, err := paris.api[0].OpenFile(t.Context(), sha256Of("network\n")); err == nil {
		t.Error("paris gets a file of a release for other sites")
	}
	berlin.raise("first")
	london.matches("field.team:network-london function:triage@"+one, 1)
	paris.prints(`checked.* \(also at (london|berlin)\)`, "alerts", "timeline", paris.alertID("first"))

	// Another publisher changes nothing, and neither does a release for a site without consent.
	foreign := paris.release("foreign", "--to", "london")
	paris.lists(london, "no consent", foreign, "-")
	berlin.lists(london, "waiting", berlin.release("never approved", "--to", "london"), one) // the rollback skips it
	two := berlin.release("bad", "--to", "all")
	paris.Run("functions", "add", "triage", "--on", "alert")
	paris.logs(paris.startRunner(), "takes no releases at this site", 1)
	berlin.lists(paris, "no consent", two, "-")
	berlin.lists(london, "waiting", two, one)
	london.prints(`run unchanged.*-network \+bad`, "functions", "status", "triage")
	london.approvesInBrowser("+bad")
	berlin.lists(london, "running", two, two)
	london.raise("second")
	london.matches("function:triage@"+two, 1)

	// An approved version needs no second approval.
	if out := berlin.Run("functions", "rollback", "triage"); !strings.Contains(out, "function:triage@"+two) {
		t.Errorf("the rollback does not name the query for its alerts:\n%s", out)
	}
	berlin.lists(london, "running", one, one)
	london.raise("third")
	london.matches("function:triage@"+one, 2)
	london.matches("function:triage@"+two[:7], 1)
	london.Run("functions", "replay", "triage", "--query", "status:all function:triage@"+two)
	london.matches("function:triage@"+one, 3)
	london.matches("function:triage@"+two, 1)
	if out := london.Run("alerts", "timeline", london.alertID("second")); strings.Count(out, "checked") != 1 {
		t.Errorf("want one note after the replay:\n%s", out)
	}
	london.prints(`switch release of function`, "audit")
}

// approvesInBrowser approves the waiting release in the console, which must show a changed line.
func (m *machine) approvesInBrowser(line string) {
	m.t.Helper()
	link := regexp.MustCompile(`(http://[^/]+)/sign-in/owner\S+`).FindStringSubmatch(m.Run("console"))
	browser := browsertest.Start(m.t)
	browser.Open(m.t, link[0], browsertest.Desk).Await("the owner is signed in", `!location.pathname.includes('sign-in')`)
	p := browser.Open(m.t, link[1]+"/functions", browsertest.Desk)
	p.Click(`#function-triage a[href$="/approval"]`)
	p.Await("the page shows the change", fmt.Sprintf(`document.querySelector('.diff ins')?.textContent === %q`, line))
	p.Accessible()
	p.Click("main form button.primary")
	p.Await("the page confirms the approval", `document.body.innerText.includes('is approved')`)
}

func first[A, B any](a A, _ B) A { return a }

func TestAlteredReleaseNeverRuns(t *testing.T) {
	t.Parallel()
	berlin, london, _ := releaseMesh(t)
	runner := london.follows("--auto")
	one := berlin.release("network", "--to", "london")
	berlin.lists(london, "running", one, one)

	installed, err := filepath.Glob(filepath.Join(london.Home, "auroramesh-release-*", "tables", "team"))
	if err != nil || len(installed) != 1 {
		t.Fatalf("the runner has installed %v (%v)", installed, err)
	}
	london.check(os.Remove(installed[0]))
	london.check(os.WriteFile(installed[0], []byte("altered\n"), 0o600))
	london.raise("after a change on the disk")
	london.matches("field.team:network-london", 1)

	sitetest.Stop(t, runner)
	alter := func(m *machine, text string) {
		m.execute("sqlite", strings.TrimPrefix(m.databaseURL(), "sqlite:")+"?_pragma=busy_timeout(20000)",
			"UPDATE file_chunks SET data = CAST('altered\n' AS BLOB) WHERE data = CAST('"+text+"\n' AS BLOB)")
	}
	alter(london, "network")
	london.logs(london.startRunner(), "another content than the publisher has signed", 1)
	berlin.lists(london, "no runner", one, "-")

	two := berlin.release("finance")
	berlin.lists(london, "running", two, two)
	london.Stop()
	three := berlin.release("support")
	alter(berlin, "support")
	london.Serve()
	berlin.lists(london, "incomplete", three, two)
	london.prints("version "+three+" of berlin is incomplete", "problems")
}

func TestRestoreRevivesNoWithdrawnRelease(t *testing.T) {
	t.Parallel()
	berlin, london, paris := releaseMesh(t)
	runners := []*sitetest.Process{london.follows("--auto"), paris.follows("--auto")}
	one := berlin.release("network", "--to", "london,paris")
	berlin.lists(london, "running", one, one)
	berlin.lists(paris, "running", one, one)
	ofBerlin, ofLondon := berlin.backUp(), london.backUp()

	paris.Stop() // it is absent during the withdrawal
	berlin.Run("functions", "withdraw", "triage", "--wait", "0s")
	berlin.lists(london, "withdrawn", "-", "-")
	for m, backup := range map[*machine]string{berlin: ofBerlin, london: ofLondon} {
		m.Stop()
		m.Run("restore", backup, "--yes")
	}
	london.Serve()
	london.lists(london, "(withdrawn|blocked)", "-", "-")
	berlin.Serve()
	paris.Serve()
	berlin.lists(london, "withdrawn", "-", "-")
	berlin.lists(paris, "withdrawn", "-", "-")

	two := berlin.release("finance", "--to", "london,paris")
	berlin.lists(london, "running", two, two)
	berlin.lists(paris, "running", two, two)
	for _, p := range runners {
		started := regexp.MustCompile(`"waiting for events".* version=(\w+)`).FindAllStringSubmatch(p.Log(t), -1)
		if len(started) != 2 || started[0][1] != one || started[1][1] != two {
			t.Errorf("%s has started %q, want only %s and %s", p.Name(), started, one, two)
		}
	}
}

func TestSwitchUnderLoadLosesAndDoublesNoResult(t *testing.T) {
	t.Parallel()
	berlin, london, paris := releaseMesh(t)
	london.follows("--auto", "--timeout", "3s")
	paris.follows("--auto", "--timeout", "3s")
	version := berlin.release("first", "--to", "london,paris")
	berlin.lists(london, "running", version, version)
	berlin.lists(paris, "running", version, version)

	stop := raiseSteadily(t, berlin)
	for _, table := range []string{"second", "third"} {
		if version = berlin.release(table); table == "third" {
			paris.Kill()
		}
		berlin.lists(london, "running", version, version)
	}
	paris.Serve()
	berlin.lists(paris, "running", version, version)
	n := stop()
	for _, m := range []*machine{london, paris} {
		m.has(n)
		m.matches("-function:triage", 0)
		page, err := m.api[0].QueryAlerts(t.Context(), ask.QueryRequest{Query: "status:all", Limit: ask.MaxLimit})
		m.check(err)
		for _, a := range page.Items {
			timeline, err := m.api[0].Timeline(t.Context(), a.ID)
			m.check(err)
			if len(timeline.Items) != 1 {
				t.Errorf("%s has %d entries for %s, want one note", m.id, len(timeline.Items), a.Title)
			}
		}
	}
}

func sha256Of(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }
