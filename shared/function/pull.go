package function

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/natsprivate"
	sitepace "github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// maxRequest is the highest number of messages that one request asks for.
	maxRequest = 500
	// firstRequestBytes is the byte limit of the first request. All peers may send theirs to a slow line at once.
	firstRequestBytes = 12 << 10
	// maxRequestBytes limits every request for more than one message.
	maxRequestBytes = 1 << 20
	// maxBatchBytes limits the size of a batch of more than one message.
	maxBatchBytes = 3 << 20
)

// pulling describes the consumer of a pull and the handling of its messages.
type pulling struct {
	origin   federation.SiteID // the site of the consumer
	consumer jetstream.Consumer
	calm     time.Duration                          // idle time after which it pulls less often; see [Calm]; 0: never
	local    pace                                   // if the consumer is at this site; otherwise zero
	links    *linkEvents                            // see [Calm]
	byGossip *confirmation                          // see [ConfirmedByGossip]; may be nil
	batch    int                                    // maximum number of messages that are handled together
	linger   time.Duration                          // how long the first message of a batch waits for more
	answered func()                                 // called once, when the server answers
	arrived  func()                                 // called for the first message of each batch; may be nil
	open     func(msgs []*delivery) (handle func()) // called for the next batch while the previous one is handled
}

// pullUntil requests messages from a consumer and handles them in batches, in order and one batch at a time, until ctx
// ends or the consumer is lost. It reads at most two batches ahead. When ctx ends, it finishes the current batch and
// returns the other messages to the consumer.
func (r *Running) pullUntil(ctx context.Context, p pulling) error {
	q, err := newPuller(ctx, r, p)
	if err != nil {
		return err
	}
	var unread []*delivery
	var batches sync.WaitGroup
	unsubscribed := make(chan struct{})
	defer func() {
		q.close() // before messages are returned: the server would send them here again
		close(unsubscribed)
		giveBack(r, append(unread, q.received()...))
		batches.Wait()
	}()
	last := make(chan struct{}) // closed when the last batch is handled
	close(last)
	beforeLast := last
	for {
		b, err := q.read(ctx, last)
		select {
		case <-beforeLast:
		case <-ctx.Done():
			b.release()
			unread = b.msgs
			return nil
		}
		if len(b.msgs) > 0 {
			previous, done := last, make(chan struct{})
			beforeLast, last = previous, done
			batches.Go(func() {
				defer close(done)
				defer b.release()
				handle := p.open(b.msgs)
				select {
				case <-previous:
				case <-ctx.Done():
				}
				if ctx.Err() == nil {
					handle()
					return
				}
				<-unsubscribed
				giveBack(r, b.msgs)
			})
		}
		if err != nil {
			return err
		}
	}
}

// puller sends one pull request at a time, so that a slow link never has to transfer more than one request asks for.
// Otherwise, the pings of the leafnode would wait behind the messages, and the connection would count as lost. The pull
// clients of the library are not suitable; docs/adr/0010-calm-pulls.md has the measurements.
type puller struct {
	pulling
	r        *Running
	requests string                    // subject of the pull requests
	ackTo    func(reply string) string // see [Bus.acknowledger]

	inbox       chan *nats.Msg
	sub         *nats.Subscription
	reconnected chan nats.Status
	elected     chan *nats.Msg     // the consumer has a new leader in the cluster of this site
	elections   *nats.Subscription // or nil
	linkChanged <-chan struct{}
	doubted     <-chan struct{} // nil unless the last request has dormantPace

	limit     sitepace.Window // bytes that the next request asks for
	oversized bool            // the next message exceeds the limit
	more      bool            // the consumer had more messages when it sent the last one
	confirmed bool            // the server has answered a request of the current inbox
	suspect   bool            // an event says that the request may be lost, and the server has not answered since
	began     time.Time
	active    time.Time // when the pull last received a message
	heard     time.Time // when the server last answered, or was last asked

	// The state of the last request. The server never has more than one request.
	pace  pace
	sent  time.Time
	timed bool // messages were already waiting, so the duration of the request shows the speed of the link
	open  int  // messages that may still arrive for the request; 0 if it has ended
	room  int  // bytes that may still arrive for the request; 0 if there is no limit
	size  int  // bytes that have arrived for the request
}

