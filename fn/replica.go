package fn

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"
)

const (
	timeoutHeader  = "Aurora-Timeout-Ms"
	defaultTimeout = 30 * time.Second // for requests without the header
	drainTimeout   = 25 * time.Second
	maxResultBytes = 512 << 10
	maxErrorLength = 1000 // characters
	// maxHandlers limits the handlers that ignore their time limit. A site makes at most 64 calls at once.
	maxHandlers = 1024
)

// The codes of errors.
const (
	codeBadEvent    = 400
	codeTooLarge    = 413
	codeInternal    = 500
	codeUnavailable = 503
	codeTimeout     = 504
)

// replica is one instance of the micro service.
//
// It answers the discovery itself, and does not use micro.AddService. That service cannot count the errors and times of
// concurrent calls. A built-in function adds them in a second answer, but the NATS user of an own function may answer a
// request only once. See docs/adr/0028-functions-are-micro-services.md.
type replica struct {
	client
	handler  func(context.Context, []byte) ([]byte, error)
	info     micro.Info
	started  time.Time
	calls    sync.WaitGroup // requests without a reply
	handlers chan struct{}  // has one element per running handler

	mu       sync.Mutex
	stats    micro.EndpointStats
	stopping bool
}

func newReplica(c credentials, description, version string, h func(context.Context, []byte) ([]byte, error),
	log *slog.Logger) *replica {
	e := micro.EndpointInfo{
		Name: "event", Subject: "aurora.site." + c.Site + ".fn." + c.Name, QueueGroup: micro.DefaultQueueGroup,
	}
	id := micro.ServiceIdentity{
		Name: c.Name, ID: rand.Text(), Version: semantic(version),
		Metadata: map[string]string{"site": c.Site, VersionKey: version},
	}
	if host, err := os.Hostname(); err == nil {
		id.Metadata["machine"] = cmp.Or(os.Getenv("FEDERATION_MACHINE"), host)
	}
	return &replica{
		creds: c, handler: h, log: log, started: time.Now().UTC(), handlers: make(chan struct{}, maxHandlers),
		info: micro.Info{
			ServiceIdentity: id, Type: micro.InfoResponseType, Description: description, Endpoints: []micro.EndpointInfo{e},
		},
		stats: micro.EndpointStats{Name: e.Name, Subject: e.Subject, QueueGroup: e.QueueGroup},
	}
}

// run serves requests until ctx ends or the connection fails for good.
func (r *replica) run(ctx context.Context, ready chan<- struct{}) error {
	// The calls outlive ctx, so that they can finish.
	calls, abort := context.WithCancelCause(context.WithoutCancel(ctx))
	defer abort(nil)
	nc, err := r.connect(ctx, abort)
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	defer nc.Close()
	endpoint := r.info.Endpoints[0]
	sub, err := nc.QueueSubscribe(endpoint.Subject, endpoint.QueueGroup, func(m *nats.Msg) { r.accept(calls, m) })
	if err == nil {
		err = r.answerDiscovery(nc)
	}
	if err != nil {
		return fmt.Errorf("subscribing: %w", err)
	}
	r.flush(nc)
	if err := nc.LastError(); errors.Is(err, nats.ErrPermissionViolation) {
		return fmt.Errorf("the credentials are not for the function %s at %s: %w", r.creds.Name, r.creds.Site, err)
	}
	r.log.Info("waiting for events", "site", r.creds.Site, "version", r.info.Metadata[VersionKey], "url", r.address())
	if ready != nil {
		close(ready)
	}

	select {
	case <-calls.Done():
		r.awaitCalls()
		return context.Cause(calls)
	case <-ctx.Done():
	}
	r.log.Info("stopping after the running calls")
	limit := time.AfterFunc(drainTimeout, func() { abort(nil) })
	defer limit.Stop()
	if nc.IsConnected() {
		closed := sub.StatusChanged(nats.SubscriptionClosed)
		if err := sub.Drain(); err != nil {
			r.log.Warn("failed to unsubscribe", "error", err)
			abort(nil)
		}
		select {
		case <-closed:
		case <-calls.Done():
		}
	}
	r.awaitCalls()
	r.flush(nc)
	return nil
}

// flush waits until the server has received all messages. The client repeats its subscriptions after a failure, and
// the site its calls.
func (r *replica) flush(nc *nats.Conn) {
	if !nc.IsConnected() {
		return
	}
	if err := nc.Flush(); err != nil {
		r.log.Warn("NATS server does not confirm messages", "error", err)
	}
}

// accept starts a call.
func (r *replica) accept(ctx context.Context, m *nats.Msg) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.stopping {
		r.calls.Go(func() { r.answer(ctx, m) })
	}
}

// awaitCalls prevents further calls, and waits until the running ones have replied.
func (r *replica) awaitCalls() {
	r.mu.Lock()
	r.stopping = true
	r.mu.Unlock()
	r.calls.Wait()
}

