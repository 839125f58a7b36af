package e2e_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestMain(m *testing.M) { os.Exit(natstest.Main(m)) }

// process is a running command.
type process struct {
	*exec.Cmd
	log testlog.Log
	t   *testing.T
}

// text returns the output of the process.
func (p process) text() string { return p.log.Text(p.t) }

// started counts the processes, so that each has a log of its own.
var started atomic.Int64

// run starts the command. If it still runs at the end of the test, it is killed.
func run(t *testing.T, env []string, args ...string) process {
	t.Helper()
	path := sitetest.Program(t)
	p := process{Cmd: exec.Command(path, args...), log: testlog.Open(t, fmt.Sprint(args[0], "-", started.Add(1))), t: t}
	// A demo writes a file for later commands, which must not be in the cache of the user.
	p.Env = append(append(os.Environ(), "NO_COLOR=1", "XDG_CACHE_HOME="+t.TempDir()), env...)
	p.Stdout, p.Stderr = p.log.File, p.log.File
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if p.ProcessState == nil {
			// The process may have ended already. Wait returns its error.
			if err := p.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
				t.Error(err)
			}
			var exit *exec.ExitError
			if err := p.Wait(); err != nil && !errors.As(err, &exit) {
				t.Error(err)
			}
		}
	})
	return p
}

// finish waits for the end of a process and returns its exit code and output.
func (p process) finish(t *testing.T) (code int, out string) {
	t.Helper()
	var exit *exec.ExitError
	if err := p.Wait(); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return p.ProcessState.ExitCode(), p.text()
}

// command runs the command, fails the test if it reports an error, and returns its output.
func command(t *testing.T, args ...string) string {
	t.Helper()
	code, out := run(t, nil, args...).finish(t)
	if code != 0 {
		t.Fatalf("%v ended with %d: %s", args, code, out)
	}
	return out
}

// stop interrupts a process, as Ctrl-C does, and fails the test if the process reports an error.
func (p process) stop(t *testing.T) {
	t.Helper()
	if err := p.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if code, out := p.finish(t); code != 0 {
		t.Errorf("the process ended with %d: %s", code, out)
	}
}

