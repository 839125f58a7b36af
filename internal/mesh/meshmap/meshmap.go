// Package meshmap prepares a topology for people: the links with the measurements of both sites, the latency between
// all sites as a matrix, and the latency of one link over time as a chart.
//
// It has no side effects. Each site measures its own direction of a link. If a link is down, the last report of the
// peer is outdated, and the direction of the peer is unknown.
package meshmap

import (
	"cmp"
	"slices"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Unknown is the status of a direction without a current measurement.
const Unknown federation.LinkStatus = "unknown"

// Half is one direction of a link, measured by the site that sends its echoes.
type Half struct {
	Status  federation.LinkStatus
	Cause   federation.Cause
	Latency *federation.Latency
}

// Halves returns both directions of a link: the measurement of the local site and the report of the peer. A link that
// is down has no latency, because the last measurement is older than the fault.
func Halves(l federation.Link) (out, back Half) {
	out = Half{l.Status, l.Cause, l.Latency}
	back = Half{Status: Unknown}
	if v := l.PeerView; v != nil && (l.Status != federation.Down || v.Status != federation.Healthy) {
		back = Half{v.Status, v.Cause, v.Latency}
	}
	if l.Status == federation.Down {
		out.Latency, back.Latency = nil, nil
	}
	return out, back
}

// Link is a link from the local site to a peer.
type Link struct {
	federation.Link
	Peer federation.Site
	// Out contains the measurement of the local site, Back the report of the peer.
	Out, Back Half
}

// Status returns the worse status of the two directions. If one status is unknown, it returns the other.
func (l Link) Status() federation.LinkStatus {
	switch {
	case l.Back.Status == Unknown:
		return l.Out.Status
	case l.Out.Status == Unknown:
		return l.Back.Status
	}
	return l.Out.Status.Worse(l.Back.Status)
}

// Cause returns the cause that the local site found, or else the cause that the peer reported.
func (l Link) Cause() federation.Cause { return cmp.Or(l.Out.Cause, l.Back.Cause) }

// Links returns the links of the local site, the worst first, and links of the same status by site ID.
func Links(t federation.Topology) []Link {
	sites := make(map[federation.SiteID]federation.Site, len(t.Sites))
	for _, s := range t.Sites {
		sites[s.ID] = s
	}
	links := make([]Link, 0, len(t.Links))
	for _, l := range t.Links {
		if peer, known := sites[l.Peer(t.SiteID)]; known {
			out, back := Halves(l)
			links = append(links, Link{Link: l, Peer: peer, Out: out, Back: back})
		}
	}
	slices.SortFunc(links, func(a, b Link) int {
		return cmp.Or(cmp.Compare(severityOf(b.Status()), severityOf(a.Status())), cmp.Compare(a.Peer.ID, b.Peer.ID))
	})
	return links
}

// severityOf returns a higher number for a worse status.
func severityOf(s federation.LinkStatus) int {
	return slices.Index([]federation.LinkStatus{federation.Healthy, Unknown, federation.LinkDegraded, federation.Down}, s)
}
