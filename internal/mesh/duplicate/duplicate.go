// Package duplicate lets two machines that run the same site find each other, also if they use different hubs.
//
// Each machine answers on a subject that only its own site may use. The machine that has been connected for longer
// keeps the link. An answer is signed and repeats the random ID of the question, so that a hub cannot disconnect a site
// with a forged or an old one.
package duplicate

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/mesh/hubdial"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// ReportPrefix starts the server name with which a machine signs in at a hub to report that it is a copy.
const ReportPrefix = "Copy_"

// reportTimeout limits the report of [Machine.GiveUp].
const reportTimeout = 3 * time.Second

// Machine is one start of a site. It is safe for concurrent use.
type Machine struct {
	subject, id string
	ofSite      string // the subject of a copy that runs the site on one machine
	secret      []byte
	since       atomic.Int64 // of the first connection to a hub, in Unix nanoseconds, or 0
}

// New returns the machine of this process. All copies of the site have the same secret. If the site runs on several
// machines, member is the name of this one, so that it asks only its own copies.
func New(site federation.SiteID, member string, secret []byte) *Machine {
	m := &Machine{ofSite: subject.Reconcile(site, site, "machine"), id: rand.Text(), secret: secret}
	if m.subject = m.ofSite; member != "" {
		m.subject += fmt.Sprintf("-%x", member)
	}
	return m
}

// question returns the message to which other machines answer. Unlike an answer, it is a single word.
func (m *Machine) question() []byte { return []byte(m.id) }

// answer returns the message which says that a machine has been connected since the given time.
func (m *Machine) answer(question []byte, since int64) []byte {
	text := fmt.Appendf(nil, "%d %s", since, question)
	mac := hmac.New(sha256.New, m.secret)
	mac.Write(text)
	return fmt.Appendf(text, " %x", mac.Sum(nil))
}

// isFromOlder reports whether a message is the answer of a machine that was connected before this one.
func (m *Machine) isFromOlder(message []byte) bool {
	first, _, _ := bytes.Cut(message, []byte(" "))
	since, err := strconv.ParseInt(string(first), 10, 64)
	own := m.since.Load()
	return err == nil && hmac.Equal(message, m.answer(m.question(), since)) && (own == 0 || since < own)
}

// FindsOther asks through the hubs of the remote whether another machine runs the site. Call it before the site
// connects, so that a copy neither takes the link nor gets an alert. standby is empty in a mesh without one.
func (m *Machine) FindsOther(ctx context.Context, remote *server.RemoteLeafOpts, standby federation.SiteID) bool {
	q := hubdial.Question{Subject: m.subject, Line: m.question(), IsAnswer: m.isFromOlder}
	return hubdial.Ask(ctx, remote, string(standby), q)
}

// Listen answers other machines, and calls onOlder if one answers that keeps the link. nc must be a connection to the
// own server with [nats.NoEcho].
func (m *Machine) Listen(nc *nats.Conn, log *slog.Logger, onOlder func()) error {
	handle := func(msg *nats.Msg) {
		isQuestion := len(msg.Data) == len(m.id) && !bytes.Equal(msg.Data, m.question())
		if since := m.since.Load(); isQuestion && since != 0 {
			log.Warn("a copy of this site is running", "first_connected", time.Unix(0, since))
			if err := nc.Publish(msg.Subject, m.answer(msg.Data, since)); err != nil {
				log.Warn("failed to answer another machine of this site", "error", err)
			}
		} else if m.isFromOlder(msg.Data) {
			onOlder()
		}
	}
	_, err := nc.Subscribe(m.subject, handle)
	if err == nil && m.subject != m.ofSite {
		_, err = nc.Subscribe(m.ofSite, handle)
	}
	return err
}

// Connected records that the machine has a link, and asks for others. The question leaves the server only if another
// machine listens.
func (m *Machine) Connected(nc *nats.Conn, now time.Time) error {
	m.since.CompareAndSwap(0, now.UnixNano())
	return nc.Publish(m.subject, m.question())
}

// GiveUp records that the machine has left the link to another one, and reports this to the hubs that it reaches.
func (m *Machine) GiveUp(ctx context.Context, remote *server.RemoteLeafOpts) error {
	m.since.Store(0)
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	return hubdial.SignIn(ctx, remote, ReportPrefix)
}
