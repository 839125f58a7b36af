package ledger_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestLastDayCountsEachAlertOnce(t *testing.T) {
	t.Parallel()
	server := startPrimary(t)
	s := newSite(t, server, time.Now)
	c := admit(t, natstest.Bus(t, server, own, "origin"), own, peer)
	day := func() string {
		t.Helper()
		d, err := function.Ask(t.Context(), s.bus, own, ask.OutboundDeliveries, ask.None{})
		if err != nil || len(d.Deliveries) != 1 || d.Deliveries[0].LastDay == nil {
			t.Fatalf("got %+v, %v", d, err)
		}
		l := d.Deliveries[0].LastDay
		text := fmt.Sprintf("shared %d, stored %d, rejected %d", *l.Shared, l.Stored, l.Rejected)
		for _, n := range l.NotShared {
			text += fmt.Sprintf(", not shared %d by %s", n.Alerts, n.Rule)
		}
		return text
	}
	await := func(want string) {
		t.Helper()
		got := ""
		defer func() {
			if t.Failed() {
				t.Logf("got %s", got)
			}
		}()
		natstest.Eventually(t, want, func() bool { got = day(); return got == want })
	}
	queued := func(id string) outboxdb.Outgoing {
		return outboxdb.Outgoing{MsgID: id, AlertID: id, Version: 1, Subject: subject.Alert(federation.High), Payload: []byte("{}")}
	}
	one := s.raise(t, "one", federation.High, time.Now(), queued("one"))
	two := s.raise(t, "two", federation.High, time.Now(), queued("two"))
	s.raise(t, "low", federation.Low, time.Now())
	await("shared 2, stored 0, rejected 0, not shared 1 by min_severity")

	for version := 1; version <= 3; version++ { // two changes
		publishVersion(t, s, one, version)
	}
	ack(t, natstest.Fetch(t, c, 3)...)
	await("shared 2, stored 1, rejected 0, not shared 1 by min_severity")
	if out := s.outbound(t); *out.Stored != 3 {
		t.Errorf("%d stored messages, want 3", *out.Stored)
	}
	publishVersion(t, s, two, 1)
	publishVersion(t, s, one, 4)
	await("shared 2, stored 1, rejected 0, not shared 1 by min_severity")
	ack(t, natstest.Fetch(t, c, 2)...)
	await("shared 2, stored 2, rejected 0, not shared 1 by min_severity")
}

func publishVersion(t *testing.T, s site, a federation.Alert, version int) {
	t.Helper()
	done, err := s.bus.JetStream().Publish(t.Context(), subject.Alert(a.Severity), []byte("{}"))
	if err != nil {
		t.Fatal(err)
	}
	s.confirm(t, outboxdb.Queued{Outgoing: outboxdb.Outgoing{AlertID: a.ID, Version: version}}, done.Sequence, time.Now())
}
