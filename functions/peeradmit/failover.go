package peeradmit

import (
	"context"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// failoverInterval is the time between two tests for a failover after the link to the primary has gone down.
	failoverInterval = 500 * time.Millisecond
	// failoverTimeout limits one such test.
	failoverTimeout = 2 * time.Second
	// maxLinkEvents is the maximum number of link changes that are handled together.
	maxLinkEvents = 1000
)

// primaryState says what a secondary site in relay mode has measured about the primary.
type primaryState int

const (
	// primaryUp permits relay mode. It is also the state of sites that do not use relay mode.
	primaryUp primaryState = iota
	// primaryDown means that the link is down, as during a restart. Direct routes would not help, so all routes stay.
	primaryDown
	// primaryBypassed means that peers are reachable without the primary, for example through a standby. They pull
	// directly until the link to the primary works again.
	primaryBypassed
)

// permitsRelay reports whether a peer may use relay mode, given whether it does so now.
func (s primaryState) permitsRelay(hasRelay bool) bool {
	return s == primaryUp || s == primaryDown && hasRelay
}

// measurePrimary returns the state of the primary. It sends requests only while the link to the primary is down.
func (a admitter) measurePrimary(ctx context.Context, routes meshdb.Routes) (primaryState, error) {
	if routes.Primary == "" {
		return primaryUp, nil
	}
	links, err := a.store.LinksTo(ctx, a.bus.Site().ID, []federation.SiteID{routes.Primary})
	switch {
	case err != nil || len(links) == 0 || links[0].Status != federation.Down:
		return primaryUp, err
	case a.reachesOnlyPeers(ctx, routes):
		return primaryBypassed, nil
	}
	return primaryDown, nil
}

// reachesOnlyPeers reports whether the server of a relayed peer answers while that of the primary is disconnected. The
// stored links cannot show this: they go down and recover one after another, also if all depend on one connection. A
// request that fails proves nothing, so the result is then false.
func (a admitter) reachesOnlyPeers(ctx context.Context, routes meshdb.Routes) bool {
	ctx, cancel := context.WithTimeout(ctx, failoverTimeout)
	defer cancel()
	for peer := range routes.To { // in random order, so that a silent peer does not block every test
		if reached, err := a.bus.Reaches(ctx, peer); err == nil && reached {
			reached, err = a.bus.Reaches(ctx, routes.Primary)
			return err == nil && !reached
		}
	}
	return false
}

// onLinksChanged updates the routes as soon as the primary is bypassed or back. Sites need some seconds to connect to
// the standby, so it repeats its test for one sweep interval.
func (a admitter) onLinksChanged(ctx context.Context, events []function.Received[federation.Event]) error {
	own := a.bus.Site()
	if own.Exchange != federation.ExchangeHub || own.Tier == federation.Primary {
		return nil
	}
	routes, err := a.store.Routes(ctx, own)
	if err != nil {
		return err
	}
	wasDown := slices.ContainsFunc(events, func(e function.Received[federation.Event]) bool {
		t := e.Value.Transition
		return t != nil && t.ID == federation.LinkID(own.ID, routes.Primary) && t.From == string(federation.Down)
	})
	for start := time.Now(); time.Since(start) < sweepInterval; {
		switch state, err := a.measurePrimary(ctx, routes); {
		case err != nil:
			return err
		case state == primaryBypassed, state == primaryUp && wasDown:
			return a.admitAll(ctx)
		case state == primaryUp, len(routes.To) == 0:
			return nil
		}
		if backoff.Sleep(ctx, failoverInterval) != nil {
			break
		}
	}
	return nil
}
