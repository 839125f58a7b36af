package findings

import (
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// A line is lossy if it has lost more than maxLoss of the echoes, with at least minGaps separate periods of timeouts,
// so that neither one outage nor restarts count. It stays lossy through reconnections, until cleanEchoes echoes in a
// row were all answered or all lost.
const maxLoss, minGaps, cleanEchoes = 0.1, 3, 30

// byCause contains the symptom for each cause of a link.
var byCause = map[federation.Cause]federation.MeshFindingKind{
	federation.PeerLeaving: federation.FindingStopped, federation.AuthRefused: federation.FindingRejected,
	federation.TransportDisconnected: federation.FindingCutOff, federation.EchoLost: federation.FindingSilent,
	federation.HeartbeatLate: federation.FindingLate, federation.DeliveryStalled: federation.FindingStalled,
	federation.ClockSkew: federation.FindingClock,
}

// judge returns the symptom of the link to the peer.
func (p *peer) judge(now time.Time) federation.MeshFindingKind {
	l := p.link
	kind, isKnown := byCause[l.Cause]
	isGone := kind == federation.FindingStopped || kind == federation.FindingCutOff || p.isRejectedByHub()
	isOverdue := kind == federation.FindingLate && l.Status == federation.Down // the echoes may be old too
	switch {
	case p.Revoked:
		return federation.FindingRevoked
	case l.ConnectionError != nil && l.ConnectionError.Reason == federation.ConnectionDuplicatePeer:
		return federation.FindingDuplicate
	case isGone && p.Roster != nil && !p.Roster.ValidUntil.IsZero() && now.After(p.Roster.ValidUntil):
		return federation.FindingExpired
	case kind != federation.FindingStopped && kind != federation.FindingRejected && !isOverdue && p.isLossy():
		return federation.FindingLossy
	case l.Status == federation.Healthy:
		return ""
	case !isKnown:
		return federation.FindingSilent
	}
	return kind
}

// isRejectedByHub distinguishes a rejected certificate from a rejected signing key, which has the same cause.
func (p *peer) isRejectedByHub() bool {
	return p.link.Cause == federation.AuthRefused && p.link.Probe.State == federation.Refused
}

// answers reports whether the transport to the peer works, although perhaps badly.
func (p *peer) answers() bool {
	return !p.isMissing() && !p.isRejectedByHub() && !slices.Contains([]federation.MeshFindingKind{
		federation.FindingStopped, federation.FindingExpired, federation.FindingRevoked,
	}, p.symptom)
}

// isMissing reports whether the peer does not answer, and nothing about the peer itself explains this.
func (p *peer) isMissing() bool {
	return p.symptom == federation.FindingCutOff || p.symptom == federation.FindingSilent
}

// follows reports whether the symptom of its hub explains that of the peer. A peer that failed earlier has its own
// cause.
func (p *peer) follows(hub *peer) bool {
	if hub.symptom == federation.FindingLossy {
		return p.symptom == federation.FindingLossy || p.isInGap()
	}
	return !hub.answers() && p.isMissing() && !p.link.Since.Add(sameOutage).Before(hub.link.Since)
}

// loss returns the share of lost echoes, including those before a reconnection.
func (p *peer) loss() float64 {
	all := p.link.Probe.Trips
	return max(float64(countLost(all))/float64(max(len(all), 1)), p.reportedLoss)
}

func countLost(trips []int64) (n int) {
	for _, trip := range trips {
		if trip < 0 {
			n++
		}
	}
	return n
}

// gaps returns the number of periods of timeouts since the line has last recovered.
func (p *peer) gaps() (n int) {
	answered := 0
	for i, trip := range slices.Backward(p.link.Probe.Trips) {
		if answered++; trip < 0 {
			answered = 0
		}
		if answered == cleanEchoes {
			break
		}
		if slices.Contains(p.link.Probe.Timeouts, i) {
			n++
		}
	}
	return n
}

// isUnsteady reports whether the link has had a timeout, and its last echoes include both answered and lost ones.
func (p *peer) isUnsteady() bool {
	last := p.link.Probe.Trips[max(len(p.link.Probe.Trips)-cleanEchoes, 0):]
	lost := countLost(last)
	return p.gaps() > 0 && lost > 0 && lost < len(last)
}

func (p *peer) isLossy() bool {
	return p.reportedLoss > 0 || p.loss() > maxLoss && p.gaps() >= minGaps && p.isUnsteady()
}

// isInGap reports whether the peer is missing, and may only have a lossy line on the way to it.
func (p *peer) isInGap() bool {
	return p.isMissing() && (p.isUnsteady() || p.link.Probe.Path.Applies() && p.link.Probe.State == federation.Answered)
}

// IsLossy reports whether the own echoes of a link show that it loses packets.
func IsLossy(l federation.Link) bool { return (&peer{link: &l}).isLossy() }

// Losses returns the share of lost echoes for each peer of a hub whose line is lossy.
func Losses(hub federation.SiteID, links []federation.Link) map[federation.SiteID]float64 {
	losses := map[federation.SiteID]float64{}
	for _, l := range links {
		if p := (peer{link: &l}); p.isLossy() {
			losses[l.Peer(hub)] = p.loss()
		}
	}
	return losses
}

// reportedLosses returns the [Losses] of the hub of the local site, which sends the other sites too few echoes to find
// them itself.
func reportedLosses(own federation.Site, links []federation.Link) map[federation.SiteID]float64 {
	l, _ := federation.FindLink(links, federation.LinkID(own.ID, own.Hub))
	if l.Status != federation.Healthy || l.Probe.Reach == nil {
		return nil
	}
	return l.Probe.Reach.Loss
}

// ownError returns the finding for an error of the connection that is certainly the fault of the local site.
func ownError(e *federation.ConnectionError) federation.MeshFindingKind {
	switch {
	case e == nil:
	case e.Reason == federation.ConnectionExpired && e.Address == "":
		return federation.FindingExpired
	case e.Reason == federation.ConnectionRevoked:
		return federation.FindingRevoked
	case e.Reason == federation.ConnectionDuplicateSite:
		return federation.FindingDuplicate
	}
	return ""
}
