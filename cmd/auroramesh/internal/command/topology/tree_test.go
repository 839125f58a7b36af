package topology

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestOverviewShowsCauseAndEachSiteBelowItsHub(t *testing.T) {
	type ids = []federation.SiteID
	for name, c := range map[string]struct {
		hubs, down    ids // hubs of the sites a to d; a is the primary, and c the local site
		hasStandby    bool
		heading, tree string
	}{
		"released sites": {ids{"", "", "", ""}, nil, false, "All 4 sites are connected",
			"a (primary)\n├─ b  2.0 ms\n├─ c (this site)  1.0 ms\n└─ d  4.0 ms"},
		"standby in use": {ids{"", "a", "b", ""}, ids{"a", "d"}, true, "a, the primary, is cut off",
			"a (primary)  cut off\n├─ b (standby)\n│  └─ c (this site)  2.0 ms\n└─ d  unknown"},
		"alone": {ids{"", "a", "a", "a"}, ids{"a", "b", "d"}, false, "No connection to a, the primary",
			"a (primary)  unknown\n├─ b  unknown\n├─ c (this site)  no connection\n└─ d  unknown"},
		"lost relay": {ids{"r", "s", "r", "s"}, ids{"b", "d"}, false, "The relay s is cut off",
			"r (relay)\n├─ a (primary)  1.0 ms\n└─ c (this site)\ns (relay)  cut off\n├─ b  unknown\n└─ d  unknown"},
		"sites that name each other": {ids{"", "d", "a", "b"}, nil, false, "All 4 sites are connected",
			"a (primary)\n└─ c (this site)  1.0 ms\nUnknown hub\n├─ b  2.0 ms\n└─ d  4.0 ms"},
	} {
		top := federation.Topology{SiteID: "c"}
		for i, id := range (ids{"a", "b", "c", "d"}) {
			top.Sites = append(top.Sites, federation.Site{ID: id, Hub: c.hubs[i], Local: id == "c"})
			l := federation.NewLink("c", id, time.Now())
			l.Latency = &federation.Latency{MedianMs: new(float64(i + 1))}
			if slices.Contains(c.down, id) {
				l.Status, l.Cause = federation.Down, federation.TransportDisconnected
			}
			if id != "c" {
				top.Links = append(top.Links, l)
			}
		}
		top.Sites[0].Tier, top.Sites[1].Standby = federation.Primary, c.hasStandby
		var out strings.Builder
		writeOverview(&out, top)
		if got := out.String(); !strings.HasPrefix(got, c.heading+"\n") || !strings.HasSuffix(got, "\n\n"+c.tree+"\n\n") ||
			strings.Count(got, "Next step: ") != min(len(c.down), 1) {
			t.Errorf("%s: got\n%swant %s and\n%s", name, got, c.heading, c.tree)
		}
	}
}
