//go:build linux

package failover_test

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// loadPause is the time between two alerts of the load at each site.
	loadPause = 200 * time.Millisecond
	// pollPause is the resolution of the measured times.
	pollPause = 200 * time.Millisecond
)

// await repeats try until it succeeds. After [sitetest.Timeout], it returns the last error.
func await(try func() error) error {
	for begun, ticks := time.Now(), time.Tick(pollPause); ; <-ticks {
		if err := try(); err == nil || time.Since(begun) > sitetest.Timeout {
			return err
		}
	}
}

// expect returns err, or else an error with the given text unless ok is true.
func expect(err error, ok bool, format string, args ...any) error {
	if err != nil || ok {
		return err
	}
	return fmt.Errorf(format, args...)
}

// site runs `auroramesh serve` in its own network namespace.
type site struct {
	namespace
	id, address, program string
	api                  *apiclient.Client
	log                  *os.File
	gated                *site // gets only the critical alerts of this site

	mu   sync.Mutex // held while the load raises an alert, so that the result of each request is known
	stop func()     // nil while the site does not run
}

func (s *site) auroramesh(args ...string) string {
	s.b.Helper()
	return s.run(append([]string{s.program}, args...)...)
}

func (s *site) serve() {
	s.mu.Lock()
	defer s.mu.Unlock()
	cmd := s.command(s.program, "serve")
	cmd.Stdout, cmd.Stderr = s.log, s.log
	s.stop = start(s.b, cmd, 0)
	check(s.b, await(func() error {
		_, err := s.api.Topology(s.b.Context())
		return err
	}))
}

func (s *site) kill() (repair func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stop()
	s.stop = nil
	return s.serve
}

// accepts waits until the sites are connected to the hub s, and to no other.
func (s *site) accepts(sites ...*site) {
	s.b.Helper()
	for _, other := range sites {
		check(s.b, await(func() error {
			open := other.run("ss", "-Htn", "state", "established", "dport", "7422")
			return expect(nil, strings.Contains(open, s.address) && !strings.Contains(open, "\n"),
				"%s has the connections %q, want one to %s", other.id, open, s.id)
		}))
	}
}

// mesh contains the primary, the standby and two other sites, in this order.
type mesh struct {
	b      *testing.B
	router namespace
	sites  []*site

	mu     sync.Mutex
	raised int
	wants  map[*site]map[string]bool // the titles of the alerts that each site must have
}

func newMesh(b *testing.B, program, exchange string) *mesh {
	m := &mesh{b: b, router: newNamespace(b), wants: map[*site]map[string]bool{}}
	m.router.run("sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward")
	for i, id := range []string{"berlin", "london", "paris", "madrid"} {
		s, home := &site{id: id, program: program}, b.TempDir()
		s.namespace, s.address = m.router.attach(i + 1)
		s.env = append(s.env, "HOME="+home, "AURORAMESH_DIR="+filepath.Join(home, "site"), "FEDERATION_EXCHANGE="+exchange,
			"HTTP_AUTH=none")
		s.log = testlog.Open(b, id).File
		s.api = newClient(s.namespace)
		switch i {
		case 0:
			s.auroramesh("init", id, "--host", s.address)
		case 1:
			s.auroramesh("join", m.sites[0].auroramesh("invite", id, "--token-only", "--standby", "--host", s.address))
		default:
			s.auroramesh("join", m.sites[0].auroramesh("invite", id, "--token-only"))
		}
		s.serve()
		m.sites, m.wants[s] = append(m.sites, s), map[string]bool{}
	}
	check(b, await(func() error {
		list := m.sites[0].auroramesh("authority", "list")
		return expect(nil, strings.Count(list, "current") == 3, "a site lacks the roster:\n%s", list)
	}))
	return m
}

// newClient returns a client for the API that listens on the loopback interface of a namespace.
func newClient(n namespace) *apiclient.Client {
	return clientThrough(n, &http.Transport{DialContext: n.dial}, func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: "127.0.0.1:8000"})
	})
}

func clientThrough(n namespace, transport *http.Transport, rewrite func(*httputil.ProxyRequest)) *apiclient.Client {
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: rewrite, Transport: transport,
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, err.Error(), http.StatusBadGateway)
		},
	})
	n.b.Cleanup(proxy.Close)
	api, err := apiclient.New(proxy.URL, apiclient.Attempts(1))
	check(n.b, err)
	return api
}

// raise creates an alert whose title and only IOC are a new domain, and records which sites must get it.
func (m *mesh) raise(at *site, a federation.NewAlert) (federation.Alert, error) {
	m.mu.Lock()
	m.raised++
	a.Title, a.Source = fmt.Sprintf("%s-%d.example", at.id, m.raised), "benchmark"
	for _, s := range m.sites {
		if s == at || a.TLP != "red" && (s != at.gated || a.Severity == federation.Critical) {
			m.wants[s][a.Title] = true
		}
	}
	m.mu.Unlock()
	a.IOCs.Items = []federation.IOC{{Type: federation.Domain, Value: a.Title}}
	r, err := at.api.RaiseRecord(m.b.Context(), a)
	return r.Alert, err
}

var critical = federation.NewAlert{Severity: federation.Critical}

// load raises critical, high and red alerts in turn at each running site, until stop is called.
func (m *mesh) load() (stop func()) {
	kinds := []federation.NewAlert{critical, {Severity: federation.High}, {Severity: federation.Critical, TLP: "red"}}
	ctx, cancel := context.WithCancel(m.b.Context())
	var all sync.WaitGroup
	for _, s := range m.sites {
		all.Go(func() {
			for i := 0; backoff.Sleep(ctx, loadPause) == nil; i++ {
				s.mu.Lock()
				if s.stop != nil {
					if _, err := m.raise(s, kinds[i%len(kinds)]); err != nil {
						m.b.Errorf("raising an alert at %s: %v", s.id, err)
					}
				}
				s.mu.Unlock()
			}
		})
	}
	return func() {
		cancel()
		all.Wait()
	}
}

// catchUp waits until each site has the alerts that were raised for it before the call. It fails if a site has an alert
// twice, or one that is not for it.
func (m *mesh) catchUp() {
	missing := map[*site]map[string]bool{}
	m.mu.Lock()
	for s, titles := range m.wants {
		missing[s] = maps.Clone(titles)
	}
	m.mu.Unlock()
	for _, s := range m.sites {
		ids := map[string]string{} // by title; new alerts shift the pages, so one alert can be on two of them
		check(m.b, await(func() error {
			list, err := apiclient.All(m.b.Context(), func(ctx context.Context, p ask.Page) (ask.List[federation.Alert], error) {
				return s.api.Alerts(ctx, ask.AlertFilter{Page: p})
			})
			m.mu.Lock()
			defer m.mu.Unlock()
			for _, a := range list.Items {
				check(m.b, expect(nil, m.wants[s][a.Title], "%s has leaked to %s", a.Title, s.id))
				check(m.b, expect(nil, ids[a.Title] == "" || ids[a.Title] == a.ID, "%s has %s twice", s.id, a.Title))
				ids[a.Title] = a.ID
				delete(missing[s], a.Title)
			}
			return expect(err, len(missing[s]) == 0, "%s lacks %d alerts", s.id, len(missing[s]))
		}))
	}
}
