package backlog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/streamscan"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// maxExpired is the maximum number of alerts that one run deletes for their age.
const maxExpired = 200_000

// enforceAge deletes the alerts that are older than the limit. Those that a peer may lack count as dropped.
func (b backlog) enforceAge(ctx context.Context) error {
	at, err := b.clock.Read(ctx)
	if err != nil || b.limit.Age == 0 || !at.IsTrusted() {
		return err
	}
	alerts, err := b.bus.JetStream().Stream(ctx, subject.AlertStream(b.bus.Site().ID))
	if err != nil {
		return fmt.Errorf("opening the backlog: %w", err)
	}
	// An alert from a clock that was ahead has no known age. It expires together with the next alert that has one.
	cutoff, future := at.Cutoff(b.limit.Age), at.Now().Add(time.Minute)
	isYoung := func(t time.Time) bool { return !t.Before(cutoff) && t.Before(future) }
	if state := alerts.CachedInfo().State; state.Msgs == 0 || isYoung(state.FirstTime) {
		return nil
	}
	unacknowledged, err := firstUnacknowledged(ctx, alerts, alerts.CachedInfo().State.LastSeq+1)
	if err != nil {
		return err
	}
	var c cut
	dropped := map[federation.Severity]int{}
	config := jetstream.ConsumerConfig{Description: "finds expired alerts in the backlog", HeadersOnly: true}
	err = streamscan.Each(ctx, alerts, config, pageSize, func(msg jetstream.Msg, m *jetstream.MsgMetadata) (bool, error) {
		if m.Timestamp.Before(cutoff) {
			c = cut{before: m.Sequence.Stream + 1, messages: c.messages + 1}
			if unacknowledged > 0 && m.Sequence.Stream >= unacknowledged {
				dropped[severityOf(msg.Subject())]++
			}
		}
		return !isYoung(m.Timestamp) && c.messages < maxExpired, nil
	})
	ctx, cancel := untilCounted(ctx)
	defer cancel()
	if err == nil && c.messages > 0 {
		err = alerts.Purge(ctx, jetstream.WithPurgeSequence(c.before))
	}
	if err != nil {
		return fmt.Errorf("deleting expired alerts from the backlog: %w", err)
	}
	for _, s := range federation.Severities() {
		if n := dropped[s]; n > 0 {
			b.log.WarnContext(ctx, "undelivered alerts expired in the backlog", "severity", s, "alerts", n)
			err = errors.Join(err, b.countDrop(ctx, s, n))
		}
	}
	return err
}
