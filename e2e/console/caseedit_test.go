package console_test

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// openCase opens a case at site-a, and returns the path of its page.
func (s team) openCase(t *testing.T, title string, alerts ...string) string {
	t.Helper()
	c, err := s.a.OpenCase(t.Context(), ask.NewCase{Title: title, Severity: federation.High, Alerts: alerts})
	if err != nil {
		t.Fatal(err)
	}
	return "/cases/" + c.ID
}

// submitChange sets fields of the form that changes a case, and sends it.
func submitChange(p *browsertest.Page, fields string) {
	p.Await("the form is ready", `document.querySelector('#change:not([aria-busy])')`)
	browsertest.Eval[bool](p, fill("#change", fields))
}

func (s team) editsKeepEachOther(t *testing.T) {
	path := s.openCase(t, "Edited by two")
	ana := s.browser.Open(t, s.slow+path, withoutPanel)
	ana.Expect("409")
	ana.Await("the page is live", isLive)
	ana.Click(`.actions a[href$="/edit"]`)
	ana.Await("the form is open", `document.querySelector('#change')`)
	ben := s.second.Open(t, s.Sites[0].API+path+"/edit", laptop)
	submitChange(ben, `{summary: 'One host.\nIt is isolated.', severity: 'critical'}`)
	ben.Await("the case has the summary of Ben", isLive+` && `+textOf("section#summary")+`.includes('One host.')`)

	submitChange(ana, `{summary: 'A phishing mail.', assignee: 'Ana'}`)
	ana.Await("the form has both summaries", textOf("#change .notice")+`.includes('It is isolated.') &&
		document.querySelector('#summary').value === 'A phishing mail.'`)
	accessibleAtTop(ana)
	submitChange(ana, `{summary: 'A phishing mail. One host.'}`)
	for _, p := range []*browsertest.Page{ana, ben} {
		p.Await("the case has the changes of both", textOf("section#summary")+`.includes('A phishing mail. One host.') && `+
			textOf(".facts")+`.includes('Assigned to Ana') && document.querySelector('.facts .critical')`)
	}
}

func (s team) alertIsRemovedAndAddedAgain(t *testing.T) {
	right, wrong := raise(t, s.a, "Belongs", federation.High), raise(t, s.a, "Unrelated", federation.High)
	path := s.openCase(t, "Corrected", right.ID, wrong.ID)
	ana, ben := s.browser.Open(t, s.slow+path, withoutPanel), s.second.Open(t, s.Sites[0].API+path, laptop)
	await := func(what, titles string) {
		for _, p := range []*browsertest.Page{ana, ben} {
			p.Await(what, isLive+` && !document.querySelector('form[aria-busy]') &&
				[...document.querySelectorAll('.alert-of a')].map(a => a.textContent).sort().join() === '`+titles+`'`)
		}
	}
	await("the case has both alerts", "Belongs,Unrelated")
	ana.Click(`[aria-label="Remove from the case: Unrelated"]`)
	await("the alert is removed", "Belongs")
	accessibleAtTop(ben)
	ben.Click(".entries form button")
	await("the alert is in the case again", "Belongs,Unrelated")
	ana.Await("it cannot be added twice", `!document.querySelector('.entries form')`)
}

func (s team) alertsAreClosedAfterTheirCase(t *testing.T) {
	a := raise(t, s.a, "Left open", federation.High)
	path := s.openCase(t, "Closed by two", a.ID)
	ana := s.browser.Open(t, s.slow+path+"/close", withoutPanel)
	ana.Expect("409")
	ben := s.second.Open(t, s.Sites[0].API+path+"/close", laptop)
	ben.Click("[name=close_alerts]")
	submitChange(ben, `{verdict: 'false_positive'}`)
	ben.Await("the alert is still open", isLive+` && `+textOf("#open-alerts")+`.includes('1 of its alerts is open')`)

	submitChange(ana, `{verdict: 'benign', summary: 'Our own scanner.'}`)
	ana.Await("the page keeps the text that came too late", textOf("#unsaved")+`.includes('Our own scanner.')`)
	ana.Do(chromedp.Navigate(s.slow + path))
	ana.Await("the button follows the verdict", isLive+` && `+textOf("#open-alerts button")+` === 'Close as false positive'`)
	fits(t, ana)
	ana.Click("#open-alerts button")
	for _, p := range []*browsertest.Page{ana, ben} {
		p.Await("the alert is closed", `!document.querySelector('#open-alerts') && `+
			textOf(".alert-of")+`.includes('false positive')`)
	}
}

func (s team) closingNamesAlertOfColleague(t *testing.T) {
	seen, added := raise(t, s.a, "Harmless", federation.High), raise(t, s.a, "Added meanwhile", federation.Critical)
	path := s.openCase(t, "Grown", seen.ID)
	ana := s.browser.Open(t, s.slow+path+"/close", withoutPanel)
	ana.Expect("409")
	ana.Await("the form is open", `document.querySelector('#change')`)
	input := ask.CaseInput{Kind: federation.EntryCaseAlert, Alerts: []string{added.ID}}
	if _, err := s.a.AppendToCase(t.Context(), strings.TrimPrefix(path, "/cases/"), input); err != nil {
		t.Fatal(err)
	}
	submitChange(ana, `{verdict: 'false_positive'}`)
	ana.Await("the form names the alert", textOf("#change .notice")+`.includes('Added alert: Added meanwhile')`)
	picture(t, ana, "close-conflict")
	submitChange(ana, `{verdict: 'true_positive'}`)
	ana.Await("both alerts are resolved",
		`[...document.querySelectorAll('.alert-of')].filter(a => a.textContent.includes('resolved')).length === 2`)
}

func (s team) valuesAreAddedFoundAndWatched(t *testing.T) {
	var ana *browsertest.Page
	for _, title := range []string{"First with the value", "Second with the value"} {
		ana = s.browser.Open(t, s.Sites[0].API+s.openCase(t, title)+"/values", laptop)
		submitChange(ana, `{iocs: 'proxy-log[.]example.com\n192.0.2.44', assets: 'ws-4711'}`)
		ana.Await("the case has the values", isLive+` && `+textOf("#case-iocs")+`.includes('proxy-log.example.com') && `+
			textOf("#case-assets")+`.includes('ws-4711')`)
	}
	ana.Await("the other case is named", textOf("#related-cases")+`.includes('First with the value')`)
	picture(t, ana, "case-values")
	accessibleAtTop(ana)
	ana.Click(`[aria-label="Remove from the case: 192.0.2.44"]`)
	ana.Await("the value is removed", `!`+textOf("#case-iocs")+`.includes('192.0.2.44')`)
	ana.Click(`#case-iocs a[href$="/indicators"]`)
	ana.Await("the IOC is chosen", `document.querySelectorAll('[name=ioc]:checked').length === 1`)
	picture(t, ana, "case-indicators")
	accessibleAtTop(ana)
	submitChange(ana, `{reason: 'From the proxy log'}`)
	ana.Await("the IOC is an indicator", textOf("#outcome")+`.includes('are indicators')`)
	ana.Click(`#case-iocs a.value`)
	ana.Await("the search names both cases", `document.querySelectorAll('#found-cases li').length === 2 && `+
		textOf("main")+`.includes('Show indicator')`)
	picture(t, ana, "search-cases")
	accessibleAtTop(ana)
}
