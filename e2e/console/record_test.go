package console_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const shownFields = `[...document.querySelectorAll('.record tbody tr:not([hidden]) th')].map(c => c.textContent).join()`

// fits checks that a page is accessible in both schemes and not wider than its window.
func fits(t *testing.T, p *browsertest.Page) {
	t.Helper()
	for _, scheme := range browsertest.Schemes {
		p.Scheme(scheme)
		p.Accessible()
	}
	if browsertest.Eval[bool](p, `document.documentElement.scrollWidth > innerWidth`) {
		t.Errorf("%s is wider than its window", browsertest.Eval[string](p, `location.pathname + ' at ' + innerWidth`))
	}
}

func TestAlertCanBeReadInBrowser(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	a, _, _, err := s.a.Raise(t.Context(), federation.NewAlert{
		Title: "Beacon", Severity: federation.High, Source: "suricata", AffectedAssets: []string{"ws-17"},
		RawLog: `{"host":"ws-17","http":{"url":"/<b>gate</b>.php","status":200},"flow_id":9007199254740993}`,
	})
	if err != nil {
		t.Fatal(err)
	}
	address := s.Sites[0].API + "/alerts/" + a.ID
	// update adds a note and waits until the page shows it.
	update := func(t *testing.T, p *browsertest.Page, note string) {
		t.Helper()
		input := ask.TimelineInput{Kind: federation.EntryNote, Text: note}
		if _, err := s.a.AppendTimeline(t.Context(), a.ID, input); err != nil {
			t.Fatal(err)
		}
		p.Await("the page shows the note", `document.body.innerText.includes('`+note+`')`)
	}

	t.Run("raw log is a table with filter and search", func(t *testing.T) {
		p := s.browser.Open(t, address, browsertest.Phone)
		p.Await("all fields are shown", isLive+` && `+shownFields+` === 'host,http.url,http.status,flow_id'`)
		if text := p.Text(); !strings.Contains(text, "/<b>gate</b>.php") || !strings.Contains(text, "9007199254740993") {
			t.Errorf("a value was changed:\n%s", text)
		}
		p.Await("only the asset can be searched", `document.querySelectorAll('.record tbody a').length === 1`)
		fits(t, p)
		p.Click(".record input")
		p.Keys("WS-1")
		update(t, p, "while filtering")
		p.Await("the filter stays", shownFields+` === 'host' && document.activeElement.value === 'WS-1'`)
		browsertest.Eval[bool](p, `!!(navigator.clipboard.writeText = async (text) => { window.copied = text; })`)
		p.Click(".record tbody button")
		p.Await("the value is copied", `window.copied === 'ws-17'`)
		p.Click(".record tbody a")
		p.Await("the queue finds the value", `location.pathname === '/alerts' && `+titles+` === 'Beacon'`)
	})

	t.Run("times follow the chosen zone", func(t *testing.T) {
		p := s.browser.Open(t, address, laptop)
		p.Zone("Asia/Kolkata")
		// allIn returns the condition that each time has the minute of its zone, with or without a day.
		allIn := func(name string, offset time.Duration) string {
			return fmt.Sprintf(`[...document.querySelectorAll('[data-zone]')].every(e => e.textContent === %q) &&
				(all => all.length > 0 && all.every(e => e.textContent.includes(
					new Date(Date.parse(e.dateTime) + %d).toISOString().slice(11, 16))))([...document.querySelectorAll('time')])`,
				name, offset.Milliseconds())
		}
		local := allIn("UTC+5:30", 330*time.Minute)
		p.Await("times are in UTC at first", isLive+` && `+allIn("UTC", 0))
		p.Click("#zone")
		p.Await("times are local", local)
		update(t, p, "in local time")
		p.Await("an update keeps local times", local)
		p.Do(chromedp.Navigate(s.Sites[0].API + "/alerts"))
		p.Await("queue and panel have local times", panelTitle+` === 'Beacon' && `+local)
		p.Click("#zone")
		p.Await("times are in UTC again", allIn("UTC", 0))
	})

	t.Run("newest record has its own table", func(t *testing.T) {
		p := s.browser.Open(t, address, browsertest.Phone)
		p.Await("the page is live", isLive)
		if _, _, _, err := s.a.Raise(t.Context(), federation.NewAlert{
			Title: "Beacon", Severity: federation.High, Source: "suricata", AffectedAssets: []string{"ws-17"},
			RawLog: `{"later":true}`,
		}); err != nil {
			t.Fatal(err)
		}
		update(t, p, "after the second record")
		p.Await("both records are shown", shownFields+` === 'host,http.url,http.status,flow_id,later'`)
		browsertest.Eval[bool](p, `document.querySelector('[data-key=newest-record]').open = true`)
		fits(t, p)
		picture(t, p, "records")
	})
}
