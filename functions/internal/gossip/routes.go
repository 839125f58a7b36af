package gossip

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/peerchange"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// newestSharedWindow limits the age of the alert that the gossip announces in SharedAt. Peers find missing older alerts
// with their periodic reconciliation.
const newestSharedWindow = time.Hour

// routes is the topic of relay mode: for which sites this one forwards alerts, and when it has last shared one.
func (s Site) routes() part {
	return part{fill: s.fillRoutes, worksReadOnly: true, repeat: repeatRoutes, read: s.readRoutes}
}

func (s Site) fillRoutes(ctx context.Context, g *draft) (err error) {
	// Peers that are not listed continue to exchange alerts directly.
	g.PassesFor = g.routes.ForwardsFor[:min(len(g.routes.ForwardsFor), federation.MaxPassesFor)]
	if g.Exchange == federation.ExchangeHub {
		g.SharedAt, err = s.store.NewestShared(ctx, g.SentAt.Add(-newestSharedWindow), g.gates.Default.Severities())
	}
	return err
}

// repeatRoutes must come before [repeatSharing]. An empty list is valid, so only the missing sharing state shows that
// the routes were not read.
func repeatRoutes(g *federation.Gossip, last federation.Gossip) {
	if g.Sharing == nil {
		g.PassesFor = last.PassesFor
	}
}

// readRoutes informs the functions that send and pull alerts if these may need another route.
func (s Site) readRoutes(_ context.Context, all []Received) (err error) {
	if slices.ContainsFunc(all, func(g Received) bool { return g.Result.Exchanged }) {
		err = s.bus.Wake(ask.PeerAdmit)
	}
	if slices.ContainsFunc(all, func(g Received) bool { return g.Result.FirstSeen || g.Result.Rerouted }) {
		err = errors.Join(err, peerchange.ReportRoutes(s.bus))
	}
	return err
}
