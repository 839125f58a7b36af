package gateway_test

import (
	"html"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/stix"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// restricted is a value that can only be added with a confirmation.
const restricted = "198.51.100.9"

// watchlist is a fake function indicators. It stores the indicators of the site in memory.
type watchlist struct {
	sync.Mutex
	last ask.NewIndicators
	all  []federation.Indicator
}

func newWatchlist(t *testing.T, s *site) *watchlist {
	t.Helper()
	l := &watchlist{}
	answers(t, s, ask.ListIndicators, func(q federation.IndicatorQuery) (ask.List[federation.Indicator], error) {
		l.Lock()
		defer l.Unlock()
		found := ask.List[federation.Indicator]{}
		for _, i := range l.all {
			isInState := q.State == federation.IndicatorsAll || i.Withdrawn == (q.State == federation.IndicatorsEnded)
			if isInState && (len(q.IDs) == 0 || slices.Contains(q.IDs, stix.ID(i))) {
				found.Items = append(found.Items, i)
			}
		}
		found.Total = len(found.Items)
		return found, nil
	})
	answers(t, s, ask.AddIndicators, func(n ask.NewIndicators) (ask.IndicatorsAdded, error) {
		l.Lock()
		defer l.Unlock()
		for _, item := range n.Items {
			if item.Value == restricted && !n.Confirm {
				return ask.IndicatorsAdded{}, fault.New(fault.Conflict, "confirm %s", item.Value)
			}
		}
		l.last = n
		for _, item := range n.Items {
			kind, value, err := item.Read()
			if err != nil {
				return ask.IndicatorsAdded{}, err
			}
			i := federation.Indicator{Site: identity.ID, Type: kind, Value: value, Reason: n.Reason, TLP: n.TLP.OrDefault(), Until: noon.AddDate(0, 1, 0),
				Created: noon.Add(time.Duration(len(l.all)) * time.Second)}
			l.all = append(slices.DeleteFunc(l.all, func(o federation.Indicator) bool { return o.Value == value }), i)
		}
		return ask.IndicatorsAdded{Added: len(n.Items)}, nil
	})
	answers(t, s, ask.WithdrawIndicators, func(w ask.WithdrawnIndicators) (ask.IndicatorsWithdrawn, error) {
		l.Lock()
		defer l.Unlock()
		for i := range l.all {
			l.all[i].Withdrawn = l.all[i].Withdrawn || l.all[i].Value == w.Items[0].Value
		}
		return ask.IndicatorsWithdrawn{Withdrawn: 1}, nil
	})
	answers(t, s, ask.AppendAudit, func(ask.AuditEntries) (access.Head, error) { return access.Head{Seq: 1}, nil })
	return l
}

func (s *site) submit(t *testing.T, path string, pairs ...string) response {
	t.Helper()
	values := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		values.Set(pair[0], pair[1])
	}
	r := s.do(t, http.MethodPost, path, values.Encode(), "Content-Type", form)
	r.body = []byte(html.UnescapeString(string(r.body)))
	return r
}

func contains(t *testing.T, r response, status int, texts ...string) {
	t.Helper()
	if r.status != status {
		t.Errorf("got the status %d, want %d: %s", r.status, status, r.body)
	}
	for _, text := range texts {
		if !strings.Contains(string(r.body), text) {
			t.Errorf("the page does not contain %q: %s", text, r.body)
		}
	}
}

func TestIndicatorPageAddsWithdrawsAndRestores(t *testing.T) {
	s := newSite(t, "127.0.0.1:0")
	l := newWatchlist(t, s)
	r := s.submit(t, "/indicators", "values", "203.0.113.7\r\n\r\nhxxp://evil[.]example/a", "reason", "advisory", "until", "2026-02-10", "local", "1")
	if r.status != http.StatusSeeOther || r.header.Get("Location") != "/indicators?added=2&unchanged=0" {
		t.Fatalf("adding: %d %q %s", r.status, r.header.Get("Location"), r.body)
	}
	if end := time.Date(2026, 2, 10, 23, 59, 59, 0, time.UTC); l.last.Reason != "advisory" || !l.last.Until.Equal(end) || l.last.TLP != federation.TLPAmberStrict {
		t.Errorf("the function got %+v", l.last)
	}
	contains(t, s.do(t, http.MethodGet, r.header.Get("Location"), ""), http.StatusOK, "2 indicators added", "203.0.113.7", "http://evil.example/a", "this site only")

	id := stix.ID(l.all[0])
	r = s.submit(t, "/indicators/withdraw", "id", id)
	if r.status != http.StatusSeeOther || !l.all[0].Withdrawn {
		t.Fatalf("withdrawing: %d %s", r.status, r.body)
	}
	contains(t, s.do(t, http.MethodGet, r.header.Get("Location"), ""), http.StatusOK, "203.0.113.7</bdi> is withdrawn", "Undo")
	if r = s.submit(t, "/indicators/restore", "id", id); r.status != http.StatusSeeOther || l.last.Reason != "advisory" || l.last.TLP != federation.TLPAmberStrict {
		t.Errorf("restoring: %d %s, the function got %+v", r.status, r.body, l.last)
	}
	contains(t, s.submit(t, "/indicators/withdraw", "id", "indicator--1"), http.StatusNotFound)
}

func TestIndicatorFormKeepsInputAfterError(t *testing.T) {
	s := newSite(t, "127.0.0.1:0")
	newWatchlist(t, s)
	const values = "203.0.113.7\r\n\r\n203.0.113.0/33"
	contains(t, s.submit(t, "/indicators", "values", values, "reason", ""), http.StatusUnprocessableEntity,
		"203.0.113.7\n\n203.0.113.0/33</textarea>", "Line 3", "203.0.113.0/33</bdi></code> is not valid", "Required: why")
	contains(t, s.submit(t, "/indicators", "values", "203.0.113.7", "reason", "advisory", "until", "1/2/2027"), http.StatusUnprocessableEntity,
		`value="advisory"`, `value="1/2/2027"`, "A date such as")
	contains(t, s.submit(t, "/indicators", "values", " ", "reason", "advisory"), http.StatusUnprocessableEntity, "Enter 1 to 500 values")

	contains(t, s.submit(t, "/indicators", "values", restricted, "reason", "advisory"), http.StatusConflict, "Confirm "+restricted, "Add them anyway", `value="advisory"`)
	contains(t, s.submit(t, "/indicators", "values", restricted, "reason", "advisory", "confirmed", "203.0.113.7"), http.StatusConflict, "Add them anyway")
	contains(t, s.submit(t, "/indicators", "values", restricted, "reason", "advisory", "confirmed", restricted), http.StatusSeeOther)

	stopped := newSite(t, "127.0.0.1:0")
	contains(t, stopped.submit(t, "/indicators", "values", "203.0.113.7", "reason", "advisory"), http.StatusServiceUnavailable,
		"Not added", "203.0.113.7</textarea>", `value="advisory"`)
}
