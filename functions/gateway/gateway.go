// Package gateway is the HTTP API and the console of a site.
//
// It holds no state and never opens the database. It handles a request in these steps:
//
//  1. Assign a request ID, set the security headers, and remove API keys from the URL.
//  2. Reject requests from another origin and, if the site listens on loopback only, for another host.
//  3. Check that the principal has the scope of the route (routes.go).
//  4. Validate parameters and body against the schemas in the OpenAPI document.
//  5. Call a function over NATS request/reply.
//  6. Return its reply, or a problem as defined by RFC 9457.
//
// /api/v1/events is the exception: it reads the event stream of the site directly, so that a client that reconnects
// misses no event.
package gateway

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"github.com/auroramesh/auroramesh/functions/gateway/console"
	"github.com/auroramesh/auroramesh/functions/gateway/internal/audittrail"
	"github.com/auroramesh/auroramesh/functions/gateway/internal/signin"
	"github.com/auroramesh/auroramesh/functions/gateway/internal/taxii"
	"github.com/auroramesh/auroramesh/functions/internal/functionlist"
	"github.com/auroramesh/auroramesh/internal/admin/oidc"
	"github.com/auroramesh/auroramesh/internal/mesh/certificate"
	"github.com/auroramesh/auroramesh/internal/mesh/linkmetrics"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
)

// Name is the function name of the gateway.
const Name = "gateway"

// Limits of a request.
const (
	// MaxBody is the maximum size of a body in bytes. A function receives the body in a NATS message of at most 1 MiB,
	// which also contains other data.
	MaxBody = 768 << 10
	// MaxDepth is the maximum nesting depth of arrays and objects in a body.
	MaxDepth = 32
	// CallTimeout limits the total time of all function calls of one request.
	CallTimeout = 10 * time.Second
	// auditTimeout is the minimum time that remains for writing the audit record, even if the function calls have used up
	// CallTimeout.
	auditTimeout = 2 * time.Second
	// batchTimeout is the time after which a batch without a reply no longer delays the next one. Storing a batch normally
	// takes a small fraction of this time.
	batchTimeout = 500 * time.Millisecond
	// parallelAlerts is the minimum number of waiting alerts for a second batch while the first one is in flight. With
	// fewer alerts, the additional transaction costs more than waiting.
	parallelAlerts = 32
	// maxPendingAlerts is the maximum total size in bytes of the alerts that wait to be stored. A site stores this amount
	// in a fraction of [CallTimeout].
	maxPendingAlerts = 4 << 20
	// maxTopologyRequests is the maximum number of requests that share one reply of the function topologyquery.
	maxTopologyRequests = 4096
)

// Config configures a gateway.
type Config struct {
	Site federation.Identity
	// Listen is the listen address "host:port". An empty host means all interfaces.
	Listen string
	// Functions are the names of the functions that /health expects to run at the site.
	Functions []string
	Bus       *function.Bus
	// Certificates are the certificate files whose expiry dates /health reports.
	Certificates certificate.Files
	// Links adds the metrics of links from the other processes of the site to /metrics. It may be nil.
	Links *linkmetrics.Process
	// Readiness adds the checks for one of several machines to /health/ready. It may be nil.
	Readiness *machines.Readiness
	// Registry holds the metrics that /metrics exposes. The gateway registers its own metrics there.
	Registry *prometheus.Registry
	Log      *slog.Logger
	Now      func() time.Time
	// Auth sets whether requests must be authenticated. The zero value means [access.None].
	Auth access.Mode
	// IdentityDir is the directory with the key by which the gateway recognises the commands of the owner. If the gateway
	// cannot read the key, these need an API key.
	IdentityDir string
	// RatePerSecond limits the requests of each principal. 0 means no limit.
	RatePerSecond int
	// CertFile and KeyFile are the files with the TLS certificate and its key. If they are empty, the gateway serves plain
	// HTTP.
	CertFile, KeyFile string
	// Proxies are the networks of the reverse proxies whose X-Forwarded headers are trusted.
	Proxies []netip.Prefix
	// Tokens verifies access tokens of an OIDC issuer. If nil, access tokens are rejected.
	Tokens *oidc.Verifier
	// SignIn is the OIDC client for signing in to the console. If nil, people sign in with an API key.
	SignIn *oidc.Client
	// Mappings is the directory with the site's own mappings of record formats, see [sensor.Mapping]. If empty, the
	// site has none.
	Mappings string
	// Home lists the public networks and the domains of the site, separated by commas; see [sensor.Options.AddHome].
	Home string
	// HeartbeatInterval is the interval at which the site stores its own heartbeat. If 0, /health does not check it.
	HeartbeatInterval time.Duration
	// StyleGuide enables the style guide of the console.
	StyleGuide bool
	// Recheck is the interval at which the permission of event stream clients is checked again. 0 means
	// [CredentialCacheTime].
	Recheck time.Duration
}

