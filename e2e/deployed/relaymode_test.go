//go:build linux

package deployed_test

import (
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// A primary with PostgreSQL forwards alerts between two secondaries. It must also forward the alerts that it has stored
// but not yet forwarded when it is killed.
func TestKilledPrimaryForwardsAlertsAfterRestart(t *testing.T) {
	t.Parallel()
	needDeployed(t)
	const relayMode = "FEDERATION_EXCHANGE=hub"
	dir, leafnodes := filepath.Join(t.TempDir(), "sites"), sitetest.FreeAddress(t)
	sitetest.Command(t, nil, sitetest.Program(t), "authority", "init", "--primary", "site-a", "--dir", dir, "--host", "127.0.0.1",
		"--listen", sitetest.FreeAddress(t),
		"--http-listen", sitetest.FreeAddress(t), "--leafnode-listen", leafnodes, "--database-url", sitetest.Database(t))
	primary := filepath.Join(dir, "site-a")
	a := whole(t, primary, nats.HubFile, relayMode)
	answers(t, a) // the server may reject a connection while it reloads its configuration
	var secondaries []*deployed
	for _, id := range []string{"site-b", "site-c"} {
		sitetest.Command(t, nil, sitetest.Program(t), "authority", "enrol", id, "--dir", dir, "--hub", leafnodes, "--listen",
			sitetest.FreeAddress(t), "--http-listen", sitetest.FreeAddress(t))
		secondaries = append(secondaries, whole(t, filepath.Join(dir, id), nats.LeafFile, relayMode))
	}
	b, c := secondaries[0], secondaries[1]
	relayed(t, b, c)
	relayed(t, c, b)
	both := crosses(t, b, c, 0, "by the primary")
	isStored(t, b, c, both)
	isStored(t, b, a, both)

	// Stop the other secondary, so that the primary cannot forward the alerts before it is killed.
	functions := c.workers[0][1]
	functions.Signal(t, syscall.SIGSTOP)
	held := raises(t, b, 0, "held by a killed primary")
	arrives(t, b, a, 0, held)
	for _, w := range a.workers[0] {
		w.Kill(t)
	}
	meanwhile := raises(t, b, 0, "while the primary is away")
	a.start(t, primary, nats.HubFile)
	functions.Signal(t, syscall.SIGCONT)
	for _, raised := range []federation.Alert{held, meanwhile} {
		arrives(t, b, c, 0, raised)
		isStored(t, b, c, raised)
	}
	if letters, err := c.api[0].DeadLetters(t.Context(), ask.Page{}); err != nil || letters.Total != 0 {
		t.Errorf("site-c has %d dead letters, %v", letters.Total, err)
	}
}

// answers waits until the API of a site responds.
func answers(t *testing.T, d *deployed) {
	t.Helper()
	natstest.Within(t, sitetest.Timeout, d.id+" responds", func() bool {
		_, err := d.api[0].Topology(t.Context())
		return err == nil
	})
}

// relayed waits until the primary forwards the alerts of one secondary to the other, which no longer pulls from it.
func relayed(t *testing.T, from, to *deployed) {
	t.Helper()
	natstest.Within(t, sitetest.Timeout, "the primary forwards alerts from "+from.id+" to "+to.id, func() bool {
		ledger, err := from.api[0].Deliveries(t.Context())
		return err == nil && slices.ContainsFunc(ledger.Deliveries, func(d federation.Delivery) bool {
			return string(d.Peer) == to.id && d.Direction == federation.Outbound && d.PassedBy == "site-a"
		})
	})
}

// isStored waits until the origin shows an alert as stored at a peer.
func isStored(t *testing.T, origin, peer *deployed, a federation.Alert) {
	t.Helper()
	natstest.Within(t, sitetest.Timeout, origin.id+" shows "+a.Title+" as stored at "+peer.id, func() bool {
		d, err := origin.api[0].AlertDeliveries(t.Context(), a.ID)
		return err == nil && slices.ContainsFunc(d.Deliveries, func(d federation.AlertDelivery) bool {
			return string(d.Peer) == peer.id && d.State == federation.DeliveryStored
		})
	})
}
