// Package functions lists all functions of a site, and how to create each of them. A site runs only functions of this
// list.
//
// # The path of an alert
//
//  1. functions/gateway/alerts.go gets the request (federation.NewAlert), which body.go has checked. batcher.go
//     combines concurrent ones, and calls raiseAll in alerts.go; gateway.go connects the two.
//     Records in the format of a sensor enter in functions/gateway/ingest.go, or in functions/sources/raise.go.
//  2. internal/source/raisebatch/raisebatch.go sends them over NATS (ask.RaiseRequest).
//  3. functions/alertintake/alertintake.go gets the requests. It gives each record (intake.NewRecord) a callback that
//     creates the messages that the gates admit.
//  4. internal/store/intake/raise.go stores the records in one transaction. Its recordbatch.go finds the alert of each
//     one, and creates these messages and an event for the outbox. internal/store/alertdb/records.go writes the row.
//     Then the client gets its response.
//  5. functions/alertrelay/alertrelay.go reads the outbox (outboxdb.Outgoing), and deletes the confirmed messages.
//  6. shared/function/store.go signs and publishes them. They wait in the stream of the site, at which peeradmit has
//     created the consumers of each peer.
//  7. At the peer, shared/function/aside.go runs pullUntil of pull.go, which passes each batch to handOver in
//     consume.go. There, prepare has the signatures verified, and deliver calls the function. It acknowledges the batch
//     after the next two steps.
//  8. functions/alertsink/alertsink.go gets the batch in receive; its New shows how a large one is divided first.
//     receive lets its internal/inbound/gate.go apply the inbound gate to each alert (federation.SharedAlert). It gives
//     the store the admitted ones, and a callback that creates their events.
//  9. internal/store/intake/receive.go stores them (federation.Alert) with the events. The statement is in
//     internal/store/alertdb/insert.go, and the unique index alerts_dedup_hash prevents a second copy.
//
// Each new version contains the whole alert. Further records are combined until a version is due. Versions can arrive
// in any order, and a peer keeps the highest. The gates use the highest severity that an alert has had, so all peers
// with the alert learn of a lower one.
//
// # The path of a heartbeat
//
//  1. functions/heartbeat/heartbeat.go counts the heartbeat (federation.Gossip) in the row of its site, adds its
//     problems, lets each topic that functions/internal/gossip/gossip.go lists fill it, and calls
//     shared/function/bus.go, which signs and publishes it.
//  2. At the peer, shared/function/onbatch.go verifies the signature.
//  3. functions/healthsink/healthsink.go gets the heartbeat. If it has no news, it waits for a few seconds in
//     functions/healthsink/buffer.go.
//  4. internal/store/meshdb/gossip.go stores its fields as a site and a link. healthsink then lets the topics react.
package functions

import (
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/access"
	"github.com/auroramesh/auroramesh/functions/alertintake"
	"github.com/auroramesh/auroramesh/functions/alertquery"
	"github.com/auroramesh/auroramesh/functions/alertrelay"
	"github.com/auroramesh/auroramesh/functions/alertsink"
	"github.com/auroramesh/auroramesh/functions/authority"
	"github.com/auroramesh/auroramesh/functions/backlog"
	"github.com/auroramesh/auroramesh/functions/deadletters"
	"github.com/auroramesh/auroramesh/functions/deliverywatch"
	"github.com/auroramesh/auroramesh/functions/gateway"
	"github.com/auroramesh/auroramesh/functions/healthsink"
	"github.com/auroramesh/auroramesh/functions/heartbeat"
	"github.com/auroramesh/auroramesh/functions/hubs"
	"github.com/auroramesh/auroramesh/functions/indicators"
	"github.com/auroramesh/auroramesh/functions/internal/releases"
	"github.com/auroramesh/auroramesh/functions/invoke"
	"github.com/auroramesh/auroramesh/functions/ledger"
	"github.com/auroramesh/auroramesh/functions/linkprobe"
	"github.com/auroramesh/auroramesh/functions/notify"
	"github.com/auroramesh/auroramesh/functions/peeradmit"
	"github.com/auroramesh/auroramesh/functions/policy"
	"github.com/auroramesh/auroramesh/functions/reconcile"
	"github.com/auroramesh/auroramesh/functions/renewal"
	"github.com/auroramesh/auroramesh/functions/retention"
	"github.com/auroramesh/auroramesh/functions/search"
	"github.com/auroramesh/auroramesh/functions/sharing"
	"github.com/auroramesh/auroramesh/functions/sitelog"
	"github.com/auroramesh/auroramesh/functions/sources"
	"github.com/auroramesh/auroramesh/functions/staleness"
	"github.com/auroramesh/auroramesh/functions/timeline"
	"github.com/auroramesh/auroramesh/functions/topologyquery"
	"github.com/auroramesh/auroramesh/functions/trust"
	"github.com/auroramesh/auroramesh/internal/admin/oidc"
	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/mesh/certificate"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/health"
	"github.com/auroramesh/auroramesh/internal/mesh/linkmetrics"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	sharedaccess "github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
)

