package console_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The peers exist only in the database. The API must return all of them, and the console must not slow down the
// browser. The test runs alone, because its requests would exceed their timeout if other sites shared the process.
func TestConsoleShowsOnlySomeOfTenThousandSites(t *testing.T) {
	natstest.Long(t)
	peers, hidden := 9999, "9,940"
	if plaintest.HasRaceDetector() { // it slows the requests for 10,000 sites down beyond their timeout
		peers, hidden = 999, "940"
	}
	browser := browsertest.Start(t)
	site := withRows(t)
	crowd(t, site, peers)

	api, err := apiclient.New(site.API)
	if err != nil {
		t.Fatal(err)
	}
	top, err := api.Topology(t.Context())
	if err != nil || len(top.Sites) != peers+1 || len(top.Links) != peers {
		t.Fatalf("the topology has %d sites and %d links: %v", len(top.Sites), len(top.Links), err)
	}
	sites, err := apiclient.All(t.Context(), api.Sites)
	if err != nil || len(sites.Items) != peers+1 {
		t.Fatalf("the list has %d sites: %v", len(sites.Items), err)
	}

	p := browser.Open(t, site.API+"/mesh", browsertest.Desk)
	p.Await("only the site that is down has a card, and the table begins with it",
		`document.querySelectorAll('#map .legs > li').length === 1 &&
			document.querySelectorAll('.crowd li').length === 500 &&
			document.querySelector('#site-`+string(storetest.NumberedSite(peers-1))+`') !== null &&
			document.querySelectorAll('.links tbody tr').length === 500 && document.body.classList.contains('live') &&
			document.querySelector('.links tbody tr').textContent.includes('Down') &&
			document.querySelector('h1').textContent === 'B is stopped'`)
	p.Accessible()
	const asked = `performance.getEntriesByType('resource').filter(e => e.name.includes('part=live')).length`
	before := browsertest.Eval[int](p, asked)
	browsertest.Eval[bool](p, `document.dispatchEvent(new Event('visibilitychange'))`)
	p.Await("the map is updated", fmt.Sprintf(`%s > %d`, asked, before))
	p.Close()

	p = browser.Open(t, site.API+"/matrix", browsertest.Desk)
	p.Await("the matrix shows some sites", `document.querySelectorAll('table.matrix tbody tr').length === 60 &&
		document.querySelector('main').textContent.includes('`+hidden+` more sites are not shown')`)
	p.Close()

	link := top.Links[peers*7/10]
	p = browser.Open(t, site.API+"/?site="+string(link.Peer(site.ID().ID)), browsertest.Desk)
	p.Await("the filter finds a link", `document.querySelectorAll('.links tbody tr').length === 1`)
	p.Click(".links tbody a")
	p.Await("the link has a page", `location.pathname === '/links/`+link.ID+`'`)
}

// crowd adds peers to the database of a site. One of them has announced its shutdown.
func crowd(t *testing.T, site *demo.Site, peers int) {
	t.Helper()
	st, closed := opened(t, site)
	defer closed()
	now, own := time.Now(), site.ID().ID
	storetest.AddPeers(t, st, own, peers, now)
	leaving := federation.Gossip{
		Version: federation.GossipVersion, SiteID: storetest.NumberedSite(peers - 1), SiteName: "B",
		Tier: federation.Secondary, SentAt: now.Add(time.Second), IntervalSeconds: 15, Leaving: true,
		Reach: &federation.Reach{},
	}
	if _, err := st.RecordGossips(t.Context(), own, []federation.Gossip{leaving}, now,
		site.Settings.Thresholds()); err != nil {
		t.Fatal(err)
	}
}
