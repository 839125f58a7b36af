package federation

import (
	"slices"
	"strings"
	"time"
)

// LinkStatus is the status of a link.
type LinkStatus string

// The link statuses, best first.
const (
	Healthy      LinkStatus = "healthy"
	LinkDegraded LinkStatus = "degraded"
	Down         LinkStatus = "down"
)

// LinkStatuses returns every status, best first.
func LinkStatuses() []LinkStatus { return []LinkStatus{Healthy, LinkDegraded, Down} }

// Worse returns the worse of two statuses.
func (s LinkStatus) Worse(t LinkStatus) LinkStatus {
	if s.rank() >= t.rank() {
		return s
	}
	return t
}

func (s LinkStatus) rank() int {
	switch s {
	case Healthy:
		return 0
	case LinkDegraded:
		return 1
	}
	return 2
}

// LinkID returns the ID of the link between a and b, in either order.
func LinkID(a, b SiteID) string {
	if b < a {
		a, b = b, a
	}
	return "link-" + string(a) + "-" + string(b)
}

// Link is the connection between two sites. SiteA sorts before SiteB.
type Link struct {
	ID     string     `json:"id"`
	SiteA  SiteID     `json:"site_a"`
	SiteB  SiteID     `json:"site_b"`
	Status LinkStatus `json:"status"`
	// Cause is the reason why the link is not healthy, or empty.
	Cause Cause `json:"cause,omitempty"`
	// ConnectionError says why the local site cannot connect to a hub, or that two machines run the peer. [Link.At]
	// sets it.
	ConnectionError *ConnectionError `json:"connection_error,omitempty"`
	// Since is the time at which the link stopped being healthy. Follows is the ID of another link whose failure explains
	// the state of this one. Only a [Topology] has them.
	Since   time.Time `json:"since,omitzero"`
	Follows string    `json:"follows,omitempty"`
	// LastHeartbeatAt is when the newest heartbeat arrived over this link, by the local clock.
	LastHeartbeatAt *time.Time `json:"last_heartbeat_at"`
	// HeartbeatAgeSeconds is the time since LastHeartbeatAt. It is not a latency.
	HeartbeatAgeSeconds *float64 `json:"heartbeat_age_seconds"`
	// Latency summarises the echoes that the local site sent to the peer. It is nil if there are none.
	Latency *Latency `json:"latency,omitempty"`
	// PeerView is the peer's view of the link from its last gossip. The two views differ if only one direction fails.
	PeerView *LinkView `json:"peer_view,omitempty"`
	// PeerKeeps reports that the peer stores this site's view of the link, so gossip must contain the view only when it
	// has changed. Other peers need the view in every gossip message.
	PeerKeeps bool `json:"-"`
	// Probe holds the measurements behind Latency.
	Probe Probe `json:"-"`
}

// Peer returns the site at the other end of the link, as seen from the local site.
func (l Link) Peer(local SiteID) SiteID {
	if l.SiteA == local {
		return l.SiteB
	}
	return l.SiteA
}

// RelayedHere reports whether the primary forwards the peer's alerts to the local site, according to the peer.
func (l Link) RelayedHere() bool { return l.PeerView != nil && l.PeerView.Relayed }

// Reversed returns the ID of the link with its two sites swapped. Users at the other site may write the ID in this
// order.
func (l Link) Reversed() string { return "link-" + string(l.SiteB) + "-" + string(l.SiteA) }

// FindLink returns the link with the given ID. The ID may name the two sites in either order. Site IDs can contain
// hyphens, so the reversed ID of one link can be the ID of another link. FindLink then returns the link whose ID
// matches exactly.
func FindLink(links []Link, id string) (Link, bool) {
	i := slices.IndexFunc(links, func(l Link) bool { return l.ID == id })
	if i < 0 {
		i = slices.IndexFunc(links, func(l Link) bool { return l.Reversed() == id })
	}
	if i < 0 {
		return Link{}, false
	}
	return links[i], true
}

// ReversedIDs reports whether a and b can be IDs of the same link with its two sites swapped.
func ReversedIDs(a, b string) bool { return slices.Contains(reversed(a), b) }

