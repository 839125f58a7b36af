package function

import (
	"context"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Function describes one function of a site: its name, its triggers and their requirements.
// It keeps no state between messages, so any replica can be killed at any moment.
type Function struct {
	// Name is the name of the micro service and of the folder, e.g. "alertsink".
	Name string
	// Description is one sentence for `nats micro ls`.
	Description string
	// Triggers call the handlers of the function; see [Trigger].
	Triggers []Trigger
	// Streams are the local streams that the function needs. The runtime creates or updates them at start,
	// and creates them again if they are deleted.
	Streams []jetstream.StreamConfig
	// Checks are the conditions under which the function can work, e.g. that its database answers.
	// The health endpoint, which every function has, reports them.
	Checks []Check
	// OnStop is called once when a replica stops, after its last message. At that time, the connection is still open, but
	// the endpoints are already removed. OnStop may be nil.
	OnStop func(context.Context) error
}

// Check is one condition under which a function can work.
type Check struct {
	Part string // the component that is checked, e.g. "database"
	Run  func(context.Context) error
}

// Trigger calls a handler of the function. [Reply], [On], [Consume], [Every] and their variants react to messages,
// and [HTTP] serves HTTP requests.
type Trigger interface {
	// describe returns name, kind and detail of the trigger for metadata, metrics and health.
	describe(r *Running) (name, kind, detail string)
	// start subscribes the trigger. The trigger then works until the function drains.
	start(r *Running, m *meter) error
	// ignoredOptions returns the names of the options that have no effect on this kind of trigger.
	ignoredOptions() []string
}

// Option changes a setting of a trigger. The function logs a warning at start if its trigger ignores an option.
type Option func(*options)

type options struct {
	given []string // names of the options that the function passed
	used  []string // names of the options that this kind of trigger uses

	name            string
	timeout         time.Duration
	parallel        int
	perServer       bool
	coalesce        bool
	batch           int
	linger          time.Duration
	attempts        int
	onDeadLetter    func(context.Context, []byte, error) error
	cancelOnStop    bool
	routine         *routine
	isFallback      bool
	certFile        string
	keyFile         string
	responseTimeout time.Duration
	signerOf        func(subject string) federation.SiteID
	verifyOrigin    bool
	calm            time.Duration
	readsGossip     bool
	isNews          func(subject string, data []byte) bool
	newsOn          []string
	listOn          []string
	cacheFor        time.Duration
	wakes           []Trigger // of an OnDue
}

// newOptions applies opts to the defaults. The last parameter contains the names of the options that this kind of
// trigger uses in addition to Named.
func newOptions(name string, opts []Option, used ...string) options {
	o := options{
		name: name, timeout: 10 * time.Second, responseTimeout: 45 * time.Second, parallel: 4, batch: 1,
		attempts: 5, used: used,
	}
	for _, opt := range opts {
		opt(&o)
	}
	return o
}

func (o *options) ignoredOptions() (names []string) {
	for _, name := range o.given {
		if !slices.Contains(o.used, name) {
			names = append(names, name)
		}
	}
	return names
}

// option returns an Option that also records its name.
func option(name string, set func(*options)) Option {
	return func(o *options) {
		o.given = append(o.given, name)
		set(o)
	}
}

// Named sets the name of a trigger. Names are unique within a function.
func Named(name string) Option { return func(o *options) { o.name = name } }

// Timeout limits one call of the handler. The default is 10 s.
func Timeout(d time.Duration) Option {
	return option("Timeout", func(o *options) { o.timeout = d })
}

// Parallel sets how many requests a [Reply] handles at the same time. The default is 4.
func Parallel(n int) Option {
	return option("Parallel", func(o *options) { o.parallel = n })
}

// OncePerServer makes one replica per NATS server, or per cluster, answer each request to a [Reply]. A site has one
// server or cluster, so a second answer reveals another site with the same ID.
func OncePerServer() Option {
	return option("OncePerServer", func(o *options) { o.perServer = true })
}

// Coalesced makes an [On] call its handler once for all waiting messages. The handler gets only the first of them. Use
// it for messages that only say that there is work.
func Coalesced() Option {
	return option("Coalesced", func(o *options) { o.coalesce = true })
}

// Lingering makes the calls for the wake-ups of an [OnDue] start at least d apart, so that one call handles all
// messages that arrive in this time. The first message after a longer pause is handled immediately.
func Lingering(d time.Duration) Option {
	return option("Lingering", func(o *options) { o.linger = d })
}

// Batch sets the maximum number of messages per call of a [Consume] or [OnBatch] handler. The default is 1. After the
// first message, a Consume waits up to the linger time for more. An OnBatch starts its calls at least the linger time
// apart.
func Batch(n int, linger time.Duration) Option {
	return option("Batch", func(o *options) { o.batch, o.linger = n, linger })
}

// CancelOnStop cancels the context of an [On] or [Every] handler as soon as the function stops.
// Without it, the function waits for the handler. Use it for long work that can start again from the beginning.
func CancelOnStop() Option {
	return option("CancelOnStop", func(o *options) { o.cancelOnStop = true })
}

// TLS makes an [HTTP] trigger serve TLS with this certificate and key. Changed files are loaded without a restart. If
// the file names are empty, the trigger does not use TLS.
func TLS(certFile, keyFile string) Option {
	return option("TLS", func(o *options) { o.certFile, o.keyFile = certFile, keyFile })
}

// ResponseTimeout limits the time from the header of an [HTTP] request to the end of its response. The default is 45 s.
// If the client has not read the response by then, the server resets the connection.
func ResponseTimeout(d time.Duration) Option {
	return option("ResponseTimeout", func(o *options) { o.responseTimeout = d })
}

// Attempts sets how often a [Consume] calls the handler for a failing message before the message becomes
// a dead letter. The default is 5.
func Attempts(n int) Option {
	return option("Attempts", func(o *options) { o.attempts = n })
}

// OnDeadLetter calls f for each message of a [Consume] that became a dead letter, with its payload and the error.
// If f fails, the message is delivered again.
func OnDeadLetter(f func(ctx context.Context, payload []byte, reason error) error) Option {
	return option("OnDeadLetter", func(o *options) { o.onDeadLetter = f })
}
