package e2e_test

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// NATS does not check reply subjects, so a peer can name an internal subject of the site that answers.
func TestRedirectedAnswersChangeNothing(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	const victim, peer = federation.SiteID("site-a"), federation.SiteID("site-b")
	m := start(t, meshtest.Options{})
	m.arrives(t, 1, m.raise(t, 0, alert("before", federation.High)).Title)
	if _, err := m.api[0].SetAgents(t.Context(), federation.Agents{Total: 7, Online: 7}); err != nil {
		t.Fatal(err)
	}
	own, hostile := m.reader(t, 0), m.reader(t, 1)
	agents, schedule := subject.Function(victim, ask.SetAgents.Function, ask.SetAgents.Name), subject.Schedule(victim, ask.Heartbeat, "beat")
	unanswered := subject.Function(victim, "test", "echo")
	answers, err := own.Conn().SubscribeSync(unanswered)
	if err != nil {
		t.Fatal(err)
	}
	if err := own.Conn().Flush(); err != nil {
		t.Fatal(err)
	}
	redirect := func(request, reply string) {
		if err := hostile.Conn().PublishMsg(&nats.Msg{Subject: request, Reply: reply}); err != nil {
			t.Fatal(err)
		}
	}
	for _, request := range []string{subject.Echo(victim), subject.Reconcile(victim, peer, "digest")} {
		redirect(request, unanswered)
	}
	for _, request := range []string{"$SRV.PING.heartbeat", subject.AlertConsumerInfo(victim, peer)} {
		for _, reply := range []string{
			agents, schedule, subject.Event(victim, federation.AlertStored), subject.Nudge(victim, ask.AlertRelay),
			"$JS.API.STREAM.DELETE." + subject.EventStream(victim), "$JS.API.STREAM.PURGE." + subject.AlertStream(victim),
		} {
			redirect(request, reply)
		}
	}
	// The server does store the answers in the stream of the schedules, until the function notices it.
	for _, isSchedule := range []bool{false, true} {
		natstest.Eventually(t, "the schedule is replaced, and then restored", func() bool {
			ticks, err := own.JetStream().Stream(t.Context(), subject.TickStream(victim))
			if err != nil {
				t.Fatal(err)
			}
			last, err := ticks.GetLastMsgForSubject(t.Context(), schedule)
			return err == nil && (last.Header.Get("Nats-Schedule") != "") == isSchedule
		})
	}
	if _, err := askWithinLimit(t, hostile, victim, ask.Echo, ask.None{}); err != nil {
		t.Errorf("an echo with a proper reply subject: %v", err)
	}
	if n, _, err := answers.Pending(); err != nil || n > 0 {
		t.Errorf("endpoints for peers have published %d answers on an internal subject: %v", n, err)
	}
	for _, s := range m.topology(t, 0).Sites {
		if s.Local && s.AgentsTotal != 7 {
			t.Errorf("an answer has set the agents to %d", s.AgentsTotal)
		}
	}
	if m.shared(t, 0) != 1 {
		t.Error("an answer has purged the alerts")
	}
	m.published(t, 0, m.raise(t, 0, alert("after", federation.High)))
	m.arrives(t, 1, "after")
}
