//go:build linux

package sources_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// domains returns a list with the domains from FROM to TO.
func domains(from, to int) string {
	var list strings.Builder
	for i := from; i <= to; i++ {
		fmt.Fprintf(&list, "bad-%d.example.com\n", i)
	}
	return list.String()
}

// indicators returns the number of active indicators, and the first of them.
func (s *site) indicators() (n int, first federation.Indicator) {
	s.t.Helper()
	page, err := s.store.Indicators(s.t.Context(), federation.IndicatorQuery{Page: federation.Page{Limit: 5000}}, s.now())
	if err != nil {
		s.t.Fatal(err)
	}
	if len(page.Items) > 0 {
		first = page.Items[0]
	}
	return len(page.Items), first
}

func TestListIsRefreshedAndDoubtfulDownloadChangesNothing(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	var content atomic.Pointer[string]
	var unchanged atomic.Int32
	content.Store(new(domains(1, 1500) + "not a value!\n")) // more than fit into one request
	publisher := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text := *content.Load()
		etag := fmt.Sprintf(`"%x"`, sha256.Sum256([]byte(text)))
		switch w.Header().Set("ETag", etag); {
		case text == "" || r.Header.Get("Auth-Key") != "key-of-the-soc":
			w.WriteHeader(http.StatusForbidden)
		case r.Header.Get("If-None-Match") == etag:
			unchanged.Add(1)
			w.WriteHeader(http.StatusNotModified)
		default:
			fmt.Fprint(w, text)
		}
	}))
	t.Cleanup(publisher.Close)
	s := newSite(t, "{name: bad, every: 1s, until: 4d, tlp: green, headers_file: key, indicators: '"+publisher.URL+"/list.txt'}")
	write(t, s.path("key"), "Auth-Key: key-of-the-soc\r\n")
	s.start("indicators", "sitelog", "sources")
	s.await("bad", "it is imported", func(o federation.SourceStatus) bool { return o.State == federation.SourceOK && o.Rejected == 1 })
	n, first := s.indicators()
	if n != 1500 || first.TLP != "green" || first.List != "bad" {
		t.Fatalf("got %d indicators, such as %+v", n, first)
	}
	natstest.Eventually(t, "the site sends the ETag", func() bool { return unchanged.Load() > 0 })

	for text, want := range map[string]string{
		"":             "status 403",
		domains(1, 20): "would withdraw 1480 of the 1500 values",
		"Service unavailable!\nTry again later!\nstatus.example.com\n": "more invalid lines (2) than values (1)",
	} {
		content.Store(&text)
		s.await("bad", want, func(o federation.SourceStatus) bool { return strings.Contains(o.Problem, want) })
		if n, _ := s.indicators(); n != 1500 {
			t.Errorf("after %q, there are %d indicators", want, n)
		}
	}

	content.Store(new(domains(101, 1510)))
	natstest.Eventually(t, "the new list is imported", func() bool { n, _ := s.indicators(); return n == 1410 })
	s.awaitState("bad", federation.SourceOK)
	s.advance(3 * 24 * time.Hour)
	natstest.Eventually(t, "the values of the unchanged list are extended", func() bool {
		_, i := s.indicators()
		return i.Until.After(s.now().Add(3 * 24 * time.Hour))
	})
}

func TestListNamesSettingsForValuesThatItOmitsOrOnlyWatches(t *testing.T) {
	t.Parallel()
	s := newSite(t, "{name: decoys, indicators: decoys.txt}")
	write(t, s.path("decoys.txt"), "10.9.9.1\n192.168.0.0/16\n192.0.2.1 allowed\n")
	s.start("indicators", "sitelog", "sources")
	s.await("decoys", "its note names the settings", func(o federation.SourceStatus) bool {
		return strings.Count(o.Note, "private: true") == 2 && strings.Contains(o.Note, "keep_allowed: true") &&
			strings.Contains(o.Note, "10.9.9.1")
	})
	hidden, err := function.Ask(t.Context(), s.bus, "site-a", ask.ListSources, ask.SourcesQuery{HideErrors: true})
	if err != nil || strings.Contains(hidden.Items[0].Note, "10.9.9.1") {
		t.Errorf("without the right to read: %+v, %v", hidden, err)
	}
	if n, first := s.indicators(); n != 1 || !first.WatchOnly {
		t.Errorf("got %d indicators, such as %+v", n, first)
	}
}

func TestListKeepsItsColumnAfterItsValuesHaveEnded(t *testing.T) {
	t.Parallel()
	s := newSite(t, "{name: trap, every: 1s, indicators: trap.csv}")
	write(t, s.path("trap.csv"), "time,attacker,trap\n2026-12-01,203.0.113.1,198.51.100.1\n2026-12-01,203.0.113.2,198.51.100.1\n")
	s.start("indicators", "sitelog", "sources")
	if got := s.awaitState("trap", federation.SourceFailing); !strings.HasSuffix(got.Problem, "choose one with the field column") {
		t.Errorf("a new list has the problem %q", got.Problem)
	}
	s.configure("{name: trap, every: 1s, indicators: trap.csv, column: attacker}")
	natstest.Eventually(t, "the list is imported", func() bool { n, _ := s.indicators(); return n == 2 })
	s.configure("")
	natstest.Eventually(t, "the source has stopped", func() bool {
		all, err := s.store.Sources(t.Context())
		return err == nil && !all[0].ClaimedUntil.After(s.now())
	})
	s.advance(31 * 24 * time.Hour)
	s.configure("{name: trap, every: 1s, indicators: trap.csv}")
	natstest.Eventually(t, "the values are active again", func() bool { n, _ := s.indicators(); return n == 2 })
}

func TestListKeepsItsColumnIfAnotherListMaintainsItsValues(t *testing.T) {
	t.Parallel()
	const big = "{name: big, indicators: big.txt}, "
	s := newSite(t, big)
	write(t, s.path("big.txt"), "203.0.113.1\n203.0.113.2\n")
	table := "time,attacker,trap\n2026-12-01,203.0.113.1,198.51.100.1\n2026-12-01,203.0.113.2,198.51.100.1\n"
	write(t, s.path("trap.csv"), table)
	s.start("indicators", "sitelog", "sources")
	s.await("big", "it is imported", func(o federation.SourceStatus) bool { return o.New == 2 })
	s.configure(big + "{name: trap, indicators: trap.csv, column: attacker}")
	s.await("trap", "it is imported", func(o federation.SourceStatus) bool { return o.New+o.Known == 2 })
	write(t, s.path("trap.csv"), table+"2026-12-02,203.0.113.3,198.51.100.1\n")
	s.configure(big + "{name: trap, indicators: trap.csv}")
	natstest.Eventually(t, "the new attacker is imported", func() bool { n, _ := s.indicators(); return n == 3 })
}
