package e2e_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// modeOf returns the state of the first line.
func modeOf(t *testing.T, c *linkproxy.Client) linkproxy.Line {
	t.Helper()
	all, err := c.Lines(t.Context())
	if err != nil || len(all.Lines) != 1 {
		t.Fatalf("%+v, %v", all, err)
	}
	return all.Lines[0]
}

func TestLineCommandCutsAndHealsLinkOfDemo(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	env := []string{"XDG_CACHE_HOME=" + t.TempDir()}
	ports := freeDemoPorts(t)
	if code, out := run(t, env, "line").finish(t); code != fault.NotFound.ExitCode() ||
		!strings.Contains(out, "no demo runs here") {
		t.Errorf("without a demo: %d %s", code, out)
	}
	d := upDemo(t, env, ports.args())
	control := regexp.MustCompile(`line control is at (http://127\.0\.0\.1:\d+)`).FindStringSubmatch(d.text())
	if control == nil {
		t.Fatal("the demo does not print the address of the link proxy")
	}
	lines, err := linkproxy.NewClient(control[1])
	if err != nil {
		t.Fatal(err)
	}
	to := func(args ...string) string {
		code, out := run(t, env, args...).finish(t)
		if code != 0 {
			t.Errorf("%v ended with %d: %s", args, code, out)
		}
		return out
	}
	api := client(t, ports.site(0))
	// The demo can be ready before site-a has a heartbeat of site-b. A cut at that time would leave it without a link.
	natstest.Eventually(t, "site-a knows the link", func() bool {
		top, err := api.Topology(t.Context())
		return err == nil && len(top.Links) == 1
	})
	if out := to("line", "cut", "link-site-a-site-b"); out != "link-site-a-site-b: cut, until `auroramesh line heal link-site-a-site-b`\n" {
		t.Errorf("line cut printed %q", out)
	}
	natstest.Eventually(t, "the link is down", func() bool {
		top, err := api.Topology(t.Context())
		return err == nil && len(top.Links) == 1 && top.Links[0].Status == "down"
	})
	if out := to("line", "delay", "link-site-a-site-b", "--by=20ms", "--for=1h"); !strings.Contains(out,
		"link-site-a-site-b: delay of 20 ms each way, 40 ms round trip, and heals at ") {
		t.Errorf("line delay printed %q", out)
	}
	if out := to("line"); !strings.Contains(out, "link-site-a-site-b  delay  20 ms each way, 40 ms round trip  20") {
		t.Errorf("the lines are %s", out)
	}
	to("line", "heal", "link-site-b-site-a")
	if out := to("drill", "--demo", "--for=1s", "--rate=5"); !strings.Contains(out, "The drill passed") ||
		!strings.Contains(out, "their source is drill") {
		t.Errorf("the drill printed %s", out)
	}

	// If a drill is killed, the line is restored automatically.
	killed := run(t, env, "drill", "--demo", "--for=5s", "--rate=1")
	natstest.Eventually(t, "the line is interrupted", func() bool { return modeOf(t, lines).Mode == "cut" })
	if err := killed.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the line is restored", func() bool { return modeOf(t, lines).Mode == "pass" })

	d.stop(t)
	if code, out := run(t, env, "drill", "--demo").finish(t); code != fault.NotFound.ExitCode() ||
		!strings.Contains(out, "no demo runs here") {
		t.Errorf("after the demo: %d %s", code, out)
	}
}

func TestDrillThroughProxyReportsWhetherAlertsArrived(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	var proxy process
	m := start(t, meshtest.Options{Hub: func(_ int, _, primary *meshtest.Site) string {
		proxy = run(t, nil, "proxy", "--listen=127.0.0.1:0", "--target="+primary.LeafnodeAddress, "--control=127.0.0.1:0")
		natstest.Eventually(t, "the proxy is running",
			func() bool { return strings.Contains(proxy.text(), "its control is at") })
		return regexp.MustCompile(`forwards from (\S+) to`).FindStringSubmatch(proxy.text())[1]
	}})
	control := regexp.MustCompile(`its control is at (\S+)`).FindStringSubmatch(proxy.text())[1]
	code, out := run(t, nil, "drill", "--proxy="+control, "--api="+m.Sites[0].API, "--api="+m.Sites[1].API, "--for=2s",
		"--rate=5", "--json").finish(t)
	if code != 0 || !strings.Contains(out, `"link": "link-site-a-site-b"`) ||
		!strings.Contains(out, `"converged": true`) || !strings.Contains(out, `"running": true`) {
		t.Errorf("the drill ended with %d: %s", code, out)
	}
	if n := m.total(t, 1, "drill"); n == 0 || n != m.total(t, 0, "federation:site-b") {
		t.Errorf("site-b has %d alerts of the drill, and site-a %d of them", n, m.total(t, 0, "federation:site-b"))
	}

	// If the line stays interrupted, the report and the exit code show it.
	cut(t, m, control)

	proxy.stop(t)
}

// withoutRepair returns the address of a control that changes the line like the given one, but never restores it.
func withoutRepair(t *testing.T, control string) string {
	t.Helper()
	target, err := url.Parse(control)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		if r.In.Method == http.MethodPut {
			const cut = `{"mode": "cut"}`
			r.Out.Body, r.Out.ContentLength = io.NopCloser(strings.NewReader(cut)), int64(len(cut))
		}
	}})
	t.Cleanup(server.Close)
	return server.URL
}

// cut runs a drill whose line stays interrupted.
func cut(t *testing.T, m mesh, control string) {
	t.Helper()
	p := run(t, nil, "drill", "--proxy="+withoutRepair(t, control), "--api="+m.Sites[0].API, "--api="+m.Sites[1].API,
		"--for=1s", "--rate=5", "--timeout=1s")
	if code, out := p.finish(t); code != 1 || !strings.Contains(out, "the drill failed") {
		t.Errorf("the drill ended with %d: %s", code, out)
	}
	command(t, "line", "heal", "line", "--control="+control)
}
