package gateway

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/mesh/findings"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/vitals"
)

// healthTimeout limits each check of /health.
const healthTimeout = time.Second

// healthStatus is the status of the site or of one component.
type healthStatus string

const (
	ok       healthStatus = "ok"
	degraded healthStatus = "degraded" // the site works, but something needs attention
	down     healthStatus = "down"     // the site does not work
)

var healthStatuses = []healthStatus{ok, degraded, down}

// worst returns the worse of two statuses.
func (s healthStatus) worst(t healthStatus) healthStatus {
	if slices.Index(healthStatuses, t) > slices.Index(healthStatuses, s) {
		return t
	}
	return s
}

// health is the response of /health. The type names "health" and "part" are also the names of the schemas in the
// OpenAPI document.
type health struct {
	Status      healthStatus       `json:"status"`
	SiteID      federation.SiteID  `json:"site_id"`
	Version     string             `json:"version"`
	GeneratedAt time.Time          `json:"generated_at"`
	Parts       []part             `json:"parts"`
	Problems    []problems.Problem `json:"problems,omitzero"`
}

// part is the health of one component of the site.
type part struct {
	Part   string       `json:"part"`
	Status healthStatus `json:"status"`
	Detail string       `json:"detail"`
}

type live struct {
	Status healthStatus `json:"status"`
}

type healthOutput struct {
	Status int
	Body   health
}

func (g *gateway) registerState(api huma.API, metrics http.Handler) {
	op := operation(http.MethodGet, "/health", "get-health", tagState, "Get the health of the site",
		"Checks NATS, JetStream, each function, the database, and the links to the peers. The status is 503 if a component "+
			"is down that the site needs. A problem or an unreachable peer makes the site degraded, not down. The status is "+
			"public; the components and problems require the scope sites:read.")
	op.Errors = []int{http.StatusUnprocessableEntity}
	huma.Register(api, op, func(ctx context.Context, _ *struct{}) (*healthOutput, error) {
		h := g.health(ctx)
		h.Problems = problems.ForCaller(ctx, h.Problems)
		if p, _ := access.PrincipalOf(ctx); !p.May(access.SitesRead) {
			h.Parts, h.Problems = []part{}, nil // they reveal which software runs here and the names of the peers
		}
		out := &healthOutput{Status: http.StatusOK, Body: h}
		if h.Status == down {
			out.Status = http.StatusServiceUnavailable
		}
		return out, nil
	})
	documented := registered(api, op.Method, op.Path)
	documented.Responses["200"].Description = "The site works"
	unhealthy := *documented.Responses["200"]
	unhealthy.Description = "A component is down that the site needs; see parts"
	documented.Responses["503"] = &unhealthy

	op = operation(http.MethodGet, "/health/live", "get-live", tagState, "Check that the process responds",
		"Returns 200 while the process responds, regardless of its dependencies.")
	op.Errors = []int{http.StatusUnprocessableEntity}
	huma.Register(api, op, func(context.Context, *struct{}) (*answer[live], error) {
		return &answer[live]{live{ok}}, nil
	})

	op = operation(http.MethodGet, "/health/ready", "get-ready", tagState, "Check that the gateway can work",
		"Returns 200 while the gateway is connected to NATS, so that a load balancer can send requests to it.")
	huma.Register(api, op, func(context.Context, *struct{}) (*answer[live], error) {
		if !g.bus.Conn().IsConnected() {
			return nil, fault.New(fault.Unavailable, "the gateway is not connected to NATS")
		}
		return &answer[live]{live{ok}}, nil
	})

	op = operation(http.MethodGet, "/metrics", "get-metrics", tagState, "Get the metrics",
		"Returns the metrics of the functions that run in this process, and the metrics of the links from all processes "+
			"of the site, in the Prometheus text format.")
	op.Errors = append(routeRules["GET /metrics"].errors(), http.StatusUnprocessableEntity)
	op.Responses = map[string]*huma.Response{"200": {
		Description: "The metrics",
		Content:     map[string]*huma.MediaType{"text/plain": {Schema: &huma.Schema{Type: huma.TypeString}}},
	}}
	huma.Register(api, op, func(context.Context, *struct{}) (*huma.StreamResponse, error) {
		return &huma.StreamResponse{Body: func(ctx huma.Context) {
			r, w := humago.Unwrap(ctx)
			metrics.ServeHTTP(w, r)
		}}, nil
	})
}

