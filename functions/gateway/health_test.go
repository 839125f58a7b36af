package gateway_test

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

type health struct {
	Status      string    `json:"status"`
	SiteID      string    `json:"site_id"`
	Version     string    `json:"version"`
	GeneratedAt time.Time `json:"generated_at"`
	Parts       []struct {
		Part, Status, Detail string
	} `json:"parts"`
}

// part returns the status and the detail of a component.
func (h health) part(name string) string {
	for _, p := range h.Parts {
		if p.Part == name {
			return strings.TrimSpace(p.Status + " " + p.Detail)
		}
	}
	return "absent"
}

// promptHealth returns a response of /health that took less than a second. In a slower one, a check may have timed
// out only because the machine is busy.
func (s *site) promptHealth(t *testing.T) (r response) {
	t.Helper()
	natstest.Eventually(t, "/health responds before its checks time out", func() bool {
		began := time.Now()
		r = s.do(t, "GET", "/health", "")
		return time.Since(began) < time.Second
	})
	return r
}

// healthy registers a fake health endpoint of a function.
func healthy(t *testing.T, s *site, name string, checks []function.CheckResult, triggers ...function.TriggerHealth) {
	t.Helper()
	answers(t, s, function.HealthEndpoint(name), func(struct{}) (function.Health, error) {
		return function.Health{Name: name, Version: "1.0.0", Checks: checks, Triggers: triggers}, nil
	})
}

// downLinks returns the details that /health shows for n links that are down.
func downLinks(n int) (details []string) {
	for i := range n {
		details = append(details, strings.ReplaceAll("the link to ID is down (heartbeat_late): ID sends no heartbeats. "+
			"Its last heartbeat is too old. Run auroramesh doctor at ID", "ID", "site-"+strconv.Itoa(i)))
	}
	return details
}

