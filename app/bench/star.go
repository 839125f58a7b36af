package bench

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	infra "github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// star is a central NATS server, or one per region, with the servers of many sites connected as leafnodes. The central
// servers are separate processes, so that their cost can be measured. Each site has an alert stream with consumers for
// its peers.
type star struct {
	starLayout
	log     *slog.Logger
	dir     string
	regions []region
	leaves  []*server.Server
}

// region is a central server. Some of the leafnodes connect to it.
type region struct {
	hub       *process
	addresses addresses
}

// hubConfig is the configuration of a central server. It has the permissions of a deployment, but neither JetStream nor
// compression.
const hubConfig = `server_name: "hub-%[1]d"
listen: "127.0.0.1:-1"
http: "127.0.0.1:-1"
accounts {
  AURORA {
%[2]s
  }
  SYS {}
}
system_account: SYS
leafnodes { listen: "127.0.0.1:-1", no_advertise: true, compression: off }
`

// gatewayConfig is added to hubConfig if there are several regions.
const gatewayConfig = `cluster { name: "region-%[1]d", listen: "127.0.0.1:-1" }
gateway { name: "region-%[1]d", listen: "127.0.0.1:-1", gateways: [%[2]s] }
`

func numberedSite(i int) federation.SiteID { return federation.SiteID(fmt.Sprintf("site-%04d", i)) }

// startStar starts a star with n sites and waits until all sites are connected. Even after an error, the caller must
// close the star.
func startStar(ctx context.Context, n int, l starLayout, log *slog.Logger) (s *star, err error) {
	s = &star{starLayout: l, log: log}
	if s.dir, err = os.MkdirTemp("", "auroramesh-bench-"); err != nil {
		return s, fmt.Errorf("creating a directory: %w", err)
	}
	for range l.hubs {
		if err := s.addRegion(ctx, n); err != nil {
			return s, err
		}
	}
	for i := range n {
		if err := s.addSite(ctx, i, n); err != nil {
			return s, fmt.Errorf("starting %s: %w", numberedSite(i), err)
		}
	}
	for {
		u, err := s.usage(ctx)
		if err != nil || u.Leaves == n {
			return s, err
		}
		if err := backoff.Sleep(ctx, 20*time.Millisecond); err != nil {
			return s, err
		}
	}
}

// addRegion starts the central server of a region, which accepts each of n sites.
func (s *star) addRegion(ctx context.Context, n int) error {
	var access infra.Access
	for i := range n {
		access.Peers = append(access.Peers, infra.Peer{Site: numberedSite(i), Users: []string{string(numberedSite(i))}})
	}
	number := len(s.regions)
	config := fmt.Sprintf(hubConfig, number, access.Conf())
	if s.hubs > 1 {
		var others []string
		for i, r := range s.regions {
			others = append(others, fmt.Sprintf(`{ name: "region-%d", url: "nats://%s" }`, i, r.addresses.Gateway))
		}
		config += fmt.Sprintf(gatewayConfig, number, strings.Join(others, ", "))
	}
	path := filepath.Join(s.dir, fmt.Sprintf("hub-%d.conf", number))
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		return fmt.Errorf("writing the configuration of a central server: %w", err)
	}
	hub, where, err := startWorker(ctx, nil, serverWorker, path)
	s.regions = append(s.regions, region{hub, where})
	return err
}

// addSite starts the server of site i of n in this process and creates its alert stream in memory.
func (s *star) addSite(ctx context.Context, i, n int) error {
	id := numberedSite(i)
	const users = "users: [ { user: aurora } ]"
	config := strings.Replace(infra.DevLeaf, users, users+"\n"+infra.Access{Own: id}.Mappings(), 1)
	o := &server.Options{}
	if err := o.ProcessConfigString(config); err != nil {
		return fmt.Errorf("reading the NATS configuration: %w", err)
	}
	o.ServerName, o.JetStreamDomain, o.StoreDir = string(id), subject.Domain(id), filepath.Join(s.dir, string(id))
	o.Port, o.NoSigs, o.NoLog = server.RANDOM_PORT, true, true
	o.LeafNode.Remotes[0].URLs = []*url.URL{{
		Scheme: "nats-leaf", User: url.User(string(id)), Host: s.regions[i%len(s.regions)].addresses.Leaf,
	}}
	srv, err := server.NewServer(o)
	if err != nil {
		return fmt.Errorf("creating the NATS server: %w", err)
	}
	srv.Start()
	s.leaves = append(s.leaves, srv)
	if !srv.ReadyForConnections(10 * time.Second) {
		return errors.New("the NATS server did not start within 10s")
	}
	bus, err := s.connect(ctx, i)
	if err != nil {
		return err
	}
	defer bus.Conn().Close()
	stream, err := bus.JetStream().CreateStream(ctx, jetstream.StreamConfig{
		Name: subject.AlertStream(id), Subjects: []string{subject.AllAlerts}, Storage: jetstream.MemoryStorage,
	})
	if err != nil {
		return fmt.Errorf("creating a stream: %w", err)
	}
	for peer := range n {
		if s.pullsFrom(peer, i) {
			if err := s.createConsumers(ctx, stream, i, peer); err != nil {
				return err
			}
		}
	}
	return nil
}

