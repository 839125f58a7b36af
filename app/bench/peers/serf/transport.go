package main

import (
	"fmt"
	"io"
	"log" //nolint:depguard // memberlist accepts no other logger
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

// transport is the network of the agent. It counts the bytes sent. While it is silent, it drops outgoing packets and
// ignores incoming ones, without an error to either side.
type transport struct {
	*memberlist.NetTransport
	packets chan *memberlist.Packet
	streams chan net.Conn
	silent  atomic.Bool
	sent    atomic.Int64 // bytes
}

// listen opens the sockets. Port 0 selects a free port.
func listen(host string, port int) (*transport, error) {
	inner, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{
		BindAddrs: []string{host}, BindPort: port, Logger: log.New(io.Discard, "", 0),
	})
	if err != nil {
		return nil, fmt.Errorf("listening on %s:%d: %w", host, port, err)
	}
	t := &transport{NetTransport: inner, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn)}
	go func() {
		for p := range inner.PacketCh() {
			if !t.silent.Load() {
				t.packets <- p
			}
		}
	}()
	go func() {
		for c := range inner.StreamCh() {
			if !t.silent.Load() { // otherwise the connection stays open without an answer
				t.streams <- countingConn{c, t}
			}
		}
	}()
	return t, nil
}

func (t *transport) port() int { return t.GetAutoBindPort() }

// PacketCh returns the incoming packets.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh returns the incoming connections.
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// WriteTo sends a packet.
func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	return t.WriteToAddress(b, memberlist.Address{Addr: addr})
}

// WriteToAddress sends a packet.
func (t *transport) WriteToAddress(b []byte, addr memberlist.Address) (time.Time, error) {
	if t.silent.Load() {
		return time.Now(), nil
	}
	t.sent.Add(int64(len(b)))
	return t.NetTransport.WriteToAddress(b, addr)
}

// DialTimeout opens a connection.
func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return t.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// DialAddressTimeout opens a connection. While the transport is silent, it fails after the timeout.
func (t *transport) DialAddressTimeout(addr memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if t.silent.Load() {
		time.Sleep(timeout)
		return nil, os.ErrDeadlineExceeded
	}
	c, err := t.NetTransport.DialAddressTimeout(addr, timeout)
	if err != nil {
		return nil, err
	}
	return countingConn{c, t}, nil
}

// countingConn is a connection whose sent bytes are counted by the transport.
type countingConn struct {
	net.Conn
	transport *transport
}

// Write implements [net.Conn].
func (c countingConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.transport.sent.Add(int64(n))
	return n, err
}
