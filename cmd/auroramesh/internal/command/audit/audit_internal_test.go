package audit

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/shared/access"
)

func TestMainColumnsShowRouteOnlyWithoutActivity(t *testing.T) {
	var out strings.Builder
	err := printMainColumns(&out, []access.Record{
		{Entry: access.Entry{Action: "POST /alerts/status", Activity: activity.CloseAlert.Of("one", "two")}},
		{Entry: access.Entry{Action: "key create", Target: "old"}},
	})
	if got := out.String(); err != nil || strings.Contains(got, "POST") || !strings.Contains(got, "close alert one and 1 more") ||
		!strings.Contains(got, "key create old") {
		t.Errorf("got %q, %v", got, err)
	}
}
