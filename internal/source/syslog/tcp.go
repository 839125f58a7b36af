package syslog

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"
)

const (
	maxConnections   = 1000
	handshakeTimeout = 30 * time.Second
	readBuffer       = 16 << 10
)

var (
	errTooManyConnections = fmt.Errorf("the source has reached its limit of %d connections", maxConnections)
	errUnexpectedTLS      = errors.New("the sender uses TLS, but the address of the source begins with tcp://")
)

func listenTCP(address string) (*net.TCPListener, error) {
	addr, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, err
	}
	return net.ListenTCP("tcp", addr)
}

// serveTCP accepts connections until ctx ends, and returns when all of them have ended.
func (c Config) serveTCP(ctx context.Context, l *net.TCPListener, messages chan<- Message) error {
	var connections sync.WaitGroup
	defer connections.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	closed := make(chan struct{})
	context.AfterFunc(ctx, func() {
		_ = l.Close() // Accept reports it
		close(closed)
	})
	slots := make(chan struct{}, maxConnections)
	for {
		conn, err := l.AcceptTCP()
		if err != nil {
			if ctx.Err() != nil {
				err = nil
			}
			cancel()
			<-closed // the port is then free for the next listener
			return err
		}
		var from netip.Addr
		if addr, ok := conn.RemoteAddr().(*net.TCPAddr); ok {
			from = senderOf(addr.AddrPort())
		}
		switch {
		case !c.allows(from):
			err = errNotAllowed
		case len(slots) == maxConnections:
			err = errTooManyConnections
		default:
			slots <- struct{}{}
			connections.Go(func() {
				defer func() { <-slots }()
				c.serveConn(ctx, conn, from, messages)
			})
			continue
		}
		_ = conn.Close() // nothing was written
		messages <- Message{From: from, Err: err}
	}
}

// halfCloser is a connection of TCP or TLS.
type halfCloser interface {
	net.Conn
	CloseWrite() error
}

// serveConn reads the messages of one connection.
func (c Config) serveConn(ctx context.Context, tcp *net.TCPConn, from netip.Addr, messages chan<- Message) {
	defer func() { _ = tcp.Close() }() // nothing is left to write
	var conn halfCloser = tcp
	if c.TLS != nil {
		secure := tls.Server(tcp, c.TLS)
		handshake, cancel := context.WithTimeout(ctx, handshakeTimeout)
		err := secure.HandshakeContext(handshake)
		cancel()
		if err != nil {
			if ctx.Err() == nil && !errors.Is(err, io.EOF) { // a load balancer only opens and closes a connection
				messages <- Message{From: from, Err: fmt.Errorf("the TLS handshake has failed: %w", err)}
			}
			return
		}
		conn = secure
	}
	// Syslog has no acknowledgements. A sender that sees the end of the connection keeps its further messages.
	defer context.AfterFunc(ctx, func() {
		_ = conn.SetDeadline(time.Now().Add(lingerTime)) // both fail only if the connection has ended
		_ = conn.CloseWrite()
	})()
	r := framer{Reader: bufio.NewReaderSize(conn, readBuffer)}
	const tlsHandshake = 0x16
	if first, _ := r.Peek(1); len(first) == 1 && first[0] == tlsHandshake { // the next read returns an error again
		messages <- Message{From: from, Err: errUnexpectedTLS}
		return
	}
	for {
		m, err := r.readFrame()
		m.From = from
		for one := range m.split() {
			messages <- one
		}
		if err != nil {
			if errors.Is(err, os.ErrDeadlineExceeded) && hasUnread(tcp) {
				c.Dropped(1) // their number is unknown
			}
			return
		}
	}
}

// hasUnread reports whether data waits in a connection. It consumes this data.
func hasUnread(conn net.Conn) bool {
	if conn.SetReadDeadline(time.Now().Add(50*time.Millisecond)) != nil {
		return false
	}
	n, _ := conn.Read(make([]byte, 1)) // an error means that there is none
	return n > 0
}
