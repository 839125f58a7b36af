//go:build linux

package sources_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	app "github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/source/poll"
	"github.com/auroramesh/auroramesh/internal/source/poll/polltest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// put adds the records from FROM to TO, which the product has created some time ago. Up to eight have the same time.
func put(product *polltest.Server, from, to int, age time.Duration) {
	now := time.Now().Truncate(time.Millisecond)
	for i := from; i <= to; i++ {
		product.Put(polltest.Record{ID: strconv.Itoa(i), Created: now.Add(time.Duration(i/8-to/8)*time.Second - age)})
	}
}

func TestEachProductDeliversNewLateAndChangedRecordsOnce(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	for _, name := range poll.Products() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			product := polltest.Start(t, name)
			put(product, 0, 0, 30*time.Hour)
			put(product, 1, 14, 2*time.Hour)
			s := newSite(t, "{name: edr, every: 1s, overlap: 1h, "+product.Source()+"}")
			s.start("alertintake", "sources")
			if a := s.awaitAlerts(1, 14)["Alert 7"]; !slices.Contains(a.AffectedAssets, "pc-7") || a.Severity != federation.High {
				t.Errorf("got %+v", a)
			}
			s.await("edr", "a poll is complete", func(o federation.SourceStatus) bool { return !o.LastPollAt.IsZero() })

			put(product, 15, 15, 20*time.Minute) // late, but within the overlap
			put(product, 16, 16, 0)
			s.awaitAlerts(15, 16)
			changed := int64(0)
			if name != "opensearch" { // an alert of Wazuh has no status
				product.Put(polltest.Record{ID: "7", Created: *s.alerts()["Alert 7"].ObservedAt, Updated: time.Now(), Closed: true})
				natstest.Eventually(t, "the alert is closed", func() bool { return s.alerts()["Alert 7"].IsClosed() })
				changed = 1
			}
			for range 2 { // further polls get the last records again
				now := time.Now()
				s.await("edr", "another poll is complete", func(o federation.SourceStatus) bool { return o.LastPollAt.After(now) })
			}
			got := s.awaitState("edr", federation.SourceOK)
			if n := len(s.alerts()); n != 16 || got.New+got.Occurrences+got.Known != 16+changed || got.Rejected+got.Skipped > 0 {
				t.Errorf("the site has %d alerts, and the source is %+v", n, got)
			}
			c, hasTokens := product.Counts(), name != "elastic" && name != "opensearch"
			if c.Early > 0 || c.Busy == 0 || hasTokens && (c.Expired == 0 || c.Tokens > c.Expired+1) {
				t.Errorf("the product has counted %+v", c)
			}
			if changed == 0 {
				return
			}
			closed := s.alerts()["Alert 7"]
			product.Put(polltest.Record{ID: "7", Created: *closed.ObservedAt, Updated: time.Now()})
			natstest.Eventually(t, "the reopened incident is in the queue", func() bool {
				page, err := s.store.ListAlerts(t.Context(), federation.AlertFilter{})
				return err == nil && len(page.Items) == 17 && slices.ContainsFunc(page.Items, func(a federation.Alert) bool {
					return a.PreviousID == closed.ID && !a.IsClosed()
				})
			})
		})
	}
}

