package problemlist

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
)

func TestSlowChecksDelayOnlyRequestsWithoutRecentList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		runs := 0
		c := cache{check: func(context.Context) []problems.Problem {
			<-time.After(checkTimeout)
			runs++
			return []problems.Problem{{Subject: strconv.Itoa(runs)}}
		}}
		for _, step := range []struct {
			pause, takes time.Duration
			run          string
		}{
			{0, checkTimeout, "1"}, {minAge, 0, "1"}, {routineAge, maxWait, "1"}, {checkTimeout, 0, "2"}, {maxAge, checkTimeout, "3"},
		} {
			began := <-time.After(step.pause)
			list, err := c.list(t.Context(), problems.Query{})
			if err != nil || list.Items[0].Subject != step.run || time.Since(began) != step.takes {
				t.Errorf("%+v: got %v, %v after %s", step, list, err, time.Since(began))
			}
		}
	})
}

func TestStartingSiteHidesPendingProblemsExceptOlderPeer(t *testing.T) {
	l := &List{own: "berlin", startedAt: time.Now()}
	l.cache.check = func(context.Context) []problems.Problem {
		return []problems.Problem{
			{Site: "berlin", Kind: problems.Source, Pending: true},
			{Site: "berlin", Kind: problems.OlderPeer, Pending: true},
		}
	}
	got, err := l.Answer(t.Context(), problems.Query{})
	if err != nil || len(got.Items) != 1 || got.Items[0].Kind != problems.OlderPeer {
		t.Errorf("got %+v, %v, want only the older peer", got.Items, err)
	}
}
