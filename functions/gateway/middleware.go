package gateway

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"
	"uuid"

	"golang.org/x/sync/semaphore"

	"github.com/auroramesh/auroramesh/functions/gateway/console"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const requestIDHeader = "X-Request-Id"

var requestIDPattern = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

// requestState wraps the response writer and holds the state of one request while it is handled.
type requestState struct {
	http.ResponseWriter
	clientConn
	status    int
	bytes     int
	principal access.Principal // empty if the request is not authenticated
	request   *http.Request
	decoding  *semaphore.Weighted // of the gateway; see [decodingMemory]
	// callDeadline is the deadline for all function calls of the request. It is set when the whole body has arrived,
	// because a slow client must not use up the time. If it is zero, each call has its own timeout.
	callDeadline time.Time
	audited      bool // the function that made the change has written the audit record too
	// cause is that of the last internal error. It is logged, never sent to the client. It is atomic because a page
	// loads its parts concurrently.
	cause atomic.Pointer[error]

	urlKeys []string // see [removeKeys]
	records requestRecords
	problem []byte // the start of the response if its status is an error
}

func (s *requestState) WriteHeader(status int) {
	if s.status == 0 && status >= 200 {
		s.status = status
	}
	s.ResponseWriter.WriteHeader(status)
}

func (s *requestState) Write(b []byte) (int, error) {
	s.status = cmp.Or(s.status, http.StatusOK)
	if s.status >= http.StatusBadRequest && s.bytes == 0 {
		s.problem = bytes.Clone(b[:min(len(b), maxKeptProblem)])
	}
	n, err := s.ResponseWriter.Write(b)
	s.bytes += n
	return n, err
}

// Unwrap lets [http.ResponseController] reach the connection.
func (s *requestState) Unwrap() http.ResponseWriter { return s.ResponseWriter }

type requestStateKey struct{}

// setCause stores the cause of an internal error, which is logged with the request. It ignores a cancellation of the
// request, because a browser cancels each page that a person leaves while it loads.
func setCause(ctx context.Context, err error) {
	if errors.Is(err, context.Canceled) && ctx.Err() != nil {
		return
	}
	if s, ok := ctx.Value(requestStateKey{}).(*requestState); ok {
		s.cause.Store(&err)
	}
}

// countRecord counts a record of the request for the metrics and the log of its sender.
func countRecord(ctx context.Context, outcome federation.Outcome, line int) {
	if s, ok := ctx.Value(requestStateKey{}).(*requestState); ok {
		s.records.add(outcome, line)
	}
}

// setCallDeadline sets the deadline for the function calls of the request.
func setCallDeadline(ctx context.Context, deadline time.Time) {
	if s, ok := ctx.Value(requestStateKey{}).(*requestState); ok {
		s.callDeadline = deadline
	}
}

// setPrincipal sets the principal of the request, for its log line and its audit record.
func setPrincipal(ctx context.Context, p access.Principal) {
	if s, ok := ctx.Value(requestStateKey{}).(*requestState); ok {
		s.principal = p
	}
}

// observe assigns the request ID, sets the common response headers, and logs and measures each request. It converts a
// panic of a handler to an internal error.
func (g *gateway) observe(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		start := time.Now()
		id := r.Header.Get(requestIDHeader)
		if !requestIDPattern.MatchString(id) {
			id = uuid.NewV7().String()
		}
		s := &requestState{ResponseWriter: w, clientConn: clientConnOf(r, g.Proxies), callDeadline: start.Add(CallTimeout)}
		r = r.WithContext(context.WithValue(function.WithRequestID(r.Context(), id), requestStateKey{}, s))
		s.request, s.decoding, s.urlKeys = r, g.decoding, removeKeys(r)
		h := w.Header()
		h.Set(requestIDHeader, id)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Content-Security-Policy",
			"default-src 'self'; base-uri 'none'; object-src 'none'; form-action 'self'; frame-ancestors 'none'")
		h.Set("Cache-Control", "no-store")
		if s.secure {
			h.Set("Strict-Transport-Security", "max-age=31536000")
		}
		defer func() {
			if p := recover(); p != nil {
				if err, ok := p.(error); ok && errors.Is(err, http.ErrAbortHandler) {
					panic(p)
				}
				cause := fmt.Errorf("panic: %v\n%s", p, debug.Stack())
				s.cause.Store(&cause)
				if s.status == 0 {
					writeProblem(s, r, fault.Of(cause))
				}
			}
			g.record(r, s, time.Since(start), id)
		}()
		next.ServeHTTP(s, r)
	})
}