func TestHealthReportsProblemsByComponent(t *testing.T) {
	topology := func(status federation.LinkStatus) federation.Topology {
		l := federation.NewLink("site-a", "site-b", noon)
		l.Status = status
		return federation.Topology{SiteID: "site-a", Links: []federation.Link{l}}
	}
	tests := []struct {
		name   string
		set    func(t *testing.T, s *site)
		status int
		parts  map[string]string
	}{
		{
			"everything works", func(t *testing.T, s *site) {
				healthy(t, s, "alertquery", []function.CheckResult{{Part: "database"}})
				healthy(t, s, "topologyquery", nil)
				answers(t, s, ask.Topology, func(ask.None) (federation.Topology, error) {
					return topology(federation.Healthy), nil
				})
			}, 200, map[string]string{
				"site": "ok", "nats": "ok connected to hub", "jetstream": "ok", "gateway": "ok", "alertquery": "ok",
				"topologyquery": "ok", "database": "ok", "peers": "ok",
			},
		},
		{
			"a function has no replica", func(t *testing.T, s *site) {
				healthy(t, s, "topologyquery", nil)
				answers(t, s, ask.Topology, func(ask.None) (federation.Topology, error) {
					return topology(federation.Healthy), nil
				})
			}, 503, map[string]string{
				"site": "down", "alertquery": "down no replica runs; start one with: auroramesh run alertquery",
				"topologyquery": "ok", "database": "absent",
			},
		},
		{
			"the database is not available", func(t *testing.T, s *site) {
				healthy(t, s, "alertquery", []function.CheckResult{{Part: "database", Error: "connection refused"}})
				healthy(t, s, "topologyquery", []function.CheckResult{{Part: "database"}})
				answers(t, s, ask.Topology, func(ask.None) (federation.Topology, error) {
					return topology(federation.Healthy), nil
				})
			}, 503, map[string]string{
				"site": "down", "alertquery": "degraded database: connection refused", "database": "down connection refused",
			},
		},
		{
			"a trigger fails", func(t *testing.T, s *site) {
				healthy(t, s, "alertquery", nil, function.TriggerHealth{Name: "tick", Trouble: "its stream does not exist"})
				healthy(t, s, "topologyquery", nil)
				answers(t, s, ask.Topology, func(ask.None) (federation.Topology, error) {
					return topology(federation.Healthy), nil
				})
			}, 200, map[string]string{"site": "degraded", "alertquery": "degraded tick: its stream does not exist"},
		},
		{
			"a peer is not reachable", func(t *testing.T, s *site) {
				healthy(t, s, "alertquery", nil)
				healthy(t, s, "topologyquery", nil)
				answers(t, s, ask.Topology, func(ask.None) (federation.Topology, error) { return topology(federation.Down), nil })
			}, 200, map[string]string{"site": "degraded", "peers": "degraded the link to site-b is down: site-b does not answer. …"},
		},
		{
			"thousands of peers are not reachable", func(t *testing.T, s *site) {
				healthy(t, s, "alertquery", nil)
				healthy(t, s, "topologyquery", nil)
				all := topology(federation.Healthy)
				for i := range 3000 {
					l := federation.NewLink("site-a", federation.SiteID("site-"+strconv.Itoa(i)), noon)
					l.Status, l.Cause = federation.Down, federation.HeartbeatLate
					all.Links = append(all.Links, l)
				}
				answers(t, s, ask.Topology, func(ask.None) (federation.Topology, error) { return all, nil })
			}, 200, map[string]string{"site": "degraded", "peers": "degraded " + strings.Join(downLinks(20), "; ") +
				"; and 2980 more"},
		},
		{
			"a write to JetStream failed", func(t *testing.T, s *site) {
				healthy(t, s, "alertquery", nil)
				healthy(t, s, "topologyquery", nil)
				answers(t, s, ask.Topology, func(ask.None) (federation.Topology, error) {
					return topology(federation.Healthy), nil
				})
				natstest.FailWrite(t, s.nats, s.bus)
			}, 503, map[string]string{
				"site": "down", "nats": "ok connected to hub",
				"jetstream": "down the stream DEADLETTERS_site-a accepts no writes: …",
			},
		},
		{
			"NATS is not connected", func(_ *testing.T, s *site) { s.bus.Conn().Close() },
			503, map[string]string{"site": "down", "nats": "down not connected: closed",
				"jetstream": "down NATS is not connected", "alertquery": "down NATS cannot be reached"},
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := newSite(t, ":8000", "gateway", "alertquery", "topologyquery")
			answers(t, s, problems.List, func(problems.Query) (none federation.SiteProblems, _ error) { return none, nil })
			tt.set(t, s)
			r := s.promptHealth(t)
			if r.status != tt.status {
				t.Errorf("status %d, want %d: %s", r.status, tt.status, r.body)
			}
			h := decode[health](t, r)
			if h.SiteID != "site-a" || h.Version != "1.2.3" || !h.GeneratedAt.Equal(noon) {
				t.Errorf("health %+v", h)
			}
			for name, want := range tt.parts {
				got := h.part(name)
				if name == "site" {
					got = h.Status
				}
				start, open := strings.CutSuffix(want, "…")
				if got != want && (!open || !strings.HasPrefix(got, start)) {
					t.Errorf("%s is %q, want %q", name, got, want)
				}
			}
			if r := s.do(t, "GET", "/health/live", ""); r.status != http.StatusOK {
				t.Errorf("live is %d", r.status)
			}
		})
	}
}

func TestHealthDoesNotWaitForBlockedFunction(t *testing.T) {
	s := newSite(t, ":8000", "alertquery", "alertsink")
	healthy(t, s, "alertquery", nil)
	release := make(chan struct{})
	answers(t, s, function.HealthEndpoint("alertsink"), func(struct{}) (function.Health, error) {
		<-release
		return function.Health{}, context.Canceled
	})
	defer close(release)
	var h health
	natstest.Eventually(t, "the other function responds in time", func() bool {
		h = decode[health](t, s.do(t, "GET", "/health", ""))
		return h.part("alertquery") == "ok"
	})
	if h.Status != "down" || !strings.Contains(h.part("alertsink"), "did not respond in time") {
		t.Errorf("health %+v", h)
	}
}
