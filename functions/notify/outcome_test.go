package notify

import (
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/store/notifydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestResultOfAttemptDecidesAboutMessageAndTarget(t *testing.T) {
	type (
		message = federation.NotificationMessage
		outcome = notifydb.NotificationOutcome
		want    struct {
			Outcome       outcome
			Sent, Dropped int
			Recovered     bool
			Wait          time.Duration
		}
	)
	now := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	invalid := &target.SendError{Rejected: true}
	done, ada := outcome{Done: true}, []string{"ada"}
	for name, c := range map[string]struct {
		m      message
		result error
		want   want
	}{
		"accepted":                       {message{Count: 2}, nil, want{Outcome: done, Sent: 2, Recovered: true}},
		"accepted while another is held": {message{Count: 2, OthersRejected: true}, nil, want{Outcome: done, Sent: 2}},
		"accepted after a rejection": {message{Count: 1, Rejections: 1, OthersRejected: true}, nil,
			want{Outcome: outcome{Done: true, Regroup: true}, Sent: 1, Recovered: true}},
		"unreachable": {message{Count: 2, NewestAt: now}, errors.New("down"), want{Wait: 4 * time.Second}},
		"busy": {message{Count: 2, NewestAt: now}, &target.SendError{RetryAfter: time.Hour},
			want{Wait: time.Hour}},
		"unreachable for a day": {message{Count: 2}, errors.New("down"),
			want{Outcome: done, Dropped: 2, Wait: 4 * time.Second}},
		"several are invalid": {message{Count: 2}, invalid, want{Outcome: outcome{Split: true}}},
		"invalid once": {message{Count: 1, NewestAt: now}, invalid,
			want{Outcome: outcome{HoldUntil: now.Add(time.Second)}}},
		"invalid three times": {message{Count: 1, NewestAt: now, Rejections: 2}, invalid,
			want{Outcome: outcome{HoldUntil: now.Add(4 * time.Second)}}},
		"invalid often": {message{Count: 1, NewestAt: now, Rejections: 99}, invalid,
			want{Outcome: outcome{HoldUntil: now.Add(maxHold)}}},
		"invalid for a day": {message{Count: 1}, invalid, want{Outcome: done, Dropped: 1}},
		"only the oldest has waited for a day": {message{Count: 2, At: now.Add(-giveUpAfter), NewestAt: now},
			errors.New("down"), want{Wait: 4 * time.Second}},
		"full mailbox": {message{Count: 2, NewestAt: now}, &target.RecipientError{AcceptedBy: ada},
			want{Outcome: outcome{HoldUntil: now.Add(time.Second), AcceptedBy: ada}}},
	} {
		s := federation.NotificationTarget{FailingSince: &now, Attempts: 2}
		o := conclude(&target.Target{Kind: target.JSON}, &s, c.m, c.result, now)
		if diff := cmp.Diff(c.want, want{o, s.Sent, s.Dropped, s.FailingSince == nil, s.NextAt.Sub(now)}); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