// LinkIDs returns every ID that the link found by [FindLink] can have: the given ID, and each ID with the two sites
// swapped.
func LinkIDs(id string) []string { return append(reversed(id), id) }

// reversed swaps the two sites in a link ID: "link-a-b" becomes "link-b-a". A site ID can contain hyphens too, so the
// result has one ID per hyphen: "link-a-b-c" becomes "link-b-c-a" and "link-c-a-b". It is empty if id is not a link ID.
func reversed(id string) (ids []string) {
	ends, isLink := strings.CutPrefix(id, "link-")
	for i, r := range ends {
		if isLink && r == '-' {
			ids = append(ids, "link-"+ends[i+1:]+"-"+ends[:i])
		}
	}
	return ids
}

// NewLink returns a healthy link between two sites whose last heartbeat arrived at the given time.
func NewLink(a, b SiteID, at time.Time) Link {
	if b < a {
		a, b = b, a
	}
	return Link{ID: LinkID(a, b), SiteA: a, SiteB: b, Status: Healthy, LastHeartbeatAt: &at}
}

// Thresholds are the heartbeat ages at which a link becomes degraded and down.
type Thresholds struct {
	Degraded time.Duration
	Down     time.Duration
}

// Link returns the status of a link whose newest heartbeat has the given age.
func (t Thresholds) Link(age time.Duration) LinkStatus {
	switch {
	case age >= t.Down:
		return Down
	case age >= t.Degraded:
		return LinkDegraded
	}
	return Healthy
}

// Site returns the status of a site whose newest heartbeat has the given age.
func (t Thresholds) Site(age time.Duration) SiteStatus {
	switch t.Link(age) {
	case Down:
		return Offline
	case LinkDegraded:
		return SiteDegraded
	}
	return Online
}

// Topology is the mesh as seen by one site.
type Topology struct {
	SiteID      SiteID    `json:"site_id"`
	GeneratedAt time.Time `json:"generated_at"`
	Sites       []Site    `json:"sites"`
	Links       []Link    `json:"links"`
	// Findings are the causes for which links do not work well, worst first. Summary is the state of the mesh in one
	// line. Version 0.3.0 and older send neither.
	Findings []MeshFinding `json:"findings,omitzero"`
	Summary  string        `json:"summary,omitempty"`
}

// At returns the link as it is at the given time, with the current age of its heartbeat and its latency. Its status is
// the worse of the stored status and the measured status.
func (l Link) At(now time.Time, t Thresholds) Link {
	l.Latency, l.ConnectionError = l.Probe.Latency(), l.Probe.currentError(now)
	if l.LastHeartbeatAt == nil {
		l.Status, l.Cause = Down, HeartbeatLate
		return l
	}
	age := max(now.Sub(*l.LastHeartbeatAt), 0)
	seconds := age.Seconds()
	l.HeartbeatAgeSeconds = &seconds
	if l.Cause == PeerLeaving { // the link is down until the peer's next gossip
		l.Cause = l.causeAfterShutdown(age, now, t)
		return l
	}
	if status, cause := t.Judge(age, l.Probe, now); status.rank() >= l.Status.rank() {
		l.Status, l.Cause = status, cause
	}
	return l
}

// causeAfterShutdown returns why a link is down whose peer announced its shutdown the given time ago. The shutdown
// stays the cause until the connection fails in a way that it does not explain.
func (l Link) causeAfterShutdown(age time.Duration, now time.Time, t Thresholds) Cause {
	switch _, measured := t.Judge(age, l.Probe, now); {
	case !l.ConnectionError.fitsShutdown():
		return TransportDisconnected
	case measured == AuthRefused, measured == HeartbeatLate && l.Probe.Works(now):
		return measured
	}
	return PeerLeaving
}

// At returns the site as it is at the given time. Its status is the worse of the stored status and the status that
// follows from the age of the last heartbeat.
func (s Site) At(now time.Time, t Thresholds) Site {
	if s.LastHeartbeatAt == nil {
		s.Status = Offline
		return s
	}
	s.Status = s.Status.Worse(t.Site(max(now.Sub(*s.LastHeartbeatAt), 0)))
	return s
}
