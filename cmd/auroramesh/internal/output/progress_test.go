package output

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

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
