package console_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// textOf returns an expression for the visible text of an element.
func textOf(selector string) string {
	return `(document.querySelector('` + selector + `')?.innerText ?? '')`
}

func TestMyWorkAndReportOfCaseInBrowser(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	add := func(t *testing.T, at *apiclient.Client, c federation.Case, inputs ...ask.CaseInput) {
		t.Helper()
		for _, input := range inputs {
			if _, err := at.AppendToCase(t.Context(), c.ID, input); err != nil {
				t.Fatal(err)
			}
		}
	}
	task := func(text, person string) ask.CaseInput {
		return ask.CaseInput{Kind: federation.EntryTask, Task: &federation.TaskBody{Text: text, Person: person}}
	}
	change := func(b federation.ChangedBody) ask.CaseInput {
		return ask.CaseInput{Kind: federation.EntryChanged, Change: &b}
	}
	hash := strings.Repeat("ab", 32)
	mine := raise(t, s.a, "Beacon of Ana", federation.Critical, federation.IOC{Type: federation.SHA256, Value: hash})
	other := raise(t, s.a, "Scan of Ben", federation.High)
	c, err := s.a.OpenCase(t.Context(), ask.NewCase{Title: "Intrusion at ws-017", Alerts: []string{mine.ID, other.ID}})
	if err != nil {
		t.Fatal(err)
	}
	narrow := browsertest.Size{Width: 960, Height: 800}

	t.Run("my work has only what is open and mine", func(t *testing.T) {
		p := s.browser.Open(t, s.Sites[0].API+"/person?next=/work", narrow)
		browsertest.Eval[bool](p, fill("main form", `{name: 'Ana'}`))
		p.Await("the page is empty", isLive+` && `+textOf("#my-tasks")+`.includes('None')`)
		for id, owner := range map[string]string{mine.ID: "Ana", other.ID: "Ben"} {
			input := ask.TimelineInput{Kind: federation.EntryOwner, Owner: &owner}
			if _, err := s.a.AppendTimeline(t.Context(), id, input); err != nil {
				t.Fatal(err)
			}
		}
		add(t, s.a, c, task("Block the address", "Ana"), task("Ask the user", "Ben"))
		p.Await("alert and task appear", textOf("#my-alerts")+`.includes('Beacon of Ana') && `+
			textOf("#my-tasks")+`.includes('Block the address') && `+textOf("#my-cases")+`.includes('None')`)
		add(t, s.a, c, change(federation.ChangedBody{Assignee: new("Ana")}))
		p.Await("the case appears", textOf("#my-cases")+`.includes('Intrusion')`)
		if text := p.Text(); strings.Contains(text, "Scan of Ben") || strings.Contains(text, "Ask the user") {
			t.Errorf("the page has the work of a colleague:\n%s", text)
		}
		fits(t, p)
		picture(t, p, "my-work")
		p.Do(chromedp.EmulateViewport(browsertest.Phone.Width, browsertest.Phone.Height))
		fits(t, p)
		picture(t, p, "my-work-phone")
		if _, err := s.a.Update(t.Context(), mine.ID, federation.AlertPatch{Status: federation.Resolved}); err != nil {
			t.Fatal(err)
		}
		p.Await("the closed alert disappears", textOf("#my-alerts")+`.includes('None')`)
	})

	t.Run("report is complete and has the strictest label", func(t *testing.T) {
		add(t, s.a, c,
			change(federation.ChangedBody{Summary: new("One host was infected."), Verdict: new(federation.CaseTruePositive)}),
			ask.CaseInput{Kind: federation.EntryOffered, Offer: &federation.OfferBody{
				To: "site-b", Assessment: "It has not spread", LastAction: "Isolated", NextStep: "Reinstall", Blockers: "None",
			}})
		if _, err := s.a.Update(t.Context(), other.ID, federation.AlertPatch{TLP: federation.TLPRed}); err != nil {
			t.Fatal(err)
		}
		path := "/cases/" + c.ID + "/report"
		p := s.browser.Open(t, s.Sites[0].API+path, browsertest.Phone)
		fits(t, p)
		p = s.browser.Open(t, s.Sites[0].API+"/cases/"+c.ID, narrow)
		p.Click(`.actions a[href="` + path + `"]`)
		p.Await("the report is open", `document.querySelector('#label') && document.readyState === 'complete'`)
		fits(t, p)
		picture(t, p, "case-report")
		p.Print()
		text := p.Text()
		for _, want := range []string{
			"One host was infected.", "True positive", "assigned to Ana", hash, "[TLP:RED] Scan of Ben", "Resolved",
			"Ask the user", "It has not spread", "Reinstall", c.OpenedAt.UTC().Format(time.DateTime),
		} {
			if !strings.Contains(text, want) {
				t.Errorf("the report lacks %q:\n%s", want, text)
			}
		}
		if label := browsertest.Eval[string](p, textOf("#label")); label != "TLP:RED" || strings.Contains(text, "Print or save") {
			t.Errorf("the printed report has the label %s and this text:\n%s", label, text)
		}
	})
}

