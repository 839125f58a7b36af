//go:build linux

package sources_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	app "github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestMain(m *testing.M) {
	if ahead := os.Getenv(envChild); ahead != "" {
		runChild(ahead)
	}
	os.Exit(natstest.Main(m))
}

// site is a site with NATS and a database. A test starts the functions that it needs.
type site struct {
	t       testing.TB
	dir     string
	environ map[string]string
	store   *store.Store
	bus     *function.Bus
	ahead   atomic.Int64 // by how much its clock is ahead
}

// newSite returns a site whose file has the given entries.
func newSite(t testing.TB, entries string) *site {
	t.Helper()
	server, dir := natstest.Start(t, "site-a"), t.TempDir()
	s := &site{t: t, dir: dir, bus: natstest.Bus(t, server, "site-a", "client")}
	s.store = storetest.OpenAt(t, s.path("site.db"))
	s.environ = map[string]string{
		"NATS_URL": server.ClientURL(), "FEDERATION_SITE_ID": "site-a", "DATABASE_URL": "sqlite:" + s.path("site.db"),
		"HTTP_LISTEN": "127.0.0.1:0", "FEDERATION_IDENTITY_DIR": t.TempDir(), "SOURCES_FILE": s.path("sources.yaml"),
		"INGEST_MAPPINGS_DIR": t.TempDir(),
	}
	s.configure(entries)
	return s
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

// write replaces a file atomically.
func write(t testing.TB, path, text string) {
	t.Helper()
	err := os.WriteFile(path+".new", []byte(text), 0o600)
	if err == nil {
		err = os.Rename(path+".new", path)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func (s *site) configure(entries string) {
	s.t.Helper()
	write(s.t, s.path("sources.yaml"), "sources: ["+entries+"]")
}

func (s *site) now() time.Time { return time.Now().Add(time.Duration(s.ahead.Load())) }

func (s *site) advance(d time.Duration) { s.ahead.Add(int64(d)) }

// start runs a process with functions until the test ends, or until stop is called.
func (s *site) start(functions ...string) (running *app.Site, stop func()) {
	s.t.Helper()
	c, err := settings.Load(s.environ)
	if err == nil {
		running, err = app.Start(s.t.Context(), app.Config{
			Settings: c, Version: "0.0.1", Functions: functions, Log: slog.New(slog.DiscardHandler), Now: s.now,
		})
	}
	if err != nil {
		s.t.Fatal(err)
	}
	var isStopped bool
	stop = func() {
		if isStopped {
			return
		}
		isStopped = true
		ctx, cancel := context.WithTimeout(context.Background(), natstest.Limit)
		defer cancel()
		if err := running.Stop(ctx); err != nil {
			s.t.Error(err)
		}
	}
	s.t.Cleanup(stop)
	return running, stop
}

// await waits until the status of a source meets a condition, and returns this status.
func (s *site) await(name, what string, ok func(federation.SourceStatus) bool) (status federation.SourceStatus) {
	s.t.Helper()
	var err error
	isMet := false
	defer func() {
		if !isMet {
			s.t.Logf("the last status is %+v, %v", status, err)
		}
	}()
	natstest.Eventually(s.t, name+": "+what, func() bool {
		var list ask.SourceList
		list, err = function.Ask(s.t.Context(), s.bus, "site-a", ask.ListSources, ask.SourcesQuery{})
		i := slices.IndexFunc(list.Items, func(o federation.SourceStatus) bool { return o.Name == name })
		if i >= 0 {
			status = list.Items[i]
		}
		return i >= 0 && ok(status)
	})
	isMet = true
	return status
}

func (s *site) awaitState(name string, want federation.SourceState) federation.SourceStatus {
	s.t.Helper()
	return s.await(name, "it is "+string(want), func(o federation.SourceStatus) bool { return o.State == want })
}

// alerts returns the stored alerts by title. It fails the test if a record has counted twice.
func (s *site) alerts() map[string]federation.Alert {
	s.t.Helper()
	page, err := s.store.ListAlerts(s.t.Context(), federation.AlertFilter{Page: federation.Page{Limit: 200}})
	if err != nil {
		s.t.Fatal(err)
	}
	all := map[string]federation.Alert{}
	for _, a := range page.Items {
		if _, exists := all[a.Title]; exists || a.Occurrences > 1 && !a.IsClosed() {
			s.t.Fatalf("%s has arrived twice: %+v", a.Title, a)
		}
		all[a.Title] = a
	}
	return all
}

// awaitAlerts waits until the site has the alerts "Alert FROM" to "Alert TO".
func (s *site) awaitAlerts(from, to int) (all map[string]federation.Alert) {
	s.t.Helper()
	natstest.Eventually(s.t, fmt.Sprintf("the alerts %d to %d are stored", from, to), func() bool {
		all = s.alerts()
		for i := from; i <= to; i++ {
			if _, ok := all[fmt.Sprint("Alert ", i)]; !ok {
				return false
			}
		}
		return true
	})
	return all
}

func (s *site) rejected(name string) []federation.RejectedRecord {
	s.t.Helper()
	all, err := s.store.RejectedRecords(s.t.Context(), name, s.now())
	if err != nil {
		s.t.Fatal(err)
	}
	return all
}

var addresses atomic.Int32

// freeHost returns an address of loopback that no other test uses, so that all its ports are free.
func freeHost() string {
	pid := os.Getpid()
	return fmt.Sprintf("127.%d.%d.%d", 64+pid>>8%128, pid%256, 1+addresses.Add(1)%250)
}

// cef returns a record without an ID and without a time.
func cef(i int) string {
	return fmt.Sprintf("CEF:0|Example|Firewall|1.0|77|Alert %d|8|src=203.0.113.7 dst=10.0.0.5", i)
}
