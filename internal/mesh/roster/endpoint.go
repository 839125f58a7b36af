package roster

import (
	"slices"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// The functions that handle the roster. Each can be woken.
const (
	Signer   = "authority" // signs a new roster
	Keeper   = "trust"     // gets the newest roster from the peers, and enforces its revocations
	Follower = "hubs"      // applies the roster to the NATS server
)

// Get returns the endpoint at which a peer gets the roster of a site. The function uses the peer *. The request is not
// signed, so it works before the sites know each other's keys.
func Get(peer federation.SiteID) ask.Endpoint[struct{}, Signed] {
	return ask.Endpoint[struct{}, Signed]{
		Function: Keeper, Name: "roster", Doc: "give the signed roster of hubs and revocations to a peer",
		Subject: func(site federation.SiteID) string { return subject.Reconcile(site, peer, "roster") },
	}
}

// Offer is the endpoint at which the authority gives a roster to its own site.
var Offer = ask.Endpoint[Signed, Spread]{
	Function: Keeper, Name: "offer-roster", Doc: "store a newer roster, and report which peers have it",
}

// Spread describes which rosters the mesh has.
type Spread struct {
	Peers []Peer `json:"peers"`
	// Other is a roster of this site or of a peer that the offered one does not cover, if there is any.
	Other Signed `json:"other"`
}

// Peer returns the peer with an ID. Its ID is empty if the site has never sent a heartbeat.
func (s Spread) Peer(id federation.SiteID) Peer {
	if i := slices.IndexFunc(s.Peers, func(p Peer) bool { return p.ID == id }); i >= 0 {
		return s.Peers[i]
	}
	return Peer{}
}

// Peer is the state of the roster at a peer, from its last heartbeat.
type Peer struct {
	ID       federation.SiteID       `json:"id"`
	Hub      federation.SiteID       `json:"hub"`
	IsOnline bool                    `json:"online"`
	State    *federation.RosterState `json:"state"` // nil if the peer has not reported one
}

// Confirms reports whether the peer enforces the roster. A standby must also have applied it to its NATS server.
func (p Peer) Confirms(r Roster) bool {
	return p.State != nil && p.State.ID == r.ID && p.State.Enforced && (p.ID != r.Standby.Site || p.State.Applied)
}
