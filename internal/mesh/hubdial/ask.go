package hubdial

import (
	"context"
	"crypto/tls"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

const (
	// askTimeout limits each of the two rounds of [Ask].
	askTimeout = 3 * time.Second
	// waitingPrefix starts the server name of a connection that a standby counts as a site which uses it.
	waitingPrefix = "Waiting_"
)

// Question is a line of text whose answer arrives on the same subject.
type Question struct {
	Subject  string
	Line     []byte
	IsAnswer func([]byte) bool
}

// Ask publishes a question through the hubs, and reports whether it gets an answer. It returns early if a hub shows
// that the subject has no subscriber, which a client of a leafnode cannot see. A hub that fails gives no answer;
// [Check] explains why.
//
// standby is the ID of the standby, or empty. It does not see the subscribers of a new site at the primary until a site
// uses it, which makes it reconnect. So if only the standby was reached, Ask uses it and waits for a subscriber.
func Ask(ctx context.Context, remote *server.RemoteLeafOpts, standby string, q Question) bool {
	a := &asker{Question: q, standby: standby}
	a.round(ctx, remote, ProbePrefix)
	if a.isInDoubt.Load() && !a.isSettled.Load() {
		a.round(ctx, remote, waitingPrefix)
	}
	return a.isAnswered.Load()
}

// asker collects the results of all hubs.
type asker struct {
	Question
	standby string

	isAnswered atomic.Bool
	isSettled  atomic.Bool // by an answer, or by a hub other than the standby that has no subscriber
	isInDoubt  atomic.Bool // the standby has no subscriber
}

// round asks at all hubs at the same time. prefix starts the server name with which it signs in.
func (a *asker) round(ctx context.Context, remote *server.RemoteLeafOpts, prefix string) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	connectAll(ctx, remote, func(conn *tls.Conn) error {
		return a.askAt(conn, prefix, func() {
			a.isSettled.Store(true)
			time.AfterFunc(grace, cancel)
		})
	})
}

// askAt asks at one hub, and calls settle if the other hubs are no longer needed.
func (a *asker) askAt(conn *tls.Conn, prefix string, settle func()) error {
	lines, err := signIn(conn, prefix)
	if err != nil {
		return err
	}
	publish := fmt.Sprintf("LMSG %s %d\r\n%s\r\n", a.Subject, len(a.Line), a.Line)
	if _, err := fmt.Fprintf(conn, "LS+ %s\r\n%sPING\r\n", a.Subject, publish); err != nil {
		return err
	}
	defer hangUp(conn)
	isStandby := a.standby != "" && conn.ConnectionState().PeerCertificates[0].Subject.CommonName == a.standby
	hasSubscriber, isWaiting := false, false
	for lines.Scan() {
		isSubscriber := lines.Text() == "LS+ "+a.Subject
		hasSubscriber = hasSubscriber || isSubscriber
		hasNone := lines.Text() == "PONG" && !hasSubscriber // the subscriptions come before the PONG
		if a.IsAnswer(lines.Bytes()) {
			a.isAnswered.Store(true)
		}
		switch {
		case a.isAnswered.Load() || hasNone && !isStandby:
			settle()
			return nil
		case hasNone && prefix == ProbePrefix:
			a.isInDoubt.Store(true)
			return nil
		case hasNone:
			isWaiting = true
		case isWaiting && isSubscriber:
			if _, err := fmt.Fprint(conn, publish); err != nil {
				return err
			}
		}
	}
	return lines.Err()
}
