package console_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/drillreport"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const linkAB = "link-site-a-site-b"

func TestMeshPagesWorkInBrowser(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	for _, c := range []struct {
		name string
		run  func(*testing.T)
	}{ // the order matters: some use the alerts and the interruption of earlier ones
		{"map, wall and link page agree about a cut link", s.cutLinkHasNoLatency},
		{"both sites report the same deliveries", s.sitesReportSameDeliveries},
		{"pages fit every screen", s.meshPagesFitEveryScreen},
		{"link page shows every column and a fitting chart", s.linkPageShowsData},
		{"site page starts with open alerts", s.sitePageStartsWithOpenAlerts},
		{"dead letters are retried and dropped", s.deadLettersCanBeRetriedAndDropped},
		{"drill report is shown", s.drillReportIsShown},
		{"deliveries can be printed", s.deliveriesCanBePrinted},
	} {
		t.Run(c.name, c.run)
	}
}

func (s *sites) setLine(t *testing.T, mode linkproxy.LineMode) {
	t.Helper()
	if _, err := s.Lines.Set(t.Context(), linkAB, linkproxy.Setting{Mode: mode}); err != nil {
		t.Fatal(err)
	}
}

func (s *sites) cutLinkHasNoLatency(t *testing.T) {
	raise(t, s.b, "Open at the peer", federation.Critical)
	p := s.browser.Open(t, s.Sites[0].API+"/mesh", browsertest.Desk)
	p.Await("the map shows the peer with its open critical alert, and counts it as received",
		`document.querySelector('#site-site-b .figure')?.textContent === '1 open critical' &&
			document.querySelector('#site-site-b .detail')?.textContent === '1 received, 0 sent' &&
			document.querySelector('.links [data-name=Received]').textContent === '1'`)
	const connected = `document.querySelector('h1').textContent === 'Both sites are connected'`
	p.Await("the link is healthy and has a latency",
		connected+` && /^\d+(\.\d)? ms$/.test(document.querySelector('.way span').textContent)`)
	p.Await("the page is live", `document.body.classList.contains('live')`)
	p.Accessible()
	wall := s.browser.Open(t, s.Sites[0].API+"/wall", browsertest.Wall)
	wall.Await("the wall is live", `document.body.classList.contains('live')`)
	link := s.browser.Open(t, s.Sites[0].API+"/links/"+linkAB, browsertest.Desk)
	link.Await("the page of the link is live", `document.body.classList.contains('live')`)
	queue := s.queue(t, "", browsertest.Desk)
	browsertest.Eval[bool](queue, recordNotifications)
	queue.Click("#notifications")
	queue.Await("the notifications know that there is no outage",
		`performance.getEntriesByType('resource').filter(e => e.name.includes('part=away')).length > 1`)
	places := `JSON.stringify([...document.querySelectorAll('#map .node')].map(r => r.getBoundingClientRect()))`
	before := browsertest.Eval[string](p, places)

	s.setLine(t, linkproxy.LineCut)
	p.Await("the map shows since when the link is down, and no latency",
		`/^cut off since (\d+ \w{3} )?\d\d:\d\d UTC$/.test(document.querySelector('.legs .down .detail')?.textContent) &&
			!document.querySelector('#map .way').textContent.includes(' ms') &&
			!document.querySelector('.links tbody').textContent.includes(' ms')`)
	p.Await("the title names the fault, and the page the next step", `document.title.startsWith('Site B is cut off') &&
		document.querySelector('.cause').textContent.includes('Next step: Check that it runs')`)
	if after := browsertest.Eval[string](p, places); after != before {
		t.Errorf("the sites moved from %s to %s", before, after)
	}
	p.Accessible()
	wall.Await("the wall names the fault", `document.querySelector('.trouble .bad')?.textContent === 'Site B is cut off' &&
		document.querySelector('#site-site-b .way.down')`)
	wall.Accessible()
	link.Await("the page of the link shows the cause and no latency",
		`document.querySelector('.facts .state').textContent.includes('Down since') &&
			document.querySelector('.facts').textContent.includes('Site B is cut off') &&
			document.querySelector('#states')?.textContent.includes('no connection') &&
			!document.querySelector('.latency tbody').textContent.includes(' ms')`)
	queue.Await("the queue says whose alerts are missing",
		`document.querySelector('#away a')?.textContent === 'Site B is cut off'`)
	queue.Await("the browser notifies once", `shown.join() === 'Outage: Site B is cut off'`)
	queue.Click("#notifications")
	queue.Accessible()
	picture(t, queue, "queue-outage")
	picture(t, p, "map-outage")
	raise(t, s.a, "While the link is cut", federation.High)
	p.Await("the map shows the backlog", `document.querySelector('.legs .node.down')?.textContent.includes('backlog: 1') &&
		document.querySelector('.head .facts').textContent.includes('1 message for Site B in the backlog')`)

	s.setLine(t, linkproxy.LinePass)
	p.Await("the link is healthy again and the map lists both changes",
		connected+` && document.querySelectorAll('#changes li').length >= 2 &&
			/Link to Site B is healthy after \d+ (s|min)/.test(document.querySelector('#changes').textContent)`)
	queue.Await("the queue misses nothing", `!document.querySelector('#away a')`)
}

