package console_test

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// night has the real sites Frankfurt, London and Lisbon. Frankfurt covers for the others.
type night struct {
	t       *testing.T
	mesh    *meshtest.Mesh
	api     []*apiclient.Client
	browser *browsertest.Browser
}

const frankfurt, london, lisbon = 0, 1, 2

func startNight(t *testing.T) night {
	t.Helper()
	n := night{t: t, browser: browsertest.Start(t), mesh: meshtest.New(t, meshtest.Options{
		Names: []string{"Frankfurt", "London", "Lisbon"}, Settings: []string{"FEDERATION_COVERED_BY=frankfurt"},
	})}
	n.mesh.Start(t)
	for _, site := range n.mesh.Sites {
		client, err := apiclient.New(site.API, apiclient.Person("lead"))
		n.check(client, err)
		n.api = append(n.api, client)
	}
	return n
}

func (n night) check(_ any, err error) {
	if n.t.Helper(); err != nil {
		n.t.Fatal(err)
	}
}

// await waits until a query has a number of matches at a site, and returns the first ones.
func (n night) await(site int, query string, want int) (found []federation.Alert) {
	n.t.Helper()
	natstest.Eventually(n.t, fmt.Sprintf("%d alerts match %s at site %d", want, query, site), func() bool {
		page, err := n.api[site].QueryAlerts(n.t.Context(), ask.QueryRequest{Query: query})
		found = page.Items
		return err == nil && page.Total == want
	})
	return found
}

func (n night) open(site int, path string) *browsertest.Page {
	n.t.Helper()
	p := n.browser.Open(n.t, n.mesh.Sites[site].API+"/person?next="+url.QueryEscape(path), browsertest.Size{Width: 1440, Height: 720})
	p.Do(chromedp.Clear(chromedp.CSS("[name=name]")), chromedp.SendKeys(chromedp.CSS("[name=name]"), "ana\r"))
	p.Await("the queue shows a row in its panel", isLive+` && `+cursor+` && document.querySelector('#panel .actions')`)
	p.Scheme("light")
	return p
}

func ransomware(host int, severity federation.Severity) federation.NewAlert {
	name := fmt.Sprintf("ws-%03d", host)
	return federation.NewAlert{
		Title: "Ransomware on " + name, Source: "edr", Severity: severity, ExternalID: name, AffectedAssets: []string{name},
		Description: "A process has renamed 2,000 files in one minute, and has deleted the shadow copies.",
		IOCs:        federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: fmt.Sprintf("198.18.%d.%d", host/250, host%250+1)}}},
	}
}

const (
	question = `document.querySelector('#many[open]')?.innerText`
	// controls are those on the first screen of the queue that are not in its list.
	controls = `[...document.querySelectorAll('a[href], button, input, select, textarea, summary')].filter((e) => {
		const r = e.getBoundingClientRect();
		return !e.closest('#queue') && e.checkVisibility({ visibilityProperty: true }) && r.width > 2 && r.top >= 0 && r.top < innerHeight;
	}).length`
	pageLink = `/alerts?paged=1&sort=rule&query=rule:"Ransomware on …" source:edr origin:london severity:critical status:needs_work`
)

// The pictures are those of docs/use/first-alert.md.
func TestAttackOnManyHostsIsClosedFromItsPageInFiveActions(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	n := startNight(t)
	var attack []federation.NewAlert
	for i := range 303 {
		attack = append(attack, ransomware(i+1, federation.Critical))
	}
	n.check(n.api[london].RaiseRecords(t.Context(), attack))
	investigating := ask.MatchingUpdate{Query: "asset:ws-301,ws-302,ws-303", Status: federation.Investigating}
	n.check(n.api[london].UpdateMatching(t.Context(), investigating))
	for _, site := range []int{frankfurt, lisbon} {
		n.await(site, "is:unattended", 300)
	}
	n.check(n.api[lisbon].UpdateMatching(t.Context(), ask.MatchingUpdate{Query: "asset:ws-00*", Status: federation.Resolved}))
	link, err := url.Parse(pageLink)
	n.check(link, err)
	link.RawQuery = link.Query().Encode()

	p := n.open(lisbon, link.String())
	p.Await("a site that has closed some shows them too", foldSize+` === '300 alerts' && `+hasText("#panel .closing summary", "Close here only"))
	p.Close()

	p = n.open(frankfurt, link.String()) // the first action
	p.Await("one row has the alerts of the page", foldSize+` === '300 alerts' && `+hasText("#panel .closing summary", "Close here and at London"))
	p.Accessible()
	picture(t, p, "first-alert-row")
	if got := browsertest.Eval[int](p, controls); got > 35 {
		t.Errorf("the first screen has %d controls beside the list, want at most 35", got)
	}
	p.Click("#panel .closing summary")
	p.Click("#panel .closing [value=resolved]")
	p.Await("the console asks", question+`?.includes('Mark 300 alerts as resolved?')`)
	p.Click("#many .primary")
	n.await(london, "status:resolved", 300)
	n.await(london, "status:investigating", 3)
}

