package console_test

import (
	"net/url"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/demo/scenario"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// raiseNoise raises the noise of the scenario storm with the numbers from first to last.
func raiseNoise(t *testing.T, at *apiclient.Client, first, last int) {
	t.Helper()
	storm, err := scenario.New("storm", 1)
	if err != nil {
		t.Fatal(err)
	}
	var batch []federation.NewAlert
	for i := first; i <= last; i++ {
		batch = append(batch, storm.Alert(storm.Len()+i))
	}
	if _, err := at.RaiseRecords(t.Context(), batch); err != nil {
		t.Fatal(err)
	}
}

const foldSize = `document.querySelector('#live [data-fold] .number')?.textContent`

const foldOwners = `document.querySelector('#live [data-fold]')?.dataset.owners.trim()`

func TestStormFoldsWhileItArrivesAndIsClosedByKeys(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	raise(t, s.a, "Before the storm", federation.High)
	raiseNoise(t, s.b, 1, 3)
	raise(t, s.b, "Ransomware", federation.Critical)
	natstest.Eventually(t, "all alerts are stored", func() bool {
		all, err := s.a.QueryAlerts(t.Context(), ask.QueryRequest{Query: "status:all"})
		return err == nil && all.Total == 5
	})
	p := s.queue(t, "", laptop)
	p.Await("few alerts have their own rows", rows+`.length === 5 && `+cursor+` === 'Ransomware'`)
	raiseNoise(t, s.b, 4, 400)
	raiseNoise(t, s.b, 401, 700)
	p.Await("one row replaces them", foldSize+` === '700 alerts' && `+
		titles+` === 'Ransomware,Possible exploit of the web shop,Before the storm'`)
	p.Keys("t")
	p.Await("an earlier change has an undo", outcome+`.includes('Undo')`)
	p.Keys("jx")
	p.Await("the panel and the selection count the alerts", `document.querySelector('#selected').textContent === '700 selected' &&
		document.querySelector('#panel .facts').textContent.includes('700 alerts')`)
	p.Accessible()
	picture(t, p, "storm")
	p.Keys("r")
	p.Await("the console asks", `document.querySelector('#many[open] h2')?.textContent === 'Mark 700 alerts as resolved?'`)
	picture(t, p, "storm-question")
	raiseNoise(t, s.b, 701, 707)
	p.Await("the row keeps its alerts", foldSize+` === '700 alerts' && `+hasText("#fresh", "7 new alerts"))
	p.Keys("\r")
	p.Await("only the confirmed alerts are closed", outcome+`.startsWith('700 alerts marked as resolved.') && `+foldSize+` === '7 alerts'`)
	p.Keys("u")
	p.Await("the earlier change stays", outcome+` === 'Nothing to undo.'`)
	p.Keys("\r")
	p.Await("the row opens to its alerts", rows+`.length === 7 && document.querySelector('#rule')`)
	picture(t, p, "storm-opened")
	p.Click(`#rule a[href^="/mutes"]`)
	p.Await("the form mutes the rule of the peer", `document.querySelector('#mute [name=origin]')?.value === 'site-b' &&
		document.querySelector('#live h2').textContent.includes('Hides 7 open alerts')`)
	picture(t, p, "storm-mute")
}

func TestSmallFoldIsChangedLikeSelectedAlerts(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	raiseNoise(t, s.a, 1, 8)
	p := s.browser.Open(t, s.Sites[0].API+"/person?next=/alerts", laptop)
	p.Do(chromedp.SendKeys(chromedp.CSS("[name=name]"), "ana\r"))
	p.Await("the cursor is at the fold", isLive+` && `+foldSize+` === '8 alerts' && `+cursor)
	p.Keys("r")
	p.Await("its alerts are closed", outcome+`.includes('8 alerts marked as resolved') && `+rows+`.length === 0`)
	p.Keys("u")
	p.Await("they are back", foldSize+` === '8 alerts'`)
	p.Keys(".") // the cursor stays at an alert that has returned before the others
	p.Await("the cursor is at the fold again", `document.querySelector('#live tr.here')?.dataset.fold === '8'`)
	p.Keys("a")
	p.Await("the row has an owner", rows+`.length === 1 && `+foldOwners+` === 'ana'`)
	p.Keys("u")
	p.Await("that is undone", outcome+`.startsWith('Undone for 8')`)
	p.Keys(".")
	p.Await("only the fold is left", rows+`.length === 1 && `+foldOwners+` === ''`)
	p.Keys("+")
	p.Await("a case gets all of them", `location.pathname === '/cases/new' && document.querySelectorAll('#open [name=id]').length === 8`)
}

func TestLargeGroupIsTakenAndItsOriginAcceptsVerdict(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	raiseNoise(t, s.b, 1, 300)
	open := func(site int, path string) *browsertest.Page {
		p := s.browser.Open(t, s.Sites[site].API+"/person?next="+url.QueryEscape(path), laptop)
		p.Do(chromedp.Clear(chromedp.CSS("[name=name]")),
			chromedp.SendKeys(chromedp.CSS("[name=name]"), "ana\r"))
		p.Await("one row has all alerts", isLive+` && `+foldSize+` === '300 alerts' && `+cursor)
		return p
	}
	confirm := func(p *browsertest.Page, key, question string) {
		t.Helper()
		p.Keys(key)
		p.Await("the console asks", `document.querySelector('#many[open] h2')?.textContent === '`+question+`'`)
		p.Keys("\r")
	}
	await := func(at *apiclient.Client, query string) {
		t.Helper()
		natstest.Eventually(t, "all alerts match "+query, func() bool {
			found, err := at.QueryAlerts(t.Context(), ask.QueryRequest{Query: query})
			return err == nil && found.Total == 300
		})
	}
	p := open(0, "/alerts?group=asset")
	p.Await("the row names its values", cursor+` === 'Possible exploit of the web shop' && `+hasText("#live .folded", "shop-01")+` && `+
		hasText("#live .folded", "300 IOCs"))
	confirm(p, "a", "Assign 300 alerts to you?")
	p.Await("they are taken", outcome+`.startsWith('300 alerts assigned to you.') && `+foldOwners+` === 'ana'`)
	p.Accessible()
	picture(t, p, "storm-group")
	await(s.b, "is:taken")
	confirm(p, "r", "Mark 300 alerts as resolved?")
	await(s.b, "is:resolved_at_peer")
	p.Close()

	p = open(1, "/alerts")
	p.Await("the origin shows the verdict", hasText("#live .accept", "resolved at site-a"))
	p.Accessible()
	picture(t, p, "storm-verdict")
	confirm(p, "v", "Mark 300 alerts as resolved?")
	await(s.b, "status:resolved")
}