// record logs a finished request and adds it to the metrics.
func (g *gateway) record(r *http.Request, s *requestState, duration time.Duration, id string) {
	if s.status == 0 { // net/http sends 200 if the handler writes nothing
		s.status = http.StatusOK
	}
	route := cmp.Or(r.Pattern, "unmatched")
	g.metrics.record(route, r.Method, s.status, duration)
	if routeRules[route].scope == access.AlertsRaise {
		g.senders.record(r, s)
	}
	level := slog.LevelDebug
	if s.status >= 500 {
		level = slog.LevelInfo
	}
	cause := s.cause.Load()
	if cause != nil {
		level = slog.LevelError
	}
	if !g.log.Enabled(r.Context(), level) {
		return
	}
	attrs := []slog.Attr{
		slog.String("method", r.Method), slog.String("route", route), slog.Int("status", s.status),
		slog.Duration("duration", duration), slog.Int("bytes", s.bytes), slog.String("request_id", id),
	}
	if s.principal.ID != "" {
		attrs = append(attrs, slog.String("principal", string(s.principal.Kind)+" "+s.principal.ID))
	}
	if cause != nil {
		attrs = append(attrs, slog.Any("error", *cause))
	}
	g.log.LogAttrs(r.Context(), level, "request", attrs...)
}

// checkOrigin rejects requests that a browser sends on behalf of a foreign web page. It rejects writes from another
// origin. With checkHost, it also rejects requests for another host name, which prevents DNS rebinding to a site that
// listens on loopback only.
func (g *gateway) checkOrigin(next http.Handler, checkHost bool) http.Handler {
	var origins http.CrossOriginProtection
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if host := hostOnly(r.Host); checkHost && host != "" && !isLoopback(host) {
			f := fault.New(fault.Forbidden, "this site listens on loopback only and rejects requests for other hosts")
			f.Fields = append(f.Fields, fieldOf("Host", r.Host, "localhost, 127.0.0.1 or [::1]"))
			writeProblem(w, r, f)
			return
		}
		if err := origins.Check(r); err != nil {
			f := fault.New(fault.Forbidden, "changes from pages of another origin are rejected")
			f.Fields = append(f.Fields, fieldOf("Origin", r.Header.Get("Origin"), "the origin of this site, or none"))
			writeProblem(w, r, f)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func hostOnly(hostport string) string {
	if host, _, err := net.SplitHostPort(hostport); err == nil {
		return host
	}
	return hostport
}

// limitBody limits the size of the request body to [MaxBody], or to a higher limit for sensor records and for files.
func (g *gateway) limitBody(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, limit := r.Body, int64(MaxBody)
		switch path := r.URL.Path; {
		case hasRecords(path):
			limit = MaxIngest
		case path == filesPath:
			body, limit = newSlowBody(w, r), federation.MaxFile
		case path == console.EvidencePath, path == console.PolicyTryPath:
			body, limit = newSlowBody(w, r), federation.MaxFile+MaxBody // the form has other fields too
		}
		r.Body = http.MaxBytesReader(w, body, limit)
		next.ServeHTTP(w, r)
	})
}

// route checks the permission for a route and calls its handler. For an unknown path or method it writes a problem,
// because the mux would write plain text.
func (g *gateway) route(mux *routes) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h, pattern := mux.Handler(r)
		if pattern != "" {
			r.Pattern = pattern // for the log and the metrics, even if the request is rejected
			next := g.reserveBody(routeRules[pattern], mux)
			if export, isPolled := polledExports[pattern]; isPolled {
				next = g.auditedHourly(export, next)
			}
			g.authorise(routeRules[pattern], next).ServeHTTP(w, r)
			return
		}
		response := &headerRecorder{header: http.Header{}}
		h.ServeHTTP(response, r)
		if response.status == http.StatusMethodNotAllowed {
			allow := response.header.Get("Allow")
			w.Header().Set("Allow", allow)
			f := fault.New(fault.NotAllowed, "method not allowed for this path")
			f.Fields = append(f.Fields, fieldOf("method", r.Method, allow))
			g.rejectAddress(w, r, f, "this address only receives a form, and has no page")
			return
		}
		f := fault.New(fault.NotFound, "unknown path; /docs lists all routes")
		g.rejectAddress(w, r, f, "there is no page at this address")
	})
}

// rejectAddress shows a page with the text if a person has opened an address outside the API. Programs get the problem.
func (g *gateway) rejectAddress(w http.ResponseWriter, r *http.Request, f *fault.Error, text string) {
	isPerson := r.Method == http.MethodGet && strings.HasPrefix(r.Header.Get("Accept"), "text/html,application/xhtml")
	if !isPerson || strings.HasPrefix(r.URL.Path, "/api/") {
		writeProblem(w, r, f)
		return
	}
	g.console.Rejected(w, r, fault.New(f.Code, "%s", text))
}

// headerRecorder is a response writer that stores the status and the headers and discards the body.
type headerRecorder struct {
	header http.Header
	status int
}

func (h *headerRecorder) Header() http.Header         { return h.header }
func (h *headerRecorder) Write(b []byte) (int, error) { return len(b), nil }
func (h *headerRecorder) WriteHeader(status int)      { h.status = status }