// New returns the gateway of a site.
func New(c Config) function.Function {
	loopback := onlyLoopback(c.Listen)
	switch {
	case !c.Auth.HasSignIn() && loopback:
		c.Log.Info("API accepts unauthenticated requests from this machine", "listen", c.Listen, "http_auth", c.Auth)
	case !c.Auth.HasSignIn():
		c.Log.Warn("API accepts unauthenticated requests", "listen", c.Listen, "http_auth", c.Auth)
	case c.CertFile == "" && !loopback && len(c.Proxies) == 0:
		c.Log.Warn("API keys accepted without TLS; terminate TLS before the gateway", "listen", c.Listen)
	}
	g := newGateway(c)
	return function.Function{
		Name:        Name,
		Description: "the HTTP API of the site: calls the functions and streams events",
		Triggers: []function.Trigger{
			function.Reply(problems.KnownTo(Name), g.ownProblems, function.Parallel(1)), // first, because /health needs it
			function.HTTP(c.Listen, g.handler(), function.TLS(c.CertFile, c.KeyFile)),
			function.Background(g.senders.reports.run, function.Named("senders")),
		},
		Streams: []jetstream.StreamConfig{stream.Events(c.Site.ID)},
		OnStop:  g.senders.reports.sendLast,
	}
}

// Handler returns the HTTP handler of the API and the console.
func Handler(c Config) http.Handler { return newGateway(c).handler() }

func newGateway(c Config) *gateway {
	c.Recheck = cmp.Or(c.Recheck, CredentialCacheTime)
	g := &gateway{
		Config: c, site: c.Site, base: baseURL(c.Listen, c.CertFile != ""), functions: c.Functions,
		bus: c.Bus, log: c.Log, now: c.Now, functionList: functionlist.New(c.Bus, c.Functions),
		metrics: newMetrics(c.Registry, c.Site.ID), streams: &streamCounter{by: map[string]int{}}, routes: newRoutes(),
		credentials: newCredentialCache(c.Now), mappings: sensor.NewMappingDir(c.Mappings, c.Log),
		requests: newRateLimiter(c.RatePerSecond, c.Now), senders: newSenders(c),
		cookie: signin.CookieOf(c.Auth, c.Site.ID), started: time.Now(),
		keylessClients: &keylessClients{rejected: map[keylessClient]time.Time{}},
		bodies:         semaphore.NewWeighted(bodyMemory), decoding: semaphore.NewWeighted(decodingMemory),
	}
	g.audit = &batcher[access.Entry, struct{}]{
		timeoutError: g.timeoutError(ask.AppendAudit.Function), send: g.writeAudit,
		maxItems: maxAuditBatch, maxBytes: MaxBody, size: auditSize, timeout: batchTimeout,
	}
	g.newAlerts = &batcher[[]byte, ask.RaiseResult]{
		timeoutError: g.timeoutError(ask.RaiseAlerts.Function), send: g.raiseAll,
		maxItems: ask.MaxRaiseBatch, maxBytes: ask.MaxRaiseBatchBytes, size: func(item []byte) int { return len(item) },
		maxPending: maxPendingAlerts, parallelFrom: parallelAlerts, timeout: batchTimeout,
	}
	g.topology = &batcher[ask.None, encoded[federation.Topology]]{
		timeoutError: g.timeoutError(ask.Topology.Function), send: g.getTopology,
		maxItems: maxTopologyRequests, size: func(ask.None) int { return 0 }, timeout: batchTimeout,
	}
	register(c.Registry, &healthCollector{g})
	g.routes.HandleFunc("GET "+console.FilesPath+"{sha256}", g.downloadPage)
	g.routes.HandleFunc("GET /cases/{id}/export", g.exportCase)
	taxii.Server{
		SiteName: c.Site.Name, MaxBody: MaxBody, Indicators: g.taxiiIndicators, Origin: originOf, OnInternalError: setCause,
	}.Register(g.routes.HandleFunc)
	g.console = console.New(console.Config{
		Site: c.Site, Base: g.base, Bus: c.Bus, Log: c.Log, Now: c.Now, OnInternalError: setCause, StyleGuide: c.StyleGuide,
		Functions: c.Functions, Home: c.Home, Origin: originOf,
	})
	signIn := signin.New(signin.Config{
		Gateway: signInGateway{g, newRateLimiter(signInRate, c.Now)}, Site: c.Site.ID, Auth: c.Auth, Issuer: c.SignIn,
		Console: g.console, Bus: c.Bus, Log: c.Log,
	})
	signIn.Register(g.routes.HandleFunc)
	for pattern, page := range g.console.Routes() {
		if routeRules[pattern].page && pattern != "GET /wall" && pattern != "GET /mesh" { // these only show
			page = signIn.AskForPerson(page)
		}
		g.routes.HandleFunc(pattern, page)
	}
	g.pages(g.routes, g.api(g.routes, c.Registry))
	return g
}

