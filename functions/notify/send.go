package notify

import (
	"context"
	"errors"
	"slices"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/sharing/outbox"
	"github.com/auroramesh/auroramesh/internal/store/notifydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// storeTimeout limits the work in the database for one attempt.
	storeTimeout = time.Minute
	// stopTimeout limits that work for an attempt that was cancelled.
	stopTimeout = time.Second
	// leaseMargin is added to the timeout of an attempt. After both, another replica repeats the attempt.
	leaseMargin = 5 * time.Second
)

// queue stores notifications and wakes send. If own is set, its outbox gets the receipts.
func (n notify) queue(ctx context.Context, own federation.SiteID, all []federation.Notification) error {
	if len(all) > 0 {
		defer n.bus.WakeSoon("notify", "send")
	}
	return n.store.QueueNotifications(ctx, own, all)
}

// send starts an attempt for each target that has none running, except for an Alertmanager. It returns the errors of
// earlier attempts.
func (n notify) send(ctx context.Context) (isPending bool, _ error) {
	file, err := n.file.read()
	if err != nil {
		return false, nil //nolint:nilerr // watch logs it at a slower pace, and the health of the function shows it
	}
	queued := slices.DeleteFunc(file.Sorted(), func(t *target.Target) bool { return t.Kind == target.Alertmanager })
	for _, t := range queued {
		n.startSender(file, t)
	}
	for _, t := range queued {
		if !isPending && err == nil {
			isPending, err = n.store.HasPendingNotifications(ctx, t.Name)
		}
	}
	return isPending, errors.Join(err, n.senders.takeErrors())
}

// startSender starts an attempt for a target, unless one is running.
func (n notify) startSender(file *target.File, t *target.Target) {
	n.senders.start(t.Name, func(ctx context.Context) (bool, error) {
		isFull, err := n.sendTo(ctx, file, t)
		if err != nil || !isFull {
			return false, err
		}
		present, err := n.file.read()
		return present == file, err
	})
}

// sendTo sends one message if one is due. A failed attempt is no error: it is stored in the state of the target.
// isFull is set if the target has accepted a full message, so that the next one can follow at once.
func (n notify) sendTo(ctx context.Context, file *target.File, t *target.Target) (isFull bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, t.Timeout()+storeTimeout)
	defer cancel()
	if t.Kind == target.Alertmanager {
		return false, n.page(ctx, file, t)
	}
	id := uuid.NewV7()
	now := n.now()
	most, shown := t.Limits()
	next, state, err := n.store.NextNotifications(ctx, t.Name, "msg_"+id.String(), now, notifydb.NotificationLimits{
		Before: now.Add(-time.Duration(t.GroupFor)), Most: most, First: shown, Lease: t.Timeout() + leaseMargin,
		Urgent: 2 * federation.Critical.Rank(),
	})
	if err != nil || next.ID == "" {
		return false, err
	}
	message, err := file.NewMessage(n.bus.Site(), next)
	if err == nil {
		err = n.update(ctx, file, t, &message)
	}
	if err != nil {
		return false, errors.Join(err, n.endLease(ctx, t, next))
	}
	sent := t.Send(ctx, message, now)
	if ctx.Err() != nil {
		if failed := new(target.SendError); errors.As(sent, &failed) {
			return false, errors.Join(ctx.Err(), n.endLease(ctx, t, next))
		}
		// A recipient has the message, and would get it again if the result were not stored.
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
		defer cancel()
	}
	after := state
	now = n.now() // once: if the clock jumped between two readings, the pause would outlast its correction
	if err := n.store.FinishAttempt(ctx, t.Name, next.ID, now,
		func(s *federation.NotificationTarget) notifydb.NotificationOutcome {
			state = *s
			outcome := conclude(t, s, next, sent, now)
			after, outcome.Site = *s, n.bus.Site().ID
			return outcome
		}); err != nil {
		return false, err
	}
	outbox.Wake(ctx, n.bus, n.log) // for the receipt
	switch {
	case after.Dropped > state.Dropped:
		n.log.Error("notifications dropped", "target", t.Name, "notifications", next.Count, "error", sent)
	case after.FailingSince != nil && state.FailingSince == nil:
		n.log.Warn("failed to send notifications, retrying", "target", t.Name, "error", sent)
	case after.FailingSince == nil && state.FailingSince != nil:
		n.log.Info("notifications can be sent again", "target", t.Name, "attempts", state.Attempts+1)
	}
	return sent == nil && next.Count == most, nil
}

// endLease lets any replica send the message again at once. It also works if ctx has ended because the function stops.
func (n notify) endLease(ctx context.Context, t *target.Target, m federation.NotificationMessage) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	now := n.now()
	return n.store.FinishMessage(ctx, t.Name, m.ID, now, func(s *federation.NotificationTarget) (done bool) {
		s.NextAt = now
		return false
	})
}
