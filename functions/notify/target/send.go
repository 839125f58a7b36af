package target

import (
	"context"
	"time"
)

// SendError is the error of a failed attempt to send a message.
type SendError struct {
	Reason string
	// Rejected is set if the content of the message can be the cause, so that the receiver may accept other messages.
	Rejected bool
	// RetryAfter is the delay that the receiver requested, or 0.
	RetryAfter time.Duration
}

// Error implements error.
func (e *SendError) Error() string { return e.Reason }

// RecipientError is the error of an e-mail that only some of its recipients have got.
type RecipientError struct {
	Reason string
	// AcceptedBy lists the recipients that have the message, from this attempt or an earlier one.
	AcceptedBy []string
}

// Error implements error.
func (e *RecipientError) Error() string { return e.Reason }

// Timeout returns the time limit of one attempt. It is long for e-mail, because servers scan a message before they
// confirm it, and deliver it even if the sender has stopped waiting.
func (t *Target) Timeout() time.Duration {
	if t.Kind == Mail {
		return 2 * time.Minute
	}
	return webhookTimeout
}

// webhookTimeout limits an attempt for all kinds except mail. Tests change it.
var webhookTimeout = 10 * time.Second

// Send sends a message, which an Alertmanager gets as a test. The error never contains the URL or another secret.
func (t *Target) Send(ctx context.Context, m Message, now time.Time) error {
	if t.Kind == Alertmanager {
		return t.SendPages(ctx, m.Site, []Page{testPage(m)}, now)
	}
	ctx, cancel := context.WithTimeout(ctx, t.Timeout())
	defer cancel()
	if t.Kind == Mail {
		return t.sendMail(ctx, m, now)
	}
	return t.post(ctx, m, now)
}
