package syslog

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// Limits of the datagrams that wait to be read. UDP senders cannot be slowed down, so further ones are dropped.
const (
	maxWaiting      = 16_384
	maxWaitingBytes = 16 << 20
)

const (
	// socketBuffer is the requested size of the buffer of the system, which may grant less.
	socketBuffer = 4 << 20
	// emptyTime is the time for which a listener that stops still reads the buffer of the system.
	emptyTime = 100 * time.Millisecond
)

func listenUDP(address string) (*net.UDPConn, error) {
	addr, err := net.ResolveUDPAddr("udp", address)
	if err != nil {
		return nil, err
	}
	conn, err := net.ListenUDP("udp", addr)
	if err != nil {
		return nil, err
	}
	// Both only improve the listener, and some systems lack them.
	_, _ = conn.SetReadBuffer(socketBuffer), reportDrops(conn)
	return conn, nil
}

// serveUDP receives datagrams until ctx ends.
func (c Config) serveUDP(ctx context.Context, conn *net.UDPConn, messages chan<- Message) error {
	waiting, done := make(chan Message, maxWaiting), make(chan struct{})
	var waitingBytes atomic.Int64
	go func() {
		defer close(done)
		for m := range waiting {
			waitingBytes.Add(-int64(len(m.Text)))
			for one := range m.split() {
				messages <- one
			}
		}
	}()
	defer func() {
		_ = conn.Close() // nothing was written
		close(waiting)
		<-done
	}()
	defer context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Now().Add(emptyTime)) })() // fails if closed
	buffer, control := make([]byte, MaxMessage), make([]byte, 64)
	var systemDrops uint32
	var lastStranger time.Time
	for {
		n, controlSize, _, addr, err := conn.ReadMsgUDPAddrPort(buffer, control)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
		if err != nil {
			return err
		}
		if total, ok := dropsIn(control[:controlSize]); ok && total != systemDrops {
			c.Dropped(int(total - systemDrops))
			systemDrops = total
		}
		m := Message{From: senderOf(addr), Text: buffer[:n]}
		if !c.allows(m.From) {
			if time.Since(lastStranger) < time.Second { // strangers must not displace the messages of the senders
				continue
			}
			m.Text, m.Err, lastStranger = nil, errNotAllowed, time.Now()
		}
		switch {
		case m.isBlank():
		case len(waiting) == maxWaiting || waitingBytes.Load()+int64(n) > maxWaitingBytes:
			c.Dropped(1)
		default:
			m.Text = bytes.Clone(m.Text)
			waitingBytes.Add(int64(len(m.Text)))
			waiting <- m
		}
	}
}
