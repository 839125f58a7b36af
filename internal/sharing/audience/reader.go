package audience

import (
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Reader is the part of a request for the site log that asks for statements, and for the entries that a site forwards
// in place of their origin. Version 0.4.0 and older send none.
type Reader struct {
	// Sites contains each site whose key the reader has pinned.
	Sites map[federation.SiteID]Progress `json:"sites"`
	// KnowsRecalls is always set. Without it, version 0.6.0 sends withdrawals that name red values.
	KnowsRecalls bool `json:"recalls,omitempty"`
}

// Progress says what a [Reader] has of one site.
type Progress struct {
	Read      int64 `json:"read,omitempty"`      // position in the log of that site
	Statement int64 `json:"statement,omitempty"` // number of its statement
	// IsForgotten is set if a person has deleted that site at the reader, which ends its indicators there.
	IsForgotten bool `json:"forgotten,omitempty"`
}

// Knows reports whether the reader can verify the signatures of a site.
func (r Reader) Knows(site federation.SiteID) bool {
	_, ok := r.Sites[site]
	return ok
}

// Accepts reports whether the reader stores an entry that a site forwards in place of its origin, if its signature is
// valid.
func (r Reader) Accepts(e federation.Entry) bool {
	origin, ok := OriginOf(e)
	_, _, isAlert := e.Alert()
	return ok && r.Knows(e.Site) && r.Knows(origin) && (isAlert || !r.Sites[origin].IsForgotten)
}

// HasRead reports whether the reader has read the log of an origin up to a position. The position 0 is unknown.
func (r Reader) HasRead(origin federation.SiteID, position int64) bool {
	return position > 0 && position <= r.Sites[origin].Read
}

// Presence sorts the peers that have made a [Statement] by whether this site reaches them. Forgotten ones are away.
type Presence struct{ Present, Away []federation.SiteID }

// HarmlessCauses returns the causes for which a link is not healthy although the site log crosses it.
func HarmlessCauses() []federation.Cause {
	return []federation.Cause{federation.DeliveryStalled, federation.ClockSkew}
}

// IsAway reports whether the peer of a link is away. A forgotten peer has the zero link.
func IsAway(l federation.Link) bool {
	return l.Status != federation.Healthy && !slices.Contains(HarmlessCauses(), l.Cause)
}

// UntilAbsent returns how long the peer of a link must stay away until others answer in its place, or 0.
func UntilAbsent(l federation.Link, now time.Time) time.Duration {
	left := l.Probe.AbsentFrom.Sub(now)
	if left < 0 || left > 2*time.Minute { // the clock was set back
		return 0
	}
	return left
}

// Need selects the entries of an absent origin that a reachable peer may lack.
type Need struct {
	Origin federation.SiteID
	// Read is the position up to which the peers in the statement of the origin have read its log, and ReadByAll the
	// same for all peers.
	Read, ReadByAll int64
	// Author selects only the entries that this site has written, and the erasures. It may be empty.
	Author federation.SiteID
	// Reached are the sites that give all peers their own entries themselves.
	Reached []federation.SiteID
}
