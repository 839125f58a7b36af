package console_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// team is Ana and Ben, each with a browser. Ana reaches site-a with 200 ms of latency.
type team struct {
	*sites
	slow   string // URL of site-a with latency
	second *browsertest.Browser
}

// withoutPanel is a window that is too narrow for the panel.
var withoutPanel = browsertest.Size{Width: 960, Height: 800}

const (
	markedRow = `document.querySelector('#live tr.here')`
	panelText = `document.querySelector('#panel').textContent`
)

func queueOf(t *testing.T, b *browsertest.Browser, name, site, query string, size browsertest.Size) *browsertest.Page {
	t.Helper()
	p := b.Open(t, site+"/person", size)
	browsertest.Eval[bool](p, `(document.cookie = 'aurora-person=`+name+`; path=/') !== ''`)
	p.Do(chromedp.Navigate(site + "/alerts?query=" + query))
	p.Await("the queue is live", isLive+` && `+markedRow)
	return p
}

// Expressions for the values that the controls of an alert show.
const (
	shownStatus = `document.querySelector('#alert .closing summary b')?.textContent`
	shownOwner  = `document.querySelector('#alert .assigning summary b')?.textContent`
)

// chooseStatus chooses a status in the panel or on the page of an alert.
func chooseStatus(p *browsertest.Page, status string) {
	if !browsertest.Eval[bool](p, `document.querySelector('#alert .closing').open`) {
		p.Click("#alert .closing summary")
	}
	p.Click("#alert .closing [value=" + status + "]")
}

func TestTeamSharesQueue(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := team{sites: start(t), second: browsertest.Start(t)}
	line := natstest.LinkProxy(t, strings.TrimPrefix(s.Sites[0].API, "http://"))
	line.Delay(100 * time.Millisecond)
	s.slow = "http://" + line.Addr()
	t.Run("panel follows another site and keeps typed text", s.panelFollowsColleague)
	t.Run("undo keeps the change of a colleague", s.undoKeepsChangeOfColleague)
	t.Run("own quick changes are no conflicts", s.quickChangesAreNoConflicts)
	t.Run("selection is assigned to a colleague", s.selectionIsAssigned)
	t.Run("alert that begins to match is counted", s.raisedAlertIsCounted)
	t.Run("false positive asks for a reason, and a note stays here", s.panelAsksForReason)
	t.Run("long panel does not make the page scroll", s.longPanelScrollsAlone)
	t.Run("two edits of a case keep each other", s.editsKeepEachOther)
	t.Run("alert is removed from a case and added again", s.alertIsRemovedAndAddedAgain)
	t.Run("values of a case are added, found and watched", s.valuesAreAddedFoundAndWatched)
	t.Run("alerts are closed after their case", s.alertsAreClosedAfterTheirCase)
	t.Run("closing names the alert of a colleague", s.closingNamesAlertOfColleague)
	t.Run("undo restores both owners from an outage", s.undoRestoresTwoOwners)
}

func (s team) panelFollowsColleague(t *testing.T) {
	a := raise(t, s.b, "Watched by two", federation.Critical)
	s.awaitFromPeer(t, a.Title)
	ana := queueOf(t, s.browser, "Ana", s.slow, "Watched", laptop)
	ben := queueOf(t, s.second, "Ben", s.Sites[1].API, "Watched", withoutPanel)
	ana.Await("the panel shows the alert", panelTitle+` === 'Watched by two'`)
	ana.Keys("nhalf a")
	ben.Keys("anit is ours")
	browsertest.Eval[bool](ben, `document.activeElement.form.requestSubmit() ?? true`)
	ana.Await("the panel has the owner and the note", panelText+`.includes('it is ours') &&
		`+shownOwner+` === 'Ben'`)
	ana.Keys(" note")
	ana.Await("the note has kept its text and the focus", typed+` === 'half a note'`)

	ana.Keys("\x1ba")
	ana.Await("Ana has to confirm", outcome+`.includes('Ben (site-b) has been working')`)
	ana.Click("#outcome button")
	ana.Await("Ana owns the alert, and cannot assign it to herself again", markedRow+`.dataset.owner === 'Ana' &&
		!document.querySelector('#panel [data-do=assign]')`)
	ana.Keys("u")
	for _, site := range []*apiclient.Client{s.a, s.b} {
		natstest.Eventually(t, "Ben of site-b owns the alert again", func() bool {
			page, err := site.Alerts(t.Context(), ask.AlertFilter{})
			if err != nil || len(page.Items[0].Owners) != 1 {
				return false
			}
			timeline, err := site.Timeline(t.Context(), page.Items[0].ID)
			owner := page.Items[0].Owners[0]
			return err == nil && len(timeline.Items) == 4 && owner.Person == "Ben" && owner.Site == "site-b"
		})
	}
}

