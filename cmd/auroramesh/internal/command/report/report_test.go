package report

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestReportCountsUnlistedAlerts(t *testing.T) {
	var out strings.Builder
	err := writeReport(&out, federation.ShiftReport{
		Open: []federation.ReportCount{
			{Name: "critical", Alerts: 15}, {Name: "high", Alerts: 122}, {Name: "low", Alerts: 9},
		},
		OpenAlerts: make([]federation.ReportAlert, 115), ToOwner: federation.ReportMedian{Alerts: 1, Seconds: new(1.0)},
	})
	for _, want := range []string{"22 more, not listed (137 in all)", "of 1 alert)"} {
		if err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("got %s, %v, want %q", &out, err, want)
		}
	}
}