func newPuller(ctx context.Context, r *Running, p pulling) (*puller, error) {
	ackTo, err := r.bus.acknowledger(ctx, p.origin)
	if err != nil {
		return nil, err
	}
	info := p.consumer.CachedInfo()
	q := &puller{
		pulling: p, r: r, ackTo: ackTo, began: time.Now(),
		limit:    sitepace.Window{Bytes: firstRequestBytes, Max: maxRequestBytes},
		requests: fmt.Sprintf("%sCONSUMER.MSG.NEXT.%s.%s", r.bus.api(p.origin), info.Stream, info.Name),
		inbox:    make(chan *nats.Msg, min(p.batch, maxRequest)+10), // with room for a few status messages
	}
	q.answered = sync.OnceFunc(p.answered)
	if err := q.subscribe(); err != nil {
		return nil, err
	}
	q.reconnected = r.bus.nc.StatusChanged(nats.CONNECTED)
	if p.origin == r.bus.site.ID && !r.bus.hasSingleServer() {
		q.elected = make(chan *nats.Msg, 16)
		if q.elections, err = r.bus.nc.ChanSubscribe(subject.Elected(info.Stream, info.Name), q.elected); err != nil {
			q.close()
			return nil, fmt.Errorf("subscribing to elections: %w", err)
		}
	}
	return q, nil
}

// subscribe creates an inbox for the next requests. The server forgets the requests of the previous inbox.
func (q *puller) subscribe() error {
	q.unsubscribe(q.sub)
	sub, err := q.r.bus.nc.ChanSubscribe(subject.PullInbox(q.r.bus.nc.NewInbox(), q.origin), q.inbox)
	if err != nil {
		return fmt.Errorf("subscribing to pulled messages: %w", err)
	}
	q.sub, q.open, q.heard = sub, 0, time.Now()
	q.limit.Bytes = min(q.limit.Bytes, firstRequestBytes)
	q.linkChanged, q.doubted, q.confirmed, q.suspect, q.pace = q.links.next(), nil, false, false, briskPace
	return nil
}

func (q *puller) unsubscribe(sub *nats.Subscription) {
	if sub == nil {
		return
	}
	if err := sub.Unsubscribe(); err != nil && !errors.Is(err, nats.ErrBadSubscription) &&
		!errors.Is(err, nats.ErrConnectionClosed) {
		q.r.log.Debug("failed to unsubscribe from pulled messages", "subject", q.requests, "error", err)
	}
}

func (q *puller) close() {
	q.unsubscribe(q.sub)
	q.unsubscribe(q.elections)
	q.r.bus.nc.RemoveStatusListener(q.reconnected)
}

// received returns the messages that are left in the inbox.
func (q *puller) received() (msgs []*delivery) {
	for {
		select {
		case msg := <-q.inbox:
			if isMessage(msg) {
				msgs = append(msgs, q.delivery(msg))
			}
		default:
			return msgs
		}
	}
}

// read collects the next batch. It waits for a first message, and then for more until the batch is full. It stops
// earlier if the previous batch is handled and either the server has no more messages or the linger time is over. If
// read returns an error, it also returns the messages that it received before.
func (q *puller) read(ctx context.Context, previous <-chan struct{}) (*deliveries, error) {
	b := &deliveries{log: q.r.log}
	var linger <-chan time.Time // nil if the batch does not wait for more messages
	silence := time.NewTimer(time.Hour)
	defer silence.Stop()
	for !q.full(b) {
		if err := q.request(b); err != nil {
			return b, err
		}
		silence.Reset(time.Until(q.deadline()))
		var enough <-chan struct{}
		if len(b.msgs) > 0 && linger == nil {
			enough = previous
		}
		mayBeLost := false
		select {
		case msg := <-q.inbox:
			d, err := q.receive(msg)
			if err != nil {
				return b, err
			}
			if d == nil {
				continue
			}
			b.add(d)
			if len(b.msgs) == 1 {
				linger = time.After(q.linger)
				if q.arrived != nil {
					q.arrived()
				}
			}
			if d.meta.NumPending == 0 {
				linger = nil
			}
		case <-linger:
			linger = nil
		case <-enough:
			return b, nil
		case <-q.linkChanged: // a request that waits for a message may be lost
			q.linkChanged, mayBeLost = q.links.next(), q.pace == calmPace
			q.suspect = q.suspect || q.pace == briskPace || q.pace == trialPace
		case <-q.doubted: // the gossip may be older than the request, or have overtaken its last messages
			q.doubted = q.byGossip.doubted.next()
			q.suspect = true
		case <-q.elected:
			mayBeLost = true
		case <-q.reconnected:
			mayBeLost = true
		case <-silence.C:
			switch {
			case q.suspect || q.pace == dormantPace:
				mayBeLost = !time.Now().Before(q.deadline())
			case q.r.bus.nc.IsConnected():
				return b, jetstream.ErrNoHeartbeat
			default:
				q.heard = time.Now()
			}
		case <-ctx.Done():
			return b, ctx.Err()
		}
		if mayBeLost {
			if err := q.subscribe(); err != nil {
				return b, err
			}
		}
	}
	return b, nil
}

// full reports whether the batch can take no further message.
func (q *puller) full(b *deliveries) bool {
	return len(b.msgs) >= q.batch || b.bytes >= maxBatchBytes || q.oversized && len(b.msgs) > 0
}

