package function

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"go.opentelemetry.io/otel/trace"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/kit/natsprivate"
	"github.com/auroramesh/auroramesh/internal/kit/redact"
	"github.com/auroramesh/auroramesh/internal/kit/traceparent"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Bus is the NATS connection of one function. Handlers use it to publish, send requests and store messages in streams.
type Bus struct {
	site federation.Identity
	nc   *nats.Conn
	js   jetstream.JetStream
	// scoped is set if the server accepts acknowledgements only under subjects with the site's name.
	scoped atomic.Bool
	// replicas is the number of servers that store each stream; see [Bus.SetReplicas].
	replicas int
	machine  string      // see [Bus.SetMachine]
	hubLags  func() bool // see [Bus.SetHubLag]; may be nil
	// own is the key that signs messages to the peers. peers is the keyring that verifies their messages. See
	// [Bus.SetKeys].
	own   *identity.Identity
	peers Keyring
	// large has the endpoints whose responses are requested in parts.
	large  largeResponses
	tracer trace.Tracer
	aside  barrier   // see [Running.StandAside]
	armed  *sync.Map // has the subjects of the ticks that [Bus.WakeSoon] will send
	// unsupportedBatches has the streams that do not support atomic batches, with the time of their last rejection.
	unsupportedBatches sync.Map
	log                *slog.Logger
	// around calls the handlers of requests, or is nil.
	around func(context.Context, func(context.Context) error) error
}

const (
	// firstWait is the pause after the first failed attempt to connect. The pause doubles with each attempt, up to one
	// second.
	firstWait = 50 * time.Millisecond
	// rejectionLogInterval is the time between two log messages about a server that rejects the function.
	rejectionLogInterval = 30 * time.Second
	// maxRejected is the time for which the first connection is retried after the server rejects it. A server that reloads
	// its configuration rejects connections for a moment; a wrong credential is rejected permanently.
	maxRejected = 10 * time.Second
)

// Connect opens the connection of one function of a site. It retries until ctx ends, or until the server has rejected
// the function for ten seconds; the error then names the servers. If an open connection is lost, it reconnects without
// a time limit.
func Connect(ctx context.Context, site federation.Identity, function, url string, log *slog.Logger,
	opts ...nats.Option) (*Bus, error) {
	log = log.With("function", function)
	all := append(connectionOptions(site, function, log), opts...)
	var rejectedSince time.Time // zero if the last attempt was not rejected
	for wait := firstWait; ; wait = min(2*wait, time.Second) {
		nc, err := nats.Connect(url, all...)
		if err == nil {
			b, err := NewBus(nc, site)
			if b != nil {
				b.log = log
			}
			return b, err
		}
		address := redact.Secrets(url)
		var failed error
		if isRejection(err) {
			if rejectedSince.IsZero() {
				rejectedSince = time.Now()
				log.Warn("connection rejected by the NATS server, retrying", "error", err, "for", maxRejected)
			}
			failed = fmt.Errorf("connecting the function %s to NATS at %s: %w", function, address, err)
			if time.Since(rejectedSince) > maxRejected {
				return nil, failed
			}
		} else {
			rejectedSince = time.Time{}
			if wait == firstWait {
				log.Warn("failed to connect to NATS, retrying", "error", err)
			}
			failed = fault.New(fault.Unavailable, "NATS cannot be reached at %s: %v", address, err)
		}
		if backoff.Sleep(ctx, wait) != nil {
			return nil, failed
		}
	}
}

// connectionOptions returns the NATS options of every function.
func connectionOptions(site federation.Identity, function string, log *slog.Logger) []nats.Option {
	var lastLogged atomic.Int64 // when a rejection was last logged, in Unix nanoseconds
	return []nats.Option{
		nats.Name(string(site.ID) + "/" + function),
		nats.CustomInboxPrefix(subject.Inbox(site.ID)),
		nats.MaxReconnects(-1), nats.ReconnectWait(250 * time.Millisecond),
		nats.ReconnectJitter(250*time.Millisecond, 250*time.Millisecond),
		nats.IgnoreAuthErrorAbort(), // otherwise the second rejection closes the connection
		nats.PingInterval(10 * time.Second), nats.MaxPingsOutstanding(2),
		nats.DrainTimeout(4 * time.Second),
		nats.SyncQueueLen(maxWaiting),
		nats.ErrorHandler(func(_ *nats.Conn, sub *nats.Subscription, err error) {
			if isRejection(err) {
				now, last := time.Now().UnixNano(), lastLogged.Load()
				if now-last > int64(rejectionLogInterval) && lastLogged.CompareAndSwap(last, now) {
					log.Warn("connection rejected by the NATS server; restart the function if its key was changed", "error", err)
				}
				return
			}
			subj := ""
			if sub != nil {
				subj = sub.Subject
			}
			log.Warn("NATS error", "subject", subj, "error", err)
		}),
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) {
			if err != nil {
				log.Warn("disconnected from NATS", "error", err)
			}
		}),
		nats.ReconnectHandler(func(nc *nats.Conn) { log.Info("reconnected to NATS", "server", nc.ConnectedServerName()) }),
	}
}