// answer calls the handler, counts the call and replies.
func (r *replica) answer(ctx context.Context, m *nats.Msg) {
	start := time.Now()
	result, err := r.call(ctx, m)
	if err == nil && len(result) > maxResultBytes {
		err = &Error{codeTooLarge, fmt.Sprintf("the result has %d bytes, allowed are %d", len(result), maxResultBytes)}
	}
	reply, failure := &nats.Msg{Data: result, Header: nats.Header{VersionHeader: {r.info.Metadata[VersionKey]}}}, ""
	if err != nil {
		code, text := describe(err)
		reply = &nats.Msg{Header: nats.Header{micro.ErrorHeader: {text}, micro.ErrorCodeHeader: {code}}}
		failure = code + ":" + text
		r.log.Warn("call failed", "code", code, "error", text)
	}
	r.count(time.Since(start), failure)
	if err := m.RespondMsg(reply); err != nil {
		r.log.Warn("failed to reply", "error", err)
	}
}

// describe returns the code of an error, and its text on one line for a header.
func describe(err error) (code, text string) {
	code = strconv.Itoa(codeInternal)
	if e, ok := errors.AsType[*Error](err); ok && e.Code >= 400 && e.Code <= 599 {
		code = strconv.Itoa(e.Code)
	}
	runes := []rune(strings.Join(strings.Fields(err.Error()), " "))
	if len(runes) == 0 {
		return code, "the function has failed"
	}
	return code, string(runes[:min(len(runes), maxErrorLength)])
}

// call returns the answer of the handler. It returns before the time limit of the request, even if the handler does
// not.
func (r *replica) call(calls context.Context, m *nats.Msg) ([]byte, error) {
	limit := defaultTimeout
	if ms, err := strconv.ParseInt(m.Header.Get(timeoutHeader), 10, 32); err == nil && ms > 0 {
		limit = time.Duration(ms) * time.Millisecond
	}
	// The handler has one margin to return its own error, and the reply has another one to reach the site.
	margin := min(limit/10, 500*time.Millisecond)
	ctx, cancel := context.WithTimeout(calls, limit-2*margin)
	defer cancel()

	select {
	case r.handlers <- struct{}{}:
	default:
		return nil, &Error{codeUnavailable, fmt.Sprintf("%d calls have not returned: restart the replica", maxHandlers)}
	}
	var result []byte
	done := make(chan error, 1)
	go func() {
		err := errors.New("the handler has ended its goroutine")
		defer func() {
			if p := recover(); p != nil {
				err = fmt.Errorf("panic: %v", p)
				r.log.Error("handler panicked", "panic", p, "stack", string(debug.Stack()))
			}
			<-r.handlers
			done <- err
		}()
		result, err = r.handler(ctx, m.Data)
	}()
	select {
	case err := <-done:
		if err == nil || ctx.Err() == nil || !errors.Is(err, ctx.Err()) {
			return result, err
		}
	case <-ctx.Done():
		select {
		case err := <-done:
			if !errors.Is(err, ctx.Err()) {
				return result, err
			}
		case <-time.After(margin):
		}
	}
	if calls.Err() != nil {
		return nil, &Error{codeUnavailable, "the replica has stopped during the call"}
	}
	return nil, &Error{codeTimeout, fmt.Sprintf("no result within the time limit of %s", limit)}
}

// count adds a call to the statistics. failure is empty after a success.
func (r *replica) count(took time.Duration, failure string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stats.NumRequests++
	r.stats.ProcessingTime += took
	r.stats.AverageProcessingTime = r.stats.ProcessingTime / time.Duration(r.stats.NumRequests)
	if failure != "" {
		r.stats.NumErrors++
		r.stats.LastError = failure
	}
}

// answerDiscovery subscribes to the subjects on which NATS micro finds and describes services.
func (r *replica) answerDiscovery(nc *nats.Conn) error {
	id := r.info.ServiceIdentity
	for verb, response := range map[micro.Verb]func() any{
		micro.PingVerb: func() any { return micro.Ping{ServiceIdentity: id, Type: micro.PingResponseType} },
		micro.InfoVerb: func() any { return r.info },
		micro.StatsVerb: func() any {
			r.mu.Lock()
			defer r.mu.Unlock()
			return micro.Stats{
				ServiceIdentity: id, Type: micro.StatsResponseType, Started: r.started,
				Endpoints: []*micro.EndpointStats{new(r.stats)},
			}
		},
	} {
		all := micro.APIPrefix + "." + verb.String()
		for _, subject := range []string{all, all + "." + id.Name, all + "." + id.Name + "." + id.ID} {
			_, err := nc.Subscribe(subject, func(m *nats.Msg) {
				data, err := json.Marshal(response())
				if err == nil {
					err = m.Respond(data)
				}
				if err != nil {
					r.log.Warn("failed to answer the discovery", "error", err)
				}
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}
