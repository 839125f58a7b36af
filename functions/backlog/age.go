package backlog

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/streamscan"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// maxExpired is the maximum number of alerts that one run deletes for their age.
const maxExpired = 200_000

// enforceAge deletes the alerts that are older than the limit.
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
	var c cut
	config := jetstream.ConsumerConfig{Description: "finds expired alerts in the backlog", HeadersOnly: true}
	err = streamscan.Each(ctx, alerts, config, pageSize, func(_ jetstream.Msg, m *jetstream.MsgMetadata) (bool, error) {
		if m.Timestamp.Before(cutoff) {
			c = cut{before: m.Sequence.Stream + 1, messages: c.messages + 1}
		}
		return !isYoung(m.Timestamp) && c.messages < maxExpired, nil
	})
	if err == nil && c.messages > 0 {
		err = alerts.Purge(ctx, jetstream.WithPurgeSequence(c.before))
	}
	if err != nil {
		return fmt.Errorf("deleting expired alerts from the backlog: %w", err)
	}
	return nil
}
