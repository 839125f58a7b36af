package gateway

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
	"github.com/nats-io/nats.go"

	checks "github.com/auroramesh/auroramesh/internal/mesh/health"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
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
		"Returns 200 while the gateway is connected to NATS, so that a load balancer can send requests to it. One of several "+
			"machines must also reach the database and a majority of the machines, and must not be stopping.")
	huma.Register(api, op, func(ctx context.Context, _ *struct{}) (*answer[live], error) {
		if !g.bus.Conn().IsConnected() {
			return nil, fault.New(fault.Unavailable, "the gateway is not connected to NATS")
		}
		return &answer[live]{live{ok}}, g.Readiness.Check(ctx, g.bus.JetStream())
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

// health runs the checks of the components, and adds the list of problems.
func (g *gateway) health(ctx context.Context) health {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	h := health{
		Status: ok, SiteID: g.site.ID, Version: g.site.Version, GeneratedAt: g.now().UTC(), Parts: []part{g.busHealth()},
	}
	site := checks.Site{Bus: g.bus, Now: g.now, Functions: slices.Clone(g.functions)}
	site.Settings.SiteID, site.Settings.HeartbeatSeconds = string(g.site.ID), int(g.HeartbeatInterval/time.Second)
	if i := slices.Index(site.Functions, Name); i >= 0 { // this function handles the request, so it works
		site.Functions, h.Parts = slices.Delete(site.Functions, i, i+1), append(h.Parts, part{Part: Name, Status: ok})
	}
	var reading sync.WaitGroup
	names := []string{"jetstream", "schedules", "functions"}
	if slices.Contains(g.functions, ask.Topology.Function) {
		names = append(names, "peers", "heartbeat")
		reading.Go(func() { h.Problems = problems.Read(ctx, g.bus, problems.Query{}) })
	}
	r := site.Run(ctx, names...)
	if reading.Wait(); problems.IsUnanswered(h.Problems) && h.Problems[0].Kind == problems.Function {
		h.Problems = slices.DeleteFunc(r.Problems, func(p problems.Problem) bool { return p.Kind == problems.Unchecked })
	}
	holds := holdComponents(problems.At(g.site.ID, h.Problems))
	for _, c := range slices.Concat(r.Components, holds, g.files().Components) {
		p := part{c.Name, ok, c.Detail}
		if c.IsDown {
			p.Status = down
		} else if c.Detail != "" {
			p.Status = degraded
		}
		h.Parts = append(h.Parts, p)
	}
	h.Problems = slices.DeleteFunc(h.Problems, func(p problems.Problem) bool {
		return p.Site != g.site.ID && !problems.IsOfLink(p)
	})
	if len(problems.At(g.site.ID, h.Problems)) > 0 { // the component peers has the newer state of the links
		h.Status = degraded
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
