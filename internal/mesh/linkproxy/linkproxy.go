// Package linkproxy is a TCP proxy between two sites that simulates network faults, for drills and tests.
//
// It can close all connections and reject new ones, hold back all data without notice, add a delay, limit the data
// rate, and stall some reads. In commands and in the API, the connection through a proxy is called a line.
package linkproxy

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
)

// Mode selects how a proxy handles connections and data.
type Mode int

// The modes.
const (
	// Pass forwards everything, after the delay that [Proxy.Delay] has set.
	Pass Mode = iota
	// Cut closes all connections, and new ones immediately.
	Cut
	// BlackHole holds back all data, new connections and the ends of connections, until the mode changes.
	BlackHole
)

// Proxy forwards TCP connections to a target.
type Proxy struct {
	target    string
	listener  net.Listener
	forwarded atomic.Int64 // bytes

	mu         sync.Mutex
	changed    *sync.Cond // signals a new mode or a closed connection
	mode       Mode
	delay      time.Duration // one way
	stallShare float64       // share of the reads that stall
	stall      time.Duration // added to the delay
	rate       int           // bytes per second, connection and direction; 0: no limit
	conns      map[net.Conn]struct{}
	ctx        context.Context // ends when the proxy is closed
	cancel     context.CancelFunc
	running    sync.WaitGroup
}

// Listen starts a proxy that listens at an address and forwards to target. The port 0 selects a free port.
func Listen(address, target string) (*Proxy, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("starting the link proxy: %w", err)
	}
	p := &Proxy{target: target, listener: l, conns: map[net.Conn]struct{}{}}
	p.changed = sync.NewCond(&p.mu)
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.running.Go(p.accept)
	return p, nil
}

// Addr returns the address at which the proxy listens.
func (p *Proxy) Addr() string { return p.listener.Addr().String() }

// Set changes the mode.
func (p *Proxy) Set(m Mode) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mode = m
	p.changed.Broadcast()
	if m == Cut {
		for c := range p.conns {
			c.Close()
		}
	}
}

// Delay delays all data by d in each direction, so a round trip takes 2·d longer. The data rate stays the same.
func (p *Proxy) Delay(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.delay = d
}

// Stall delays a random share of the reads, from 0 to 1, by d in addition to [Proxy.Delay]. Later data of the same
// connection waits too, as after a lost packet.
func (p *Proxy) Stall(share float64, d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stallShare, p.stall = share, d
}

// LimitRate limits each connection to a number of bytes per second in each direction. 0 removes the limit.
func (p *Proxy) LimitRate(bytesPerSecond int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rate = bytesPerSecond
}

// transferTime returns how long a number of bytes takes at the current rate limit.
func (p *Proxy) transferTime(bytes int) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rate == 0 {
		return 0
	}
	return time.Duration(bytes) * time.Second / time.Duration(p.rate)
}

// nextDelay returns the delay for the next read.
func (p *Proxy) nextDelay() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if rand.Float64() < p.stallShare {
		return p.delay + p.stall
	}
	return p.delay
}

// Forwarded returns the number of bytes forwarded so far in both directions, without TCP and IP headers.
func (p *Proxy) Forwarded() int64 { return p.forwarded.Load() }

// Close stops the proxy and closes its connections immediately. Further calls have no effect.
func (p *Proxy) Close() error {
	p.mu.Lock()
	if p.ctx.Err() != nil {
		p.mu.Unlock()
		return nil
	}
	p.cancel()
	p.changed.Broadcast()
	err := p.listener.Close()
	for c := range p.conns {
		c.Close()
	}
	p.mu.Unlock()
	p.running.Wait()
	return err
}

func (p *Proxy) accept() {
	for {
		client, err := p.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // temporary, for example too many open files
			p.sleep(10 * time.Millisecond)
			continue
		}
		if !p.add(client) {
			client.Close()
			continue
		}
		p.running.Go(func() { p.forward(client) })
	}
}

// add registers a connection. It returns false if the proxy is closed or in mode [Cut].
func (p *Proxy) add(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil || p.mode == Cut {
		return false
	}
	p.conns[c] = struct{}{}
	return true
}

// remove closes a connection.
func (p *Proxy) remove(c net.Conn) {
	c.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, c)
	p.changed.Broadcast()
}

// forward connects a client to the target until both directions have ended.
func (p *Proxy) forward(client net.Conn) {
	defer p.remove(client)
	if !p.awaitPassable(client) {
		return
	}
	dialer := net.Dialer{Timeout: 5 * time.Second}
	target, err := dialer.DialContext(p.ctx, "tcp", p.target)
	if err != nil {
		return
	}
	if !p.add(target) {
		target.Close()
		return
	}
	defer p.remove(target)
	var directions sync.WaitGroup
	directions.Go(func() { p.copy(client, target) })
	directions.Go(func() { p.copy(target, client) })
	directions.Wait()
}

// chunk is the data of one read. nil data is the end of the connection.
type chunk struct {
	data []byte
	due  time.Time
}

// copy reads without waiting and writes each chunk when it is due, so that a delay does not reduce the data rate. The
// end of the connection follows the last byte.
func (p *Proxy) copy(from, to net.Conn) {
	chunks := make(chan chunk, 4096)
	var writer sync.WaitGroup
	writer.Go(func() {
		for c := range chunks {
			p.sleep(time.Until(c.due))
			if !p.awaitPassable(to) {
				continue
			}
			if c.data == nil {
				p.remove(to)
				continue
			}
			p.write(to, c.data)
		}
	})
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		due := time.Now().Add(p.nextDelay())
		if n > 0 {
			chunks <- chunk{append([]byte(nil), buf[:n]...), due}
		}
		if err != nil {
			chunks <- chunk{nil, due}
			break
		}
	}
	close(chunks)
	p.remove(from)
	writer.Wait()
}

// maxLimitedWrite is the highest number of bytes per write under a rate limit. It is low, so that data arrives
// steadily.
const maxLimitedWrite = 1 << 10

// write writes data at the permitted rate.
func (p *Proxy) write(to net.Conn, data []byte) {
	for next := time.Now(); len(data) > 0; {
		n := len(data)
		if p.transferTime(n) > 0 {
			n = min(n, maxLimitedWrite)
		}
		next = next.Add(p.transferTime(n)) // absolute, so that a late wake-up does not reduce the rate
		p.sleep(time.Until(next))
		p.forwarded.Add(int64(n))
		if _, err := to.Write(data[:n]); err != nil {
			p.remove(to)
			return
		}
		data = data[n:]
	}
}

// sleep waits for d or until the proxy is closed.
func (p *Proxy) sleep(d time.Duration) {
	if d > 0 {
		_ = backoff.Sleep(p.ctx, d) // the next read or write fails if the proxy is closed
	}
}

// awaitPassable waits while the mode is [BlackHole]. It returns false if the connection ends in the meantime.
func (p *Proxy) awaitPassable(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		if _, open := p.conns[c]; !open || p.ctx.Err() != nil {
			return false
		}
		if p.mode != BlackHole {
			return true
		}
		p.changed.Wait()
	}
}
