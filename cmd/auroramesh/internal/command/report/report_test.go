package report

import (
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestReportCountsUnlistedAlerts(t *testing.T) {
	var out strings.Builder
	err := writeReport(&out, federation.ShiftReport{
		Open: []federation.ReportCount{
			{Name: "critical", Alerts: 15}, {Name: "high", Alerts: 122}, {Name: "low", Alerts: 9},
		},
		OpenAlerts: make([]federation.ReportAlert, 115), OpenRows: []federation.ReportRow{{Alerts: 115}},
		ToOwner: federation.ReportMedian{Alerts: 1, Seconds: new(1.0)},
	})
	for _, want := range []string{"22 more, not listed (137 in all)", "of 1 alert)"} {
		if err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("got %s, %v, want %q", &out, err, want)
		}
	}
}

func TestReportHasFoldsIncidentsAndMuteRules(t *testing.T) {
	var out strings.Builder
	back := time.Date(2026, 1, 31, 6, 0, 0, 0, time.UTC)
	err := writeReport(&out, federation.ShiftReport{
		Open:         []federation.ReportCount{{Name: "high", Alerts: 503}},
		Outcomes:     []federation.ReportOutcome{{Open: 500, Settled: 7, Muted: 2}},
		OpenRows:     []federation.ReportRow{{Alert: federation.ReportAlert{Title: "scan"}, Alerts: 502}},
		SettledRows:  []federation.ReportRow{{Alert: federation.ReportAlert{Title: "worm"}, Alerts: 7}},
		Incidents:    []federation.ReportIncident{{Kind: problems.Downtime, Title: "This site is down", To: &back}},
		LinkFailures: []federation.LinkFailure{{From: &back}, {From: new(back.Add(time.Minute))}, {}},
		MuteRules:    []federation.MuteRule{{NewMuteRule: federation.NewMuteRule{Title: "noise"}}},
	})
	for _, want := range []string{
		"500 open, 0 closed, 7 settled at origin, 2 still muted", "3 open, 0 closed", "502 alerts: scan", "7 alerts: worm",
		"1 more, not listed (503 in all)", "This site is down", "after the downtime", "title=noise",
	} {
		if err != nil || strings.Count(out.String(), want) != 1 {
			t.Errorf("got %s, %v, want %q once", &out, err, want)
		}
	}
}
