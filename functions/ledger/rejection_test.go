package ledger_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// advisorySubject is the subject of the server's reports about the consumer of site-b.
const advisorySubject = "$JS.EVENT.ADVISORY.CONSUMER.MSG_TERMINATED.ALERTS_site-a."

func reject(t *testing.T, m jetstream.Msg, reason string) {
	t.Helper()
	if err := m.TermWithReason(reason); err != nil {
		t.Fatal(err)
	}
}

// rejections returns the recorded rejections of a message.
func (s site) rejections(t *testing.T, alertID string, sequence uint64) []deliverydb.PeerRejection {
	t.Helper()
	rs, err := s.store.PeerRejections(t.Context(), alertID, sequence)
	if err != nil {
		t.Fatal(err)
	}
	return rs
}

func TestRejectedAlertsAreRecordedAndNotCountedAsStored(t *testing.T) {
	t.Parallel()
	s := newSite(t, startPrimary(t), time.Now)
	c := admit(t, s.bus, own, peer)
	long := strings.Repeat("é", 10_000)
	for _, payload := range []string{
		`{"origin_alert_id":"one"}`, `{}`, `no JSON`, `{"origin_alert_id":"a\u0000"}`, `{"origin_alert_id":"` + long + `"}`,
	} {
		if _, err := s.bus.JetStream().Publish(t.Context(), subject.Alert(federation.High), []byte(payload)); err != nil {
			t.Fatal(err)
		}
	}
	publish(t, s.bus, federation.Critical)
	msgs := natstest.Fetch(t, c, 6)
	for i, m := range msgs[:5] {
		reject(t, m, []string{"it is bad", "", "with\x00NUL", "\xff", long}[i])
	}
	ack(t, msgs[5])
	eventually(t, "five rejections are recorded", s.outbound,
		"shared 6, acknowledged 6, rejected 5, stored 1, pending 0, redelivered 0")

	rs := s.rejections(t, "one", 1)
	if len(rs) != 1 {
		t.Fatalf("got the rejections %+v, want one", rs)
	}
	meta, err := msgs[0].Metadata()
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "rejection with an alert ID", rs[0], deliverydb.PeerRejection{
		Peer: peer, Sequence: 1, PublishedAt: meta.Timestamp.UTC().Truncate(time.Microsecond),
		Subject: subject.Alert(federation.High), AlertID: "one", Reason: "it is bad", At: rs[0].At,
	})
	for sequence, want := range map[uint64]string{2: "", 3: "withNUL", 4: "\ufffd", 5: strings.Repeat("é", 250)} {
		if rs := s.rejections(t, "", sequence); len(rs) != 1 || rs[0].Reason != want {
			t.Errorf("got the rejections %+v of message %d, want the reason %q", rs, sequence, want)
		}
	}

	if err := s.alerts(t).Purge(t.Context(), jetstream.WithPurgeSequence(5)); err != nil {
		t.Fatal(err)
	}
	equal(t, "after four are deleted from the stream", figures(s.outbound(t)),
		"shared 2, acknowledged 2, rejected 1, stored 1, pending 0, redelivered 0")
}

// The stream can delete an alert before its rejection is recorded.
func TestRejectionOfDeletedAlertIsRecordedWithoutAlertID(t *testing.T) {
	t.Parallel()
	s := newSite(t, startPrimary(t), time.Now)
	publish(t, s.bus, federation.High) // has sequence 1, but is newer than the advisory
	for _, sequence := range []int{1, 2, 2} {
		advisory := fmt.Appendf(nil, `{"consumer":"site-b","stream_seq":%d,"reason":"it is bad",`+
			`"timestamp":"2026-01-01T00:00:00Z"}`, sequence)
		if _, err := s.bus.JetStream().Publish(t.Context(), advisorySubject+"site-b", advisory); err != nil {
			t.Fatal(err)
		}
	}
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, sequence := range []uint64{1, 2} {
		var rs []deliverydb.PeerRejection
		natstest.Eventually(t, "the rejection is recorded", func() bool {
			rs = s.rejections(t, "", sequence)
			return len(rs) > 0
		})
		equal(t, "rejections", rs, []deliverydb.PeerRejection{{Peer: peer, Sequence: sequence, Reason: "it is bad", At: at}})
	}
}

func TestRejectionByUnknownConsumerBecomesDeadLetter(t *testing.T) {
	t.Parallel()
	s := newSite(t, startPrimary(t), time.Now)
	advisory := []byte(`{"consumer":"no.site","stream_seq":1}`)
	if _, err := s.bus.JetStream().Publish(t.Context(), advisorySubject+"x", advisory); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "it is a dead letter", func() bool {
		letter, err := s.bus.DeadLetter(t.Context(), 1)
		return err == nil && letter.Header.Get(function.HeaderReason) == `the consumer "no.site" belongs to no peer`
	})
}
