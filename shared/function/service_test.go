package function_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/internal/mesh/discovery"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestNoRequestWaitsWhileWorkerIsFree(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	entered, release := make(chan struct{}), make(chan struct{})
	defer close(release)
	start(t, s, doubler(func(_ context.Context, n number) (number, error) {
		if n.N == 0 {
			close(entered)
			<-release
		}
		return n, nil
	}, function.Parallel(2)))
	client := natstest.Bus(t, s, site, "client")
	if err := client.Conn().PublishRequest(subject.Function(site, "double", "do"), "nobody", []byte(`{"n":0}`)); err != nil {
		t.Fatal(err)
	}
	<-entered
	for i := range 100 {
		if _, err := function.Ask(ctx(t), client, site, double, number{1}); err != nil {
			t.Fatalf("request %d: %v", i, err)
		}
	}
}

func TestReplicaThatStopsUnderLoadDropsNoRequest(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	start(t, s, doubler(func(_ context.Context, n number) (number, error) { return n, nil }))
	client := natstest.Bus(t, s, site, "client")
	limited := ctx(t)
	var done atomic.Bool
	var clients sync.WaitGroup
	defer clients.Wait()
	defer done.Store(true)
	for range 32 {
		clients.Go(func() {
			for !done.Load() {
				if _, err := function.Ask(limited, client, site, double, number{1}); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for i := range 12 {
		var calls atomic.Int64
		r, _ := start(t, s, doubler(func(_ context.Context, n number) (number, error) {
			calls.Add(1)
			<-time.After(time.Millisecond) // the requests of most clients wait at this replica
			return n, nil
		}, function.Parallel(1+i%3)))
		natstest.Eventually(t, "the replica is busy", func() bool { return calls.Load() > 10 || t.Failed() })
		stop(t, r)
	}
}

func TestFunctionStartsWithoutSemanticVersion(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	bus, err := function.NewBus(natstest.Bus(t, s, site, "double").Conn(), federation.Identity{ID: site, Version: "dev"})
	if err != nil {
		t.Fatal(err)
	}
	natstest.Run(t, bus, function.Function{Name: "double"})
	msg, err := bus.Conn().Request("$SRV.PING", nil, natstest.Limit)
	if err != nil || !strings.Contains(string(msg.Data), `"version":"dev"`) {
		t.Errorf("got %+v, %v", msg, err)
	}
}

func TestStatisticsCountEachCallOnceWithoutErrorTexts(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	start(t, s, function.Function{Name: "double", Triggers: []function.Trigger{
		function.Every(time.Hour, func(context.Context) error { return errors.New("no host db-7") }, function.Named("hourly")),
		function.Reply(double, func(_ context.Context, n number) (number, error) {
			if n.N < 3 {
				return n, fault.New(fault.NotFound, "no host db-7")
			}
			return n, nil
		}),
	}})
	client := natstest.Bus(t, s, site, "client")
	for i := range 10 {
		if _, err := function.Ask(ctx(t), client, site, double, number{i}); (err != nil) != (i < 3) {
			t.Fatalf("request %d: %v", i, err)
		}
	}
	for _, name := range []string{"", "double"} {
		natstest.Eventually(t, "the statistics count all calls", func() bool {
			services, err := discovery.Services(ctx(t), client.Conn(), site, name)
			if err != nil || len(services) > 1 {
				t.Fatalf("want one service: %+v, %v", services, err)
			}
			text, err := json.Marshal(services)
			if err != nil || strings.Contains(string(text), "db-7") || strings.Contains(string(text), `"data":null`) {
				t.Fatalf("the statistics are %s, %v", text, err)
			}
			if len(services) == 0 || len(services[0].Endpoints) != 3 { // one row per trigger
				return false
			}
			rows := map[string]micro.EndpointStats{}
			for _, row := range services[0].Endpoints {
				if rows[row.Name] = *row; !strings.HasPrefix(row.Subject, "aurora.site.site-a.double.") {
					t.Fatalf("%s has the subject %q", row.Name, row.Subject)
				}
			}
			do, hourly := rows["do"], rows["hourly"]
			return do.NumRequests == 10 && do.NumErrors == 3 && strings.Contains(string(do.Data), `"errors":3`) &&
				hourly.NumRequests == 1 && hourly.NumErrors == 1 && hourly.ProcessingTime > 0 &&
				strings.Contains(string(rows["health"].Data), `"triggers":{"hourly":{"kind":"every","calls":1,"errors":1`)
		})
	}
}
