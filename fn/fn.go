// Package fn runs a Go function as an own function of an auroramesh site.
//
//	func main() {
//		fn.Main(func(ctx context.Context, e fn.Event) (fn.Result, error) {
//			return fn.Result{Fields: map[string]string{"team": "finance"}}, nil
//		})
//	}
//
// The program is a NATS micro service. Start it several times for several replicas. The package imports only the NATS
// client and the standard library. docs/reference/functions.md describes events, results and their limits.
package fn

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
)

// Handler returns the result for an event. It is called from several goroutines at once, and at least once per event.
// ctx ends shortly before the time limit of the call. After an error or a panic, the site tries the event again, unless
// an [Error] prevents it.
type Handler func(ctx context.Context, e Event) (Result, error)

// Error is an error with a code like that of HTTP. With a code from 400 to 499, except 408 and 429, the event becomes a
// dead letter without another attempt. All other errors have the code 500.
type Error struct {
	Code    int
	Message string
}

func (e *Error) Error() string { return e.Message }

// Config says which function a replica belongs to, and how it connects.
type Config struct {
	// CredentialsFile is the path of the file that `auroramesh functions add` has created. It contains the name, the
	// site and the URL. The demo needs no file.
	CredentialsFile string
	// Name is required without a file. Site defaults to site-a. Both must agree with the file, if there is one.
	Name, Site string
	// URL is the address of the NATS server. It replaces the one in the file. The default is that of site-a in the demo.
	URL string
	// Description is shown by `nats micro info`.
	Description string
	// Version is shown by `nats micro ls`, and stored with each result. The default is [VersionOf] the running program.
	Version string
	// Log defaults to a logger that writes text to standard error.
	Log *slog.Logger
	// Ready is closed when the replica has begun to accept events. It may be nil.
	Ready chan<- struct{}
}

// Main serves events until the process gets SIGINT or SIGTERM. After an error, it exits with the code 1.
//
// It reads its [Config] from the flags -creds, -name, -site and -url. Their defaults are the variables
// AURORAMESH_FUNCTION_CREDS, AURORAMESH_FUNCTION_NAME, AURORAMESH_FUNCTION_SITE and AURORAMESH_FUNCTION_URL. If the
// program has already called [flag.Parse], only the variables apply. AURORAMESH_FUNCTION_VERSION sets the version.
//
// In a release, and under `auroramesh functions run` and `try`, Main reads the events from standard input instead. An
// error then ends the process, and at the time limit the process is killed.
func Main(h Handler) {
	if os.Getenv(RunnerVariable) != "" {
		results := os.Stdout
		os.Stdout = os.Stderr // a text that the handler prints is no result
		if err := serveLines(context.Background(), os.Stdin, results, h); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(exitCode(err))
		}
		return
	}
	c := Config{Version: os.Getenv("AURORAMESH_FUNCTION_VERSION")}
	for _, s := range []struct {
		value                *string
		flag, variable, help string
	}{
		{&c.CredentialsFile, "creds", "AURORAMESH_FUNCTION_CREDS", "credentials file from auroramesh functions add"},
		{&c.Name, "name", "AURORAMESH_FUNCTION_NAME", "name of the function, if there is no credentials file"},
		{&c.Site, "site", "AURORAMESH_FUNCTION_SITE", "ID of the site, if there is no credentials file"},
		{&c.URL, "url", "AURORAMESH_FUNCTION_URL", "address of the NATS server"},
	} {
		*s.value = os.Getenv(s.variable)
		if !flag.Parsed() && flag.Lookup(s.flag) == nil {
			flag.StringVar(s.value, s.flag, *s.value, s.help+" ("+s.variable+")")
		}
	}
	if !flag.Parsed() {
		flag.Parse()
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	if err := Serve(ctx, c, h); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", cmp.Or(c.Name, "function"), err)
		os.Exit(1)
	}
}

// Serve runs a replica until ctx ends. It then accepts no further events, gives running calls 25 seconds to finish, and
// returns nil. It waits for a NATS server that does not answer, without a limit. It returns an error if the
// configuration is not valid, or if the server rejects the credentials.
func Serve(ctx context.Context, c Config, h Handler) error {
	return ServeJSON(ctx, c, h.onJSON())
}

// onJSON returns a handler that decodes the event and encodes the result.
func (h Handler) onJSON() func(ctx context.Context, event []byte) ([]byte, error) {
	return func(ctx context.Context, event []byte) ([]byte, error) {
		e := Event{JSON: event}
		if err := json.Unmarshal(event, &e); err != nil {
			return nil, &Error{codeBadEvent, "the request is not an event: " + err.Error()}
		}
		r, err := h(ctx, e)
		if err != nil {
			return nil, err
		}
		return json.Marshal(r)
	}
}

// ServeJSON is like [Serve] for a handler that decodes the event and encodes the result itself.
func ServeJSON(ctx context.Context, c Config, h func(ctx context.Context, event []byte) ([]byte, error)) error {
	creds, err := c.credentials()
	if err != nil {
		return err
	}
	version, err := c.version()
	if err != nil {
		return err
	}
	return newReplica(creds, c.Description, version, h, c.log(creds.Name)).run(ctx, c.Ready)
}

func (c Config) log(function string) *slog.Logger {
	log := c.Log
	if log == nil {
		log = slog.New(slog.NewTextHandler(os.Stderr, nil))
	}
	return log.With("function", function)
}
