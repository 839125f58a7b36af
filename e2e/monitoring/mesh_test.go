//go:build linux

package monitoring_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// meshFault is a fault in a mesh of six real sites, whose primary is berlin.
type meshFault struct {
	name, site, alert string
	// title is that of the finding at the other sites. atSite is part of what the site itself says, if it runs.
	title, atSite string
	cause         func(*testing.T, *mesh) (end func())
}

var meshFaults = []meshFault{
	{"stopped primary", "berlin", "AuroraMetricsMissing", "berlin, the primary, is stopped", "",
		func(_ *testing.T, m *mesh) func() {
			m.sites["berlin"].Stop()
			return func() { m.serve("berlin") }
		}},
	{"cut line", "tokyo", "AuroraLinkDown", "tokyo is cut off", "No connection to berlin, the primary",
		func(_ *testing.T, m *mesh) func() {
			m.sites["tokyo"].Line.Set(linkproxy.BlackHole)
			return func() { m.sites["tokyo"].Line.Set(linkproxy.Pass) }
		}},
	{"expired certificate", "madrid", "AuroraLinkDown", "The certificate of madrid has expired", "expired",
		func(t *testing.T, m *mesh) func() {
			m.rejoin("madrid", "--valid", "30s")
			m.serve("madrid", "--without", "renewal")
			natstest.Within(t, sitetest.Timeout, "the certificate expires", func() bool {
				return m.holds(t, `aurora_certificate_expiry_timestamp_seconds{site="madrid"} < time()`)
			})
			m.serve("madrid") // TLS checks a certificate only when it connects
			return func() { m.rejoin("madrid"); m.serve("madrid") }
		}},
	{"revoked site", "oslo", "AuroraLinkDown", "oslo is revoked", "oslo is revoked",
		func(_ *testing.T, m *mesh) func() {
			m.run("berlin", "authority", "revoke", "oslo", "--yes")
			return func() { m.rejoin("oslo"); m.serve("oslo") }
		}},
	{"lossy line", "sydney", "AuroraEchoesLost", "sydney loses packets", "sydney loses packets",
		func(t *testing.T, m *mesh) func() {
			line := m.sites["sydney"].Line
			return repeat(t, func(ctx context.Context) { // TCP turns lost packets into pauses
				line.Set(linkproxy.BlackHole)
				_ = backoff.Sleep(ctx, 2200*time.Millisecond) // fails only at the end of the fault
				line.Set(linkproxy.Pass)
				_ = backoff.Sleep(ctx, 2*time.Second)
			})
		}},
}

// mesh is a mesh of real sites that Prometheus scrapes. paris notifies a webhook of its links.
type mesh struct {
	watcher
	t     *testing.T
	sites map[string]*meshtest.Site

	mu       sync.Mutex
	messages []string
}

func (m *mesh) run(id string, args ...string) string {
	m.t.Helper()
	return m.sites[id].Run(args...)
}

// rejoin gives a site a new certificate. The flags are those of the invitation.
func (m *mesh) rejoin(id string, flags ...string) {
	s := m.sites[id]
	s.Join(m.sites["berlin"], append([]string{"--again", "--hub", s.Line.Addr()}, flags...)...)
}

// serve starts or restarts a site.
func (m *mesh) serve(id string, flags ...string) {
	s := m.sites[id]
	if s.IsRunning() {
		s.Stop()
	}
	s.Serve(flags...)
}

// get returns a page of the site, or an empty text.
func get(s *meshtest.Site, path string) string {
	res, err := http.Get(s.API + path)
	if err != nil {
		return ""
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		return ""
	}
	return string(text)
}

func startMesh(t *testing.T) *mesh {
	m := &mesh{t: t, sites: map[string]*meshtest.Site{}}
	webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		m.messages = append(m.messages, string(body))
	}))
	t.Cleanup(webhook.Close)
	notify := filepath.Join(t.TempDir(), "notify.yaml")
	text := "targets: {chat: {kind: slack, url: '" + webhook.URL + "', group_for: 1s, links: [down, degraded, healthy]}}"
	if err := os.WriteFile(notify, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	sites := meshtest.New(t, meshtest.Options{
		Names: []string{"berlin", "paris", "madrid", "oslo", "sydney", "tokyo"},
		// The shortened rules expect a reconciliation every 30 s.
		Settings: []string{"FEDERATION_RECONCILE_INTERVAL_SECONDS=5"},
		Prepare: func(_ int, s *meshtest.Site) {
			s.OwnProcess = s.ID == "oslo" // which is killed
			if s.ID == "paris" {
				s.Env = append(s.Env, "NOTIFY_FILE="+notify)
			}
		},
	})
	sites.Start(t)
	var all target
	for _, s := range sites.Sites {
		m.sites[string(s.ID)] = s
		all.Targets = append(all.Targets, s.HTTPAddress)
	}
	m.watcher = watch(t, []target{all})
	return m
}

