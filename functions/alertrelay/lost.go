package alertrelay

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/streamscan"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// scanLostFor is the time after the end of a recovery in which a replica still reads the lost positions.
	scanLostFor = time.Hour
	// scanPage is the number of messages that it reads at once.
	scanPage = 100
)

// lostPositions is the progress of one replica with the stream positions that the database has lost.
type lostPositions struct {
	mu        sync.Mutex
	noticedAt time.Time // identifies the recovery
	next      uint64    // sequence; 0 before the first page
	isDone    bool
}

// recordLostPositions stores the positions of the alerts that were published in the period that the database has lost.
// The stream still has them, and a withdrawal would otherwise leave them for a peer that is away or joins later. After
// an error, the next call continues.
func (r relay) recordLostPositions(ctx context.Context) error {
	state, err := r.store.RecoveryState(ctx)
	last := state.Last
	isRecent := last.IsOpen() || r.now().Sub(last.FinishedAt) < scanLostFor
	if err != nil || !isRecent {
		return err
	}
	r.lost.mu.Lock()
	defer r.lost.mu.Unlock()
	if !r.lost.noticedAt.Equal(last.NoticedAt) {
		r.lost.noticedAt = last.NoticedAt
		r.lost.next = 0
		r.lost.isDone = false
	}
	if r.lost.isDone {
		return nil
	}
	if err := r.scanPositions(ctx, last.From); err != nil {
		return fmt.Errorf("reading the alerts that were published before the restore: %w", err)
	}
	r.lost.isDone = true
	return nil
}

// scanPositions reads up to the end of the stream, because the last position of a version counts.
func (r relay) scanPositions(ctx context.Context, from time.Time) error {
	alerts, err := r.bus.JetStream().Stream(ctx, subject.AlertStream(r.bus.Site().ID))
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	var config jetstream.ConsumerConfig
	switch {
	case r.lost.next > 0:
		config = jetstream.ConsumerConfig{DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: r.lost.next}
	case !from.IsZero():
		config = jetstream.ConsumerConfig{DeliverPolicy: jetstream.DeliverByStartTimePolicy, OptStartTime: &from}
	}
	var page []outboxdb.Confirmed
	var publishedAt time.Time
	save := func() error {
		if len(page) == 0 {
			return nil
		}
		if _, err := r.store.Published(ctx, publishedAt, page); err != nil {
			return err
		}
		r.lost.next = page[len(page)-1].Sequence + 1
		page = nil
		return nil
	}
	end := alerts.CachedInfo().State.LastSeq
	visit := func(msg jetstream.Msg, meta *jetstream.MsgMetadata) (more bool, err error) {
		m := r.identify(msg.Data())
		m.Peer = subject.AlertRecipient(msg.Subject())
		page = append(page, outboxdb.Confirmed{Queued: outboxdb.Queued{Outgoing: m}, Sequence: meta.Sequence.Stream})
		publishedAt = meta.Timestamp
		if len(page) == maxBatch {
			err = save()
		}
		return meta.Sequence.Stream < end, err
	}
	if err := streamscan.Each(ctx, alerts, config, scanPage, visit); err != nil {
		return err
	}
	return save()
}
