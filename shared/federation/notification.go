package federation

import (
	"encoding/json"
	"time"
)

// Notification is something that a target outside the mesh, such as a chat, is notified of.
type Notification struct {
	Target string
	// About identifies what the notification is about. A target gets only one notification about the same thing.
	About string
	Kind  NotificationKind
	Label string // the severity of an alert, the status of a link, or the step of a hand-over
	Rank  int    // notifications with the highest rank go first
	At    time.Time
	Body  json.RawMessage
	// Rule is the same for similar notifications. Within a rank, the rules take turns.
	Rule string
	// Thread is the same for the notifications about one alert, case, link or problem, which keep their order.
	Thread string
	// IsSummed is set if the target gets only the first notifications of a message, and the number of the others.
	IsSummed bool
}

// NotificationKind is the kind of a notification.
type NotificationKind string

// The kinds of notifications.
const (
	NotifyAlert      NotificationKind = "alert"         // an alert is new, or its severity has risen
	NotifyUnowned    NotificationKind = "unowned_alert" // an alert has had no owner for some time
	NotifySilence    NotificationKind = "silent_source" // a source of alerts has sent nothing for some time
	NotifyLink       NotificationKind = "link"          // the status of a link changed
	NotifySighting   NotificationKind = "sighting"      // alerts match an indicator
	NotifyOffer      NotificationKind = "offer"         // a case was offered, or the offer was answered or withdrawn
	NotifyAssignment NotificationKind = "assignment"    // an alert, a case or a task was assigned to a person
	NotifyProblem    NotificationKind = "problem"       // a problem of the site began or ended
)

// NotificationMessage is a message with all notifications that a target gets together.
type NotificationMessage struct {
	// ID is the same in each attempt to send the message.
	ID     string
	Count  int
	Groups []NotificationGroup
	// First contains the notifications that go first, in that order. The message may have more.
	First []Notification
	At    time.Time // time of the oldest notification
	// NewestAt is the time of the newest notification.
	NewestAt time.Time
	// Rejections counts how often the message was held back, and AcceptedBy lists the recipients that already have it.
	Rejections int
	AcceptedBy []string
	// OthersRejected is set if another message for the target was rejected and is still held back.
	OthersRejected bool
}

// NotificationGroup counts the notifications of a message with the same kind and label.
type NotificationGroup struct {
	Kind  NotificationKind `json:"kind"`
	Label string           `json:"label"`
	Count int              `json:"count"`
}

// NotificationTarget is the state of the deliveries to a target.
type NotificationTarget struct {
	Name string `json:"name"`
	// Pending is the number of notifications that have not been delivered yet.
	Pending int `json:"pending"`
	// OldestPendingAt is the time of the oldest of them.
	OldestPendingAt *time.Time `json:"oldest_pending_at,omitempty"`
	// Sent and Dropped count notifications. Those that no attempt could deliver are dropped.
	Sent       int        `json:"sent"`
	Dropped    int        `json:"dropped"`
	LastSentAt *time.Time `json:"last_sent_at,omitempty"`
	// FailingSince is when the first of the attempts failed that have not succeeded since, and Error the last failure.
	// Both stay set while the target rejects a notification or a recipient, even if it accepts others.
	FailingSince *time.Time `json:"failing_since,omitempty"`
	Error        string     `json:"error,omitempty"`
	// Attempts counts the failed attempts since then, and NextAt is the time of the next one.
	Attempts int       `json:"attempts,omitempty"`
	NextAt   time.Time `json:"next_at,omitzero"`
	// Pause is the pause after the last message.
	Pause time.Duration `json:"pause_ns,omitempty"`
	// LastDroppedAt is when notifications were dropped last.
	LastDroppedAt *time.Time `json:"last_dropped_at,omitempty"`
}
