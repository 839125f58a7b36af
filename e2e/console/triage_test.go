package console_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// shifted is the share of the page that has moved since it was opened (cumulative layout shift).
const shifted = `new Promise((done) => {
	let sum = 0;
	const observer = new PerformanceObserver((list) => { for (const e of list.getEntries()) sum += e.value; });
	observer.observe({type: 'layout-shift', buffered: true});
	requestAnimationFrame(() => requestAnimationFrame(() => done(sum)));
})`

// rowStaysUnderPointer checks that an alert does not move away from a person who is about to click it, neither while the
// page loads nor when alerts arrive.
func (s *sites) rowStaysUnderPointer(t *testing.T) {
	for _, site := range []*apiclient.Client{s.a, s.b} {
		for i := range 4 {
			raise(t, site, fmt.Sprintf("Shared %d", i), federation.High, federation.IOC{Type: federation.IP, Value: fmt.Sprintf("192.0.2.%d", i)})
		}
	}
	for i := range 4 {
		s.awaitFromPeer(t, fmt.Sprintf("Shared %d", i))
	}
	p := s.queue(t, "?sort=newest", laptop)
	p.Await("the campaigns are loaded", `/at several sites:/.test(document.querySelector('#campaign-line[data-line]')?.textContent)`)
	if sum := browsertest.Eval[float64](p, shifted); sum > 0.02 {
		t.Errorf("the page has moved by %.3f while it was loading, want at most 0.02", sum)
	}
	const pointed = `document.querySelector('#live tr:hover')?.dataset.id`
	p.Point("#live tr[data-id]:nth-child(4)")
	p.Await("the pointer is on an alert", pointed)
	before := browsertest.Eval[string](p, pointed)
	for i := range 3 {
		raise(t, s.a, fmt.Sprintf("Arrives %d", i), federation.Critical)
	}
	p.Await("the new alerts wait", `document.querySelector('#fresh').textContent === '3 new alerts'`)
	p.Point("#live tr[data-id]:nth-child(4)") // the browser looks for the element under the pointer again
	if after := browsertest.Eval[string](p, pointed); after != before {
		t.Errorf("the alert under the pointer changed from %s to %s", before, after)
	}
}

// closedAlertCanBeReopened closes an alert by keyboard only.
func (s *sites) closedAlertCanBeReopened(t *testing.T) {
	a := raise(t, s.a, "Closed by mistake", federation.High)
	p := s.queue(t, "?severity=high&sort=newest", laptop)
	status := func(want string) string {
		return `document.querySelector('#live tr.here').dataset.status === '` + want + `'`
	}
	p.Await("the panel shows the alert", `document.querySelector('#panel .closing')`)
	p.Keys("c")
	p.Keys("lab machine\r")
	p.Await("Enter leads to the ways to close the alert", `document.activeElement.value === 'resolved'`)
	p.Keys("f")
	p.Await("the first letter chooses one", status("false_positive")+` && document.querySelector('#panel .entries').textContent.includes('lab machine')`)
	p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts/" + a.ID))
	p.Await("the alert is closed", `document.querySelector('#alert')?.dataset.status === 'false_positive' && `+isLive)
	chooseStatus(p, "new")
	p.Await("the alert is open again", `document.querySelector('#alert').dataset.status === 'new'`)
}

// reloadedListGoesOn closes all alerts of a list and loads the next ones.
func (s *sites) reloadedListGoesOn(t *testing.T) {
	for i := range 3 {
		raise(t, s.a, fmt.Sprintf("First %d", 2-i), federation.Info)
	}
	p := s.queue(t, "?severity=info&status=new&sort=newest", laptop)
	p.Await("the cursor is at the first alert", cursor+` === 'First 0'`)
	for range 3 {
		p.Keys("r")
		p.Keys("j")
	}
	p.Await("all are resolved", rows+`.every(r => r.dataset.status === 'resolved')`)
	for i := range 3 {
		raise(t, s.a, fmt.Sprintf("Second %d", 2-i), federation.Info)
	}
	p.Await("the next alerts wait", `document.querySelector('#fresh').textContent === '3 new alerts'`)
	p.Keys(".")
	p.Await("the cursor is at the first of the next alerts", titles+` === 'Second 0,Second 1,Second 2' && `+cursor+` === 'Second 0'`)

	p.Keys("X")
	p.Await("the group is selected", `document.querySelector('#selected').textContent === '3 selected' && document.querySelector('[data-of=group]').checked`)
	p.Keys("t")
	p.Await("the group is triaged and no longer selected", rows+`.every(r => r.dataset.status === 'triaged') && document.querySelector('#selected').textContent === 'None selected'`)
	p.Keys("j")
	p.Keys("r")
	p.Await("one more alert is resolved", rows+`[1].dataset.status === 'resolved' && `+outcome+`.includes('1 alert marked as resolved')`)
	p.Keys("u")
	p.Await("the last change is undone", rows+`[1].dataset.status === 'triaged'`)
	p.Keys("u")
	p.Await("the change before is undone", rows+`.every(r => r.dataset.status === 'new')`)
}

