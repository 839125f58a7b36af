package function

import (
	"strconv"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestPullWaitsLongerOnlyAmongManySitesThatReportLostRequests(t *testing.T) {
	t.Parallel()
	var all confirmations
	q := puller{pulling: pulling{calm: time.Minute, links: &linkEvents{}}, active: time.Now(), confirmed: true, more: true}
	check := func(what string, site federation.SiteID, want pace) {
		t.Helper()
		if q.byGossip = all.of(Source{Site: site}); q.nextPace() != want {
			t.Errorf("%s: got %v, want %v", what, q.nextPace(), want)
		}
	}
	all.of(Source{Site: "site-b"}).reported.publish()
	check("few sites", "site-b", briskPace)
	for i := range crowdedSites {
		check("a released version", federation.SiteID(strconv.Itoa(i)), briskPace)
	}
	check("a backlog among many sites", "site-b", crowdedPace)
	q.more = false
	check("no backlog", "site-b", dormantPace)
}