// Env contains the dependencies of the functions of a site.
type Env struct {
	Settings settings.Settings
	// Store is nil if no function of the process uses the database.
	Store *store.Store
	// Registry contains the metrics that /metrics returns. Functions register their metrics with Registerer, which adds
	// the label of the site.
	Registry   *prometheus.Registry
	Registerer prometheus.Registerer
	Log        *slog.Logger
	Now        func() time.Time
	// Links adds the metrics of links from the other processes of the site to /metrics. It may be nil.
	Links *linkmetrics.Process
	// Readiness is nil at a site on one machine.
	Readiness *machines.Readiness
	// Statuses is nil unless the process speaks for one of several machines.
	Statuses *machines.Statuses
}

// Entry describes one function.
type Entry struct {
	Name string
	// Mesh is set if the function runs only with federation enabled.
	Mesh bool
	// Stateless is set if the function does not use the database.
	Stateless bool
	// Signs is set if the function needs the signing key of the site, because it writes what other sites read.
	Signs bool
	// Optional is set if a site is ready without the function, because a deployment that does not use it may omit it.
	Optional bool
	// NeedsDirectory is set if the function writes to the directory of the site. A site also works without it, but a
	// person must then renew its certificate and change the addresses of its hubs.
	NeedsDirectory bool
	New            func(Env, *function.Bus) function.Function
}

// All returns the functions that every site needs, in the order in which they start. Functions that answer requests
// start before those that send them.
func All() []Entry {
	return slices.DeleteFunc(BuiltIn(), func(e Entry) bool { return e.NeedsDirectory })
}

// BuiltIn is [All] with the functions that need the directory of the site.
func BuiltIn() []Entry { return slices.Clone(list) }

// limits returns the limits of the alert stream.
func limits(s settings.Settings) stream.Limits { return stream.Above(s.Backlog()) }

var list []Entry

