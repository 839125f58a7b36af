package notify

import (
	"errors"
	"time"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/store/notifydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// After a failed attempt, the pause doubles from minRetry up to maxRetry.
	minRetry, maxRetry = time.Second, time.Minute
	// maxHold limits the time for which a rejected message is held back, which also doubles from minRetry.
	maxHold = 10 * time.Minute
	// giveUpAfter is the age of its newest notification at which a message is dropped. No answer drops it earlier:
	// a paused workflow or a full mailbox answers as if the message were invalid.
	giveUpAfter = 7 * 24 * time.Hour
	// maxPause limits the pause between two messages to a person; see [pauseAfter].
	maxPause = 2 * time.Minute
)

// conclude updates the state of a target after an attempt with the given result, and returns what happens to the
// message.
func conclude(t *target.Target, s *federation.NotificationTarget, m federation.NotificationMessage, result error,
	now time.Time) notifydb.NotificationOutcome {
	if result == nil {
		startPause(t, s, now)
		s.Sent += m.Count
		// If a rejected message is accepted later, the cause was probably not its content, but for example a wrong token.
		regroup := m.Rejections > 0 && len(m.AcceptedBy) == 0
		if regroup || !m.OthersRejected {
			s.FailingSince, s.Error = nil, ""
		}
		return notifydb.NotificationOutcome{Done: true, Regroup: regroup}
	}
	if s.FailingSince == nil {
		s.FailingSince = &now
	}
	s.Attempts++
	s.Error, s.NextAt = result.Error(), now
	until := now.Add(backoff.Delay(m.Rejections, minRetry, maxHold))
	hold := notifydb.NotificationOutcome{HoldUntil: until, AcceptedBy: m.AcceptedBy}

	var outcome notifydb.NotificationOutcome
	var partial *target.RecipientError
	failure := &target.SendError{}
	switch {
	case errors.As(result, &partial):
		if len(partial.AcceptedBy) > len(m.AcceptedBy) {
			startPause(t, s, now)
		}
		outcome = hold
		outcome.AcceptedBy = partial.AcceptedBy
	case errors.As(result, &failure) && failure.Rejected:
		s.NextAt = now.Add(failure.RetryAfter)
		if m.Count > 1 && len(m.First) != 1 { // one notification can stand for many
			return notifydb.NotificationOutcome{Split: true}
		}
		outcome = hold
	default:
		s.NextAt = now.Add(max(backoff.Delay(s.Attempts-1, minRetry, maxRetry), failure.RetryAfter))
	}
	if now.Sub(m.NewestAt) < giveUpAfter {
		return outcome
	}
	s.Dropped += m.Count
	s.LastDroppedAt, s.Attempts = &now, 0
	return notifydb.NotificationOutcome{Done: true}
}

// startPause updates the state of a target that has accepted a message.
func startPause(t *target.Target, s *federation.NotificationTarget, now time.Time) {
	s.Pause = pauseAfter(t, *s, now)
	s.LastSentAt, s.Attempts, s.NextAt = &now, 0, now.Add(s.Pause)
}

// pauseAfter returns the pause after a message to a person. If messages follow each other closely, it doubles from the
// time for which the target groups notifications up to [maxPause]. So a flood of alerts does not flood a chat, and the
// first alert after a quiet time arrives at once. Programs get messages without a pause.
func pauseAfter(t *target.Target, s federation.NotificationTarget, now time.Time) time.Duration {
	shortest := time.Duration(t.GroupFor)
	switch {
	case t.Kind == target.JSON:
		return 0
	case s.LastSentAt == nil || now.Sub(*s.LastSentAt) > 2*max(s.Pause, shortest):
		return shortest
	}
	return min(2*max(s.Pause, shortest), max(maxPause, shortest))
}