func TestPollNamesWrongSecretWithoutShowingItAndObeysLongPause(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	product := polltest.Start(t, "defender")
	put(product, 1, 2, time.Hour)
	fields := product.Source()
	_, secretFile, _ := strings.Cut(strings.TrimSuffix(fields, "'"), "client_secret_file: '")
	write(t, secretFile, "outdated-secret")
	s := newSite(t, "{name: edr, every: 1s, "+fields+"}")
	_, stop := s.start("alertintake", "sources")
	if got := s.awaitState("edr", federation.SourceFailing).Problem; !strings.Contains(got, "invalid_client") ||
		strings.Contains(got, "outdated-secret") {
		t.Errorf("the problem is %q", got)
	}
	write(t, secretFile, product.Secret)
	s.awaitAlerts(1, 2)

	var requests atomic.Int32
	product.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
		requests.Add(1)
		w.Header().Set("Retry-After", "3600")
		w.WriteHeader(http.StatusTooManyRequests)
		return true
	})
	s.await("edr", "it is asked to wait", func(o federation.SourceStatus) bool { return strings.Contains(o.Problem, "429") })
	natstest.Eventually(t, "the pause is stored", func() bool {
		all, err := s.store.Sources(t.Context())
		return err == nil && strings.Contains(all[0].Cursor, "not_before")
	})
	stop()
	_, stop = s.start("alertintake", "sources")
	restarted := time.Now()
	natstest.Eventually(t, "the new process has renewed its claim", func() bool {
		all, err := s.store.Sources(t.Context())
		return err == nil && all[0].ClaimedUntil.After(restarted.Add(17*time.Second))
	})
	if got := s.awaitState("edr", federation.SourceFailing); requests.Load() != 1 || !strings.Contains(got.Problem, "pause") {
		t.Errorf("the product has got %d requests, want 1, and the source is %+v", requests.Load(), got)
	}
	stop()
	product.Intercept(nil)
	put(product, 3, 3, 0)
	s.advance(2 * time.Hour)
	s.start("alertintake", "sources")
	s.awaitAlerts(3, 3)
}

// envChild makes the test binary run the function sources, with a clock that is ahead by the value.
const envChild = "AURORAMESH_TEST_SOURCES_AHEAD"

func runChild(ahead string) {
	environ := map[string]string{}
	for _, pair := range os.Environ() {
		name, value, _ := strings.Cut(pair, "=")
		environ[name] = value
	}
	offset, err := time.ParseDuration(ahead)
	if err != nil {
		panic(err)
	}
	c, err := settings.Load(environ)
	if err == nil {
		_, err = app.Start(context.Background(), app.Config{
			Settings: c, Version: "0.0.1", Functions: []string{"sources"}, Log: slog.New(slog.NewTextHandler(os.Stderr, nil)),
			Now: func() time.Time { return time.Now().Add(offset) },
		})
	}
	if err != nil {
		panic(err)
	}
	select {}
}

func TestKilledProcessLosesAndDoublesNoRecord(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	var products []*polltest.Server
	entries := "{name: fw, file: fw.log}"
	for _, name := range poll.Products() {
		p := polltest.Start(t, name)
		products, entries = append(products, p), entries+", {name: "+name+", every: 1s, "+p.Source()+"}"
	}
	s := newSite(t, entries)
	s.start("alertintake")
	var env []string
	for name, value := range s.environ {
		env = append(env, name+"="+value)
	}
	random, n := rand.New(rand.NewPCG(1, 2)), 0
	const kills = 8
	for round := 0; round <= kills; round++ {
		s.appendRecords(n+1, n+3)
		n += 3
		// The first records are older than the overlap, so a cursor that moves too early loses them.
		age, count := time.Duration(0), 2
		if round == 0 {
			age, count = 3*time.Hour, 16
		}
		var requests atomic.Int32
		killAt, reached := 3+random.Int32N(int32(12*(round+1))), make(chan struct{})
		for _, p := range products {
			put(p, n+1, n+count, age)
			n += count
			p.Intercept(func(http.ResponseWriter, *http.Request) bool {
				if requests.Add(1) == killAt {
					close(reached)
				}
				return false
			})
		}
		// The clock of each process is ahead of the claims of the previous one.
		child := sitetest.Start(t, s.dir, fmt.Sprint("round-", round), append(env, fmt.Sprint(envChild, "=", round, "m")), self)
		if round == kills {
			break
		}
		select {
		case <-reached:
		case <-time.After(natstest.Limit):
			t.Fatalf("the products have got only %d requests", requests.Load())
		}
		child.Kill(t)
	}
	if got := len(s.awaitAlerts(1, n)); got != n {
		t.Errorf("the site has %d alerts, want %d", got, n)
	}
}
