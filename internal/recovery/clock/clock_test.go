package clock

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const day = 24 * time.Hour

var start = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

type site struct{ Reading }

func running() site { return site{Reading{next(recoverydb.Clock{}, start, nil)}} }

// step moves the clock, and reads it with peers whose clocks have the given offsets.
func (s site) step(d time.Duration, offsets ...time.Duration) site {
	now := s.Now().Add(d)
	var links []federation.Link
	for _, o := range offsets {
		p := federation.Probe{At: now, State: federation.Answered, OffsetMicros: o.Microseconds()}
		links = append(links, federation.Link{Probe: p})
	}
	return site{Reading{next(s.state, now, links)}}
}

func (s site) runFor(d time.Duration, offsets ...time.Duration) site {
	for range d / time.Minute {
		s = s.step(time.Minute, offsets...)
	}
	return s
}

func TestJumpIsDoubtedUntilConfirmed(t *testing.T) {
	for _, d := range []time.Duration{2 * time.Hour, -2 * time.Hour, 400 * day, -400 * day} {
		after := running().step(d)
		for name, c := range map[string]struct {
			site
			want bool
		}{
			"at once":               {after, false},
			"most peers agree":      {after.step(time.Second, 0, time.Minute, -d), true},
			"half of the peers":     {after.step(time.Second, 0, -d), false},
			"alone for hours":       {after.runFor(23 * time.Hour), false},
			"alone for a day":       {after.runFor(25 * time.Hour), true},
			"contradicted for days": {after.runFor(3*day, -d), false},
			"undone":                {after.runFor(time.Hour).step(time.Minute - d), true},
			"undone after days":     {after.runFor(3 * day).step(-d), true},
			"second jump undone":    {after.step(9 * day).step(-9 * day), false},
		} {
			if deletes := c.Cutoff(time.Hour).Year() > 1970; c.IsTrusted() != c.want || deletes != c.want {
				t.Errorf("jump of %v, %s: trusted %t, deletes %t, want %t", d, name, c.IsTrusted(), deletes, c.want)
			}
		}
	}
}

func TestDataFromClockThatWasBehindGetsItsWholeTime(t *testing.T) {
	behind := running().step(-400 * day)
	written, corrected := behind.Now(), behind.runFor(time.Hour).step(400*day)
	if cutoff := corrected.runFor(6 * day).Cutoff(7 * day); written.Before(cutoff) {
		t.Errorf("after six days, the cutoff for a week is %v, and includes data of %v", cutoff, written)
	}
	later := corrected.runFor(8 * day)
	if got, want := later.Cutoff(7*day), later.Now().Add(-7*day); !got.Equal(want) {
		t.Errorf("after eight days, the cutoff is %v, want %v", got, want)
	}
}

func TestTimeFromClockThatWasBehindIsNotBeforeEarlierOne(t *testing.T) {
	behind := running().step(-time.Hour)
	corrected := behind.runFor(time.Minute).step(time.Hour).runFor(time.Minute)
	if written := behind.Now(); behind.IsBefore(written, start) || corrected.IsBefore(written, start) ||
		!corrected.IsBefore(written, corrected.Now()) || !corrected.IsBefore(start.Add(-day), start) {
		t.Errorf("the order is wrong with %+v", corrected.state)
	}
}