// await waits until problem returns an empty text, and otherwise reports its last result.
func await(t *testing.T, problem func() string) {
	t.Helper()
	var last string
	defer func() {
		if last != "" {
			t.Log(last)
		}
	}()
	natstest.Within(t, 3*time.Minute, "the mesh has the expected state", func() bool {
		if last = problem(); last != "" {
			_ = backoff.Sleep(t.Context(), time.Second) // the checks load the sites
		}
		return last == ""
	})
}

// fires waits until exactly these alerts have fired for longer than the shortened rules of their symptoms wait.
func (m *mesh) fires(t *testing.T, want ...alert) {
	t.Helper()
	await(t, func() string {
		var got []alert
		all := m.query(t, `last_over_time(ALERTS{alertstate="firing"}[5s]) or ALERTS{alertstate="pending"}`)
		for _, s := range all {
			got = append(got, alert{s.Metric["alertname"], s.Metric["site"]})
		}
		hasLasted := len(want) == 0 || m.holds(t, `count_over_time(ALERTS{alertstate="firing"}[40s]) >= 35`)
		if !slices.Equal(got, want) || !hasLasted || !m.holds(t, `count(count_over_time(up[1m]) > 10) == 6`) {
			return fmt.Sprintf("the alerts are %v, want %v", all, want)
		}
		return ""
	})
}

// names waits until a site has one finding, whose text the map, `topology`, `doctor` and /health contain.
func (m *mesh) names(t *testing.T, id, want string) {
	t.Helper()
	s := m.sites[id]
	api, err := apiclient.New(s.API)
	if err != nil {
		t.Fatal(err)
	}
	await(t, func() string {
		top, err := api.Topology(t.Context())
		if err != nil || !slices.EqualFunc(top.Findings, []string{want}, func(f federation.MeshFinding, want string) bool {
			return strings.Contains(f.Title, want)
		}) {
			return fmt.Sprintf("%s has the findings %+v (%v), want %q", id, top.Findings, err, want)
		}
		texts := map[string]string{"/mesh": get(s, "/mesh"), "/health": get(s, "/health")}
		for _, command := range []string{"topology", "doctor"} {
			out, err := s.Try(command)
			texts[command] = fmt.Sprint(out, err)
		}
		for source, text := range texts {
			if !strings.Contains(text, want) {
				return fmt.Sprintf("%s at %s lacks %q:\n%s", source, id, want, text)
			}
		}
		return ""
	})
}

// notifies waits for a message with a text, which must be the only one since the last call.
func (m *mesh) notifies(t *testing.T, want string) {
	t.Helper()
	await(t, func() string {
		m.mu.Lock()
		defer m.mu.Unlock()
		if len(m.messages) == 0 {
			return "the webhook has got no message"
		}
		if len(m.messages) != 1 || !strings.Contains(m.messages[0], want) {
			t.Errorf("the webhook has got %q, want one message with %q", m.messages, want)
		}
		m.messages = nil
		return ""
	})
}

func TestRetiredSitesFireNothingAndKeepTheirIndicators(t *testing.T) {
	alone(t)
	m := startMesh(t)
	const value = "c2.bad.example"
	isBlocked := func() bool {
		return strings.Contains(m.run("paris", "indicators", "export", "--type", "domain"), value)
	}
	m.run("oslo", "indicators", "add", value, "--reason", "test")
	natstest.Within(t, sitetest.Timeout, "paris blocks the indicator of oslo", isBlocked)
	m.fires(t)
	m.sites["oslo"].Kill()
	m.run("paris", "simulate", "--scenario", "c2-beacon")
	natstest.Within(t, sitetest.Timeout, "an old alert waits for oslo, which pages", func() bool {
		return m.holds(t, `aurora_federation_delivery_oldest_pending_seconds{peer="oslo"} > 15
			and on () ALERTS{site="oslo", alertstate="firing"}`)
	})
	m.run("berlin", "authority", "retire", "oslo")
	m.run("berlin", "authority", "retire", "tokyo") // which still runs
	await(t, func() string {
		if all := m.query(t, `last_over_time(ALERTS{alertstate="firing"}[45s])`); len(all) > 0 {
			return fmt.Sprintf("the alerts are %v, want none", all)
		}
		return ""
	})
	if stale := m.query(t, `{__name__=~"aurora_federation_deliver.*", site="paris", peer="oslo"} > 0`); len(stale) > 0 {
		t.Errorf("paris still has the gauges %v", stale)
	}
	if !isBlocked() {
		t.Error("the indicator of the retired site has left the block list")
	}
}

func TestSixSitesNameOneCauseAndFireOneAlert(t *testing.T) {
	alone(t)
	m := startMesh(t)
	m.fires(t)
	for _, f := range meshFaults {
		if !t.Run(f.name, func(t *testing.T) {
			end := f.cause(t, m)
			for id := range m.sites {
				if id != f.site {
					m.names(t, id, f.title)
				} else if f.atSite != "" {
					m.names(t, id, f.atSite)
				}
			}
			m.fires(t, alert{f.alert, f.site})
			m.notifies(t, f.title)
			end()
			m.notifies(t, "healthy again")
			m.fires(t)
		}) {
			return
		}
	}
}
