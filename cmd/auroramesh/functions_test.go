//go:build unix

package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/demofile"
	"github.com/auroramesh/auroramesh/fn"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const examples = "../../examples/"

// functions runs a subcommand of "auroramesh functions", and checks its exit code and a part of its output.
func (s openSite) functions(code int, want, command string, args ...string) {
	s.Helper()
	var out strings.Builder
	got := execute(append([]string{"functions", command, "--api-base", s.url}, args...), strings.NewReader(""), &out, &out)
	if got != code || !strings.Contains(out.String(), want) {
		s.Errorf("%s %v: got exit code %d, want %d and %q in:\n%s", command, args, got, code, want, &out)
	}
}

// awaitListed waits until the output of "auroramesh functions list" contains a text. The list lacks the own functions
// if a busy site does not report them in time.
func (s openSite) awaitListed(want string) {
	s.Helper()
	natstest.Eventually(s.T, "the list of functions contains "+strconv.Quote(want), func() bool {
		var out strings.Builder
		code := execute([]string{"functions", "list", "--api-base", s.url}, strings.NewReader(""), &out, &out)
		return code == 0 && strings.Contains(out.String(), want)
	})
}

// startReplica starts a program for an own function, and waits until the site sees it.
func (s openSite) startReplica(name, program string, args ...string) *sitetest.Process {
	s.Helper()
	env := os.Environ()
	if s.nats != "" { // otherwise the program finds the site itself
		env = append(env, "AURORAMESH_FUNCTION_NAME="+name, "AURORAMESH_FUNCTION_SITE=site-a", "AURORAMESH_FUNCTION_URL="+s.nats)
	}
	p := sitetest.Start(s.T, s.TempDir(), name, env, program, args...)
	s.awaitFunction(name, "a replica runs", func(f federation.FunctionStatus) bool { return f.Replicas > 0 })
	return p
}

func (s openSite) awaitFunction(name, what string, ok func(federation.FunctionStatus) bool) {
	s.Helper()
	natstest.Eventually(s.T, what, func() bool {
		all, err := s.client.Functions(s.Context())
		if err != nil {
			s.Fatal(err)
		}
		for _, f := range all.Items {
			if f.Name == name {
				return ok(f)
			}
		}
		return false
	})
}

// raiseBeacon raises an alert with a private and a public address, and returns its ID.
func (s openSite) raiseBeacon(host string) string {
	s.Helper()
	a, err := s.client.RaiseRecord(s.Context(), federation.NewAlert{
		Title: "Beacon from " + host, Severity: "high", Source: "edr", AffectedAssets: []string{host},
		IOCs: federation.IOCInput{Items: []federation.IOC{{Type: "ip", Value: "10.1.2.3"}, {Type: "ip", Value: "203.0.113.9"}}},
	})
	if err != nil {
		s.Fatal(err)
	}
	return a.ID
}

func (s openSite) awaitResult(alertID string) (r federation.StoredResult) {
	s.Helper()
	natstest.Eventually(s.T, "the alert has a result", func() bool {
		all, err := s.client.AlertResults(s.Context(), alertID)
		if err != nil {
			s.Fatal(err)
		}
		if len(all.Items) > 0 {
			r = all.Items[0]
		}
		return len(all.Items) > 0
	})
	return r
}

func TestPythonExamplePutsTeamOnNewAndStoredAlerts(t *testing.T) {
	natstest.Long(t)
	testprogram.Find(t, "python3")
	const script = examples + "owner/owner.py"
	s := startOpenSite(t)
	s.functions(0, "No own functions", "list")
	stored := s.raiseBeacon("unlisted")
	s.functions(0, "functions run owner --api-base", "add", "owner", "--on", "alert", "--query", "severity:>=medium")
	s.functions(0, `"team": "unknown"`, "try", "owner", "--", script)
	s.functions(2, "--allow triage", "try", "owner", stored, "--", "echo", `{"severity":"low"}`)
	s.awaitListed("owner: no replica runs")

	waiting := s.raiseBeacon("FIN-WS-01")
	replica := s.startReplica("owner", "auroramesh", "functions", "run", "owner", "--keep", "--", script)
	if r := s.awaitResult(waiting); r.Fields["team"] != "finance" {
		t.Errorf("got %+v", r)
	}
	s.functions(0, "Alerts queued for owner: 2.", "replay", "owner", "--query", "status:all")
	if r := s.awaitResult(stored); r.Fields["team"] != "unknown" {
		t.Errorf("got %+v", r)
	}
	sitetest.Stop(t, replica)
	s.functions(0, "Removed owner", "remove", "owner")
	s.functions(3, "owner", "remove", "owner")
}

