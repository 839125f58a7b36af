package console_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestReportHasStormDuringAndAfterIt(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	period := federation.ReportPeriod{From: time.Now().Add(-time.Hour), To: time.Now().Add(time.Hour)}
	awaitStorm := func(hasEnded bool) {
		t.Helper()
		natstest.Eventually(t, "the report has the storm", func() bool {
			if _, err := s.a.Problems(t.Context()); err != nil { // without a request, a quiet site checks rarely
				return false
			}
			r, err := s.a.ShiftReport(t.Context(), period)
			return err == nil && slices.ContainsFunc(r.Incidents, func(i federation.ReportIncident) bool {
				return i.Kind == problems.Storm && (i.To != nil) == hasEnded
			})
		})
	}
	open := func(size browsertest.Size, texts ...string) *browsertest.Page {
		t.Helper()
		p := s.browser.Open(t, s.Sites[0].API+"/report", size)
		for _, want := range texts {
			if text := expandedText(p); !strings.Contains(text, want) {
				t.Errorf("the report does not contain %q:\n%s", want, text)
			}
		}
		p.Accessible()
		if browsertest.Eval[bool](p, `document.documentElement.scrollWidth > innerWidth`) {
			t.Errorf("the report is wider than a window of %d pixels", size.Width)
		}
		picture(t, p, fmt.Sprint("report-storm-", size.Width))
		return p
	}
	settled := raise(t, s.b, "Closed by its origin", federation.High)
	if _, err := s.b.Update(t.Context(), settled.ID, federation.AlertPatch{Status: federation.Resolved}); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the alert of the peer is settled", func() bool {
		r, err := s.a.ShiftReport(t.Context(), period)
		return err == nil && len(r.SettledRows) == 1
	})
	raise(t, s.a, "Before the storm", federation.High)
	raiseNoise(t, s.a, 1, 300)
	raiseNoise(t, s.a, 301, 600)
	awaitStorm(false)
	p := open(laptop, "Before the storm", "web shop 600 alerts", "Still ongoing", "Closed by its origin")
	link := browsertest.Eval[string](p, `new URL(document.querySelector('a:has(+ .report-fold)').href).searchParams.get('query')`)
	if found, err := s.a.QueryAlerts(t.Context(), ask.QueryRequest{Query: link}); err != nil || found.Total != 600 {
		t.Errorf("%s finds %d alerts, %v", link, found.Total, err)
	}
	p.Close()
	if _, err := s.a.AddMuteRule(t.Context(), federation.NewMuteRule{Title: "*web shop", Reason: "a load test", Until: period.To}); err != nil {
		t.Fatal(err)
	}
	awaitStorm(true)
	open(browsertest.Phone, "has a storm of alerts", "a load test", "still active", "Still muted")
}