func TestConsoleAsksBeforeItClosesWorseAlertOrWorkOfOthers(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	n := startNight(t)
	n.check(n.api[london].RaiseRecord(t.Context(), ransomware(17, federation.High)))
	n.await(frankfurt, "status:new", 1)
	p := n.open(frankfurt, "/alerts")
	picture(t, p, "first-alert-panel")
	if got := browsertest.Eval[int](p, controls); got > 35 {
		t.Errorf("the first screen has %d controls beside the list, want at most 35", got)
	}
	p.Keys("ca test")
	n.check(n.api[london].RaiseRecord(t.Context(), ransomware(17, federation.Critical)))
	p.Await("the row has changed", rows+`[0].dataset.severity === 'critical'`)
	p.Keys("\rf")
	p.Await("the console shows the difference", question+`?.includes('the severity has risen from high to critical')`)
	p.Accessible()
	picture(t, p, "first-alert-question")
	n.await(frankfurt, "status:new", 1)
	p.Click("#many .primary")
	n.await(london, "status:false_positive", 1)
	awaitCopy := func(status federation.AlertStatus) { // a version that arrives during a change makes it fail
		natstest.Eventually(t, "the copy has the status of its origin", func() bool {
			return n.await(frankfurt, "status:all", 1)[0].Origin.Status == status
		})
	}
	awaitCopy(federation.FalsePositive)
	p.Keys("u")
	n.await(london, "status:new", 1)
	p.Await("the closure is undone", rows+`[0].dataset.status === 'new' && `+outcome+`.startsWith('Undone')`)
	awaitCopy(federation.New)
	closeAll := ask.MatchingUpdate{Query: "status:new", Status: federation.FalsePositive}
	n.check(n.api[frankfurt].UpdateMatching(t.Context(), closeAll))
	n.await(london, "status:false_positive", 1)

	n.check(n.api[london].RaiseRecord(t.Context(), ransomware(18, federation.High)))
	id := n.await(london, "status:new", 1)[0].ID
	n.check(n.api[london].AppendTimeline(t.Context(), id, ask.TimelineInput{Kind: federation.EntryOwner}))
	n.await(frankfurt, "owner:lead", 1)
	p.Keys(".")
	p.Await("the cursor is at the next alert", cursor+` === 'Ransomware on ws-018' && `+hasText("#live", "lead"))
	p.Keys("r")
	p.Await("the console names the colleague", question+`?.includes('This includes the work of lead')`)
	p.Keys("\r")
	n.await(london, "status:resolved", 1)
}

func TestRowOfSeveralRulesNamesThemAndKeepsItsAlerts(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	n := startNight(t)
	onShop := func(title string, number int) {
		var all []federation.NewAlert
		for i := range number {
			a := ransomware(i, federation.High)
			a.Title, a.ExternalID, a.AffectedAssets = title, "", []string{"shop"}
			all = append(all, a)
		}
		n.check(n.api[frankfurt].RaiseRecords(t.Context(), all))
	}
	onShop("Web shell", 1)
	onShop("Failed login", 20)
	p := n.open(frankfurt, "/alerts?group=asset")
	p.Await("the row shows the rarest title", cursor+` === 'Web shell' && `+hasText("#live", "and 1 other rule")+` && `+
		`document.querySelector('#panel .rules').innerText.replace(/\s+/g, ' ').includes('Web shell 1 High Failed login 20')`)
	p.Accessible()
	p.Keys("cnoise")
	onShop("Database dump", 1)
	p.Await("the newcomer counts as new", foldSize+` === '21 alerts' && `+hasText("#fresh", "1 new alert"))
	p.Keys("\rf")
	p.Await("the console names the rules", question+`?.includes('Close 21 alerts of 2 rules?') && `+question+`.includes('Web shell: 1 alert')`)
	p.Keys("\r")
	n.await(frankfurt, "status:false_positive", 21)
	n.await(frankfurt, `status:new title:dump`, 1)
}

func TestCaseOfCoveringSiteTakesWholeRowAndEndsItsPage(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	n := startNight(t)
	var attack []federation.NewAlert
	for i := range 300 {
		attack = append(attack, ransomware(i+1, federation.High))
	}
	n.check(n.api[london].RaiseRecords(t.Context(), attack))
	n.await(frankfurt, "status:new", 300)
	p := n.open(frankfurt, "/alerts")
	p.Keys("+")
	p.Await("the form has all alerts, and their rule as its title", hasText("h1", "Add 300 alerts")+
		` && document.querySelector('[name=title]').value === 'Ransomware on …'`)
	p.Click("#open .primary")
	n.await(lisbon, "is:taken", 300)
	p.Await("the case is open", `location.search.includes('opened')`)
	p.Do(chromedp.Navigate(browsertest.Eval[string](p, `location.origin + location.pathname + '/close'`)))
	p.Await("the form closes the alerts too", hasText("#change", "its 300 open alerts"))
	n.check(n.api[london].RaiseRecord(t.Context(), ransomware(7, federation.Critical)))
	n.await(frankfurt, "severity:critical", 1)
	p.Expect("409") // the browser logs rejected requests
	p.Click("#change .primary")
	p.Await("the form shows the difference", hasText("#change", "Ransomware on ws-007: the severity has risen from high to critical"))
	n.await(frankfurt, "status:new", 300)
	p.Click("#change .primary")
	n.await(frankfurt, "status:resolved", 300)
}

// showFilters shows the filters and the menus of the queue, unless they are shown already.
func showFilters(p *browsertest.Page) {
	if !browsertest.Eval[bool](p, `document.querySelector('#filters .more').open`) {
		p.Click("#filters .more summary")
	}
}
