package console_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestReportAndNotificationsWorkInBrowser(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	raise(t, s.a, "Open beacon", federation.Critical)
	closed := raise(t, s.a, "Closed scan", federation.High)
	if _, err := s.a.Update(t.Context(), closed.ID, federation.AlertPatch{Status: federation.Resolved, Reason: "known scanner"}); err != nil {
		t.Fatal(err)
	}
	t.Run("report is complete, accessible and printable", s.reportIsPrintable)
	t.Run("export has the filters of the queue", s.exportHasFilters)
	t.Run("new alerts and offers are noticed", s.browserNotifies)
}

func (s *sites) reportIsPrintable(t *testing.T) {
	for _, size := range []browsertest.Size{browsertest.Desk, browsertest.Phone} {
		p := s.browser.Open(t, s.Sites[0].API+"/report", size)
		if size == browsertest.Desk && !browsertest.Eval[bool](p, `document.querySelector('#open a').getBoundingClientRect().bottom < 600`) {
			t.Error("the open work is not on the first screen")
		}
		text := expandedText(p)
		for _, want := range []string{"Shift report of Site A", "Open beacon", "Closed scan", "known scanner", "Median until closed"} {
			if !strings.Contains(text, want) {
				t.Errorf("the report does not contain %q:\n%s", want, text)
			}
		}
		for _, scheme := range browsertest.Schemes {
			p.Scheme(scheme)
			p.Accessible()
		}
		if wide := browsertest.Eval[bool](p, `document.documentElement.scrollWidth > innerWidth`); wide {
			t.Errorf("the report is wider than a window of %d pixels", size.Width)
		}
		p.Print()
		if hidden := browsertest.Eval[bool](p, `document.querySelector('.period').offsetHeight === 0 && document.querySelector('h1').offsetHeight > 0`); !hidden {
			t.Error("the printed report contains the form")
		}
		p.Close()
	}
}

func (s *sites) exportHasFilters(t *testing.T) {
	p := s.browser.Open(t, s.Sites[0].API+"/alerts?severity=critical&q=beacon", browsertest.Desk)
	got := browsertest.Eval[string](p, `fetch(document.querySelector('#export a[download]').href).then(r => r.text())`)
	if !strings.Contains(got, "Open beacon") || strings.Count(got, "\n") != 2 {
		t.Errorf("the file contains:\n%s", got)
	}
}

// recordNotifications collects the notifications in the list shown, because a headless browser shows none.
const recordNotifications = `window.shown = [];
	window.Notification = class {
		static permission = 'granted';
		constructor(title, o) { shown.push(title + ': ' + o.body); }
	};
	true`

func (s *sites) browserNotifies(t *testing.T) {
	p := s.browser.Open(t, s.Sites[0].API+"/alerts", browsertest.Desk)
	p.Await("the switch is off", `document.getElementById('notifications').ariaPressed === 'false'`)
	browsertest.Eval[bool](p, recordNotifications)
	p.Click("#notifications")
	p.Await("the switch is on", `document.getElementById('notifications').ariaPressed === 'true'`)
	listening := func() int { return browsertest.Eval[int](p, `navigator.locks.query().then(l => l.held.length)`) }
	natstest.Eventually(t, "a tab listens", func() bool { return listening() == 1 })
	n := 0
	natstest.Eventually(t, "the browser shows a new alert", func() bool { // the stream may not be open yet
		n++
		raise(t, s.a, fmt.Sprint("To be noticed ", n), federation.Critical)
		return browsertest.Eval[bool](p, `new Promise(r => setTimeout(() => r(shown.some(n => n.includes('To be noticed'))), 2500))`)
	})
	s.offerIsNoticed(t, p)
	p.Click("#notifications")
	natstest.Eventually(t, "no tab listens", func() bool { return listening() == 0 })
}

// expandedText opens all parts of a report, and returns its text.
func expandedText(p *browsertest.Page) string {
	browsertest.Eval[bool](p, `[...document.querySelectorAll('details.part')].every((part) => part.open = true)`)
	return p.Text()
}
