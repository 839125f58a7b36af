package federation

import "time"

// ConnectionReason says why the connection between a site and a hub fails. Later versions may add reasons.
type ConnectionReason string

// The reasons. Those about a certificate apply to that of the site and to that of the hub.
const (
	ConnectionNameNotResolved ConnectionReason = "name_not_resolved"
	ConnectionRefused         ConnectionReason = "refused" // nothing listens at the address
	ConnectionTimeout         ConnectionReason = "timeout"
	ConnectionProxy           ConnectionReason = "proxy"
	ConnectionExpired         ConnectionReason = "certificate_expired"
	ConnectionNotYetValid     ConnectionReason = "certificate_not_yet_valid"
	ConnectionWrongName       ConnectionReason = "wrong_name"
	ConnectionOtherMesh       ConnectionReason = "other_mesh"
	ConnectionRevoked         ConnectionReason = "revoked"        // the hub's list of sites lacks the certificate
	ConnectionDuplicateSite   ConnectionReason = "duplicate_site" // another machine runs the local site
	ConnectionDuplicatePeer   ConnectionReason = "duplicate_peer" // two machines have connected as the peer
	ConnectionOther           ConnectionReason = "other"
)

// ConnectionError describes a failed connection between a site and a hub.
type ConnectionError struct {
	Reason ConnectionReason `json:"reason"`
	// Address is the host and port of the hub, if the error concerns one address.
	Address  string    `json:"address,omitempty"`
	Problem  string    `json:"problem"`
	Solution string    `json:"solution"`
	At       time.Time `json:"at"`
}

// A site repeats a failed attempt within freshAttempt. A second machine of a peer connects only once, and the link then
// works again, so this error stays for freshDuplicate.
const freshAttempt, freshDuplicate = time.Minute, 15 * time.Minute

// currentError returns the last error of the connection if it still describes the link, and otherwise nil.
func (p Probe) currentError(now time.Time) *ConnectionError {
	switch e := p.ConnectionError; {
	case e == nil:
	case e.Reason == ConnectionDuplicatePeer && within(now, e.At, freshDuplicate),
		!p.Works(now) && within(now, e.At, freshAttempt):
		return e
	}
	return nil
}

// fitsShutdown reports whether a link can have the error although its peer is stopped. e may be nil.
func (e *ConnectionError) fitsShutdown() bool {
	if e == nil {
		return true
	}
	switch e.Reason {
	case ConnectionRefused, ConnectionTimeout, ConnectionProxy, ConnectionOther, ConnectionDuplicatePeer:
		return true
	}
	return false
}
