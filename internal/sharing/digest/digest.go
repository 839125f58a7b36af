// Package digest compares the alerts of two sites for a reconciliation: first by a digest per hour, and then by pages
// of the hours that differ. See docs/adr/0005-receivers-compare.md.
package digest

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// HourOf returns the hour since 1970 that contains t.
func HourOf(t time.Time) int64 { return t.Truncate(time.Hour).Unix() / 3600 }

// HourSpan returns the part of an hour that lies in the given period.
func HourSpan(hour int64, from, until time.Time) federation.Span {
	begin := time.Unix(hour*3600, 0).UTC()
	end := begin.Add(time.Hour)
	if begin.Before(from) {
		begin = from
	}
	if end.After(until) {
		end = until
	}
	return federation.Span{After: federation.Mark{At: begin}, Until: end}
}

// Add adds an alert to the digest of its hour, unless it is withheld.
func Add(d federation.Digests, h federation.Held) {
	if h.Withheld {
		return
	}
	hour := HourOf(h.RaisedAt)
	sum := sha256.Sum256([]byte(h.ID + "/" + strconv.Itoa(h.Version)))
	was := d[hour]
	d[hour] = federation.Digest{Count: was.Count + 1, XOR: was.XOR ^ binary.BigEndian.Uint64(sum[:8])}
}

// Differ returns the hours whose digests differ, oldest first.
func Differ(d, other federation.Digests) []int64 {
	differ := map[int64]bool{}
	for hour, digest := range d {
		if other[hour] != digest {
			differ[hour] = true
		}
	}
	for hour := range other {
		if _, both := d[hour]; !both {
			differ[hour] = true
		}
	}
	return slices.Sorted(maps.Keys(differ))
}

// Difference is the result of comparing a page of expected alerts with a page of the alerts that a site has. It ends at
// the position up to which both pages are complete.
type Difference struct {
	// Missing lists the expected alerts that the site does not have, or has only in an older version.
	Missing []federation.Held
	// Extra counts the alerts that the site has although they are not expected.
	Extra int
	// Ahead lists the extra alerts, and the alerts that the site has in a newer version than expected. It omits
	// rejected alerts.
	Ahead []federation.Held
	Upto  *federation.Mark // end of the comparison; nil: the end of the span
}

// Compare compares the alerts that a site should have with those that it has. If the site has an alert more than once,
// only the newest version counts.
func Compare(expected, actual federation.HeldPage) Difference {
	d := Difference{Upto: expected.Upto}
	if d.Upto == nil || (actual.Upto != nil && actual.Upto.Compare(*d.Upto) < 0) {
		d.Upto = actual.Upto
	}
	within := func(h federation.Held) bool { return d.Upto == nil || h.Mark().Compare(*d.Upto) <= 0 }
	versions := map[string]int{}
	for _, h := range actual.Held {
		if within(h) {
			versions[h.ID] = max(versions[h.ID], h.Version)
		}
	}
	known := map[string]int{}
	for _, h := range expected.Held {
		if !within(h) {
			continue
		}
		if version, held := versions[h.ID]; version < h.Version && (held || !h.Withheld) {
			d.Missing = append(d.Missing, h)
		}
		known[h.ID] = h.Version
	}
	for id := range versions {
		if known[id] == 0 {
			d.Extra++
		}
	}
	for _, h := range actual.Held {
		if within(h) && !h.Refused && h.Version == versions[h.ID] && h.Version > known[h.ID] {
			d.Ahead = append(d.Ahead, h)
		}
	}
	return d
}
