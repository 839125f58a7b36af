package alertrelay

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// filterCheck makes sure that the filters of the peers match their gates.
//
// An alert for all peers is published once, and only the filter of its consumer keeps it from a peer with a stricter
// gate (ADR 4). A filter can be out of date: its change has failed, or JetStream has returned to an earlier state.
type filterCheck struct {
	gate  federation.Gate // the default outbound gate
	store tables
	bus   *function.Bus

	mu sync.Mutex
	// confirmed are the gates that peeradmit has last applied, and reconnects identifies the connection of that time.
	confirmed  federation.Gates
	reconnects uint64
}

// isForAllPeers reports whether a message shares an alert on the subject that several peers read.
func isForAllPeers(q outboxdb.Queued) bool {
	return slices.ContainsFunc(federation.Severities(),
		func(s federation.Severity) bool { return q.Subject == subject.Alert(s) })
}

// confirm returns nil if alerts for all peers may be published. If a peer has a gate of its own, it asks peeradmit
// after each change of the gates and after each reconnect.
func (f *filterCheck) confirm(ctx context.Context) error {
	if f.gate.Closed { // peeradmit does not run
		return nil
	}
	own := f.bus.Site().ID
	gates, err := f.store.Gates(ctx, own, federation.Outbound, f.gate)
	if err != nil {
		return err
	}
	maps.DeleteFunc(gates.Peers, func(peer federation.SiteID, _ federation.Gate) bool { return !gates.Own(peer) })
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(gates.Peers) == 0 {
		f.confirmed = gates
		return nil
	}
	conn := f.bus.Conn()
	reconnects := conn.Stats().Reconnects
	if reconnects != f.reconnects || !gates.Default.Equal(f.confirmed.Default) ||
		!maps.EqualFunc(gates.Peers, f.confirmed.Peers, federation.Gate.Equal) {
		if _, err := function.Ask(ctx, f.bus, own, ask.AdmitPeers, ask.None{}); err != nil {
			return fmt.Errorf("applying the gates to the filters of the peers: %w", err)
		}
		f.confirmed, f.reconnects = gates, reconnects
	}
	// While the client reconnects, it buffers messages and sends them to the next server.
	if !conn.IsConnected() || conn.Stats().Reconnects != reconnects {
		return fault.New(fault.Unavailable, "the connection to NATS was lost before the alerts were published")
	}
	return nil
}
