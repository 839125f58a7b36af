package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/functions/gateway/console"
	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/demo/history"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var alertLink = regexp.MustCompile(`href="/alerts/[0-9a-f-]{36}`)

// measureViews adds the median time of each view at the site with an index, unless the sample has a longer one.
func (m *agedMesh) measureViews(ctx context.Context, i int, sample *Sample) (err error) {
	st, err := store.Open(ctx, m.databases[i])
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	s := m.sites[i]
	const uncounted = -1
	for _, view := range []struct {
		name string
		read func() (alerts int, err error)
		want int
	}{
		{"queue", func() (int, error) { return s.alertsOnPage(ctx, "/alerts") }, history.Open},
		{"My work", func() (int, error) { return s.alertsOnPage(ctx, "/work") }, []int{history.Owned, uncounted}[i]},
		{"wall", func() (int, error) { return s.alertsOnPage(ctx, "/wall") }, uncounted},
		{"deliveries", func() (int, error) { return s.alertsOnPage(ctx, "/deliveries") }, uncounted},
		{"shift report", func() (int, error) { return s.openInReport(ctx) }, history.Open},
		{"pager", func() (int, error) { return countUntaken(ctx, st, s.id) }, history.Open - history.Owned},
		{"search without a match", func() (int, error) { return s.firstMatches(ctx, "rdp") }, 0},
		{"search for a rare word", func() (int, error) { return s.firstMatches(ctx, "morfeus") }, uncounted},
		{"search for a common word", func() (int, error) { return s.firstMatches(ctx, "allowed") }, firstPage},
		{"search for a network", func() (int, error) { return s.firstMatches(ctx, "ioc:198.18.0.0/15") }, firstPage},
		{"search for a file type", func() (int, error) { return s.firstMatches(ctx, "ioc:*.exe") }, 0},
	} {
		times, err := measureLatency(slowRequestsPerRound, func(int) error {
			n, err := view.read()
			if err == nil && view.want != uncounted && n != view.want {
				err = fmt.Errorf("it has %d alerts, want %d", n, view.want)
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("reading the %s of %s: %w", view.name, s.id, err)
		}
		key := view.name + " (ms)"
		sample.More[key], sample.Value = max(sample.More[key], times.Value), max(sample.Value, times.Value)
	}
	return nil
}

// alertsOnPage returns the number of alerts to which a page of the console links.
func (s *servedSite) alertsOnPage(ctx context.Context, path string) (int, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.api.Base()+path, http.NoBody)
	if err != nil {
		return 0, err
	}
	req.Header.Set("Cookie", console.PersonCookie+"="+history.Owner)
	page, err := do(http.DefaultClient, req, http.StatusOK)
	if err == nil && bytes.Contains(page, []byte(`class="failed"`)) {
		err = errors.New("a part of the page has failed")
	}
	links := alertLink.FindAllString(string(page), -1)
	slices.Sort(links)
	return len(slices.Compact(links)), err
}

// firstPage is the number of matches for which an analyst waits.
const firstPage = 20

// firstMatches returns the number of alerts on the first page of a query of all alerts.
func (s *servedSite) firstMatches(ctx context.Context, terms string) (int, error) {
	page, err := s.api.QueryAlerts(ctx, ask.QueryRequest{Query: "status:all " + terms, Limit: firstPage, Quick: true})
	if err == nil && len(page.Items) < firstPage && page.More {
		err = errors.New("it is incomplete")
	}
	return len(page.Items), err
}

func (s *servedSite) openInReport(ctx context.Context) (int, error) {
	now := time.Now()
	report, err := s.api.ShiftReport(ctx, federation.ReportPeriod{From: now.Add(-shiftLength), To: now})
	if err == nil && report.Partial {
		err = errors.New("it is incomplete")
	}
	return len(report.OpenAlerts), err
}

// countUntaken runs the query of a round of the pager.
func countUntaken(ctx context.Context, st *store.Store, own federation.SiteID) (n int, err error) {
	terms, err := query.ParseStored(alertrule.Untaken, time.Now())
	if err != nil {
		return 0, err
	}
	terms = append(query.OfSensors(federation.High, nil, nil), terms...)
	counts, isComplete, err := st.TallyRules(ctx, querydb.Selection{Query: terms, Own: own})
	if err == nil && !isComplete {
		err = errors.New("it is incomplete")
	}
	for _, c := range counts {
		n += c.Alerts
	}
	return n, err
}
