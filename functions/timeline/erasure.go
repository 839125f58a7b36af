package timeline

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/recovery/restriction"
	"github.com/auroramesh/auroramesh/internal/sharing/outbox"
	"github.com/auroramesh/auroramesh/internal/store/upkeep"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// eraseTimeout limits one run of applyErasures, which may have to read a full backlog.
	eraseTimeout = 15 * time.Minute
	// clockMargin covers the difference between the clocks of this function and of the NATS server.
	clockMargin = 5 * time.Minute
	// publishTimeout limits awaitPublished, so that a stopped function does not block the following erasures.
	publishTimeout = 5 * time.Second
	// publishInterval is the time between two checks of awaitPublished.
	publishInterval = 20 * time.Millisecond
)

func (t timeline) erase(ctx context.Context, n ask.NewErasure) (federation.Erasure, error) {
	n.ID, n.Reason = canonical(n.ID), strings.TrimSpace(n.Reason)
	erasure, err := t.store.Erase(ctx, t.bus.Site().ID, upkeep.NewErasure(n), t.now())
	if err != nil {
		return erasure, err
	}
	t.announce(ctx)
	if err := t.bus.Wake(ask.Erasures); err != nil { // its schedule does the work within a minute
		t.log.WarnContext(ctx, "failed to wake a function", "function", ask.Erasures, "error", err)
	}
	return erasure, nil
}

func (t timeline) erasure(ctx context.Context, of ask.ErasureID) (federation.Erasure, error) {
	return t.store.Erasure(ctx, t.bus.Site().ID, canonical(of.ID))
}

// applyErasures removes the content of each erasure that is due from the tables and the streams, and confirms it.
// It first orders the erasures of the copies in cases whose alerts must not leave any more.
func (t timeline) applyErasures(ctx context.Context) error {
	own := t.bus.Site().ID
	upto, err := t.store.TakeBackCopies(ctx, own, t.takenBack.Load(), t.now())
	if err != nil {
		return err
	}
	t.takenBack.Store(upto)
	if !t.hasRetried.Load() {
		if err := t.store.RetryRejectedErasures(ctx); err != nil {
			return err
		}
		t.hasRetried.Store(true)
	}
	for {
		at := t.now()
		due, ok, err := t.store.EraseDue(ctx, own, at)
		if err != nil || !ok {
			return err
		}
		isNew := due.CheckedAt.IsZero()
		if isNew {
			restriction.Wake(ctx, t.bus, t.log)
			t.log.InfoContext(ctx, "erasure received", "id", due.ID, "author", due.Site, "obeyed", due.Obeyed)
		}
		if b, _ := due.Erasure(); due.Obeyed && b.Target != federation.EraseEntry { // streams contain no entries
			if err := t.eraseInStreams(ctx, due); err != nil {
				return fmt.Errorf("applying the erasure %s: %w", due.ID, err)
			}
		}
		if isNew && due.Obeyed {
			if err := t.awaitPublished(ctx, due.ID, at); err != nil {
				return err
			}
		}
		if err := t.store.FinishErasure(ctx, own, due, at); err != nil {
			return err
		}
		t.announce(ctx)
	}
}

// awaitPublished waits up to publishTimeout until erased content cannot return to the streams:
//
//   - alertrelay has published the outbox up to the given time, which includes the event about the erasure. It has then
//     finished the batch that it had read before, and deleted the erased content of this batch.
//   - sharing has copied the erasure to JetStream. Otherwise a restored site would start with the content, and publish
//     it in new events.
func (t timeline) awaitPublished(ctx context.Context, id string, erasedAt time.Time) error {
	outbox.Wake(ctx, t.bus, t.log)
	for begun := time.Now(); time.Since(begun) < publishTimeout; {
		_, oldest, err := t.store.OutboxDepth(ctx)
		if err != nil {
			return err
		}
		uncopied, err := t.store.Uncopied(ctx, 1)
		if err != nil || len(uncopied) == 0 && (oldest == nil || oldest.After(erasedAt)) {
			return err
		}
		if err := backoff.Sleep(ctx, publishInterval); err != nil {
			return err
		}
	}
	t.log.WarnContext(ctx, "alertrelay or sharing is behind, confirming the erasure anyway", "id", id)
	return nil
}

// eraseInStreams deletes the messages with erased content that were stored since the last search.
func (t timeline) eraseInStreams(ctx context.Context, due upkeep.DueErasure) (err error) {
	own, since := t.bus.Site().ID, due.CheckedAt
	if since.After(t.now()) { // the clock was set back
		since = time.Time{}
	} else if !since.IsZero() {
		since = since.Add(-clockMargin)
	}
	isErased := func(message []byte) bool { return upkeep.IsErasedIn(message, due.Entry) }
	for _, name := range []string{subject.AlertStream(own), subject.EventStream(own), subject.DeadLetterStream(own)} {
		err = errors.Join(err, stream.Erase(ctx, t.bus.JetStream(), name, since, isErased))
	}
	if origin, _, _ := due.Alert(); origin == own {
		hasReason := func(message []byte) bool { return upkeep.HasErasedReason(message, due.Entry) }
		err = errors.Join(err, stream.Erase(ctx, t.bus.JetStream(), subject.RestrictionStream(own), since, hasReason))
	}
	return err
}
