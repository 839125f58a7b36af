package hubdial

import (
	"context"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/kit/natsprivate"
	"github.com/auroramesh/auroramesh/internal/mesh/pace"
)

const (
	// subscriptionsPerPeer is about the number of subscriptions that a hub announces to a site for each other one.
	subscriptionsPerPeer = 42
	maxDoublings         = 1
)

// Pacer spreads the connections of the sites to a hub over time. A hub goes through all subscriptions for each of them,
// and a leafnode gives up after two seconds. If all connected at once, none might succeed.
type Pacer struct {
	peers    atomic.Int64
	failures atomic.Int64 // connections that a hub has answered, since the last one that has lasted
	isDue    atomic.Bool  // the last of them has had no pause yet

	isStandby bool
	isKicked  atomic.Bool // see OnNotice
}

// Apply makes the server pause before each dial, until ctx ends. nats-server does not do so with a proxy. A standby
// pauses only briefly, because the sites of the two hubs cannot reach each other without its connection.
func (p *Pacer) Apply(ctx context.Context, opts *server.Options) error {
	p.isStandby = opts.LeafNode.Port != 0
	dialer := func(network, address string, timeout time.Duration) (net.Conn, error) {
		if err := backoff.Sleep(ctx, rand.N(p.nextPause()+1)); err != nil {
			return nil, err
		}
		conn, err := (&net.Dialer{Timeout: timeout, KeepAlive: -1}).DialContext(ctx, network, address) // as nats-server does
		if err != nil {
			return nil, err
		}
		return &watched{conn, sync.OnceFunc(p.answered)}, nil
	}
	return setUnexported(&opts.LeafNode, natsprivate.Dialer, dialer)
}

// watched is a connection that reports its first data.
type watched struct {
	net.Conn
	answered func()
}

func (w *watched) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	if n > 0 {
		w.answered()
	}
	return n, err
}

func (p *Pacer) answered() {
	p.failures.Add(1)
	p.isDue.Store(true)
}

// Established records that a connection has lasted, with the number of subscriptions that its hub has announced. It
// keeps the highest number, because a hub has few sites at the start of a failover.
func (p *Pacer) Established(subscriptions uint32) {
	p.peers.Store(max(p.peers.Load(), int64(subscriptions/subscriptionsPerPeer)))
	p.failures.Store(0)
}

// Peers returns about the highest number of other sites that a hub has announced.
func (p *Pacer) Peers() int { return int(p.peers.Load()) }

// nextPause returns the longest pause before this dial. A dial without an answer has cost no hub anything, so a cut
// link does not lengthen it.
func (p *Pacer) nextPause() time.Duration {
	switch isDue := p.isDue.Swap(false); {
	case p.isKicked.Swap(false):
		return 0
	case isDue:
		return p.MaxPause()
	}
	return pace.Pause(p.Peers())
}

// OnNotice receives the notices that the server logs. If the site has closed its connection itself, for example to
// return to the primary, it has already paused while it was connected, and dials at once.
func (p *Pacer) OnNotice(line string) {
	if strings.Contains(line, natsprivate.Leafnode+natsprivate.ConnectionClosed+server.Kicked.String()) {
		p.isKicked.Store(true)
	}
}

// MaxPause returns the longest pause before a dial. It doubles after a failed connection.
func (p *Pacer) MaxPause() time.Duration {
	if p.isStandby {
		return pace.Pause(p.Peers())
	}
	return pace.Connect(p.Peers()) << min(p.failures.Load(), maxDoublings)
}
