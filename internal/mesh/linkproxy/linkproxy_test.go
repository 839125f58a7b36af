package linkproxy_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	// timeout is long, so that a busy machine does not fail a test.
	timeout = time.Minute
	// quietPeriod is the time that a test waits to check that nothing arrives.
	quietPeriod = 60 * time.Millisecond
)

// line is a proxy in front of a server that passes its connections to the test.
type line struct {
	t        *testing.T
	proxy    *linkproxy.Proxy
	accepted chan net.Conn
}

func newLine(t *testing.T) *line {
	t.Helper()
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := &line{t: t, accepted: make(chan net.Conn, 16)}
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for {
			c, err := server.Accept()
			if err != nil {
				return
			}
			l.accepted <- c
		}
	})
	t.Cleanup(func() {
		server.Close()
		accepting.Wait()
		close(l.accepted)
		for c := range l.accepted {
			c.Close()
		}
	})
	l.proxy = listen(t, server.Addr().String())
	return l
}

// listen starts a proxy that is closed at the end of the test.
func listen(t *testing.T, target string) *linkproxy.Proxy {
	t.Helper()
	p, err := linkproxy.Listen("127.0.0.1:0", target)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Errorf("closing the proxy: %v", err)
		}
	})
	return p
}

func (l *line) dial() net.Conn {
	l.t.Helper()
	c, err := net.Dial("tcp", l.proxy.Addr())
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { c.Close() })
	return c
}

// connect opens a connection through the proxy and returns both ends.
func (l *line) connect() (client, server net.Conn) {
	l.t.Helper()
	client = l.dial()
	return client, l.accept()
}

func (l *line) accept() net.Conn {
	l.t.Helper()
	select {
	case c := <-l.accepted:
		l.t.Cleanup(func() { c.Close() })
		return c
	case <-time.After(timeout):
		l.t.Fatal("the connection did not reach the server")
		return nil
	}
}

// expectNoConnection checks that no new connection reaches the server.
func (l *line) expectNoConnection() {
	l.t.Helper()
	select {
	case c := <-l.accepted:
		c.Close()
		l.t.Fatal("a connection reached the server")
	case <-time.After(quietPeriod):
	}
}

func send(t *testing.T, c net.Conn, text string) {
	t.Helper()
	if _, err := io.WriteString(c, text); err != nil {
		t.Fatalf("sending %q: %v", text, err)
	}
}

func setReadTimeout(t *testing.T, c net.Conn, d time.Duration) {
	t.Helper()
	if err := c.SetReadDeadline(time.Now().Add(d)); err != nil {
		t.Fatal(err)
	}
}

func expect(t *testing.T, c net.Conn, want string) {
	t.Helper()
	setReadTimeout(t, c, timeout)
	got := make([]byte, len(want))
	if n, err := io.ReadFull(c, got); err != nil || string(got) != want {
		t.Fatalf("received %q with error %v, want %q", got[:n], err, want)
	}
}

func expectNothing(t *testing.T, c net.Conn) {
	t.Helper()
	setReadTimeout(t, c, quietPeriod)
	n, err := c.Read(make([]byte, 1))
	if n != 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("received %d bytes with error %v, want nothing", n, err)
	}
}

func expectEnd(t *testing.T, c net.Conn) {
	t.Helper()
	setReadTimeout(t, c, timeout)
	if rest, err := io.ReadAll(c); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the connection is still open after %q", rest)
	}
}

func TestForwardedBytesAreCountedInBothDirections(t *testing.T) {
	l := newLine(t)
	client, server := l.connect()
	send(t, client, "four")
	expect(t, server, "four")
	send(t, server, "seventy")
	expect(t, client, "seventy")
	if got := l.proxy.Forwarded(); got != 11 {
		t.Errorf("forwarded %d bytes, want 11", got)
	}
	l.proxy.Set(linkproxy.BlackHole)
	send(t, client, "held back")
	expectNothing(t, server)
	if got := l.proxy.Forwarded(); got != 11 {
		t.Errorf("forwarded %d bytes in a black hole, want 11", got)
	}
}

func TestConnectionEndsOnlyAfterLastByteIsForwarded(t *testing.T) {
	l := newLine(t)
	client, server := l.connect()
	send(t, client, "last")
	client.Close()
	expect(t, server, "last")
	expectEnd(t, server)

	client, server = l.connect()
	server.Close()
	expectEnd(t, client)
}

func TestCutClosesConnectionsAndRejectsNewOnes(t *testing.T) {
	l := newLine(t)
	client, server := l.connect()
	l.proxy.Set(linkproxy.Cut)
	expectEnd(t, client)
	expectEnd(t, server)
	expectEnd(t, l.dial())
	l.expectNoConnection()

	l.proxy.Set(linkproxy.Pass)
	client, server = l.connect()
	send(t, client, "works")
	expect(t, server, "works")
}

func TestBlackHoleHoldsDataBackUntilItEnds(t *testing.T) {
	l := newLine(t)
	client, server := l.connect()
	l.proxy.Set(linkproxy.BlackHole)
	send(t, client, "one ")
	send(t, client, "two")
	send(t, server, "three")
	expectNothing(t, server)
	expectNothing(t, client)

	l.proxy.Set(linkproxy.Pass)
	expect(t, server, "one two")
	expect(t, client, "three")
}

func TestBlackHoleHidesNewAndClosedConnections(t *testing.T) {
	l := newLine(t)
	client, server := l.connect()
	l.proxy.Set(linkproxy.BlackHole)
	client.Close()
	second := l.dial()
	send(t, second, "hello")
	expectNothing(t, server)
	l.expectNoConnection()

	l.proxy.Set(linkproxy.Pass)
	expectEnd(t, server)
	expect(t, l.accept(), "hello")
}