// isRejection reports whether the server rejected the credentials of the function.
func isRejection(err error) bool {
	return errors.Is(err, nats.ErrAuthorization) || errors.Is(err, nats.ErrAuthExpired)
}

// NewBus returns a bus for an open connection. When the function that uses the bus stops, it closes the connection.
func NewBus(nc *nats.Conn, site federation.Identity) (*Bus, error) {
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(5*time.Second))
	if err != nil {
		return nil, fmt.Errorf("opening JetStream of %s: %w", site.ID, err)
	}
	return &Bus{
		site: site, nc: nc, js: js, tracer: traceparent.Off(), log: slog.New(slog.DiscardHandler), armed: new(sync.Map),
	}, nil
}

// Site returns the site of the function.
func (b *Bus) Site() federation.Identity { return b.site }

// Conn returns the NATS connection.
func (b *Bus) Conn() *nats.Conn { return b.nc }

// JetStream returns the JetStream of this site.
func (b *Bus) JetStream() jetstream.JetStream { return b.js }

// JetStreamOf returns the JetStream of any site. It reaches a peer over the leafnode connection.
func (b *Bus) JetStreamOf(site federation.SiteID) (jetstream.JetStream, error) {
	if site == b.site.ID {
		return b.js, nil
	}
	return jetstream.NewWithDomain(b.nc, subject.Domain(site), jetstream.WithDefaultTimeout(5*time.Second))
}

// SetReplicas sets how many servers of the site's cluster store each stream of the function. 0, the default, keeps the
// number that the operator has set. Call it before [Start].
func (b *Bus) SetReplicas(n int) { b.replicas = n }

// SetMachine sets the name of the machine in the metadata of the function. Call it before [Start].
func (b *Bus) SetMachine(name string) { b.machine = name }

// WrapReplies sets a function that calls the handler of each request, before the answer is sent. If it returns an
// error, the request fails. Call WrapReplies before [Start].
func (b *Bus) WrapReplies(around func(ctx context.Context, handler func(context.Context) error) error) {
	b.around = around
}

// Publish sends v as JSON to the current subscribers of a subject. The message is signed if the peers receive the
// subject. It is no error if there are no subscribers.
func (b *Bus) Publish(ctx context.Context, subj string, v any) error {
	data, err := federation.Marshal(v)
	if err != nil {
		return fmt.Errorf("encoding a message for %s: %w", subj, err)
	}
	msg := &nats.Msg{Subject: subj, Data: data}
	if err := b.signForPeers([]*nats.Msg{msg}); err != nil {
		return err
	}
	if traceparent.Traced(ctx) {
		if msg.Header == nil {
			msg.Header = nats.Header{}
		}
		traceparent.Inject(ctx, msg.Header)
	}
	if err := b.nc.PublishMsg(msg); err != nil {
		return fmt.Errorf("publishing to %s: %w", subj, err)
	}
	return nil
}

// Reaches reports whether the NATS server of a peer responds over the leafnode connection, even if no functions run at
// the peer. If ctx ends first, the result is unknown and err is set.
func (b *Bus) Reaches(ctx context.Context, peer federation.SiteID) (bool, error) {
	_, err := b.nc.RequestWithContext(ctx, subject.AlertConsumerInfo(peer, b.site.ID), nil)
	if errors.Is(err, nats.ErrNoResponders) {
		return false, nil
	}
	return err == nil, err
}

// forbids reports whether the server has rejected a message for the subject. The server reports a rejection only
// asynchronously, so the request itself times out. The first parameter is the last error of the connection before the
// request.
func (b *Bus) forbids(previous error, subj string) bool {
	err := b.nc.LastError()
	if err == previous { //nolint:errorlint // a new error with the same text is another value
		return false
	}
	quoted := fmt.Sprintf(natsprivate.DeniedSubject, subj)
	return errors.Is(err, nats.ErrPermissionViolation) && strings.Contains(err.Error(), quoted)
}

// maxWorkSize is the largest message that SendWork sends, in bytes.
const maxWorkSize = 512 << 10

// SendWork sends a work item to a named trigger of another function of this site, so that the function need not
// read the item from the database. The caller must also store the item in the database, because the message may be
// lost. If the item is too large, SendWork calls [Bus.Wake] instead.
func (b *Bus) SendWork(function, trigger string, work any) error {
	data, err := federation.Marshal(work)
	if err != nil {
		return fmt.Errorf("encoding a work item for %s: %w", function, err)
	}
	if len(data) > maxWorkSize {
		return b.Wake(function)
	}
	return b.nc.Publish(subject.HandOver(b.site.ID, function, trigger), data)
}