// deliveredTo returns a condition that is true if the deliveries page shows the numbers of one direction.
func deliveredTo(direction string, stored int) string {
	return fmt.Sprintf(`[...document.querySelectorAll('.deliveries tbody tr')].some(r => r.querySelector('th a').textContent === '%s' &&
		r.querySelector('.stored').textContent === '%d' && r.querySelector('[data-name=Backlog]').textContent.trim() === '0')`,
		direction, stored)
}

func (s *sites) sitesReportSameDeliveries(t *testing.T) {
	const direction = "Site A → Site B"
	for i := range 5 {
		a := raise(t, s.a, fmt.Sprintf("Changed %d", i), federation.High)
		for _, status := range []federation.AlertStatus{federation.Triaged, federation.Resolved} {
			if _, err := s.a.Update(t.Context(), a.ID, federation.AlertPatch{Status: status}); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, site := range s.Sites {
		p := s.browser.Open(t, site.API+"/deliveries", browsertest.Desk)
		p.Await(string(site.ID().ID)+" counts each alert once", deliveredTo(direction, 6))
		p.Close()
	}
}

func (s *sites) meshPagesFitEveryScreen(t *testing.T) {
	for _, size := range []browsertest.Size{{Width: 360, Height: 780}, {Width: 768, Height: 1024}, {Width: 1024, Height: 768}, browsertest.Desk, browsertest.Wall} {
		for _, path := range []string{"/mesh", "/matrix", "/links/" + linkAB, "/sites/site-b", "/deliveries", "/wall"} {
			p := s.browser.Open(t, s.Sites[0].API+path, size)
			p.Await("the page is live", `document.body.classList.contains('live')`)
			if wide := browsertest.Eval[int](p, `document.documentElement.scrollWidth - innerWidth`); wide > 0 {
				t.Errorf("%s is %d pixels wider than a screen of %d", path, wide, size.Width)
			}
			if cut := browsertest.Eval[string](p, `[...document.querySelectorAll('main :is(td, th, .node, .way, h1)')].filter(e => e.getClientRects().length &&
				!e.closest('.scroll, .hidden, thead') && e.getBoundingClientRect().right > innerWidth + 1).map(e => e.textContent).join('; ')`); cut != "" {
				t.Errorf("%s cuts off at %d: %s", path, size.Width, cut)
			}
			p.Close()
		}
	}
}

func (s *sites) linkPageShowsData(t *testing.T) {
	p := s.browser.Open(t, s.Sites[0].API+"/links/"+linkAB, browsertest.Desk)
	p.Await("the page shows the latency and the deliveries of both directions",
		`document.querySelector('figure.chart svg .median') && document.querySelectorAll('.deliveries tbody tr').length === 2`)
	if !browsertest.Eval[bool](p, `[...document.querySelectorAll('.latency th, .latency td')].every(c => {
		const box = c.closest('.side').getBoundingClientRect(), r = c.getBoundingClientRect();
		return r.left >= box.left && r.right <= box.right && c.scrollWidth <= c.clientWidth + 1; })`) {
		t.Error("a column of the latency table is cut off")
	}
	// The shortest time axis has ten minutes, so this needs the measurements of 30 seconds.
	p.Await("the measurements take 5 % of the width of the chart",
		`document.querySelector('.chart .median').getBoundingClientRect().width /
			document.querySelector('.chart > svg').getBoundingClientRect().width >= 0.05`)
	if !browsertest.Eval[bool](p, `[...document.querySelectorAll('.chart text')].some(t => /^\d\d:\d[1-9]$/.test(t.textContent))`) {
		t.Errorf("the time axis does not fit data of some minutes: %s", p.Text())
	}
	p.Click(`.tabs a[href="?hours=168"]`)
	p.Await("the page shows the last week",
		`location.search === '?hours=168' && document.querySelector('.tabs [aria-current]').textContent === '7 days'`)
	p.Accessible()
}

func (s *sites) sitePageStartsWithOpenAlerts(t *testing.T) {
	p := s.browser.Open(t, s.Sites[0].API+"/sites/site-b", browsertest.Desk)
	p.Await("the first part of the page lists the open alerts", `document.querySelector('main section h2')?.textContent === 'Open alerts' &&
		document.querySelector('main section')?.textContent.includes('Open at the peer')`)
	p.Await("the page shows the last heartbeat", `/heartbeat \d+ s ago$/.test(document.querySelector('.facts').innerText)`)
	p.Await("each function runs in one process", `document.querySelectorAll('.functions tbody tr').length > 10 &&
		[...document.querySelectorAll('.functions [data-name=Processes]')].every(c => c.textContent === '1')`)
	p.Accessible()
	p.Click(".work a.critical")
	p.Await("the number leads to the alerts", `location.pathname === '/alerts' && location.search.includes('severity=critical')`)
	p.Expect("404")
	p.Do(chromedp.Navigate(s.Sites[0].API + "/sites/site-z"))
	p.Await("the page shows that a site is unknown",
		`document.querySelector('.problem')?.textContent.includes('site-z')`)
	p.Accessible()
}

func (s *sites) drillReportIsShown(t *testing.T) {
	now := time.Now().UTC()
	if err := s.a.KeepDrill(t.Context(), drillreport.Report{Run: "1k3", Link: linkAB, Fault: "cut",
		Raised: 9, FaultAt: now.Add(-time.Minute), HealedAt: now, Converged: true,
		Directions: []drillreport.Direction{{From: "site-a", To: "site-b", Accepted: 9,
			Stored: 9}}, Detections: []drillreport.Detection{}}); err != nil {
		t.Fatal(err)
	}
	p := s.browser.Open(t, s.Sites[0].API+"/deliveries", browsertest.Desk)
	p.Await("the deliveries show the last drill", `document.querySelector('.drills .passed')`)
	p.Click(".drills a")
	p.Await("its report shows that the drill passed",
		`location.pathname === '/drills/1k3' && document.querySelector('.verdict-text')?.textContent.includes('Passed')`)
	p.Accessible()
}

func (s *sites) deliveriesCanBePrinted(t *testing.T) {
	p := s.browser.Open(t, s.Sites[0].API+"/deliveries", browsertest.Desk)
	p.Await("the page is live", `document.body.classList.contains('live')`)
	p.Print()
	if shown := browsertest.Eval[string](p, `[...document.querySelectorAll('nav, button, .who, .actions')].filter(e => e.getClientRects().length).map(e => e.className || e.textContent).join()`); shown != "" {
		t.Errorf("the printed page has controls: %s", shown)
	}
}

// bury adds a dead letter of alertsink at site-a. If good is set, a retry succeeds.
func (s *sites) bury(t *testing.T, title string, good bool) {
	t.Helper()
	key, err := identity.Open(s.Sites[1].Settings.IdentityDir)
	if err != nil {
		t.Fatal(err)
	}
	origin := s.Sites[1].ID()
	shared := federation.Share(federation.NewAlert{Title: title, Severity: federation.Critical,
		Source: "edr"}.Alert("01-"+title, time.Now()), origin)
	if !good {
		shared.OriginSite = "site-c"
	}
	data, err := json.Marshal(shared)
	if err != nil {
		t.Fatal(err)
	}
	subj := subject.Alert(federation.Critical)
	m := function.SignMessage(key, "site-b", subj, data)
	m.Subject = subject.DeadLetter("site-a", "alertsink")
	for name, value := range map[string]string{
		function.HeaderReason: "the database was away for " + title, function.HeaderCode: string(fault.Internal),
		function.HeaderTrigger: "alerts",
		function.HeaderSource:  "site-b/ALERTS_site-b/site-a_critical", function.HeaderSubject: subj,
	} {
		m.Header.Set(name, value)
	}
	if _, err := natstest.Bus(t, s.Sites[0].Server(), "site-a", "writer").JetStream().PublishMsg(t.Context(),
		m); err != nil {
		t.Fatal(err)
	}
}

func (s *sites) deadLettersCanBeRetriedAndDropped(t *testing.T) {
	s.bury(t, "curable", true)
	s.bury(t, "hopeless", false)
	p := s.browser.Open(t, s.Sites[0].API+"/deliveries", browsertest.Desk)
	row := func(title string) string {
		return `[...document.querySelectorAll('tr[id^=letter-]')].find(r => r.textContent.includes('` + title + `'))`
	}
	p.Await("the page shows both dead letters with their reason", row("curable")+` && `+row("hopeless"))
	p.Await("the sites have reconciled", `document.querySelector('.deliveries')?.textContent.includes('none missing')`)
	p.Accessible()
	press := func(title, button string) {
		t.Helper()
		browsertest.Eval[bool](p, row(title)+`.querySelector('button[value=`+button+`]').click() ?? true`)
	}
	back := func() {
		t.Helper()
		p.Click("main a.button")
		p.Await("the back button opens the deliveries",
			`location.pathname === '/deliveries' && document.body.classList.contains('live')`)
	}
	press("curable", "retry")
	p.Await("the retry succeeds", `document.querySelector('.outcome:not(.partly)')?.textContent.includes('was processed')`)
	back()
	p.Await("the handled dead letter is removed", `!(`+row("curable")+`)`)
	press("hopeless", "retry")
	p.Await("the other retry fails with a reason",
		`document.querySelector('.outcome.partly')?.textContent.includes('names the origin site-c')`)
	p.Accessible()
	back()
	browsertest.Eval[bool](p, `window.confirm = (q) => { window.asked = q; return false } , true`)
	press("hopeless", "drop")
	p.Await("the page asks for confirmation before it drops a dead letter",
		`window.asked?.includes('permanently') && location.pathname === '/deliveries' && `+row("hopeless"))
	browsertest.Eval[bool](p, `window.confirm = () => true , true`)
	press("hopeless", "drop")
	p.Await("the dead letter is dropped", `document.querySelector('.outcome:not(.partly)')?.textContent.includes('was deleted')`)
	back()
	p.Await("the dropped dead letter is removed", `!(`+row("hopeless")+`)`)
	p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts?q=curable"))
	p.Await("the queue shows the handled alert", rows+`[0]?.querySelector('.title a').textContent === 'curable'`)
}
