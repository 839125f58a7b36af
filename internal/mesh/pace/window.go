package pace

import "time"

const (
	// minWindow takes a quarter of a second on a line of 256 kbit/s, which the requests of several peers share.
	minWindow = 8 << 10
	// maxTransfer is the time for which an answer may occupy a line or wait for it. Echoes and pings wait behind it.
	maxTransfer = time.Second
)

// Window adapts the bytes that a site requests at once to the line.
type Window struct {
	Bytes, Max int
	trip       time.Duration // the shortest wait for an answer
}

// Answered records how long a request has waited for the beginning of its answer.
func (w *Window) Answered(after time.Duration) {
	if w.trip == 0 || after < w.trip {
		w.trip = after
	}
}

// Adapt sets Bytes after a whole answer has taken the given time.
func (w *Window) Adapt(took time.Duration) {
	switch transfer := took - min(w.trip, maxTransfer/2); {
	case transfer < maxTransfer/2:
		w.Bytes = min(2*w.Bytes, w.Max)
	case transfer > maxTransfer:
		w.Bytes = max(w.Bytes/2, minWindow)
	}
}