func TestMyWorkOmitsNamesakeAndGainsAcceptedCase(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s, ctx := start(t), t.Context()
	alert := raise(t, s.a, "Beacon", federation.Critical)
	natstest.Eventually(t, "site-b has the alert", func() bool {
		page, err := s.b.Alerts(ctx, ask.AlertFilter{})
		return err == nil && page.Total > 0
	})
	apiclient.Person("Ana")(s.a)
	_, errOwner := s.a.AppendTimeline(ctx, alert.ID, ask.TimelineInput{Kind: federation.EntryOwner, Owner: new("Ana")})
	c, err := s.a.OpenCase(ctx, ask.NewCase{Title: "Intrusion"})
	for _, input := range []ask.CaseInput{
		{Kind: federation.EntryTask, Task: &federation.TaskBody{Text: "Block it", Person: "Ana"}},
		{Kind: federation.EntryChanged, Change: &federation.ChangedBody{Assignee: new("Ana")}},
		{Kind: federation.EntryOffered, Offer: &federation.OfferBody{To: "site-b", Assessment: "a", LastAction: "b", NextStep: "c", Blockers: "d"}},
	} {
		if err == nil {
			_, err = s.a.AppendToCase(ctx, c.ID, input)
		}
	}
	if err := errors.Join(errOwner, err); err != nil {
		t.Fatal(err)
	}
	p := s.browser.Open(t, s.Sites[1].API+"/person?next=/work", browsertest.Desk)
	browsertest.Eval[bool](p, fill("main form", `{name: 'Ana'}`))
	p.Await("only the offer appears", textOf("main")+`.includes('Intrusion') && `+textOf("#my-alerts")+`.includes('None') && `+
		textOf("#my-tasks")+`.includes('None') && `+textOf("#my-cases")+`.includes('None')`)
	p.Do(chromedp.Navigate(s.Sites[1].API + "/cases/" + c.ID))
	p.Click(`form:has([value=accepted]) button`)
	p.Await("the case is accepted", `!document.querySelector('[value=accepted]')`)
	p.Await("the assignment has its author", textOf("main")+`.includes('assigned the case') && !`+textOf("main")+`.includes('Anonymous')`)
	p.Do(chromedp.Navigate(s.Sites[1].API + "/work"))
	p.Await("the case is mine", textOf("#my-cases")+`.includes('Intrusion')`)
	p = s.browser.Open(t, s.Sites[0].API+"/person?next=/work", browsertest.Desk)
	browsertest.Eval[bool](p, fill("main form", `{name: 'ana'}`))
	p.Await("the namesake keeps her work", textOf("#my-alerts")+`.includes('Beacon') && `+textOf("#my-tasks")+`.includes('Block it')`)
}

func TestMyWorkShowsWhatAnotherSiteAssigns(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s, ctx := start(t), t.Context()
	apiclient.Person("Ana")(s.a)
	// Ben does not work at site-a, so his entries are like those of version 0.3.0.
	for reader, name := range map[string]string{"Ben": "Ben", "Ana": "ana@site-b"} {
		title := "For " + reader
		alert := raise(t, s.a, title, federation.Critical)
		_, errOwner := s.a.AppendTimeline(ctx, alert.ID, ask.TimelineInput{Kind: federation.EntryOwner, Owner: &name})
		c, err := s.a.OpenCase(ctx, ask.NewCase{Title: title})
		for _, input := range []ask.CaseInput{
			{Kind: federation.EntryTask, Task: &federation.TaskBody{Text: title, Person: name}},
			{Kind: federation.EntryChanged, Change: &federation.ChangedBody{Assignee: &name}},
			{Kind: federation.EntryOffered, Offer: &federation.OfferBody{To: "site-b", Assessment: "a", LastAction: "b", NextStep: "c", Blockers: "d"}},
		} {
			if err == nil {
				_, err = s.a.AppendToCase(ctx, c.ID, input)
			}
		}
		if err := errors.Join(errOwner, err); err != nil {
			t.Fatal(err)
		}
		p := s.browser.Open(t, s.Sites[1].API+"/person?next=/work", browsertest.Desk)
		browsertest.Eval[bool](p, fill("main form", `{name: '`+reader+`'}`))
		for _, part := range []string{"#my-alerts", "#my-cases", "#my-tasks"} {
			p.Await(part+" has the work of "+name, textOf(part)+`.includes('`+title+`')`)
		}
		if _, err := s.b.AppendToCase(ctx, c.ID, ask.CaseInput{Kind: federation.EntryAccepted}); err != nil {
			t.Fatal(err)
		}
		p.Do(chromedp.Navigate(s.Sites[1].API + "/work"))
		p.Await("the task stays after the hand-over", textOf("#my-tasks")+`.includes('`+title+`')`)
	}
}
