package federation

// Outcome is the result of processing a sensor record.
type Outcome string

// The outcomes.
const (
	Created    Outcome = "new"        // the record created an alert
	Occurred   Outcome = "occurrence" // the record belongs to an existing alert
	KnownAgain Outcome = "known"      // the record has arrived before, so nothing changed
	Skipped    Outcome = "skipped"    // the record needs no action and belongs to no open alert, or it is no alert
	Rejected   Outcome = "rejected"   // the record is invalid
)
