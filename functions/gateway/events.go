package gateway

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	eventsPath  = "/api/v1/events"
	eventsRoute = http.MethodGet + " " + eventsPath

	keepAliveInterval = 15 * time.Second // after this time without events, a comment line keeps the connection open
	writeTimeout      = 10 * time.Second // a client that accepts no data for this time is disconnected
	consumerIdleTime  = 30 * time.Second // the NATS server deletes the consumer of a killed gateway after this time
)

// lastEventID is the ID of the last event that a client received.
type lastEventID struct {
	seq   uint64
	given bool // false if the client sent none
}

func (g *gateway) registerEvents(api huma.API) {
	op := operation(http.MethodGet, eventsPath, "stream-events", tagEvents, "Stream events",
		"Streams server-sent events: new and changed alerts, changed cases, and status changes of links and sites. The ID of "+
			"an event is its position in the event stream of the site. A client that reconnects with the last ID that it received gets "+
			"all events since then. The site keeps events for 7 days; for older ones, an event \"gap\" contains the range "+
			"of missing IDs. Without an ID, the client gets new events only. The first block contains the current ID and no "+
			"event, so that a client that has received no event can reconnect without loss, too. One key or person can have "+
			strconv.Itoa(MaxEventStreamsPerKey)+" streams at the same time.")
	position := &huma.Schema{Type: huma.TypeInteger, Minimum: new(0.0)}
	op.Parameters = []*huma.Param{
		{
			Name: "Last-Event-ID", In: "header", Schema: position,
			Description: "ID of the last event that the client received. Browsers send it when they reconnect. It takes " +
				"precedence over last_event_id",
		},
		{
			Name: "last_event_id", In: "query", Schema: position,
			Description: "The same as Last-Event-ID, for the first connection",
		},
		{
			Name: "min_severity", In: "query", Description: "Omit events about alerts with a lower severity",
			Schema: &huma.Schema{Type: huma.TypeString, Enum: enumOf(federation.Severities()), Format: severityFormat},
		},
	}
	registry := api.OpenAPI().Components.Schemas
	event := registry.Schema(reflect.TypeFor[federation.Event](), true, "")
	op.Responses = map[string]*huma.Response{"200": {
		Description: "An endless stream of events. The data of each event is an Event as JSON; the data of a gap is " +
			"{\"from\",\"to\",\"reason\"}",
		Content: map[string]*huma.MediaType{"text/event-stream": {
			Schema: &huma.Schema{
				Type: huma.TypeString, Description: "Blocks of id, event and data. The schema Event describes the data",
			},
			Example: "retry: 1000\nid: 41\n\nid: 42\nevent: alert-stored\n" +
				"data: {\"kind\":\"alert-stored\",\"at\":\"2026-01-31T12:00:00Z\",\"alert\":{…}}\n\n",
			// OpenAPI 3.1 has no keyword for the schema of an event in a stream.
			Extensions: map[string]any{"x-event-data": event},
		}},
	}}
	huma.Register(api, op, func(ctx context.Context, in *params) (*huma.StreamResponse, error) {
		last := lastEventID{}
		if v := cmp.Or(in.text("Last-Event-ID"), in.text("last_event_id")); v != "" {
			seq, err := strconv.ParseUint(v, 10, 64)
			if err != nil { // cannot happen: strictParams rejects it
				return nil, fmt.Errorf("parsing the last event ID: %w", err)
			}
			last = lastEventID{seq, true}
		}
		s, err := g.openEvents(ctx, last)
		if err != nil {
			return nil, err
		}
		s.lowest = federation.ParseSeverity(in.text("min_severity"))
		return &huma.StreamResponse{Body: func(ctx huma.Context) {
			r, w := humago.Unwrap(ctx)
			s.serve(w, r)
		}}, nil
	})
}

// eventStream streams events to one client.
type eventStream struct {
	g     *gateway
	start uint64 // the first sequence to send
	gap   *gap   // events before start that the client has missed; nil if there are none
	// lowest is the lowest severity of the alerts whose events are sent. Empty: all.
	lowest federation.Severity
}

// omits reports whether the client does not want events about the alert.
func (s *eventStream) omits(a *federation.Alert) bool {
	return a != nil && s.lowest != "" && a.Severity.Rank() < s.lowest.Rank()
}

// gap is a range of events that are not sent to a client, because they have expired or the stream was recreated.
type gap struct {
	From   uint64 `json:"from"`
	To     uint64 `json:"to"`
	Reason string `json:"reason"`
}

