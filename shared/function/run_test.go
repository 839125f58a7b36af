package function_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/micro"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/mesh/discovery"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestServiceInfoAndHealthDescribeFunctionAndTriggers(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	r, _ := start(t, s, function.Function{Name: "double", Description: "Doubles.", Triggers: []function.Trigger{
		function.Reply(double, func(_ context.Context, n number) (number, error) { return n, nil }, function.Parallel(2)),
		function.Every(time.Hour, func(context.Context) error { return nil }, function.Named("hourly")),
	}})
	ready(t, r)
	b := natstest.Bus(t, s, site, "asker")
	subj, err := micro.ControlSubject(micro.InfoVerb, "double", "")
	if err != nil {
		t.Fatal(err)
	}
	msg, err := b.Conn().Request(subj, nil, natstest.Limit)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`"name":"double"`, `"version":"0.0.1"`, `"description":"Doubles."`, `"site":"site-a"`, `"tier":"primary"`,
		`"trigger.hourly":"every 1h0m0s"`, `"queue_group":"site-a_double"`,
	} {
		if !strings.Contains(string(msg.Data), want) {
			t.Errorf("the service's info has no %s: %s", want, msg.Data)
		}
	}
	natstest.Eventually(t, "its health has every trigger, and the first tick", func() bool {
		h, err := function.Ask(ctx(t), b, site, function.HealthEndpoint("double"), struct{}{})
		if err != nil || len(h.Triggers) != 3 {
			t.Fatalf("the health answer is %+v, %v", h, err)
		}
		return h.Triggers[2].Calls > 0
	})
}

func TestStopWaitsForRunningHandlers(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	entered, release := make(chan struct{}), make(chan struct{})
	r, _ := start(t, s, doubler(func(_ context.Context, n number) (number, error) {
		close(entered)
		<-release
		return number{2 * n.N}, nil
	}))
	asker := natstest.Bus(t, s, site, "asker")
	answer := make(chan error, 1)
	go func() {
		_, err := function.Ask(ctx(t), asker, site, double, number{1})
		answer <- err
	}()
	<-entered
	stopped := make(chan struct{})
	go func() { stop(t, r); close(stopped) }()
	natstest.Eventually(t, "the service has no endpoints", func() bool {
		_, err := function.Ask(ctx(t), asker, site, function.HealthEndpoint("double"), struct{}{})
		return fault.Is(err, fault.Unavailable)
	})
	select {
	case <-stopped:
		t.Fatal("it stopped with a request in flight")
	default:
	}
	close(release)
	if err := <-answer; err != nil {
		t.Fatalf("the request in flight failed: %v", err)
	}
	<-stopped
}

func TestStopCancelsHandlersAfterItsTimeout(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	entered := make(chan struct{})
	fn := doubler(func(c context.Context, n number) (number, error) {
		close(entered)
		<-c.Done()
		return n, c.Err()
	}, function.Timeout(time.Minute))
	r, err := function.Start(fn, natstest.Bus(t, s, site, "double"), function.NewMetrics(prometheus.NewRegistry()),
		slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if err := natstest.Bus(t, s, site, "asker").Conn().PublishRequest(subject.Function(site, "double", "do"), "nobody",
		[]byte(`{"n":1}`)); err != nil {
		t.Fatal(err)
	}
	<-entered
	c, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	if err := r.Stop(c); !fault.Is(err, fault.Timeout) {
		t.Fatalf("got %v", err)
	}
}

func TestStopCancelsHandlersWithCancelOnStop(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	started := make(chan error, 2)
	wait := func(c context.Context) error { started <- nil; <-c.Done(); return c.Err() }
	var log lines
	r, err := function.Start(function.Function{Name: "long", Triggers: []function.Trigger{
		function.Every(time.Hour, wait, function.Named("every"), function.Timeout(time.Hour), function.CancelOnStop()),
		function.On("begin", func(c context.Context, _ struct{}) error { return wait(c) }, function.Named("on"),
			function.Timeout(time.Hour), function.CancelOnStop()),
	}}, natstest.Bus(t, s, site, "long"), function.NewMetrics(prometheus.NewRegistry()),
		slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	ready(t, r)
	if err := natstest.Bus(t, s, site, "sender").Publish(ctx(t), "begin", struct{}{}); err != nil {
		t.Fatal(err)
	}
	<-started
	<-started
	stop(t, r) // fails if a handler does not end
	if n := log.count("level=ERROR"); n > 0 {
		t.Errorf("the stop logged %d errors, want none", n)
	}
}

func TestEachReplicaIsOneServiceWithAllEndpoints(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	for range 2 {
		start(t, s, doubler(func(_ context.Context, n number) (number, error) { return n, nil }, function.Parallel(3)))
	}
	nc := natstest.Bus(t, s, site, "client").Conn()
	var answers map[string][][]byte
	natstest.Eventually(t, "both replicas answer in time", func() bool { // Gather omits an answer that is 250 ms late
		var err error
		if answers, err = discovery.Gather(ctx(t), nc, "$SRV.INFO.double"); err != nil {
			t.Fatal(err)
		}
		return len(answers["$SRV.INFO.double"]) >= 2
	})
	replicas := map[string]bool{}
	for _, data := range answers["$SRV.INFO.double"] {
		var info micro.Info
		if err := json.Unmarshal(data, &info); err != nil {
			t.Fatal(err)
		}
		id := info.Metadata[function.MetadataReplica]
		if id == "" || replicas[id] || len(info.Endpoints) != 2 {
			t.Fatalf("want one service with health and one other endpoint per replica: %s", data)
		}
		replicas[id] = true
		const schema = `{"title":"Number","type":"object","properties":{"n":{"type":"integer"}}}`
		if m := info.Endpoints[1].Metadata; m["request_schema"] != schema || m["response_schema"] != schema ||
			m["request_fields"] != "n" {
			t.Errorf("the metadata of the endpoint is %v", m)
		}
	}
	if len(replicas) != 2 {
		t.Errorf("the replicas are %v, want 2", replicas)
	}
}