func init() { // the gateway entry refers to list, which would be an initialization cycle in the declaration of list
	list = []Entry{
		{Name: "authority", Signs: true, NeedsDirectory: true, New: func(e Env, b *function.Bus) function.Function {
			c := authority.Config{
				Dir: enrol.Dir(e.Settings.Dir).Authority(), MayInvite: e.Settings.MayInvite,
				PolicyPublisher: federation.SiteID(e.Settings.PolicyPublisher),
			}
			return authority.New(c, e.Store, b, e.Log, e.Now)
		}},
		{Name: "renewal", Signs: true, NeedsDirectory: true, New: func(e Env, b *function.Bus) function.Function {
			return renewal.New(e.Settings.Dir, federation.SiteID(e.Settings.Primary), b, e.Log, e.Now)
		}},
		{Name: "hubs", NeedsDirectory: true, New: func(e Env, b *function.Bus) function.Function {
			return hubs.New(e.Settings.Dir, e.Settings.Heartbeat(), e.Store, b, e.Log, e.Now)
		}},
		{Name: "access", New: func(e Env, b *function.Bus) function.Function {
			c := access.Config{
				SessionLifetime: e.Settings.Session(), NeedsFactor: e.Settings.SecondFactor, MayInvite: e.Settings.MayInvite,
				Site: b.Site().ID,
			}
			return access.New(c, e.Store, e.Log, e.Now)
		}},
		{Name: "alertquery", New: func(e Env, b *function.Bus) function.Function {
			return alertquery.New(e.Store, b, e.Now)
		}},
		{Name: "topologyquery", New: func(e Env, b *function.Bus) function.Function {
			site := &health.Site{Settings: e.Settings, Store: e.Store, Bus: b, Now: e.Now, MayWrite: true}
			site.Functions, site.Optional = Needed(e.Settings)
			return topologyquery.New(e.Settings.Thresholds(), site, e.Store, b, e.Registerer, e.Now)
		}},
		{Name: "alertrelay", Signs: true, New: func(e Env, b *function.Bus) function.Function {
			return alertrelay.New(e.Settings.Gate(), limits(e.Settings), e.Store, b, e.Registerer, e.Now)
		}},
		{Name: "alertintake", New: func(e Env, b *function.Bus) function.Function {
			return alertintake.New(e.Settings.Gate(), e.Store, b, e.Registerer, e.Log, e.Now)
		}},
		{Name: "peeradmit", Mesh: true, New: func(e Env, b *function.Bus) function.Function {
			return peeradmit.New(e.Settings.Gate(), e.Settings.Thresholds().Degraded, limits(e.Settings), e.Store, b, e.Now)
		}},
		{Name: "search", Signs: true, New: func(e Env, b *function.Bus) function.Function {
			return search.New(e.Settings.Gate(), e.Settings.ReportNotShared, e.Store, b, e.Log, e.Now)
		}},
		{Name: "timeline", Signs: true, New: func(e Env, b *function.Bus) function.Function {
			c := timeline.Config{IgnoresPeerClosures: e.Settings.Closers() == assignment.NoPeer}
			return timeline.New(c, e.Store, b, e.Log, e.Now)
		}},
		{Name: "policy", Signs: true, New: func(e Env, b *function.Bus) function.Function {
			c := policy.Config{
				Gate: e.Settings.Gate(), ReportNotShared: e.Settings.ReportNotShared,
				Releases: releases.Config{Auth: sharedaccess.Mode(e.Settings.HTTPAuth), HasPeers: e.Settings.Enabled},
			}
			return policy.New(c, e.Store, b, e.Registerer, e.Log, e.Now)
		}},
		{Name: "indicators", New: func(e Env, b *function.Bus) function.Function {
			c := indicators.Config{
				Gate: e.Settings.Gate(), ReportNotShared: e.Settings.ReportNotShared, Home: e.Settings.IngestHome,
			}
			return indicators.New(c, e.Store, b, e.Log, e.Now)
		}},
		{Name: "sitelog", Signs: true, New: func(e Env, b *function.Bus) function.Function {
			c := sitelog.Config{Gate: e.Settings.Gate(), MaxFileBytes: int64(e.Settings.FilesMaxMB) << 20}
			c.Closers = e.Settings.Closers()
			c.CoveredBy = e.Settings.CoveredBy
			c.Period = max(e.Settings.Backfill(), e.Settings.Backlog().Age)
			return sitelog.New(c, e.Store, b, e.Registerer, e.Log, e.Now)
		}},
		{Name: "sharing", New: func(e Env, b *function.Bus) function.Function {
			return sharing.New(e.Settings.Gate(), e.Store, b, e.Registerer, e.Log, e.Now)
		}},
		{Name: "trust", Mesh: true, New: func(e Env, b *function.Bus) function.Function {
			return trust.New(enrol.CAFile(e.Settings), e.Store, b, e.Log, e.Now)
		}},
		{Name: "alertsink", Mesh: true, New: func(e Env, b *function.Bus) function.Function {
			return alertsink.New(e.Store, b, e.Registerer, e.Log, e.Now)
		}},
		{Name: "ledger", Mesh: true, Signs: true, New: func(e Env, b *function.Bus) function.Function {
			return ledger.New(e.Settings.Gate(), e.Settings.Backlog(), e.Store, b, e.Registerer, e.Now)
		}},
		{Name: "backlog", Mesh: true, New: func(e Env, b *function.Bus) function.Function {
			return backlog.New(e.Settings.Backlog(), e.Store, b, e.Registerer, e.Log, e.Now)
		}},
		{Name: "deliverywatch", Mesh: true, New: func(e Env, b *function.Bus) function.Function {
			return deliverywatch.New(e.Settings.Stalled(), e.Settings.Thresholds(), limits(e.Settings), e.Store, b,
				e.Registerer, e.Log, e.Now)
		}},
		{Name: "reconcile", Mesh: true, Signs: true, New: func(e Env, b *function.Bus) function.Function {
			c := reconcile.Config{Gate: e.Settings.Gate(), Interval: e.Settings.Reconcile(), Backfill: e.Settings.Backfill()}
			c.CAFile = enrol.CAFile(e.Settings)
			return reconcile.New(c, e.Store, b, e.Registerer, e.Log, e.Now)
		}},
		{Name: "staleness", New: func(e Env, b *function.Bus) function.Function {
			return staleness.New(e.Settings.Heartbeat(), e.Settings.Thresholds(), e.Store, b, e.Log, e.Now)
		}},
		{Name: "retention", New: func(e Env, _ *function.Bus) function.Function {
			closed, history, refused := e.Settings.Retention()
			c := retention.Config{
				ClosedAlerts: closed, History: history, RefusedAlerts: refused, Backlog: e.Settings.Backlog().Age,
				Compared: e.Settings.Backfill(), PeerAlerts: time.Duration(e.Settings.RetentionPeerDays) * 24 * time.Hour,
				Audit: time.Duration(e.Settings.RetentionAuditDays) * 24 * time.Hour,
			}
			return retention.New(c, e.Store, e.Registerer, e.Log, e.Now)
		}},
		{Name: "notify", New: func(e Env, b *function.Bus) function.Function {
			return notify.New(e.Settings.NotifyFile, e.Statuses, e.Store, b, e.Registerer, e.Log, e.Now)
		}},
		{Name: "invoke", Optional: true, New: func(e Env, b *function.Bus) function.Function {
			return invoke.New(namesOf(list), e.Store, b, e.Registerer, e.Log, e.Now)
		}},
		{Name: "sources", Optional: true, New: func(e Env, b *function.Bus) function.Function {
			c := sources.Config{File: e.Settings.SourcesFile, Mappings: e.Settings.Mappings, Home: e.Settings.IngestHome}
			return sources.New(c, e.Store, b, e.Registerer, e.Log, e.Now)
		}},
		{Name: "linkprobe", Mesh: true, New: func(e Env, b *function.Bus) function.Function {
			return linkprobe.New(e.Settings.Heartbeat(), e.Settings.Thresholds(), e.Store, b, e.Registerer, e.Log, e.Now)
		}},
		{Name: "healthsink", Mesh: true, New: func(e Env, b *function.Bus) function.Function {
			return healthsink.New(federation.SiteID(e.Settings.Primary), e.Settings.Thresholds(), e.Store, b, e.Now)
		}},
		{Name: "heartbeat", Signs: true, New: func(e Env, b *function.Bus) function.Function {
			c := heartbeat.Config{
				Interval: e.Settings.Heartbeat(), Thresholds: e.Settings.Thresholds(), Gate: e.Settings.Gate(),
				Closing: federation.SharingState{PeersMayClose: e.Settings.PeersMayClose, CoveredBy: e.Settings.CoveredBy},
			}
			return heartbeat.New(c, e.Settings.Enabled, expected(e.Settings), e.Store, b, e.Now)
		}},
		{
			Name: "deadletters", Stateless: true,
			New: func(_ Env, b *function.Bus) function.Function { return deadletters.New(b) },
		},
		{Name: "gateway", Stateless: true, New: func(e Env, b *function.Bus) function.Function {
			issuer := tokens(e)
			return gateway.New(gateway.Config{
				Site: b.Site(), Listen: e.Settings.HTTPListen, Functions: expected(e.Settings), Bus: b,
				Auth: sharedaccess.Mode(e.Settings.HTTPAuth), RatePerSecond: e.Settings.HTTPRate,
				Certificates: certificate.Split(e.Settings.CertFiles, e.Settings.HTTPCert), Registry: e.Registry,
				Log: e.Log, Now: e.Now, CertFile: e.Settings.HTTPCert, KeyFile: e.Settings.HTTPKey,
				Proxies: e.Settings.TrustedProxies(), Tokens: issuer, SignIn: signIn(e, issuer), StyleGuide: e.Settings.StyleGuide,
				Mappings: e.Settings.Mappings, Home: e.Settings.IngestHome, IdentityDir: e.Settings.IdentityDir,
				HeartbeatInterval: e.Settings.Heartbeat(), Links: e.Links, Readiness: e.Readiness,
			})
		}},
	}
}