func (s team) undoKeepsChangeOfColleague(t *testing.T) {
	raise(t, s.a, "Contested", federation.High)
	ana := queueOf(t, s.browser, "Ana", s.slow, "Contested", laptop)
	ben := queueOf(t, s.second, "Ben", s.Sites[0].API, "Contested", laptop)
	ana.Keys("at")
	ben.Await("Ben sees the work of Ana", markedRow+`.dataset.status === 'triaged' &&
		`+shownOwner+` === 'Ana'`)
	chooseStatus(ben, "escalated")
	ben.Click("#panel .assigning summary")
	ben.Click("#panel [data-do=assign]")
	ben.Await("Ben has to confirm", outcome+`.includes('has been working')`)
	ben.Click("#outcome button")
	ana.Await("Ana sees the work of Ben", markedRow+`.dataset.status === 'escalated' && `+markedRow+`.dataset.owner === 'Ben'`)
	ana.Keys("u")
	ana.Await("the status stays", outcome+`.startsWith('Not undone: Ben has changed the status to escalated')`)
	ana.Keys("u")
	ana.Await("the owner stays", outcome+`.startsWith('Not undone: the owner has changed to Ben')`)

	ana.Keys("chalf a")
	ben.Keys("r")
	ana.Await("the panel shows that Ben has closed the alert", shownStatus+` === 'Resolved'`)
	ana.Keys(" reason")
	ana.Await("the reason has kept its text and the focus", typed+` === 'half a reason'`)
}

func (s team) undoRestoresTwoOwners(t *testing.T) {
	a := raise(t, s.b, "Taken twice", federation.Critical)
	s.awaitFromPeer(t, a.Title)
	ana := queueOf(t, s.browser, "Ana", s.slow, "Taken", withoutPanel)
	s.setLine(t, linkproxy.LineCut)
	ana.Keys("ACarla\r")
	ana.Await("Carla owns the alert", markedRow+`.dataset.owner === 'Carla'`)
	input := ask.TimelineInput{Kind: federation.EntryOwner, Owner: new("Ben")}
	if _, err := s.b.AppendTimeline(t.Context(), a.ID, input); err != nil {
		t.Fatal(err)
	}
	s.setLine(t, linkproxy.LinePass)
	ana.Await("both own the alert", markedRow+`.dataset.owner === 'Carla, Ben'`)
	ana.Keys("\x1ba")
	ana.Await("Ana has to confirm", outcome+`.includes('has been working')`)
	browsertest.Eval[bool](ana, `document.querySelector('#outcome button').click() ?? true`)
	ana.Await("Ana owns the alert", markedRow+`.dataset.owner === 'Ana'`)
	ana.Keys("u")
	ana.Await("both own the alert again", markedRow+`.dataset.owner === 'Carla, Ben'`)
}

func (s team) quickChangesAreNoConflicts(t *testing.T) {
	a := raise(t, s.a, "Quick", federation.High)
	ana := queueOf(t, s.browser, "Ana", s.slow, "Quick", withoutPanel)
	ana.Keys("truu")
	natstest.Eventually(t, "each key has changed the status", func() bool {
		timeline, err := s.a.Timeline(t.Context(), a.ID)
		return err == nil && len(timeline.Items) == 4 &&
			strings.Contains(string(timeline.Items[2].Body), `"from":"resolved","to":"triaged"`) &&
			strings.Contains(string(timeline.Items[3].Body), `"from":"triaged","to":"new"`)
	})
}