// request asks for messages that fit into the batch, unless a previous request is still open at the server.
func (q *puller) request(b *deliveries) error {
	if q.open > 0 || !q.r.bus.nc.IsConnected() {
		return nil
	}
	if q.pace, q.doubted = q.nextPace(), nil; q.pace == dormantPace {
		q.doubted = q.byGossip.doubted.next()
	}
	req := struct {
		Expires   time.Duration `json:"expires"`
		Batch     int           `json:"batch"`
		MaxBytes  int           `json:"max_bytes,omitempty"`
		Heartbeat time.Duration `json:"idle_heartbeat"`
	}{
		q.pace.expiry, min(q.batch-len(b.msgs), maxRequest, q.limit.Bytes>>10),
		min(q.limit.Bytes, maxBatchBytes-b.bytes), q.pace.heartbeat,
	}
	if q.oversized || req.Batch == 1 {
		req.Batch, req.MaxBytes = 1, 0
	}
	data, err := json.Marshal(req)
	if err == nil {
		err = q.r.bus.nc.PublishRequest(q.requests, q.sub.Subject, data)
	}
	if err != nil {
		return fmt.Errorf("requesting messages: %w", err)
	}
	q.oversized = false
	q.open, q.room, q.size, q.timed, q.sent, q.heard = req.Batch, req.MaxBytes, 0, q.more, time.Now(), time.Now()
	return nil
}

// receive converts a message from the inbox to a delivery. It returns nil if the server only sent a status of the open
// request.
func (q *puller) receive(msg *nats.Msg) (*delivery, error) {
	current := msg.Sub == q.sub
	if current {
		q.heard, q.confirmed, q.suspect = time.Now(), true, false
		q.answered()
	}
	if isMessage(msg) {
		d := q.delivery(msg)
		q.active, q.more = time.Now(), d.meta.NumPending > 0
		if current {
			q.count(msg.Size())
		}
		return d, nil
	}
	if !current {
		return nil, nil
	}
	switch status, text := msg.Header.Get("Status"), msg.Header.Get("Description"); {
	case status == "100": // heartbeat
	case strings.EqualFold(text, natsprivate.BatchCompleted): // comes after the last message, which count has noticed
	case status == "408", strings.EqualFold(text, natsprivate.LeadershipChange): // the request has ended
		q.open = 0
	case strings.Contains(strings.ToLower(text), strings.ToLower(natsprivate.ExceedsMaxBytes)):
		q.open, q.oversized = 0, q.size == 0
		q.adapt()
	case status == "503":
		return nil, fmt.Errorf("requesting messages: %w", nats.ErrNoResponders)
	default:
		return nil, fmt.Errorf("requesting messages: %s %s", status, text)
	}
	return nil, nil
}

// count subtracts a received message from the open request, which ends with its last message or byte.
func (q *puller) count(size int) {
	if q.size == 0 && q.timed {
		q.limit.Answered(time.Since(q.sent))
	}
	q.open--
	q.size += size
	if q.room > 0 && q.size >= q.room {
		q.open = 0
	}
	if q.open == 0 {
		q.adapt()
	} else if !q.more {
		q.timed = false
	}
}

// adapt sets the byte limit of the next request. The limit depends on how long the last request took.
func (q *puller) adapt() {
	if !q.timed || q.size == 0 { // it has waited for new messages
		return
	}
	took := time.Since(q.sent)
	if took < time.Second { // an oversized message shows that more fits
		q.limit.Bytes = max(q.limit.Bytes, min(q.size, maxRequestBytes))
	}
	q.limit.Adapt(took)
}

func (q *puller) delivery(msg *nats.Msg) *delivery {
	d := &delivery{msg: msg, nc: q.r.bus.nc}
	if meta, err := msg.Metadata(); err == nil { // without metadata it is not from a stream, and is rejected later
		d.meta, d.to = *meta, q.ackTo(msg.Reply)
	}
	return d
}

// isMessage reports whether msg is a message and not a status reply of the server.
func isMessage(msg *nats.Msg) bool { return len(msg.Data) > 0 || msg.Header.Get("Status") == "" }

// api returns the prefix of the JetStream API subjects of a site.
func (b *Bus) api(site federation.SiteID) string {
	if site == b.site.ID {
		return jetstream.DefaultAPIPrefix
	}
	return "$JS." + subject.Domain(site) + ".API."
}

// giveBack returns messages to their consumer, so that another replica gets them immediately.
func giveBack(r *Running, msgs []*delivery) {
	for _, msg := range msgs {
		if err := msg.nak(0); err != nil && !errors.Is(err, jetstream.ErrMsgAlreadyAckd) {
			r.log.Debug("failed to return a message to its consumer", "subject", msg.msg.Subject, "error", err)
		}
	}
}
