package hubdial

import "time"

// NATS stays at a hub for as long as the connection works. If sites stayed at the standby, a later cut between the two
// hubs would split the mesh. So a site at the standby tests the primary once per heartbeat interval. To return, it
// closes its leafnode connection: NATS then dials the next address, which after the standby is the primary.

// failbackIntervals is the number of heartbeat intervals for which the primary must answer: one minute by default.
const failbackIntervals = 4

// Failback measures for how long the primary has answered a site at the standby. The zero value is ready to use.
type Failback struct{ since time.Time }

// Due records one test and reports whether the site should return now. canReturn is set if the site is at the standby
// and the primary has answered. After a true result, the wait begins again.
func (t *Failback) Due(canReturn bool, now time.Time, heartbeat time.Duration) bool {
	switch {
	case !canReturn:
		t.since = time.Time{}
	case t.since.IsZero() || now.Before(t.since):
		t.since = now
	case now.Sub(t.since).Round(heartbeat) >= failbackIntervals*heartbeat:
		t.since = time.Time{}
		return true
	}
	return false
}