// openEvents opens the event stream for a client. If the client reconnects, the stream starts after the last event that
// it received.
func (g *gateway) openEvents(ctx context.Context, last lastEventID) (*eventStream, error) {
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	js, err := g.bus.JetStream().Stream(ctx, subject.EventStream(g.site.ID))
	if err != nil {
		setCause(ctx, fmt.Errorf("opening the event stream: %w", err))
		return nil, fault.New(fault.Unavailable, "the event stream of the site is unavailable")
	}
	state := js.CachedInfo().State
	s := &eventStream{g: g, start: state.LastSeq + 1}
	switch {
	case !last.given || last.seq == state.LastSeq:
	case last.seq > state.LastSeq:
		s.gap = &gap{max(state.FirstSeq, 1), state.LastSeq,
			"the event stream was recreated and the ID belongs to the old one"}
	case last.seq+1 < state.FirstSeq:
		s.start, s.gap = state.FirstSeq, &gap{last.seq + 1, state.FirstSeq - 1, expired}
	default:
		s.start = last.seq + 1
	}
	return s, nil
}

const expired = "the events have expired"

// serve sends events until the client disconnects, the gateway stops, or the stream fails.
func (s *eventStream) serve(w http.ResponseWriter, r *http.Request) {
	p, _ := access.PrincipalOf(r.Context())
	done, err := s.g.streams.add(p)
	if err != nil {
		writeProblem(w, r, fault.Of(err))
		return
	}
	defer done()
	s.g.metrics.streams.Inc()
	defer s.g.metrics.streams.Dec()

	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // otherwise nginx buffers events
	w.WriteHeader(http.StatusOK)
	if r.Method == http.MethodHead {
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	events := make(chan jetstream.Msg)
	var readErr error
	ended := make(chan struct{}) // closed when readErr is set
	go func() {
		defer close(ended)
		readErr = s.read(ctx, events)
	}()
	defer func() {
		cancel()
		// read deletes its consumer, which may block if NATS is unavailable. The client does not wait longer than this.
		select {
		case <-ended:
		case <-time.After(time.Second):
		}
	}()
	err = s.send(ctx, newEventWriter(w), events, ended, function.Draining(r.Context()))
	if errors.Is(err, errReadEnded) {
		err = readErr
	}
	if err != nil && r.Context().Err() == nil {
		s.g.log.InfoContext(ctx, "event stream ended", "error", err, "request_id", function.RequestID(ctx))
	}
}

// errReadEnded is the error of [eventStream.send] after [eventStream.read] has ended. The error of read contains the
// cause.
var errReadEnded = errors.New("reading the event stream ended")

// send writes the messages from the events channel to the client. If no message arrives for [keepAliveInterval], it
// writes a comment line.
func (s *eventStream) send(
	ctx context.Context, out *eventWriter, events <-chan jetstream.Msg, ended, draining <-chan struct{},
) error {
	if err := out.write("retry: 1000\nid: %d\n\n", s.start-1); err != nil {
		return err
	}
	if s.gap != nil {
		if err := out.gap(*s.gap); err != nil {
			return err
		}
	}
	next := s.start
	idle := time.NewTicker(keepAliveInterval)
	defer idle.Stop()
	for {
		select {
		case m := <-events:
			meta, err := m.Metadata()
			if err != nil {
				return fmt.Errorf("reading the position of an event: %w", err)
			}
			seq := meta.Sequence.Stream
			if seq > next { // they expired because the client is slow
				if err := out.gap(gap{next, seq - 1, expired}); err != nil {
					return err
				}
			}
			next = seq + 1
			kind := m.Subject()[strings.LastIndexByte(m.Subject(), '.')+1:]
			if err := s.writeEvents(ctx, out, seq, federation.EventKind(kind), m.Data()); err != nil {
				return err
			}
			idle.Reset(keepAliveInterval)
		case <-idle.C:
			if err := out.write(": keep-alive\n\n"); err != nil {
				return err
			}
		case <-ended:
			return errReadEnded
		case <-draining:
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

// kindsPerAlert maps the kind of a message about several alerts to the kind of the events that clients receive.
var kindsPerAlert = map[federation.EventKind]federation.EventKind{
	federation.AlertsStored: federation.AlertStored, federation.ResultsStored: federation.AlertUpdated,
	federation.AlertsUpdated: federation.AlertUpdated,
}

// writeEvents writes the events of one message. For a message about several alerts, it writes one event per alert and
// then the ID of the message. A client that disconnects earlier therefore receives all of these events again.
func (s *eventStream) writeEvents(
	ctx context.Context, out *eventWriter, seq uint64, kind federation.EventKind, data []byte,
) error {
	each, isBatch := kindsPerAlert[kind]
	if !isBatch {
		if s.lowest != "" {
			var e federation.Event
			if err := json.Unmarshal(data, &e); err != nil {
				return fmt.Errorf("decoding an event: %w", err)
			}
			if s.omits(e.Alert) {
				return out.write("id: %d\n\n", seq)
			}
		}
		return out.event("id: "+strconv.FormatUint(seq, 10)+"\n", kind, data)
	}
	var batch federation.StoredTogether
	if err := json.Unmarshal(data, &batch); err != nil {
		return fmt.Errorf("decoding an event: %w", err)
	}
	for ids := batch.IDs; len(ids) > 0; {
		found, err := call(ctx, s.g, ask.GetAlerts, ask.AlertsByID{IDs: ids})
		if err != nil {
			return fmt.Errorf("getting the alerts of an event: %w", err)
		}
		ids = ids[min(max(found.Looked, 1), len(ids)):]
		for i := range found.Items {
			if s.omits(&found.Items[i]) {
				continue
			}
			data, err := json.Marshal(federation.Event{Kind: each, At: batch.At, Alert: &found.Items[i]})
			if err != nil {
				return fmt.Errorf("encoding an event: %w", err)
			}
			if err := out.event("", each, data); err != nil {
				return err
			}
		}
	}
	return out.write("id: %d\n\n", seq)
}

// read sends the messages of the event stream to the events channel, in order, until ctx ends or the stream fails. Then
// it deletes its consumer.
func (s *eventStream) read(ctx context.Context, events chan<- jetstream.Msg) error {
	js, name := s.g.bus.JetStream(), subject.EventStream(s.g.site.ID)
	setup, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	consumer, err := js.OrderedConsumer(setup, name, jetstream.OrderedConsumerConfig{
		DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: s.start,
		InactiveThreshold: consumerIdleTime, MaxResetAttempts: 5,
	})
	if err != nil {
		return fmt.Errorf("reading the event stream: %w", err)
	}
	messages, err := consumer.Messages(jetstream.PullMaxMessages(64))
	if err != nil {
		return fmt.Errorf("reading the event stream: %w", err)
	}
	defer func() {
		messages.Stop()
		if info := consumer.CachedInfo(); info != nil && s.g.bus.Conn().IsConnected() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), healthTimeout)
			defer cancel()
			if err := js.DeleteConsumer(ctx, name, info.Name); err != nil && !errors.Is(err, jetstream.ErrConsumerNotFound) {
				s.g.log.DebugContext(ctx, "failed to delete an event consumer; the server deletes it when it expires", "error", err)
			}
		}
	}()
	for {
		m, err := messages.Next(jetstream.NextContext(ctx))
		if err != nil {
			return fmt.Errorf("reading the event stream: %w", err)
		}
		select {
		case events <- m:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// eventWriter writes server-sent events and flushes each one.
type eventWriter struct {
	w  io.Writer
	rc *http.ResponseController
}

func newEventWriter(w http.ResponseWriter) *eventWriter {
	return &eventWriter{w, http.NewResponseController(w)}
}

// event writes an event. idLine is empty or a complete line "id: …\n".
func (e *eventWriter) event(idLine string, kind federation.EventKind, data []byte) error {
	// A line break would end the data field. JSON of encoding/json contains none; this guards against other data.
	line := strings.NewReplacer("\r", " ", "\n", " ").Replace(string(data))
	return e.write("%sevent: %s\ndata: %s\n\n", idLine, kind, line)
}

func (e *eventWriter) gap(g gap) error {
	data, err := json.Marshal(g)
	if err != nil {
		return fmt.Errorf("encoding a gap: %w", err)
	}
	return e.write("id: %d\nevent: gap\ndata: %s\n\n", g.To, data)
}

// write sends text to the client. It fails if the client accepts no data for [writeTimeout]. Between two writes there
// is no deadline, because HTTP/2 ends a stream at its deadline even if nothing is being written.
func (e *eventWriter) write(format string, args ...any) error {
	if err := e.rc.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return fmt.Errorf("setting the write deadline: %w", err)
	}
	if _, err := fmt.Fprintf(e.w, format, args...); err != nil {
		return fmt.Errorf("writing to the client: %w", err)
	}
	if err := e.rc.Flush(); err != nil {
		return fmt.Errorf("writing to the client: %w", err)
	}
	if err := e.rc.SetWriteDeadline(time.Time{}); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return fmt.Errorf("clearing the write deadline: %w", err)
	}
	return nil
}
