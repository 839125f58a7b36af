package output

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The copy of an SQLite database takes minutes, and reports no rows.
func TestBarIsShownBeforeItsFirstStep(t *testing.T) {
	for name, begin := range map[string]func(*Progress){
		"bytes": func(p *Progress) { p.Begin(10) },
		"items": func(p *Progress) { p.BeginCount(-1) },
		"rows":  func(p *Progress) { p.BeginRows() },
	} {
		synctest.Test(t, func(t *testing.T) {
			var terminal strings.Builder
			p := &Progress{w: &terminal, doing: "writing", on: true}
			begin(p)
			synctest.Wait()
			shown := terminal.String()
			p.End()
			<-time.After(time.Second) // the spinner ends at its next tick
			if !strings.Contains(shown, "writing") || strings.Contains(shown, "rows") {
				t.Errorf("a bar for %s first shows %q, want its text without a number of rows", name, shown)
			}
		})
	}
}

func TestWaitIsShownOnlyIfItTakesLongAndNoOtherBarIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shownAfter := func(wait time.Duration) bool {
			var terminal strings.Builder
			end := (&Progress{w: &terminal, doing: "waiting", on: true}).BeginWait()
			<-time.After(wait)
			end()
			<-time.After(time.Second) // the spinner ends at its next tick
			return strings.Contains(terminal.String(), "waiting")
		}
		if shownAfter(waitDelay/2) || !shownAfter(2*waitDelay) {
			t.Error("the spinner does not appear exactly for a long wait")
		}
		other := Progress{w: new(strings.Builder), doing: "reading", on: true}
		other.Begin(10)
		defer other.End()
		if shownAfter(2 * waitDelay) {
			t.Error("the spinner overwrites another bar")
		}
	})
}