func TestGoExampleMarksPrivateAddresses(t *testing.T) {
	natstest.Long(t)
	program := filepath.Join(t.TempDir(), "private")
	if err := sitetest.Build(program, examples+"private", "."); err != nil {
		t.Fatal(err)
	}
	s := startOpenSite(t)
	s.functions(0, "Saved", "add", "private", "--on", "alert")
	replica := s.startReplica("private", program)
	if r := s.awaitResult(s.raiseBeacon("web-01")); len(r.Verdicts) != 1 || r.Verdicts[0].Value != "10.1.2.3" {
		t.Errorf("got %+v", r)
	}
	version, err := fn.VersionOf(program)
	if err != nil {
		t.Fatal(err)
	}
	s.awaitListed(version)
	sitetest.Stop(t, replica)

	s.functions(0, `"value": "10.1.2.3"`, "try", "private", "--", program)
	s.startReplica("private", "auroramesh", "functions", "run", "private", "--keep", "--program-version", "2.0.0", "--", program)
	if r := s.awaitResult(s.raiseBeacon("web-02")); len(r.Verdicts) != 1 || r.Version != "2.0.0" {
		t.Errorf("under the runner, got %+v", r)
	}
	s.functions(4, "HTTP_AUTH=none", "add", "private", "--on", "alert", "--from", "site-a")
}

func TestMicroExampleCountsIOCs(t *testing.T) {
	natstest.Long(t)
	program := filepath.Join(t.TempDir(), "count")
	if err := sitetest.Build(program, examples+"micro", "."); err != nil {
		t.Fatal(err)
	}
	s := startOpenSite(t)
	s.functions(0, "Saved", "add", "count", "--on", "alert")
	replica := s.startReplica("count", program, "-url", s.nats)
	if r := s.awaitResult(s.raiseBeacon("web-01")); r.Fields["iocs"] != "2" {
		t.Errorf("got %+v", r)
	}
	sitetest.Stop(t, replica)
}

func TestShellExampleBlocksOnlyConfirmedPublicAddress(t *testing.T) {
	natstest.Long(t)
	t.Setenv("BLOCK_SET", "")
	s := startOpenSite(t)
	alert := s.raiseBeacon("web-01")
	s.functions(0, "Saved", "add", "block", "--on", "demand", "--confirm")
	s.functions(1, "replica", "call", "block", alert, "--yes")
	s.startReplica("block", "auroramesh", "functions", "run", "block", "--", examples+"block/block.sh")
	s.functions(2, "use --yes", "call", "block", alert, "--ioc", "203.0.113.9")
	s.functions(0, "Would block 203.0.113.9", "call", "block", alert, "--ioc", "203.0.113.9", "--yes")
	s.functions(1, "10.1.2.3 is internal", "call", "block", alert, "--ioc", "10.1.2.3", "--yes")
	s.functions(1, "select an IPv4 address", "call", "block", "--ioc", "evil.example", "--yes")
}

func TestBrokenProgramsCauseDeadLetters(t *testing.T) {
	natstest.Long(t)
	s := startOpenSite(t)
	programs := []struct{ name, script, want string }{
		{"hang", "sleep 600", "time limit"},
		{"crash", "echo no such host >&2; exit 3", "exit status 3; standard error: no such host"},
		{"garbage", "echo hello", `invalid output "hello"`},
		{"large", "head -c 100000000 /dev/zero", "more than 512 KiB"},
	}
	for _, p := range programs {
		timeout := "1m"
		if p.name == "hang" {
			timeout = "1s"
		}
		s.functions(0, "Saved", "add", p.name, "--on", "alert", "--attempts", "1", "--timeout", timeout)
		s.startReplica(p.name, "auroramesh", "functions", "run", p.name, "--", "sh", "-c", p.script)
	}
	s.raiseBeacon("web-01")
	for _, p := range programs {
		s.awaitFunction(p.name, p.name+" has a dead letter", func(f federation.FunctionStatus) bool { return f.DeadLetters == 1 })
		s.awaitListed(p.name + ": dead letters since it was added: 1")
		if p.name != "hang" { // on a busy machine, the site may report its own timeout
			s.awaitListed(p.want)
		}
	}
	var out strings.Builder
	natstest.Eventually(t, "the site names the problem", func() bool { // a busy site reuses its list for some seconds
		out.Reset()
		execute([]string{"problems", "--api-base", s.url}, strings.NewReader(""), &out, &out)
		return strings.Contains(out.String(), "crash has failed")
	})
	if text := out.String(); strings.Contains(text, "no such host") {
		t.Errorf("want a problem without the error, which can contain a secret:\n%s", text)
	}
	retry := []string{"deadletters", "retry", "--function", "crash", "--api-base", s.url}
	if code := execute(retry, strings.NewReader(""), &out, &out); code != 0 {
		t.Errorf("the retry ends with %d:\n%s", code, &out)
	}
	s.awaitFunction("crash", "crash is called again", func(f federation.FunctionStatus) bool { return f.Calls == 2 })
	s.awaitFunction("garbage", "garbage is not", func(f federation.FunctionStatus) bool { return f.Calls == 1 })
}

