package problems_test

import (
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestProblemCountsWhatWasGivenUpForOneDay(t *testing.T) {
	at := time.Now()
	target := federation.NotificationTarget{Name: "chat", Dropped: 3, LastDroppedAt: &at}
	function := federation.FunctionStatus{State: federation.FunctionOK, Expired: 3, LastExpiredAt: &at}
	for name, of := range map[string]func(now time.Time) []problems.Problem{
		"target":   func(now time.Time) []problems.Problem { return problems.OfTarget(target, 0, now) },
		"function": func(now time.Time) []problems.Problem { return problems.OfFunction(function, now) },
	} {
		if got := of(at.Add(time.Hour)); len(got) != 1 || !strings.Contains(got[0].Detail, "given up after seven days: 3") {
			t.Errorf("%s: got %+v", name, got)
		}
		if got := of(at.Add(25 * time.Hour)); len(got) != 0 {
			t.Errorf("%s: a day later, got %+v", name, got)
		}
	}
}
