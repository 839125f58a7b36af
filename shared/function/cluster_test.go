package function

import (
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// cluster runs three NATS servers as one cluster until the test ends, and returns the URL of each. This test cannot use
// natstest, which imports this package.
func cluster(t *testing.T, site federation.SiteID) (urls []string) {
	t.Helper()
	route := "nats://127.0.0.1:1" // JetStream requires one
	for i := range 3 {
		s, err := server.NewServer(&server.Options{
			ServerName: fmt.Sprint("node-", i+1), Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, NoLog: true,
			JetStream: true, JetStreamDomain: subject.Domain(site), StoreDir: t.TempDir(),
			Cluster: server.ClusterOpts{Name: string(site), Host: "127.0.0.1", Port: server.RANDOM_PORT},
			Routes:  server.RoutesFromStr(route),
		})
		if err != nil {
			t.Fatal(err)
		}
		s.Start()
		t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
		if !s.ReadyForConnections(time.Minute) {
			t.Fatal("a NATS server did not start")
		}
		route = "nats://" + s.ClusterAddr().String()
		urls = append(urls, s.ClientURL())
	}
	return urls
}

// In a NATS cluster, a replica that publishes a schedule too late can get another error than at a single server.
func TestReplicasInClusterCreateScheduleOnce(t *testing.T) {
	t.Parallel()
	const site = federation.SiteID("site-a")
	var replicas []*Running
	for _, url := range cluster(t, site) {
		bus, err := Connect(t.Context(), federation.Identity{ID: site}, "clock", url, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(bus.Conn().Close)
		replicas = append(replicas, &Running{fn: Function{Name: "clock"}, bus: bus})
	}
	config := stream.Ticks(site)
	config.Replicas = 3
	var s jetstream.Stream
	var err error
	for began := time.Now(); s == nil; <-time.After(50 * time.Millisecond) { // until the cluster has a leader
		if s, err = replicas[0].bus.js.CreateStream(t.Context(), config); err != nil && time.Since(began) > time.Minute {
			t.Fatal(err)
		}
	}
	for i := range 50 {
		trigger := &everyTrigger{options: options{name: fmt.Sprint("t", i)}, interval: time.Hour}
		var all sync.WaitGroup
		for _, r := range replicas {
			all.Go(func() {
				if err := trigger.schedule(t.Context(), r); err != nil {
					t.Errorf("the schedule %s: %v", trigger.name, err)
				}
			})
		}
		all.Wait()
	}
}

func TestTickStreamOfSingleServerGetsReplicas(t *testing.T) {
	t.Parallel()
	const site = federation.SiteID("site-a")
	bus, err := Connect(t.Context(), federation.Identity{ID: site}, "clock", cluster(t, site)[0],
		slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(bus.Conn().Close)
	r := &Running{bus: bus}
	for _, bus.replicas = range []int{1, 3} {
		for began := time.Now(); ; <-time.After(50 * time.Millisecond) { // until the cluster has a leader
			if err = r.ensureTicks(t.Context(), bus.replicas == 1); err == nil {
				break
			}
			if time.Since(began) > time.Minute {
				t.Fatalf("no stream with %d replicas: %v", bus.replicas, err)
			}
		}
	}
}