// health checks all components concurrently.
func (g *gateway) health(ctx context.Context) health {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	var (
		bus       = g.busHealth()
		functions = make([]functionHealth, len(g.functions))
		jetStream part
		schedules part
		mesh      []part
		found     []problems.Problem
		checks    sync.WaitGroup
	)
	checks.Go(func() { jetStream = g.jetStreamHealth(ctx) })
	checks.Go(func() { schedules = newPart("schedules", vitals.Schedules(ctx, g.bus.JetStream(), g.site.ID)) })
	for i, name := range g.functions {
		checks.Go(func() { functions[i] = g.functionHealth(ctx, name) })
	}
	if slices.Contains(g.functions, ask.Topology.Function) {
		checks.Go(func() { mesh = g.meshHealth(ctx) })
		checks.Go(func() { found = problems.At(g.site.ID, problems.Read(ctx, g.bus, problems.Query{})) })
	}
	checks.Wait()

	h := health{
		Status: ok, SiteID: g.site.ID, Version: g.site.Version, GeneratedAt: g.now().UTC(),
		Parts: []part{bus, jetStream, schedules}, Problems: found,
	}
	if len(found) > 0 {
		h.Status = degraded
	}
	dependencies := map[string]string{} // the first error of each dependency, or "" if no function reports one
	for _, f := range functions {
		h.Parts = append(h.Parts, f.part)
		for _, c := range f.checks {
			dependencies[c.Part] = cmp.Or(dependencies[c.Part], c.Error)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(dependencies)) {
		p := part{Part: name, Status: ok}
		if dependencies[name] != "" {
			p.Status, p.Detail = down, dependencies[name]
		}
		h.Parts = append(h.Parts, p)
	}
	h.Parts = slices.Concat(h.Parts, mesh, holdParts(found))
	if len(g.Certificates) > 0 {
		h.Parts = append(h.Parts, g.certificateHealth())
	}
	if g.Mappings != "" {
		mappings := part{Part: "mappings", Status: ok}
		if _, invalid := g.mappings.Read(); len(invalid) > 0 {
			mappings = part{"mappings", degraded, strings.Join(invalid, "; ")}
		}
		h.Parts = append(h.Parts, mappings)
	}
	for _, p := range h.Parts {
		h.Status = h.Status.worst(p.Status)
	}
	return h
}

func (g *gateway) busHealth() part {
	nc := g.bus.Conn()
	if status := nc.Status(); status != nats.CONNECTED {
		return part{"nats", down, "not connected: " + strings.ToLower(status.String())}
	}
	return part{"nats", ok, "connected to " + cmp.Or(nc.ConnectedServerName(), nc.ConnectedUrlRedacted())}
}

func (g *gateway) jetStreamHealth(ctx context.Context) part {
	if !g.bus.Conn().IsConnected() {
		return part{"jetstream", down, "NATS is not connected"}
	}
	return newPart("jetstream", vitals.JetStream(ctx, g.bus.JetStream(), g.site.ID))
}

// newPart returns the health of a component: ok if problem is nil, and down otherwise.
func newPart(name string, problem *vitals.Problem) part {
	if problem == nil {
		return part{Part: name, Status: ok}
	}
	return part{name, down, problem.String()}
}

// functionHealth is the health of a function, with the checks of its dependencies.
type functionHealth struct {
	part
	checks []function.CheckResult
}

func (g *gateway) functionHealth(ctx context.Context, name string) functionHealth {
	p := part{Part: name, Status: ok}
	if name == Name { // this function handles the request, so it works
		return functionHealth{part: p}
	}
	h, err := function.Ask(ctx, g.bus, g.site.ID, function.HealthEndpoint(name), struct{}{})
	switch f := fault.Of(err); {
	case fault.Is(err, fault.Unavailable) && g.bus.Conn().IsConnected():
		p.Status, p.Detail = down, "no replica runs; start one with: auroramesh run "+name
	case err != nil:
		p.Status, p.Detail = down, f.Message
	default:
		var wrong []string
		for _, c := range h.Checks {
			if c.Error != "" {
				wrong = append(wrong, c.Part+": "+c.Error)
			}
		}
		for _, t := range h.Triggers {
			if t.Trouble != "" {
				wrong = append(wrong, t.Name+": "+t.Trouble)
			}
		}
		if len(wrong) > 0 {
			p.Status, p.Detail = degraded, strings.Join(wrong, "; ")
		}
	}
	return functionHealth{p, h.Checks}
}

func (g *gateway) certificateHealth() part {
	if wrong := g.Certificates.Warnings(g.now()); len(wrong) > 0 {
		return part{"certificates", degraded, strings.Join(wrong, "; ")}
	}
	return part{Part: "certificates", Status: ok}
}

// maxFindings is the maximum number of findings that /health lists.
const maxFindings = 20

// meshHealth returns the health of the site's own heartbeat and of the links to its peers.
func (g *gateway) meshHealth(ctx context.Context) []part {
	topology, err := function.Ask(ctx, g.bus, g.site.ID, ask.Topology, ask.None{})
	if err != nil {
		return []part{{"peers", degraded, "unknown: " + fault.Of(err).Message}}
	}
	all := []part{peerHealth(findings.Explain(topology))}
	for _, s := range topology.Sites {
		if s.Local {
			all = append(all, newPart("heartbeats", vitals.Heartbeat(s, g.HeartbeatInterval, g.now())))
		}
	}
	return all
}

func peerHealth(t federation.Topology) part {
	var wrong []string
	for _, f := range t.Findings[:min(len(t.Findings), maxFindings)] {
		text := f.Title + ". " + f.Detail + " " + strings.TrimSuffix(f.NextStep, ".")
		if l, _ := federation.FindLink(t.Links, f.LinkID); l.Status != federation.Healthy {
			state := string(l.Status)
			if l.Cause != "" {
				state += " (" + string(l.Cause) + ")"
			}
			text = "the link to " + string(l.Peer(t.SiteID)) + " is " + state + ": " + text
		}
		wrong = append(wrong, text)
	}
	if more := len(t.Findings) - len(wrong); more > 0 {
		wrong = append(wrong, fmt.Sprintf("and %d more", more))
	}
	if len(wrong) > 0 {
		return part{"peers", degraded, strings.Join(wrong, "; ")}
	}
	return part{Part: "peers", Status: ok}
}