// createConsumers creates the consumers for a peer in the stream of site i.
func (s *star) createConsumers(ctx context.Context, stream jetstream.Stream, i, peer int) error {
	for _, lane := range subject.AlertConsumers(numberedSite(peer)) {
		c := jetstream.ConsumerConfig{Durable: lane.Consumer, AckPolicy: jetstream.AckExplicitPolicy}
		for _, severity := range lane.Severities {
			c.FilterSubjects = append(c.FilterSubjects, subject.Alert(severity))
			if s.relayed && i == 0 {
				c.FilterSubjects = append(c.FilterSubjects, subject.AlertFrom(severity, subject.AnySite))
			}
		}
		if _, err := stream.CreateConsumer(ctx, c); err != nil {
			return fmt.Errorf("creating a consumer: %w", err)
		}
	}
	return nil
}

func (s *star) connect(ctx context.Context, i int) (*function.Bus, error) {
	id := numberedSite(i)
	site := federation.Identity{ID: id, Name: string(id), Tier: federation.Secondary, Version: "0.0.0"}
	return function.Connect(ctx, site, "alertsink", s.leaves[i].ClientURL(), s.log)
}

// pullsFrom reports whether site i pulls from the peer.
func (s *star) pullsFrom(i, peer int) bool { return i != peer && (!s.relayed || i == 0 || peer == 0) }

// consumers returns how many consumers site i has for its peers.
func (s *star) consumers(i int) (n int) {
	for peer := range s.leaves {
		if s.pullsFrom(peer, i) {
			n += len(subject.AlertConsumers(numberedSite(peer)))
		}
	}
	return n
}

func (s *star) allConsumers() (n int) {
	for i := range s.leaves {
		n += s.consumers(i)
	}
	return n
}

// measureHubs returns the share of a core that the central servers use together.
func (s *star) measureHubs(ctx context.Context, window time.Duration) (Sample, error) {
	before, err := s.usage(ctx)
	if err != nil {
		return Sample{}, err
	}
	started := time.Now()
	if err := backoff.Sleep(ctx, window); err != nil {
		return Sample{}, err
	}
	elapsed := time.Since(started)
	after, err := s.usage(ctx)
	if err != nil {
		return Sample{}, err
	}
	n := float64(len(s.leaves))
	return Sample{Value: 100 * float64(after.cpu-before.cpu) / float64(elapsed), More: map[string]float64{
		"consumers":       float64(s.allConsumers()),
		"messages (/s)":   float64(after.In-before.In) / elapsed.Seconds(),
		"each link (B/s)": float64(after.InBytes-before.InBytes) / elapsed.Seconds() / (n * (n - 1) / 2),
		"hub (MB)":        after.memory,
	}}, nil
}

// hubUsage contains the sums of the counters of all central servers. The memory is that of the largest server, in
// megabytes.
type hubUsage struct {
	traffic
	cpu    time.Duration
	memory float64
}

func (s *star) usage(ctx context.Context) (u hubUsage, err error) {
	for _, r := range s.regions {
		t, err := r.addresses.traffic(ctx)
		if err != nil {
			return u, err
		}
		cpu, err := r.hub.cpuTime()
		if err != nil {
			return u, err
		}
		memory, err := r.hub.residentMemory()
		if err != nil {
			return u, err
		}
		u.In, u.InBytes, u.Leaves = u.In+t.In, u.InBytes+t.InBytes, u.Leaves+t.Leaves
		u.cpu, u.memory = u.cpu+cpu, max(u.memory, memory)
	}
	return u, nil
}

func (s *star) close() error {
	for _, srv := range s.leaves {
		srv.Shutdown()
	}
	for _, srv := range s.leaves {
		srv.WaitForShutdown()
	}
	var failed []error
	for _, r := range s.regions {
		failed = append(failed, r.hub.stop())
	}
	return errors.Join(append(failed, os.RemoveAll(s.dir))...)
}