func TestCutAfterBlackHoleClosesConnections(t *testing.T) {
	l := newLine(t)
	client, server := l.connect()
	l.proxy.Set(linkproxy.BlackHole)
	send(t, client, "lost")
	l.proxy.Set(linkproxy.Cut)
	expectEnd(t, client)
	expectEnd(t, server)
}

func TestDelayAppliesToEachDirection(t *testing.T) {
	const delay = 30 * time.Millisecond
	l := newLine(t)
	client, server := l.connect()
	l.proxy.Delay(delay)
	start := time.Now()
	send(t, client, "ping")
	expect(t, server, "ping")
	if took := time.Since(start); took < delay {
		t.Errorf("one way took %v, want at least %v", took, delay)
	}
	send(t, server, "pong")
	expect(t, client, "pong")
	if took := time.Since(start); took < 2*delay {
		t.Errorf("the round trip took %v, want at least %v", took, 2*delay)
	}

	l.proxy.Delay(0)
	send(t, client, "soon")
	expect(t, server, "soon")
}

func TestStallDelaysReadAndLaterData(t *testing.T) {
	const stall = 3 * quietPeriod
	l := newLine(t)
	client, server := l.connect()
	l.proxy.Stall(1, stall)
	start := time.Now()
	send(t, client, "first")
	expect(t, server, "first")
	if took := time.Since(start); took < stall {
		t.Errorf("took %v, want at least %v", took, stall)
	}

	// The test cannot see when the proxy reads, so it checks only the order here.
	send(t, client, "stalled")
	expectNothing(t, client) // meanwhile, the proxy reads
	l.proxy.Stall(0, stall)  // the next read does not stall itself
	send(t, client, " later")
	expect(t, server, "stalled later")
}

func TestStallDelaysOnlyGivenShareOfReads(t *testing.T) {
	const stall, reads = 100 * time.Millisecond, 50
	l := newLine(t)
	client, server := l.connect()
	l.proxy.Stall(0.2, stall)
	stalled := 0
	for range reads {
		start := time.Now()
		send(t, client, "ping")
		expect(t, server, "ping")
		if time.Since(start) >= stall {
			stalled++
		}
	}
	if stalled == 0 || stalled > reads/2 {
		t.Errorf("%d of %d reads stalled, want about a fifth", stalled, reads)
	}
}

func TestDelayDoesNotReduceThroughput(t *testing.T) {
	const delay = 250 * time.Millisecond
	data := bytes.Repeat([]byte("0123456789abcdef"), 1<<18) // 4 MiB: the proxy reads at least 64 times
	l := newLine(t)
	client, server := l.connect()
	l.proxy.Delay(delay)
	var sending sync.WaitGroup
	sending.Go(func() {
		if _, err := client.Write(data); err != nil {
			t.Errorf("sending: %v", err)
		}
	})
	defer sending.Wait()
	start := time.Now()
	got := make([]byte, len(data))
	setReadTimeout(t, server, timeout)
	if _, err := io.ReadFull(server, got); err != nil {
		t.Fatal(err)
	}
	// If the proxy delayed one read after another, it would take 64 delays.
	if took := time.Since(start); took < delay || took > 32*delay {
		t.Errorf("4 MiB took %v with a delay of %v", took, delay)
	}
	if !bytes.Equal(got, data) {
		t.Error("the data arrived changed")
	}
}

func TestRateLimitReducesThroughput(t *testing.T) {
	l := newLine(t)
	client, server := l.connect()
	l.proxy.LimitRate(100 << 10)
	data := bytes.Repeat([]byte("x"), 30<<10)
	start := time.Now()
	if _, err := client.Write(data); err != nil {
		t.Fatal(err)
	}
	setReadTimeout(t, server, timeout)
	if _, err := io.ReadFull(server, make([]byte, len(data))); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(start); took < 250*time.Millisecond {
		t.Errorf("30 KiB took %s at 100 KiB per second, want 300 ms", took)
	}
}

func TestCloseEndsConnectionsInEveryMode(t *testing.T) {
	for name, set := range map[string]func(*linkproxy.Proxy){
		"pass":         func(*linkproxy.Proxy) {},
		"black hole":   func(p *linkproxy.Proxy) { p.Set(linkproxy.BlackHole) },
		"cut":          func(p *linkproxy.Proxy) { p.Set(linkproxy.Cut) },
		"delay of 1 h": func(p *linkproxy.Proxy) { p.Delay(time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			l := newLine(t)
			client, server := l.connect()
			set(l.proxy)
			_, _ = io.WriteString(client, "data") // fails if the connection is already cut
			start := time.Now()
			for range 2 { // the second call has no effect
				if err := l.proxy.Close(); err != nil {
					t.Fatal(err)
				}
			}
			if took := time.Since(start); took > timeout {
				t.Errorf("closing took %v", took)
			}
			expectEnd(t, client)
			expectEnd(t, server)
			again, err := net.Listen("tcp", l.proxy.Addr())
			if err != nil {
				t.Fatalf("the closed proxy still uses its address: %v", err)
			}
			again.Close()
		})
	}
}

func TestUnreachableTargetEndsConnection(t *testing.T) {
	l := &line{t: t, proxy: listen(t, plaintest.ClosedAddress(t))}
	expectEnd(t, l.dial())
}

func TestListenReturnsErrorForUsedAddress(t *testing.T) {
	address := newLine(t).proxy.Addr()
	if p, err := linkproxy.Listen(address, address); err == nil {
		t.Fatal("two proxies listen at the same address", p.Close())
	}
}
