// Package syslog receives the messages of syslog over UDP, TCP and TLS.
//
// It only finds where a message ends (RFC 5425, 5426 and 6587), and does not parse it. Package sensor reads the headers
// of RFC 3164 and RFC 5424, and also those of the many devices that follow neither.
package syslog

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"
)

// MaxMessage is the maximum size of a message in bytes.
const MaxMessage = 64 << 10

// Message is a message of a sender.
type Message struct {
	From netip.Addr
	Text []byte
	// Err is the reason why the message or its connection is rejected. Text is then incomplete or empty.
	Err error
}

// Config describes a listener.
type Config struct {
	Network string // udp or tcp
	Address string
	TLS     *tls.Config    // for tcp; nil for plain text
	Allow   []netip.Prefix // the addresses of the senders; empty allows all
	// Dropped is called with the number of lost messages: datagrams that arrived faster than they were read, and at least
	// one for each connection that still has data when the listener stops.
	Dropped func(n int)
}

var errNotAllowed = errors.New("the address of the sender is not in the list allow")

func (c Config) allows(from netip.Addr) bool {
	return len(c.Allow) == 0 || slices.ContainsFunc(c.Allow, func(p netip.Prefix) bool { return p.Contains(from) })
}

// senderOf returns an address in the form in which people list it.
func senderOf(a netip.AddrPort) netip.Addr { return a.Addr().Unmap().WithZone("") }

// Listener receives messages.
type Listener struct {
	// Messages returns the messages. While nobody reads it, TCP senders wait. After the context of [Listen] has ended,
	// it returns the messages that have already arrived, and is then closed. The caller must read it to its end.
	Messages <-chan Message
	Addr     net.Addr

	err error
}

// Err returns the error that has ended the listener, or nil if its context has. Call it after Messages is closed.
func (l *Listener) Err() error { return l.err }

// lingerTime is the time for which a listener that stops still reads from its senders.
const lingerTime = 2 * time.Second

// Listen receives messages until ctx ends.
func Listen(ctx context.Context, c Config) (*Listener, error) {
	messages := make(chan Message, 64)
	l := &Listener{Messages: messages}
	var serve func() error
	if c.Network == "udp" {
		conn, err := listenUDP(c.Address)
		if err != nil {
			return nil, listenError(c, err)
		}
		l.Addr, serve = conn.LocalAddr(), func() error { return c.serveUDP(ctx, conn, messages) }
	} else {
		listener, err := listenTCP(c.Address)
		if err != nil {
			return nil, listenError(c, err)
		}
		l.Addr, serve = listener.Addr(), func() error { return c.serveTCP(ctx, listener, messages) }
	}
	go func() {
		defer close(messages)
		if err := serve(); err != nil {
			l.err = listenError(c, err)
		}
	}()
	return l, nil
}

func listenError(c Config, err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok { // its text repeats the address
		err = cmp.Or(op.Err, err)
	}
	return fmt.Errorf("listening at %s: %w", c.Address, err)
}