func address(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// demoPorts contains the ports of a demo with two sites.
type demoPorts struct{ api, nats, leaf int }

func freeDemoPorts(t *testing.T) demoPorts {
	t.Helper()
	return demoPorts{api: sitetest.FreePorts(t, 3), nats: sitetest.FreePorts(t, 2), leaf: sitetest.FreePorts(t, 1)}
}

func (p demoPorts) args(more ...string) []string {
	return append([]string{"demo", "--api-port", strconv.Itoa(p.api), "--nats-port", strconv.Itoa(p.nats), "--leaf-port",
		strconv.Itoa(p.leaf)}, more...)
}

// site returns the URL of the API of site i.
func (p demoPorts) site(i int) string { return "http://" + address(p.api+2*i) }

// upDemo starts a demo and waits until both sites run.
func upDemo(t *testing.T, env, args []string) process {
	t.Helper()
	p := run(t, env, args...)
	natstest.Eventually(t, "the demo runs", func() bool { return strings.Contains(p.text(), "Ctrl-C stops the demo") })
	return p
}

func TestDemoKeepsDataAfterRestart(t *testing.T) {
	natstest.Long(t)
	ports := freeDemoPorts(t)
	args := ports.args("--data-dir", t.TempDir())
	p := upDemo(t, nil, args)
	raised, _, _, err := client(t, ports.site(1)).Raise(t.Context(), alert("kept over a restart", federation.Critical))
	if err != nil {
		t.Fatal(err)
	}
	p.stop(t)
	if !strings.Contains(p.text(), "Stopped.") {
		t.Errorf("it printed %s", p.text())
	}

	p = upDemo(t, nil, args)
	// An alert that was on its way when the demo stopped is sent again after 5 s.
	natstest.Eventually(t, "the alert is at the peer after the restart", func() bool {
		page, err := client(t, ports.site(0)).Alerts(t.Context(), ask.AlertFilter{Source: "federation:site-b"})
		return err == nil && page.Total == 1 && page.Items[0].Origin.AlertID == raised.ID
	})
	again, created, _, err := client(t, ports.site(1)).Raise(t.Context(),
		alert("kept over a restart", federation.Critical))
	if err != nil || created || again.ID != raised.ID {
		t.Errorf("after the restart the same alert is %s, created %v, %v", again.ID, created, err)
	}
	p.stop(t)
}

func TestDemoReportsOptionOfOccupiedPort(t *testing.T) {
	natstest.Long(t)
	for _, c := range []struct {
		option string
		port   func(demoPorts) int
	}{
		{"--api-port", func(p demoPorts) int { return p.api }},
		{"--api-port", func(p demoPorts) int { return p.api + 2 }}, // port of the second site
		{"--nats-port", func(p demoPorts) int { return p.nats }},
		{"--nats-port", func(p demoPorts) int { return p.nats + 1 }},
		{"--leaf-port", func(p demoPorts) int { return p.leaf }},
	} {
		ports := freeDemoPorts(t)
		taken, err := net.Listen("tcp", address(c.port(ports)))
		if err != nil {
			t.Fatal(err)
		}
		code, out := run(t, nil, ports.args()...).finish(t)
		want := fmt.Sprintf("invalid %s %q: use a free port", c.option, strconv.Itoa(c.port(ports)))
		if code != 2 || !strings.Contains(out, want) || strings.Count(out, ": use ") != 1 {
			t.Errorf("the demo ended with %d, want only the error %q: %s", code, want, out)
		}
		taken.Close()
	}
}

func TestDemoWithoutFederationRunsIndependentSites(t *testing.T) {
	ports := freeDemoPorts(t)
	p := upDemo(t, []string{"FEDERATION_ENABLED=false"}, ports.args())
	for i := range 2 {
		c := client(t, ports.site(i))
		if _, created, _, err := c.Raise(t.Context(), alert("alone", federation.Critical)); err != nil || !created {
			t.Errorf("site %d: created %v, %v", i, created, err)
		}
		var sites ask.List[federation.Site]
		natstest.Eventually(t, "the site has stored its first heartbeat", func() bool {
			sites = must(c.Sites(t.Context(), ask.Page{}))(t)
			return sites.Total > 0
		})
		if sites.Total != 1 || !sites.Items[0].Local {
			t.Errorf("site %d knows %+v", i, sites.Items)
		}
		natstest.Eventually(t, "the site is healthy", func() bool { // a check can time out on a busy machine
			status, body := get(t, ports.site(i)+"/health")
			return status == 200 && strings.Contains(body, `"status":"ok","site_id"`)
		})
	}
	p.stop(t)
}

// Without further settings, the doctor must examine the running demo.
func TestDoctorFindsNoProblemAtSitesOfDemo(t *testing.T) {
	env := []string{"XDG_CACHE_HOME=" + t.TempDir()}
	p := upDemo(t, env, freeDemoPorts(t).args())
	doctor := func(args ...string) (code int, out string) {
		return run(t, env, append([]string{"doctor", "--demo"}, args...)...).finish(t)
	}
	for _, id := range []string{"site-a", "site-b"} {
		natstest.Eventually(t, "the doctor finds no problem at "+id, func() bool {
			code, out := doctor("--json", "--site", id)
			return code == 0 && strings.Contains(out, `"site_id": "`+id+`"`)
		})
	}
	if _, out := doctor(); !strings.Contains(out, "peer-clocks") {
		t.Errorf("the doctor prints %s", out)
	}
	if code, out := doctor("--site", "site-x"); code == 0 ||
		!strings.Contains(out, `invalid site "site-x": use one of the demo: site-a, site-b`) {
		t.Errorf("for an unknown site the doctor ended with %d: %s", code, out)
	}
	p.stop(t)
	if code, out := doctor(); code == 0 || !strings.Contains(out, "no demo runs here") {
		t.Errorf("after the demo the doctor ended with %d: %s", code, out)
	}
}
