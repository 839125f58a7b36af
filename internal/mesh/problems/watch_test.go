package problems

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestOnlyUninterruptedProblemsLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w Watch
		isPending := func(after time.Duration, p Problem) bool {
			all := []Problem{Identify("berlin", p)}
			w.Observe("berlin", all, <-time.After(after))
			return all[0].Pending
		}
		stopped, lost := OfStopped("search"), Problem{Site: "rome", Kind: Lost}
		if !isPending(0, stopped) || !isPending(RestartTime-1, stopped) || isPending(1, stopped) {
			t.Error("a stopped function must last after the time of a restart")
		}
		for range 20 { // each round meets another restart
			if lost.Since = time.Now(); !isPending(5*time.Second, lost) {
				t.Fatal("a restarting site is lost")
			}
		}
		if isPending(lostAfter, lost) {
			t.Error("a lost site stays pending")
		}
		if lost.Since = time.Now(); isPending(0, lost) {
			t.Error("another cause has made a lost site pending again")
		}
		if !isPending(0, stopped) {
			t.Error("an earlier stop counts")
		}
	})
}

func TestHiddenProblemHasNotEnded(t *testing.T) {
	silent := Problem{Site: "berlin", Kind: Source, Subject: "ids", Check: "sources"}
	atRome := Problem{Site: "rome", Kind: Source, Check: "peers"}
	for _, c := range []struct {
		other               Problem
		hidesOwn, hidesRome bool
	}{
		{Problem{Kind: Disk}, false, false},
		{Problem{Kind: Unchecked, Check: "disks"}, false, false},
		{Problem{Kind: Unchecked, Check: "sources"}, true, false},
		{OfStopped("sources"), true, false},
		{OfStopped("search"), false, false},
		{Problem{Kind: Database, Check: "database"}, true, true},
		{Problem{Kind: Unchecked, Check: List.Name}, true, true},
		{Problem{Site: "rome", Kind: Lost}, false, true},
		{Problem{Site: "oslo", Kind: Lost}, false, false},
		{Problem{Site: "oslo", Kind: Lost, Affected: 1}, false, true},
	} {
		all := []Problem{Identify("berlin", c.other)}
		if HasEnded("berlin", all, silent) == c.hidesOwn || HasEnded("berlin", all, atRome) == c.hidesRome {
			t.Errorf("wrong result with %+v", c)
		}
	}
}

func TestProblemThatBecomesUrgentHasNotEnded(t *testing.T) {
	early := Identify("berlin", Problem{Kind: Setup, Title: "Different settings"})
	lasting := Identify("berlin", Problem{Kind: Settings, Title: early.Title})
	if HasEnded("berlin", []Problem{lasting}, early) || !HasEnded("berlin", []Problem{early}, lasting) {
		t.Error("only the urgent problem must end while the other one is listed")
	}
}

func TestPeerNamesItsFunctionButCannotDeclareLostSite(t *testing.T) {
	kinds := KindsOf([]Problem{OfStopped("gateway"), {Kind: Unchecked, Pending: true}, {Kind: Lost}})
	got := OfPeers([]federation.Site{{ID: "rome", Name: "Rome", Problems: kinds}})
	if len(got) != 1 || got[0].Title != "Rome has a stopped function: gateway" {
		t.Errorf("got %+v", got)
	}
}
