package machines

import (
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startCluster(t *testing.T, names ...string) (all []*server.Server) {
	closed := must(net.Listen("tcp", "127.0.0.1:0")) // JetStream needs a route at each server
	check(t, closed.Close())
	seed := closed.Addr()
	for _, name := range names {
		all = append(all, startMachine(t, name, seed))
		seed = all[0].ClusterAddr()
	}
	return all
}

func startMachine(t *testing.T, name string, seed net.Addr) *server.Server {
	srv := must(server.NewServer(&server.Options{
		ServerName: name, Host: "127.0.0.1", Port: -1, NoSigs: true, JetStream: true, StoreDir: t.TempDir(),
		Cluster: server.ClusterOpts{Name: "berlin", Host: "127.0.0.1", Port: -1},
		Routes:  server.RoutesFromStr("nats://" + seed.String()),
	}))
	srv.Start()
	t.Cleanup(func() { srv.Shutdown(); srv.WaitForShutdown() })
	if !srv.ReadyForConnections(time.Minute) {
		t.Fatal("a server does not start")
	}
	return srv
}

func TestCopyWaitsForMachineThatLeaderDoesNotKnow(t *testing.T) {
	natstest.Long(t)
	ctx, dir := t.Context(), t.TempDir()
	nc, stop, err := openStore(dir)
	check(t, err)
	must(must(jetstream.New(nc)).CreateStream(ctx, jetstream.StreamConfig{Name: "S"}))
	stop()
	servers := startCluster(t, "one", "two")
	nc = must(nats.Connect(servers[0].ClientURL()))
	defer nc.Close()
	check(t, AwaitAll(ctx, nc, len(servers)))

	requests := make(chan *nats.Msg, 100)
	must(nc.ChanSubscribe(fmt.Sprintf(server.JSApiStreamRestoreT, "S"), requests))
	copied := make(chan error, 1)
	go func() { copied <- CopyStreams(ctx, dir, nc, 3, "", slog.New(slog.DiscardHandler)) }()
	for range 2 {
		select {
		case <-requests:
		case err := <-copied:
			t.Fatalf("the copy has ended without the third machine: %v", err)
		}
	}
	startMachine(t, "three", servers[0].ClusterAddr())
	check(t, <-copied)
}

func TestCopiedStreamIsEqualOnAllMachinesAndNamesLostOne(t *testing.T) {
	const messages, handled = 40, 3
	natstest.Long(t)
	ctx, dir, name := t.Context(), t.TempDir(), subject.EventStream("berlin")
	nc, stop, err := openStore(dir)
	check(t, err)
	js := must(jetstream.New(nc))
	s := must(js.CreateStream(ctx, jetstream.StreamConfig{Name: name}))
	for range messages { // more than the window of a snapshot
		must(js.Publish(ctx, name, must(io.ReadAll(io.LimitReader(rand.Reader, 256<<10)))))
	}
	c := must(s.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "notify"}))
	for range handled {
		check(t, must(c.Next()).DoubleAck(ctx))
	}
	stop()

	servers := startCluster(t, "one", "two", "three")
	nc = must(nats.Connect(servers[0].ClientURL()))
	defer nc.Close()
	check(t, AwaitAll(ctx, nc, len(servers)))
	for range 2 { // as after a crash
		check(t, CopyStreams(ctx, dir, nc, len(servers), "", slog.New(slog.DiscardHandler)))
	}
	for _, srv := range servers {
		natstest.Eventually(t, srv.Name()+" has all messages", func() bool { return must(srv.Jsz(nil)).Messages == messages })
	}
	js = must(jetstream.New(nc))
	if next := must(must(must(js.Consumer(ctx, name, "notify")).Next()).Metadata()).Sequence.Stream; next != handled+1 {
		t.Errorf("the consumer continues at %d, want %d", next, handled+1)
	}

	r := Readiness{Size: len(servers), Site: "berlin", Statuses: &Statuses{},
		Servers: func(federation.SiteID) ([]string, error) { return nil, nil }}
	check(t, r.Check(ctx, js))
	servers[2].Shutdown()
	check(t, r.Check(ctx, js))
	if _, missing, err := r.presence.Check(ctx, js, "berlin", nil, 3); err != nil || !slices.Equal(missing, []string{"three"}) {
		t.Errorf("the missing machines are %s (%v), want three", missing, err)
	}
	if servers[1].Shutdown(); r.Check(ctx, js) == nil {
		t.Error("a machine without a majority is ready")
	}
}
