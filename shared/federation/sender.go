package federation

// The values of [Tracking.Sender] that are no ID of a key.
const (
	TrustedSender = "*"     // it may change all alerts
	KeylessSender = "local" // it runs on the machine of the site, and has no key
)

// IsOwnSender reports whether the sender of the record has raised an alert, or may change all alerts.
func (r Record) IsOwnSender(a Alert) bool {
	sender, raisedBy := r.Tracking.Sender, a.Tracking.Sender
	// Up to version 0.6.0, a sensor without a key had all rights, and left no mark on its alerts.
	mayBeOwn := sender == KeylessSender && raisedBy == ""
	return sender == "" || sender == TrustedSender || sender == raisedBy || mayBeOwn
}