func (s *sites) searchFindsEveryField(t *testing.T) {
	const title = "Kerberos tickets requested for a service account"
	a, _, _, err := s.a.Raise(t.Context(), federation.NewAlert{
		Title: title, Severity: federation.Low, Source: "siem", AffectedAssets: []string{"srv-find-01", "t.okafor@corp.example"},
		MitreTechniques: []string{"T1558.003"}, RawLog: federation.RawLog(`{"event_id":4769,"service":"` + strings.Repeat("x", 2000) + `"}`),
		IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: "198.51.100.177"}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	p := s.queue(t, "", laptop)
	for _, text := range []string{"srv-find-01", "t.okafor@corp.example", "198.51.100[.]177", "T1558.003", "kerberos account", a.ID} {
		browsertest.Eval[bool](p, `(f => { f.elements.query.value = '`+text+`'; f.requestSubmit(); return true })(document.querySelector('#filters'))`)
		p.Await("the search finds "+text, `new URLSearchParams(location.search).get('query') === '`+text+`' && `+titles+` === '`+title+`'`)
	}
	p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts/" + a.ID))
	p.Await("the raw log has a button that copies it",
		`document.querySelector('[data-key=raw] [data-copy-of]').dataset.copyOf === document.querySelector('.record .raw').id`)
	p.Click(".record summary")
	if !browsertest.Eval[bool](p, `(r => r.scrollWidth <= r.clientWidth && r.clientHeight > 40)(document.querySelector('.record .raw'))`) {
		t.Error("the raw log is not wrapped")
	}
}

// largestCampaignIsFirst stores alerts of sites that exist only in the database. The campaigns of two sites are newer than that
// of four, and there are more of them than the queue lists.
func (s *sites) largestCampaignIsFirst(t *testing.T) {
	st, closed := opened(t, s.Sites[0])
	defer closed()
	now := time.Now()
	var all []federation.Alert
	seen := func(value string, sites int, at time.Time) {
		for i := range sites {
			id := fmt.Sprintf("campaign-%s-%d", value, i)
			all = append(all, federation.SharedAlert{
				Version: federation.SharedAlertVersion, OriginSite: federation.SiteID(fmt.Sprintf("far-%d", i)), OriginName: fmt.Sprintf("Far %d", i),
				OriginID: id, RaisedAt: at, NewAlert: federation.NewAlert{Title: "Campaign " + value, Severity: federation.High, Source: "edr",
					IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: value}}}},
			}.Received(id, at))
		}
	}
	seen("203.0.113.200", 4, now.Add(-time.Hour))
	for i := range 12 {
		seen(fmt.Sprintf("203.0.113.%d", 210+i), 2, now)
	}
	if _, err := st.ReceiveAlerts(t.Context(), all, nil); err != nil {
		t.Fatal(err)
	}
	p := s.queue(t, "", laptop)
	p.Await("the campaign with the most sites is first", `/sites: 203\.0\.113\.200 at 4 sites/.test(document.querySelector('#campaign-line').textContent) &&
		document.querySelector('#campaigns li .site').textContent === 'far-0'`)
}

// formsSurviveUpdates checks that an update of the page keeps what a person is typing, but shows a colleague's status.
func (s *sites) formsSurviveUpdates(t *testing.T) {
	a := raise(t, s.a, "Changed while somebody types", federation.Medium)
	p := s.browser.Open(t, s.Sites[0].API+"/alerts/"+a.ID, laptop)
	colleagueSets := func(status federation.AlertStatus) {
		t.Helper()
		if _, err := s.a.Update(t.Context(), a.ID, federation.AlertPatch{Status: status}); err != nil {
			t.Fatal(err)
		}
		p.Await("the page shows the change", `document.querySelector('#alert').dataset.status === '`+string(status)+`'`)
	}
	p.Await("the page is live", isLive)
	p.Keys("c")
	p.Keys("same")
	colleagueSets(federation.Investigating)
	const typed = `document.querySelector('.closing[open] input:focus')?.value ?? 'no open field'`
	if got := browsertest.Eval[string](p, typed); got != "same" {
		t.Errorf("the reason after an update is %q", got)
	}

	chooseStatus(p, "triaged")
	p.Await("the choice is saved", `document.querySelector('#alert').dataset.status === 'triaged'`)
	for _, status := range []federation.AlertStatus{federation.New, federation.Triaged} {
		colleagueSets(status)
		if got := browsertest.Eval[string](p, shownStatus+`.toLowerCase()`); got != string(status) {
			t.Errorf("the form shows the status %s, want %s", got, status)
		}
	}
}
