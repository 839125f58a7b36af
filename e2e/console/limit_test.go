package console_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// pasteInto replaces the text of a field in a way that obeys the limits of the browser.
func pasteInto(p *browsertest.Page, selector, text string) {
	browsertest.Eval[bool](p, fmt.Sprintf(`(f => { f.focus(); f.select(); return document.execCommand('insertText', false, %q) })(document.querySelector(%q))`, text, selector))
}

func TestTooLongTextIsRejectedAndKept(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	c, err := s.a.OpenCase(t.Context(), ask.NewCase{Title: "Intrusion"})
	if err != nil {
		t.Fatal(err)
	}
	p := s.browser.Open(t, s.Sites[0].API+"/cases/"+c.ID, laptop)
	p.Await("the page is live", isLive)
	pasteInto(p, "#note", strings.Repeat("long note.", 1921))
	p.Click(".noting button")
	if _, err := s.a.AppendToCase(t.Context(), c.ID, ask.CaseInput{Kind: federation.EntryNote, Text: "Meanwhile"}); err != nil {
		t.Fatal(err)
	}
	const isKept = ` && document.querySelector('#note').value.length === 19210`
	p.Await("the error survives an update", hasText(".entries", "Meanwhile")+" && "+
		hasText("#too-long", "New note: the text has 19,210 characters. Use at most 10,000.")+isKept)
	checkLook(t, p, "too-long")

	p.Expect("status of 4")
	browsertest.Eval[bool](p, `(f => { delete f.dataset.max; f.form.requestSubmit(); return true })(document.querySelector('#note'))`)
	p.Await("the site rejects it too", hasText("#main", "1 to 10000 characters, this has 19210")+isKept)

	// Unlike the script, the browser itself sends each line end as two characters.
	pasteInto(p, "#note", strings.Repeat("𝄞\n", 10)+strings.Repeat("é", federation.MaxNote-23)+"END")
	p.Await("a text at the limit has no error", `!document.querySelector('#too-long')`)
	browsertest.Eval[bool](p, `document.querySelector('#note').form.submit() ?? true`)
	p.Await("the whole note is stored", hasText(".entries", "éEND"))

	if !browsertest.Eval[bool](p, `fetch(location.pathname, { method: 'POST', body: new URLSearchParams({ text: 'x'.repeat(800_000) }) })
		.then(r => r.text()).then(page => page.includes('shorten its longest text'))`) {
		t.Error("a form above the limit of a request does not say so")
	}

	p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts"))
	p.Await("the queue is live", isLive)
	showFilters(p)
	p.Click("#views summary")
	pasteInto(p, "#views input", strings.Repeat("v", 41))
	p.Keys("\r")
	p.Await("the view is not saved", hasText("#views #too-long", "41 characters")+` && !document.querySelector('#views .view')`)
}
