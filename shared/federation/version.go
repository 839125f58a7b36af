package federation

import "time"

const (
	// CountInterval is the shortest interval between two versions that differ only in the number of occurrences.
	CountInterval = time.Minute
	// MaxShareDelay is the longest delay before a version is shared. A later time shows that the clock was set back,
	// so such a version is due at once, unless it has the [RecoveryDelay].
	MaxShareDelay = 2 * CountInterval
)

// ScheduleShare schedules the next version for the given time, unless it is already scheduled for an earlier time.
func (a *Alert) ScheduleShare(at time.Time) {
	if a.ShareAt == nil || at.Before(*a.ShareAt) {
		a.ShareAt = &at
	}
}

// NextVersion returns the alert with a new version number if a new version is due.
func (a Alert) NextVersion(at time.Time) (next Alert, due bool) {
	if a.ShareAt == nil || a.ShareAt.After(at) {
		return a, false
	}
	a.Version = a.nextVersion(at)
	a.updateSharedSeverity()
	a.noteShared(at)
	return a, true
}

// noteShared stores the time of the current version and the number of records that it reports, and clears ShareAt.
func (a *Alert) noteShared(at time.Time) {
	a.ShareAt = nil
	a.Tracking.SharedOccurrences, a.Tracking.SharedAt = a.Occurrences, at
	if !a.Withheld() { // this version has its own content
		a.Tracking.Recovery = WithheldRecovery{}
	}
}