// unmetNeed returns what a function that needs the directory lacks with these settings, or an empty text.
func unmetNeed(s settings.Settings, name string) string {
	switch {
	case s.Dir == "" || s.Primary == "":
		return "the directory of the site in AURORAMESH_DIR, and FEDERATION_PRIMARY"
	case name == "authority" && enrol.Dir(s.Dir).Authority() == "":
		return "the authority with its key in " + enrol.Dir(s.Dir).File(enrol.AuthorityDir)
	}
	return ""
}

// tokens returns the verifier for access tokens, or nil if the settings name no OIDC issuer.
func tokens(e Env) *oidc.Verifier {
	s := e.Settings
	if s.OIDCIssuer == "" {
		return nil
	}
	return oidc.New(oidc.Config{
		Issuer: s.OIDCIssuer, Audience: s.OIDCAudience, ScopePrefix: s.OIDCPrefix, Client: http.DefaultClient, Now: e.Now,
		Roles: s.OIDCRoles,
	})
}

// signIn returns the OIDC client with which people sign in to the console, or nil if the settings do not configure one.
func signIn(e Env, issuer *oidc.Verifier) *oidc.Client {
	s := e.Settings
	if s.OIDCClient == "" {
		return nil
	}
	return &oidc.Client{
		Verifier: issuer, ID: s.OIDCClient, Secret: s.OIDCSecret, Scopes: strings.Fields(s.OIDCScopes),
		Redirect: s.OIDCRedirect,
	}
}

