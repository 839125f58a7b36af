package federation

import "time"

const (
	// movingAfter is the number of consecutive checks with progress after which a stalled delivery counts as moving.
	movingAfter = 2
	// minRepairInterval is the delay between the first repairs of a stalled delivery. It doubles after each repair
	// without effect, up to maxRepairInterval.
	minRepairInterval, maxRepairInterval = 2 * time.Minute, time.Hour
)

// Progress is the position of a durable consumer in the alert stream.
type Progress struct {
	Peer     SiteID `json:"peer"`
	Consumer string `json:"consumer"`
	AckFloor uint64 `json:"ack_floor"` // stream sequence up to which all messages are acknowledged
	// Deliveries counts the messages sent, including repetitions. A new consumer starts at 0.
	Deliveries uint64 `json:"deliveries"`
	Waiting    int    `json:"waiting"`   // alerts that were never sent
	UnderWay   int    `json:"under_way"` // alerts that were sent but not acknowledged
}

// Pending counts the alerts that are not acknowledged.
func (p Progress) Pending() int { return p.Waiting + p.UnderWay }

// movedSince reports whether the peer has acknowledged alerts since the previous check. Expired alerts also raise the
// floor and reduce the pending count. Therefore, while alerts wait to be sent, a change counts only if something was
// sent too.
func (p Progress) movedSince(previous Progress) bool {
	acknowledged := p.AckFloor != previous.AckFloor || p.Pending() < previous.Pending()
	return acknowledged && (p.Waiting == 0 || p.Deliveries != previous.Deliveries)
}

// DeliveryWatch is the state of one consumer between two checks.
type DeliveryWatch struct {
	Progress
	Moves int `json:"moves"` // consecutive checks with progress
	// MovedAt is the time of the last check that found progress, nothing to deliver or no connection.
	MovedAt time.Time `json:"moved_at"`
	// StalledAt is the time since which the delivery has been stalled, or nil.
	StalledAt  *time.Time `json:"stalled_at"`
	Repairs    int        `json:"repairs"` // number of repairs since StalledAt
	RepairedAt *time.Time `json:"repaired_at"`
}

// Next returns the watch after another check. A delivery is stalled if alerts are pending and the peer has acknowledged
// none of them within the time limit. Time without a connection does not count.
func (w DeliveryWatch) Next(p Progress, at time.Time, limit time.Duration, connected bool) DeliveryWatch {
	first := w.MovedAt.IsZero()
	moved := !first && p.movedSince(w.Progress)
	idle := p.Pending() == 0 || w.Pending() == 0 // new alerts have not waited yet
	w.Moves++
	if !moved {
		w.Moves = 0
	}
	if moved || idle || !connected || w.MovedAt.After(at) { // the last one if the clock was set back
		w.MovedAt = at
	}
	switch {
	case p.Pending() == 0, w.Moves >= movingAfter:
		w.StalledAt, w.Repairs = nil, 0
	case w.StalledAt == nil && at.Sub(w.MovedAt) >= limit:
		w.StalledAt = &at
	}
	w.Progress = p
	return w
}

// Same reports whether both watches lead to the same result at the next check. While nothing is pending, MovedAt does
// not matter.
func (w DeliveryWatch) Same(v DeliveryWatch) bool {
	if w.Pending() == 0 && v.Pending() == 0 && w.MovedAt.IsZero() == v.MovedAt.IsZero() {
		v.MovedAt = w.MovedAt
	}
	same := func(a, b *time.Time) bool { return a == b || a != nil && b != nil && a.Equal(*b) }
	return w.Progress == v.Progress && w.Moves == v.Moves && w.MovedAt.Equal(v.MovedAt) && w.Repairs == v.Repairs &&
		same(w.StalledAt, v.StalledAt) && same(w.RepairedAt, v.RepairedAt)
}

// Due reports whether a stalled delivery should be repaired now.
func (w DeliveryWatch) Due(at time.Time) bool {
	if w.StalledAt == nil || w.RepairedAt == nil {
		return w.StalledAt != nil
	}
	wait := minRepairInterval
	for range w.Repairs - 1 {
		wait = min(2*wait, maxRepairInterval)
	}
	return at.Sub(*w.RepairedAt).Abs() >= wait
}

// Repaired returns the watch after a repair at the given time. p is the progress of the repaired consumer.
func (w DeliveryWatch) Repaired(p Progress, at time.Time) DeliveryWatch {
	w.Progress, w.Moves, w.RepairedAt = p, 0, &at
	w.Repairs++
	return w
}
