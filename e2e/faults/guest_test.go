//go:build linux

package faults_test

import (
	"context"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	failure "github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// guestAlerts is the number of alerts that the guest raises.
const guestAlerts = 50

// joining starts the guest after a delay. The returned function waits for that, lets the guest raise alerts, and adds
// it to the sites that are checked.
func (m *mesh) joining(delay time.Duration) (joined func()) {
	ctx := m.t.Context()
	var wg sync.WaitGroup
	m.guest.exchange.Store(m.sites[0].exchange.Load())
	wg.Go(func() {
		if backoff.Sleep(ctx, delay) == nil {
			for _, p := range m.guest.everything() {
				p.start()
			}
		}
	})
	return func() {
		m.t.Helper()
		wg.Wait()
		natstest.Within(m.t, time.Minute, m.guest.id+" answers", func() bool {
			_, err := m.guest.api.Topology(ctx)
			return err == nil
		})
		m.load.burst(ctx, m.guest, guestAlerts, m.load.next)
		m.sites = append(m.sites, m.guest)
	}
}

// leave loses the guest for good, and lets the other sites forget it.
func (m *mesh) leave() {
	m.t.Helper()
	m.lose(m.guest)
	m.sites = m.without(m.guest)
	m.load.forgetSite(m.guest.id)
	natstest.Within(m.t, time.Minute, "all sites have forgotten "+m.guest.id, func() bool {
		isForgotten := true
		for _, n := range m.sites {
			isForgotten = n.forget(m.t.Context(), federation.SiteID(m.guest.id)) && isForgotten
		}
		return isForgotten
	})
}

// forget asks the site to forget a peer, and reports whether the site did not know this peer before.
func (n *node) forget(ctx context.Context, peer federation.SiteID) bool {
	_, err := n.api.ForgetSite(ctx, peer) // a site rejects this until the peer is offline
	return failure.Is(err, failure.NotFound)
}
