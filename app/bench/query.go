package bench

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	emptyEndpoint = "bench.empty"
	queryCount    = 50_000
	// updateInterval is the time between two updates of the sites in the database of the primary.
	updateInterval = 20 * time.Millisecond
)

// queries request the topology from the primary.
var queries = []Workload{
	queryNATS("query-8", "at the primary, 8 at a time", primary, 8),
	queryNATS("query-64", "at the primary, 64 at a time", primary, 64),
	queryNATS("query-leaf-64", "from the secondary over the leafnode, 64 at a time", secondary, 64),
	queryHTTP,
}

func queryNATS(name, how string, from federation.SiteID, inFlight int) Workload {
	return Workload{
		Name: name, Unit: requests, Goals: []Goal{atLeast(1000)},
		Does:     "the topology of the primary by request/reply " + how + ", while sites are updated",
		Baseline: "an empty NATS micro endpoint with a response of the same size",
		prepare: func(ctx context.Context, b *testbed) (sides, error) {
			p, err := b.startPair(ctx, pairOptions{})
			if err != nil {
				return sides{}, err
			}
			end, err := p.serveEmptyEndpoint(ctx)
			if err != nil {
				return sides{}, err
			}
			request := func(subj string) func(context.Context) (Sample, error) {
				return func(ctx context.Context) (Sample, error) {
					return load(ctx, inFlight, b.scaled(queryCount), func(ctx context.Context, _ int) error {
						return p.request(ctx, from, subj)
					})
				}
			}
			return sides{own: request(topologySubject), baseline: request(emptyEndpoint), end: end}, nil
		},
	}
}

var queryHTTP = Workload{
	Name: "query-http-64", Unit: requests, Goals: []Goal{atLeast(1000)},
	Does:     "GET /api/v1/system/topology at the primary, 64 at a time, while sites are updated",
	Baseline: "an empty net/http handler that sends a request to that empty micro endpoint",
	prepare: func(ctx context.Context, b *testbed) (sides, error) {
		p, err := b.startPair(ctx, pairOptions{})
		if err != nil {
			return sides{}, err
		}
		end, err := p.serveEmptyEndpoint(ctx)
		if err != nil {
			return sides{}, err
		}
		baseline, err := serve(func(w http.ResponseWriter, r *http.Request) {
			response, err := p.conn[primary].RequestWithContext(r.Context(), emptyEndpoint, nil)
			if err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
				return
			}
			w.Header().Set("Content-Type", "application/json")
			w.Write(response.Data)
		})
		if err != nil {
			return sides{end: end}, err
		}
		request := func(url string) func(context.Context) (Sample, error) {
			return func(ctx context.Context) (Sample, error) {
				return load(ctx, 64, b.scaled(queryCount/5), func(ctx context.Context, _ int) error {
					return get(ctx, p.client, url)
				})
			}
		}
		return sides{
			own: request(p.Sites[0].API + "/api/v1/system/topology"), baseline: request(baseline.url),
			end: func() error { p.client.CloseIdleConnections(); return errors.Join(baseline.close(), end()) },
		}, nil
	},
}

var topologySubject = subject.Function(primary, ask.Topology.Function, ask.Topology.Name)

// request sends a request to a micro endpoint through the NATS server of a site. It returns an error if the response is
// an error.
func (p *sitePair) request(ctx context.Context, from federation.SiteID, subj string) error {
	response, err := p.conn[from].RequestWithContext(ctx, subj, []byte("{}"))
	if err != nil {
		return fmt.Errorf("requesting %s: %w", subj, err)
	}
	if e := response.Header.Get(micro.ErrorHeader); e != "" {
		return fmt.Errorf("requesting %s: %s", subj, e)
	}
	return nil
}

// serveEmptyEndpoint serves the baseline at the primary and starts to update the sites. The endpoint always returns the
// current topology and has its own connection, like a function. The returned function stops the endpoint and the
// updates.
func (p *sitePair) serveEmptyEndpoint(ctx context.Context) (end func() error, err error) {
	requesting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	topology, err := p.conn[primary].RequestWithContext(requesting, topologySubject, []byte("{}"))
	if err != nil {
		return nil, fmt.Errorf("requesting the topology: %w", err)
	}
	conn, err := nats.Connect(p.Sites[0].NATS)
	if err != nil {
		return nil, fmt.Errorf("connecting to %s: %w", p.Sites[0].NATS, err)
	}
	service, err := micro.AddService(conn, micro.Config{
		Name: "bench", Version: "1.0.0",
		Endpoint: &micro.EndpointConfig{Subject: emptyEndpoint, Handler: micro.HandlerFunc(func(r micro.Request) {
			_ = r.Respond(topology.Data) // if it fails, the request times out
		})},
	})
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("serving an empty endpoint: %w", err)
	}
	if err := p.waitForSubject(ctx, emptyEndpoint); err != nil {
		err = errors.Join(err, service.Stop())
		conn.Close()
		return nil, err
	}
	stopUpdates := p.updateSites()
	return func() error {
		stopUpdates()
		err := service.Stop()
		conn.Close()
		return err
	}, nil
}

// updateSites makes both sites send heartbeats continuously. Each heartbeat updates a site and its link in both
// databases.
func (p *sitePair) updateSites() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for id, nc := range p.conn {
		wg.Go(func() {
			for backoff.Sleep(ctx, updateInterval) == nil {
				if nc.Publish(subject.Nudge(id, ask.Heartbeat), nil) != nil {
					return // the connection is closed, so the measurement fails too
				}
			}
		})
	}
	return func() { cancel(); wg.Wait() }
}