func (g *gateway) handler() http.Handler {
	checkHost := g.Auth != access.Required && g.Auth != access.Insecure && onlyLoopback(g.Listen)
	return g.observe(g.checkOrigin(g.limitBody(g.route(g.routes)), checkHost))
}

// gateway is the state that all handlers share.
type gateway struct {
	Config
	site         federation.Identity
	base         string // the URL of this site on its own machine, for examples
	functions    []string
	functionList *functionlist.Lister
	bus          *function.Bus
	log          *slog.Logger
	now          func() time.Time
	metrics      *metrics
	senders      *senders
	console      *console.Console
	routes       *routes
	credentials  *credentialCache
	requests     *rateLimiter // by principal
	audit        *batcher[access.Entry, struct{}]
	newAlerts    *batcher[[]byte, ask.RaiseResult]
	topology     *batcher[ask.None, encoded[federation.Topology]]
	streams      *streamCounter
	mappings     *sensor.MappingDir
	bodies       *semaphore.Weighted // see [bodyMemory]
	decoding     *semaphore.Weighted // see [decodingMemory]

	started        time.Time // by the clock of the machine
	cookie         signin.Cookie
	keylessClients *keylessClients
}

// withCallTimeout returns a context for calling a function. All calls of one request share [CallTimeout]. For an event
// stream or outside a request, each call gets the whole CallTimeout.
func withCallTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if s, ok := ctx.Value(requestStateKey{}).(*requestState); ok && !s.callDeadline.IsZero() {
		return context.WithDeadline(ctx, s.callDeadline)
	}
	return context.WithTimeout(ctx, CallTimeout)
}

// timeoutError returns a function that creates the error for a function that has not replied in time.
func (g *gateway) timeoutError(name string) func() error {
	return func() error { return function.TimeoutError(g.bus, g.site.ID, name) }
}

// call calls an endpoint of a function at this site, see [withCallTimeout].
func call[Req, Res any](ctx context.Context, g *gateway, e ask.Endpoint[Req, Res], req Req) (Res, error) {
	ctx, cancel := withCallTimeout(ctx)
	defer cancel()
	return audittrail.Ask(ctx, g.bus, g.site.ID, e, req)
}

// baseURL returns the URL under which a client on the same machine reaches a gateway with this listen address.
func baseURL(listen string, tls bool) string {
	scheme := "http://"
	if tls {
		scheme = "https://"
	}
	host, port, err := net.SplitHostPort(listen)
	if err != nil {
		return scheme + listen
	}
	if ip, err := netip.ParseAddr(host); host == "" || err == nil && (ip.IsUnspecified() || ip.IsLoopback()) {
		host = "localhost"
	}
	return scheme + net.JoinHostPort(host, port)
}

// originOf returns the scheme and the host with which a client has reached the gateway.
func originOf(r *http.Request) string {
	if connOf(r).secure {
		return "https://" + r.Host
	}
	return "http://" + r.Host
}

// onlyLoopback reports whether only clients on this machine can reach the listen address.
func onlyLoopback(listen string) bool {
	host, _, err := net.SplitHostPort(listen)
	return err == nil && isLoopback(host)
}

func isLoopback(host string) bool {
	if strings.EqualFold(host, "localhost") {
		return true
	}
	ip, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil && ip.IsLoopback()
}
