package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/fn"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	functionAlerts = 20_000
	functionBatch  = 500
	functionCalls  = 100 // for the latency
)

var ownFunctions = []Workload{
	{
		Name: "function-rate", Unit: alerts, Goals: []Goal{atLeast(1000)},
		Does:     "a client raises 20,000 alerts in batches of 500, until a Go function has put a field on each",
		Baseline: "raising them at a site without own functions",
		prepare:  withOwnFunction(functionRate),
	},
	{
		Name: "function-latency", Unit: milliseconds, Goals: []Goal{atMost(50)},
		Does:     "from the request with an alert until the result of a Go function for it is stored",
		Baseline: "the request alone, at a site without own functions",
		prepare:  withOwnFunction(functionLatency),
	},
}

// functionSite is a site for these workloads.
type functionSite struct {
	api *apiclient.Client
	// awaitResults waits until so many results are stored. At the site without a function, it returns at once.
	awaitResults func(ctx context.Context, n int, interval time.Duration) error
}

// withOwnFunction prepares a workload that compares a site with an own function and a site without one.
func withOwnFunction(
	measure func(context.Context, *testbed, functionSite) (Sample, error),
) func(context.Context, *testbed) (sides, error) {
	return func(ctx context.Context, b *testbed) (sides, error) {
		p, err := b.startPair(ctx, pairOptions{functions: true})
		if err != nil {
			return sides{}, err
		}
		var sites [2]functionSite
		for i := range sites {
			if sites[i].api, err = apiclient.New(p.Sites[i].API); err != nil {
				return sides{}, err
			}
		}
		sites[0].awaitResults = func(ctx context.Context, n int, interval time.Duration) error {
			return waitFor(ctx, interval, func() error {
				var found int
				if err := p.db[primary].QueryRow(ctx, "SELECT count(*) FROM alert_fields").Scan(&found); err != nil || found == n {
					return err
				}
				return fmt.Errorf("%d of %d results are stored", found, n)
			})
		}
		sites[1].awaitResults = func(context.Context, int, time.Duration) error { return nil }
		definition := federation.OwnFunction{Name: "team", On: []federation.FunctionTrigger{federation.OnAlert}}
		if _, err := sites[0].api.SaveFunction(ctx, definition); err != nil {
			return sides{}, err
		}
		serving, stop := context.WithCancel(ctx)
		ended := make(chan error, 1)
		go func() {
			c := fn.Config{Name: definition.Name, Site: string(primary), URL: p.Sites[0].NATS, Log: b.Log}
			ended <- fn.Serve(serving, c, func(_ context.Context, e fn.Event) (fn.Result, error) {
				return fn.Result{Fields: map[string]string{"team": "owners of " + e.Alert.Source}}, nil
			})
		}()
		at := func(i int) func(context.Context) (Sample, error) {
			return func(ctx context.Context) (Sample, error) {
				tables := append([]string{"function_calls", "function_results", "alert_fields"}, alertTables...)
				if err := emptyTables(ctx, p.db[p.Sites[i].ID().ID], tables...); err != nil {
					return Sample{}, err
				}
				return measure(ctx, b, sites[i])
			}
		}
		return sides{own: at(0), baseline: at(1), end: func() error { stop(); return <-ended }}, nil
	}
}

func functionRate(ctx context.Context, b *testbed, s functionSite) (Sample, error) {
	n, started := b.scaled(functionAlerts), time.Now()
	for raised := 0; raised < n; raised += functionBatch {
		batch := make([]federation.NewAlert, min(functionBatch, n-raised))
		for i := range batch {
			batch[i] = newAlert(federation.Medium)
		}
		if _, err := s.api.RaiseRecords(ctx, batch); err != nil {
			return Sample{}, err
		}
	}
	err := s.awaitResults(ctx, n, 100*time.Millisecond)
	return Sample{Value: float64(n) / time.Since(started).Seconds(), items: n}, err
}

func functionLatency(ctx context.Context, b *testbed, s functionSite) (Sample, error) {
	return measureLatency(b.scaled(functionCalls), func(i int) error {
		if _, _, _, err := s.api.Raise(ctx, newAlert(federation.Medium)); err != nil {
			return err
		}
		return s.awaitResults(ctx, i+1, time.Millisecond)
	})
}