func TestDeadReplicaIsNotReportedAsSlow(t *testing.T) {
	natstest.Long(t)
	s := startOpenSite(t)
	s.functions(0, "Saved", "add", "dead", "--on", "alert", "--attempts", "1", "--timeout", "5s")
	s.startReplica("dead", "auroramesh", "functions", "run", "dead", "--", "sh", "-c", "kill -9 $PPID")
	s.raiseBeacon("web-01")
	s.awaitFunction("dead", "the error names the crash", func(f federation.FunctionStatus) bool {
		return strings.Contains(f.LastError, "has crashed during the call")
	})
}

// useEmptyHome hides the demo and the site of the user from the commands.
func useEmptyHome(t *testing.T) {
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "XDG_CONFIG_HOME"} {
		t.Setenv(name, t.TempDir())
	}
}

// awaitSite waits until a site answers at a URL.
func awaitSite(t *testing.T, url string, options ...apiclient.Option) openSite {
	t.Helper()
	client, err := apiclient.New(url, options...)
	if err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the site answers", func() bool {
		_, err := client.Functions(t.Context())
		return err == nil
	})
	return openSite{T: t, url: url, client: client}
}

func TestReplicaFindsSecondSiteOfDemo(t *testing.T) {
	natstest.Long(t)
	useEmptyHome(t)
	first := sitetest.FreePorts(t, 6)
	port := func(i int) string { return strconv.Itoa(first + i) }
	sitetest.Start(t, t.TempDir(), "demo", os.Environ(), "auroramesh", "demo", "--data-dir", t.TempDir(),
		"--api-port", port(0), "--nats-port", port(3), "--leaf-port", port(5))
	natstest.Eventually(t, "the demo has written its file", func() bool {
		_, err := demofile.Read()
		return err == nil
	})
	s := awaitSite(t, "http://localhost:"+port(2))
	s.functions(3, `no own function "hello"`, "run", "hello", "--", "cat")
	s.functions(0, "Saved", "add", "hello", "--on", "demand")
	s.startReplica("hello", "auroramesh", "functions", "run", "hello", "--api-base", s.url, "--", "echo", `{"report":"hi"}`)
	s.functions(0, "hi\n", "call", "hello")
}

func TestReplicaUsesCredentialsOfSiteUntilTheyAreRevoked(t *testing.T) {
	natstest.Long(t)
	useEmptyHome(t)
	dir, first := t.TempDir(), sitetest.FreePorts(t, 3)
	address := func(i int) string { return "127.0.0.1:" + strconv.Itoa(first+i) }
	t.Setenv("AURORAMESH_DIR", dir)
	sitetest.Command(t, os.Environ(), "auroramesh", "init", "site-a", "--host", "localhost",
		"--http-listen", address(0), "--listen", address(1), "--leafnode-listen", address(2))
	sitetest.Start(t, t.TempDir(), "serve", os.Environ(), "auroramesh", "serve")
	api, err := sitedir.FindAPI()
	if err != nil {
		t.Fatal(err)
	}
	asOwner, err := api.AsOwner()
	if err != nil {
		t.Fatal(err)
	}
	s := awaitSite(t, "http://"+address(0), asOwner)
	s.functions(3, "hello has no credentials", "run", "hello", "--", "cat")
	s.functions(0, filepath.Join(dir, "functions", "hello.json"), "add", "hello", "--on", "demand")
	replica := s.startReplica("hello", "auroramesh", "functions", "run", "hello", "--", "echo", `{"report":"hi"}`)
	s.functions(0, "hi\n", "call", "hello")
	s.functions(0, "revoked its credentials", "remove", "hello")
	natstest.Eventually(t, "the replica has ended with an error", func() bool {
		ended, err := replica.Ended()
		return ended && err != nil
	})
}
