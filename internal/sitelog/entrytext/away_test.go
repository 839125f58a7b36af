package entrytext_test

import (
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/sitelog/entrytext"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestAwaySaysWhichSitesGetEntries(t *testing.T) {
	name := func(id federation.SiteID) string { return string(id) }
	stamp := func(*time.Time) string { return "noon" }
	sites := []federation.SiteID{"a", "b", "c", "d", "e", "f"}
	for want, o := range map[string]federation.AwayOrigin{
		"unreachable since noon":   {Link: federation.Down, LastHeartbeatAt: &time.Time{}},
		"reach no other site":      {Link: federation.Down},
		"can be late":              {Link: federation.LinkDegraded},
		"is not in the mesh":       {},
		"at b is not visible here": {Reached: sites[:1], Excluded: sites[1:2]},
		"still reach a.":           {Reached: sites[:1]},
		"a, b, c, d and e.":        {Reached: sites[:5]},
		"d and 2 other sites.":     {Reached: sites},
	} {
		if got := entrytext.Away(&o, false, name, stamp); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := entrytext.Away(&o, true, name, stamp); !strings.Contains(got, "unknown which sites") {
			t.Errorf("without the readers, got %q", got)
		}
	}
}
