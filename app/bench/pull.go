package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// pulls measure the cost of pull requests between sites while no alerts are shared.
var pulls = []Workload{
	idlePulls(10, oneServer), idlePulls(50, oneServer), idlePulls(200, oneServer),
	idlePulls(10, twoRegions), idlePulls(50, twoRegions),
	idlePulls(10, relayMode), idlePulls(50, relayMode), idlePulls(200, relayMode),
}

// starLayout says how the leafnodes of a [star] are connected and which of them pull from each other.
type starLayout struct {
	prefix   string // prefix of the workload names
	noGoal   string
	measured string // description of the servers whose cost is measured
	sources  string // description of the sites from which each site pulls
	hubs     int    // number of central servers; each has its own region, and gateways connect them
	relayed  bool   // the first site forwards alerts for the others, so that only it pulls from all
}

var (
	oneServer = starLayout{
		prefix: "pull-", noGoal: "(it shows the limit of pulls from every site)",
		measured: "the NATS server of the primary", sources: "each other", hubs: 1,
	}
	twoRegions = starLayout{
		prefix: "regions-", noGoal: "(it shows what a gateway costs and saves)",
		measured: "the NATS servers of two regions with a gateway between them, together", sources: "each other", hubs: 2,
	}
	relayMode = starLayout{
		prefix: "relay-", noGoal: "(it shows what a site costs in relay mode)",
		measured: "the NATS server of the primary", sources: "each other through one of them",
		hubs: 1, relayed: true,
	}
)

func idlePulls(sites int, l starLayout) Workload {
	return Workload{
		Name: l.prefix + strconv.Itoa(sites), Unit: core, explicit: sites > 50, NoGoal: l.noGoal,
		Does:     fmt.Sprintf("%s, while %d secondaries pull from %s and nothing is shared", l.measured, sites, l.sources),
		Baseline: "the same connected secondaries without pulls",
		prepare: func(ctx context.Context, b *testbed) (sides, error) {
			s, err := startStar(ctx, max(b.scaled(sites), 2), l, b.Log)
			window := 2 * b.idleWindow()
			return sides{
				own:      func(ctx context.Context) (Sample, error) { return s.measurePulls(ctx, window) },
				baseline: func(ctx context.Context) (Sample, error) { return s.measureHubs(ctx, window) },
				end:      s.close,
			}, err
		},
	}
}

const (
	// starCalmAfter is the time without alerts and link changes after which the sites pull less often. In alertsink
	// this time is longer, but the interval between the later pulls is the same.
	starCalmAfter = 2 * time.Second
	// starCalmBy is the time after which all sites certainly pull less often. It is longer than starCalmAfter, because
	// the first pull request of each site lasts 5 s.
	starCalmBy = 6 * time.Second
)

// measurePulls makes all sites pull from each other and returns the result of measureHubs during this time.
func (s *star) measurePulls(ctx context.Context, window time.Duration) (sample Sample, err error) {
	stop, err := s.startPulls(ctx)
	defer func() { err = errors.Join(err, stop(context.WithoutCancel(ctx))) }()
	if err != nil {
		return Sample{}, err
	}
	return s.measureHubs(ctx, window)
}

// startPulls makes every site pull from its sources as alertsink does. It waits until all pull requests are pending and
// the sites pull less often. Even after an error, the caller must call stop.
func (s *star) startPulls(ctx context.Context) (stop func(context.Context) error, err error) {
	var running []*function.Running
	stop = func(ctx context.Context) error {
		var failed []error
		for _, r := range running {
			failed = append(failed, r.Stop(ctx))
		}
		return errors.Join(failed...)
	}
	for i := range s.leaves {
		bus, err := s.connect(ctx, i)
		if err != nil {
			return stop, err
		}
		sources := s.sources(i)
		r, err := function.Start(function.Function{
			Name: "alertsink", Description: "Pulls from every peer.",
			Triggers: []function.Trigger{function.ConsumeEach(
				func(context.Context) ([]function.Source, error) { return sources, nil }, time.Minute,
				func(context.Context, []json.RawMessage) error { return nil },
				function.Named("alerts"), function.Batch(500, 50*time.Millisecond),
				function.Calm(starCalmAfter, func(string, []byte) bool { return true }),
			)},
		}, bus, function.NewMetrics(prometheus.NewRegistry()), s.log)
		if err != nil {
			return stop, err
		}
		running = append(running, r)
	}
	return stop, errors.Join(s.waitForPulls(ctx), backoff.Sleep(ctx, starCalmBy))
}

// sources returns the consumers from which a site pulls.
func (s *star) sources(i int) (all []function.Source) {
	for peer := range s.leaves {
		if !s.pullsFrom(i, peer) {
			continue
		}
		id := numberedSite(peer)
		for _, lane := range subject.AlertConsumers(numberedSite(i)) {
			all = append(all, function.Source{Site: id, Stream: subject.AlertStream(id), Consumer: lane.Consumer})
		}
	}
	return all
}

// timePerConsumer is added to startTimeout for each consumer whose pull request is awaited.
const timePerConsumer = 10 * time.Millisecond

// waitForPulls waits until a pull request is pending on each consumer of each site.
func (s *star) waitForPulls(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout+time.Duration(s.allConsumers())*timePerConsumer)
	defer cancel()
	for i := range s.leaves {
		if err := s.waitForPullsFrom(ctx, i); err != nil {
			return err
		}
	}
	return nil
}

func (s *star) waitForPullsFrom(ctx context.Context, i int) error {
	bus, err := s.connect(ctx, i)
	if err != nil {
		return err
	}
	defer bus.Conn().Close()
	id, want := numberedSite(i), s.consumers(i)
	stream, err := bus.JetStream().Stream(ctx, subject.AlertStream(id))
	if err != nil {
		return fmt.Errorf("opening the stream of %s: %w", id, err)
	}
	for {
		pending := 0
		list := stream.ListConsumers(ctx)
		for c := range list.Info() {
			if c.NumWaiting > 0 {
				pending++
			}
		}
		if err := list.Err(); err != nil {
			return fmt.Errorf("reading the consumers of %s: %w", id, err)
		}
		if pending >= want {
			return nil
		}
		if err := backoff.Sleep(ctx, 100*time.Millisecond); err != nil {
			return fmt.Errorf("waiting for pull requests at %s: %d of %d consumers have one: %w", id, pending, want, err)
		}
	}
}
