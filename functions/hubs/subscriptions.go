package hubs

import (
	"cmp"
	"context"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/uplink"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// nats-server removes the subscriptions of a closed connection first from its list, and then from its counter for each
// other leafnode. If an overloaded hub accepts sites again between these steps, it subtracts their new subscriptions.
// They then reach the hub, but not each other, until one of them reconnects.
const (
	// probationTime is how long a site looks for this after it has reconnected.
	probationTime = 3 * time.Minute
	// repairTime covers the repair and a return from the standby, so that a fault with another cause makes no loop.
	repairTime = 10 * time.Minute
	// maxSilence is nearly two heartbeats, or three rounds.
	maxSilence = 2*maxInterval - 2*time.Second
)

// probation decides whether a connection has lost subscriptions.
type probation struct {
	hub         federation.SiteID
	connection  uint64
	until       time.Time
	silentSince map[string]time.Time // by link
	repairedAt  time.Time
}

// applies records the present connection, and reports whether it is on probation.
func (p *probation) applies(hub federation.SiteID, connection uint64, now time.Time) bool {
	if hub != "" && connection != p.connection {
		if p.hub != "" && now.Sub(p.repairedAt) > repairTime {
			p.until = now.Add(probationTime)
		}
		p.hub, p.connection, p.silentSince = hub, connection, nil
	}
	return hub != "" && now.Before(p.until)
}

// fails reports whether a peer has been silent for too long, although the hub reaches both sites.
func (p *probation) fails(own federation.SiteID, links []federation.Link, now time.Time) bool {
	before := p.silentSince
	p.silentSince = map[string]time.Time{}
	toHub, _ := federation.FindLink(links, federation.LinkID(own, p.hub))
	if toHub.Status != federation.Healthy || toHub.Probe.Reach == nil {
		return false
	}
	for _, l := range links {
		isSilent := l.Cause == federation.HeartbeatLate || l.Cause == federation.EchoLost ||
			l.Cause == federation.TransportDisconnected
		if isSilent && toHub.Probe.Reach.Unreached[l.Peer(own)] == "" {
			if p.silentSince[l.ID] = cmp.Or(before[l.ID], now); now.Sub(p.silentSince[l.ID]) > maxSilence {
				p.until, p.repairedAt = now, now
			}
		}
	}
	return p.repairedAt.Equal(now)
}

// renewSubscriptions reconnects to a hub that seems to have lost subscriptions.
func (f *follower) renewSubscriptions(ctx context.Context) error {
	link, err := uplink.Read(ctx, f.bus.Conn())
	if err != nil || !f.probation.applies(link.Hub, link.ID, f.now()) {
		return err
	}
	links, err := f.store.Links(ctx)
	if err != nil || !f.probation.fails(f.bus.Site().ID, links, f.now()) {
		return err
	}
	if err := f.pause(ctx); err != nil {
		return err
	}
	f.log.WarnContext(ctx, "peers are silent since the last reconnection, reconnecting", "links",
		len(f.probation.silentSince))
	return f.dir.Disconnect(ctx, f.bus.Site().ID, link.ID)
}