func (s team) selectionIsAssigned(t *testing.T) {
	for i := range 2 {
		raise(t, s.a, fmt.Sprintf("Handed %d", i), federation.High,
			federation.IOC{Type: federation.IP, Value: "208.208.208.208"})
	}
	ana := queueOf(t, s.browser, "Ana", s.slow, "Handed", withoutPanel)
	ana.Await("the address is complete", `(c => c.textContent === '208.208.208.208' && c.scrollWidth <= c.clientWidth)(
		document.querySelector('#live td.ioc'))`)
	ana.Keys("XACarla Diaz\r")
	ana.Await("the colleague owns both alerts", rows+`.every(r => r.dataset.owner === 'Carla Diaz' && r.dataset.status === 'new')`)
	ana.Keys("A")
	ana.Await("the field suggests her", `[...document.activeElement.list.options].some(o => o.value === 'Carla Diaz')`)
	ana.Accessible()
	picture(t, ana, "assign-960")
	ana.Keys("\x1bu")
	ana.Await("undo removes the owner", rows+`.every(r => !r.dataset.owner)`)
	ana.Keys("ax")
	ana.Await("her own alert is not offered to her", markedRow+`.dataset.owner === 'Ana' && (`+markedRow+`.querySelector('input').checked ||
		`+markedRow+`.querySelector('input').click()) && document.querySelector('#bulk [data-do=assign]').disabled`)
}

func (s team) raisedAlertIsCounted(t *testing.T) {
	old := raise(t, s.a, "Grown worse", federation.Low)
	raise(t, s.a, "Grown already", federation.Critical)
	ana := queueOf(t, s.browser, "Ana", s.slow, "Grown+severity:critical", withoutPanel)
	browsertest.Eval[bool](ana, `(document.querySelector('#bar').dataset.at = (Date.now() + 3_600_000) * 1000) > 0`) // all are old
	if _, err := s.a.Update(t.Context(), old.ID, federation.AlertPatch{Severity: federation.Critical}); err != nil {
		t.Fatal(err)
	}
	ana.Await("the alert is counted", `document.querySelector('#fresh').textContent === '1 new alert'`)
	ana.Keys(".")
	ana.Await("the alert is shown", titles+` === 'Grown already,Grown worse'`)
}

func (s team) longPanelScrollsAlone(t *testing.T) {
	var iocs []federation.IOC
	for i := range 30 {
		iocs = append(iocs, federation.IOC{Type: federation.IP, Value: fmt.Sprint("198.51.100.", i+1)})
	}
	raise(t, s.a, "Lengthy", federation.High, iocs...)
	raise(t, s.a, "Related", federation.High, iocs...)
	ana := queueOf(t, s.browser, "Ana", s.slow, "Lengthy", laptop)
	ana.Await("the panel has texts for screen readers", `document.querySelector('#panel .related .hidden')`)
	ana.Await("the page fits its window", `document.documentElement.scrollHeight <= innerHeight`)
}

func (s team) panelAsksForReason(t *testing.T) {
	a := raise(t, s.a, "Harmless", federation.High)
	ana := queueOf(t, s.browser, "Ana", s.slow, "Harmless", laptop)
	ana.Await("the panel shows the alert", panelTitle+` === 'Harmless'`)
	chooseStatus(ana, "false_positive")
	ana.Await("the panel asks for a reason", `document.activeElement.name === 'reason' &&
		`+shownStatus+` === 'New'`)
	ana.Accessible()
	picture(t, ana, "reason")
	ana.Keys("our scanner\rf")
	ana.Await("the alert is closed with the reason", markedRow+`.dataset.status === 'false_positive' && `+
		panelText+`.includes('our scanner')`)

	ana.Keys("nbetween us")
	ana.Click("#panel [data-note] [name=this_site_only]")
	ana.Do(chromedp.Navigate(s.slow + "/alerts/" + a.ID))
	ana.Await("the draft is still for this site", isLive+` && document.querySelector('[data-note] [name=this_site_only]').checked`)
	ana.Click("[data-note] button")
	ana.Await("the note is marked", `document.querySelector('.entries .tag')?.textContent === 'this site only'`)
	timeline, err := s.a.Timeline(t.Context(), a.ID)
	if err != nil || len(timeline.Items) != 2 || timeline.Items[1].TLP.Shareable() {
		t.Errorf("the note may leave the site: %+v, %v", timeline.Items, err)
	}
	ana.Click(`a[href$="/edit"]`)
	ana.Await("the form is open", `document.querySelector('#edit')`)
	ana.Accessible()
	browsertest.Eval[bool](ana, `(f => { f.elements.severity.value = 'low'; return f.requestSubmit() ?? true })(
		document.querySelector('#edit'))`)
	ana.Await("the alert has the new severity", `document.querySelector('#alert .facts .sev')?.textContent === 'Low'`)
}