// expected returns the names of the functions without which a site with these settings is not ready.
func expected(s settings.Settings) []string {
	return slices.DeleteFunc(possible(s), func(name string) bool {
		return slices.ContainsFunc(list, func(e Entry) bool { return e.Name == name && e.Optional })
	})
}

// Needed returns the names of the functions that a site with these settings must run, and those of all others.
func Needed(s settings.Settings) (needed, others []string) {
	needed = expected(s)
	return needed, slices.DeleteFunc(namesOf(list), func(name string) bool { return slices.Contains(needed, name) })
}

// possible returns the names of the functions that run at a site with these settings.
func possible(s settings.Settings) []string {
	var names []string
	for _, e := range All() {
		if !e.Mesh || s.Enabled {
			names = append(names, e.Name)
		}
	}
	return names
}

// Names returns the names of the functions of [All].
func Names() []string { return namesOf(All()) }

func namesOf(entries []Entry) []string {
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name
	}
	return names
}

// Choose returns the functions with the given names in the order in which they start. Without names, it returns all
// functions that the settings need, and those that need the directory if they can run. It returns an error for an
// unknown or repeated name, and for a function that cannot run with the settings.
func Choose(s settings.Settings, names ...string) ([]Entry, error) {
	if len(names) == 0 {
		names = possible(s)
		for _, e := range list {
			if e.NeedsDirectory && unmetNeed(s, e.Name) == "" && enrol.Dir(s.Dir).HasServer() {
				names = append(names, e.Name)
			}
		}
	}
	var wrong fault.Fields
	for at, n := range names {
		i := slices.IndexFunc(list, func(e Entry) bool { return e.Name == n })
		switch {
		case i < 0:
			wrong.Add("function", n, strings.Join(namesOf(list), ", "))
		case slices.Contains(names[:at], n):
			wrong.Add("function", n, "each function once per process; start a second process for a second replica")
		case list[i].NeedsDirectory && unmetNeed(s, n) != "":
			wrong.Add("function", n, "this function only with "+unmetNeed(s, n))
		case list[i].Mesh && !s.Enabled:
			wrong.Add("function", n,
				strings.Join(possible(s), ", ")+"; the others need federation, which is off (FEDERATION_ENABLED=false)")
		}
	}
	var chosen []Entry
	for _, e := range list {
		if slices.Contains(names, e.Name) {
			chosen = append(chosen, e)
		}
	}
	return chosen, wrong.Err("the functions cannot be run")
}
