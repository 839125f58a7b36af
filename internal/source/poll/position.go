package poll

import (
	"slices"
	"time"
)

// maxSilence is how long the position waits at the last record of a quiet product. With the longest overlap, this must
// be less than the 30 days for which a site recognises a record.
const maxSilence = 7 * 24 * time.Hour

// Position says where the polls of a source continue.
type Position struct {
	// Covered is the time of change up to which the records are stored. A poll begins one overlap before it.
	Covered time.Time `json:"covered,omitzero"`
	// Resume is the time of change at which an interrupted poll continues. It is zero after a complete poll.
	Resume time.Time `json:"resume,omitzero"`
	// IsFirst is set until the first poll ends. Its records are history, and no sign of an outage.
	IsFirst bool  `json:"is_first,omitempty"`
	Gap     Gap   `json:"gap,omitzero"`
	Sweep   Sweep `json:"sweep,omitzero"`
}

// Once per sweepEvery, a poll begins sweepPeriod earlier. It finds the records that have appeared up to a day late.
const (
	sweepEvery  = 24 * time.Hour
	sweepPeriod = 2 * sweepEvery
)

// Sweep says when a poll looks back further than the overlap.
type Sweep struct {
	// At is when the last sweep or the first poll began, by the clock of the site.
	At time.Time `json:"at"`
	// Floor is where the first poll began. The source does not want older records.
	Floor time.Time `json:"floor"`
}

// start returns the time of change at which a poll begins, and the sweep after it.
func (p Position) start(overlap time.Duration, now time.Time) (time.Time, Sweep) {
	start := p.Covered.Add(-overlap).Truncate(time.Second)
	switch {
	case p.Sweep.At.IsZero():
		return start, Sweep{At: now, Floor: start}
	case now.Sub(p.Sweep.At).Abs() < sweepEvery:
		return start, p.Sweep
	}
	earlier := later(p.Covered.Add(-sweepPeriod).Truncate(time.Second), p.Sweep.Floor)
	return slices.MinFunc([]time.Time{start, earlier}, time.Time.Compare), Sweep{At: now, Floor: p.Sweep.Floor}
}

// Gap is a leap in the times of the records, as after an outage. A product can publish new records before its backlog,
// so the position stays before the gap until no record has appeared in it for one overlap.
type Gap struct {
	End     time.Time `json:"end"`
	Records int       `json:"records"` // the most records before End that a poll has found
	// QuietSince is when this number last grew, by the clock of the site. A failed poll clears it.
	QuietSince time.Time `json:"quiet_since,omitzero"`
}

// progress is what a poll has found.
type progress struct {
	started   time.Time // by the clock of the site
	isResumed bool
	reached   time.Time // the newest time of change
	inGap     int       // number of records before the end of the gap
	// mayHaveMissed is set if records with one time filled a page. If one of them changes, the later pages move.
	mayHaveMissed bool
}

// failed returns the position after a poll that has failed.
func (p Position) failed() Position {
	p.IsFirst, p.Gap.QuietSince = false, time.Time{}
	return p
}

// completed returns the position after a poll that has read its last page.
func (p Position) completed(found progress, overlap time.Duration) Position {
	gap := p.Gap
	switch {
	case !found.reached.After(p.Covered):
		return Position{Covered: p.Covered}
	case p.IsFirst && !found.isResumed && !found.mayHaveMissed, found.reached.Sub(p.Covered) <= overlap/2:
		return Position{Covered: found.reached}
	case gap.QuietSince.IsZero():
		gap = Gap{End: found.reached, QuietSince: found.started}
	case found.inGap > gap.Records:
		gap.Records, gap.QuietSince = found.inGap, found.started
	case !found.isResumed && found.started.Sub(gap.QuietSince).Abs() >= overlap:
		return Position{Covered: found.reached}
	}
	return Position{Covered: p.Covered, Gap: gap}
}
