package notify

import (
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestReportedProblemWakesSender(t *testing.T) {
	t.Parallel()
	bus := natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", "notify")
	silent := []problems.Problem{{Site: "site-a", Kind: problems.Source, Subject: "edr", Title: "The source edr is silent"}}
	n := notify{
		store: tablesOf(storetest.Open(t)), bus: bus, now: time.Now,
		problems: &problemWatch{before: silent, now: silent},
	}
	ticks, err := bus.Conn().SubscribeSync(subject.Tick("site-a", "notify", "send"))
	if err != nil {
		t.Fatal(err)
	}
	if err := n.reportProblems(t.Context(), &target.File{}, &target.Target{Name: "tickets", Kind: target.JSON, Problems: true}); err != nil {
		t.Fatal(err)
	}
	if _, err := ticks.NextMsg(30 * time.Second); err != nil { // no schedule runs, so only a wake-up ticks
		t.Errorf("waiting for a tick: %v", err)
	}
}

func TestEachTargetGetsEachLastingProblemOnce(t *testing.T) {
	all := []problems.Problem{
		{Title: "lost", Site: "rome", Kind: problems.Lost},
		{Title: "restarting", Site: "oslo", Kind: problems.Lost, Pending: true},
		{Title: "known", Site: "bern", Kind: problems.Lost, Known: &federation.KnownProblem{}},
		{Title: "lossy", Site: "riga", Kind: problems.Link},
		{Title: "mute", Site: "paris", Kind: problems.Function, Subject: "notify"},
		{Title: "unreported", Site: "riga", Kind: problems.CannotNotify},
		{Title: "reported by the peer", Site: "paris", Kind: problems.Function, Subject: "search"},
		{Title: "silent", Site: "berlin", Kind: problems.Source, Subject: "falcon", Check: "targets"},
	}
	w := problemWatch{before: all, now: all, reads: 2}
	for want, to := range map[string]*target.Target{
		"lost mute unreported silent": {Kind: target.Alertmanager, Problems: true},
		"lost silent":                 {Kind: target.JSON, Problems: true},
		"silent":                      {Kind: target.JSON, Problems: true, Links: []string{"down"}},
		"lost":                        {Kind: target.JSON, Problems: true, SilentSources: map[string]target.Age{"falcon": 1}},
		"":                            {Kind: target.Alertmanager},
	} {
		var got []string
		for _, p := range w.lasting("berlin", to) {
			got = append(got, p.Title)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
