package federation

import (
	"cmp"
	"strings"
	"time"
)

// Held identifies one version of an alert in a reconciliation. ID and RaisedAt are set by the origin, so they are the
// same at every site.
type Held struct {
	ID       string    `json:"id"`
	Version  int       `json:"version"`
	RaisedAt time.Time `json:"raised_at"`
	// Refused reports that the site permanently rejected the alert, so the alert must not be sent to it again.
	Refused bool `json:"-"`
	// Withheld reports that the alert was retracted by its origin or must not leave its site. Peers that never stored
	// the alert must not learn of it, so digests omit it.
	Withheld bool `json:"-"`
}

// Mark is a position in the order in which a reconciliation compares alerts: by time of creation, then by ID. An empty
// ID comes before all other IDs.
type Mark struct {
	At time.Time `json:"at"`
	ID string    `json:"id,omitempty"`
}

// Compare returns -1 if m is before o, 1 if it is after o, and 0 if they are equal.
func (m Mark) Compare(o Mark) int {
	return cmp.Or(m.At.Compare(o.At), strings.Compare(m.ID, o.ID))
}

// Mark returns the position of the alert in the order of a reconciliation.
func (h Held) Mark() Mark { return Mark{At: h.RaisedAt, ID: h.ID} }

// Held returns the data that identifies a local alert in a reconciliation.
func (a Alert) Held() Held {
	return Held{ID: a.ID, Version: a.Version, RaisedAt: a.CreatedAt, Withheld: a.Withheld()}
}

// Span selects the alerts that are after a position and were raised before a time.
type Span struct {
	After Mark      `json:"after"`
	Until time.Time `json:"until"`
}

// Digest summarises the alerts of one hour. Different digests mean different alerts. Equal digests mean equal alerts,
// with an error probability of 2^-64.
type Digest struct {
	Count int `json:"count"`
	// XOR combines the first eight bytes of SHA-256(id "/" version) of each alert, so their order does not matter.
	XOR uint64 `json:"xor"`
}

// Digests maps hours since 1970 to digests. An hour without alerts has no entry.
type Digests map[int64]Digest

// HeldPage is a page of the alerts that a site has in a span, in order. It contains all alerts up to the position Upto,
// or all alerts up to the end of the span if Upto is nil.
type HeldPage struct {
	Held []Held `json:"held"`
	Upto *Mark  `json:"upto,omitempty"`
}
