package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// failure is a way in which a site or a Serf agent fails.
type failure int

const (
	killed     failure = iota // SIGKILL: the system closes all connections
	suspended                 // SIGSTOP: the connections stay open, but nothing answers
	blackholed                // the network drops all packets without notice
)

const (
	// detectTimeout is the maximum time to detect a failure, and the maximum time to detect the recovery. Serf takes up
	// to 45 s with its WAN profile.
	detectTimeout = 2 * time.Minute
	// alarmWindow is the duration of the workload detect-alarms at scale 1.
	alarmWindow = 10 * time.Minute
	// jitter is the variation of the round trip in detect-alarms.
	jitter = 200 * time.Millisecond
	// alarmRate is the number of alerts per second that each site raises in detect-alarms.
	alarmRate = 20
)

var detections = []Workload{
	detect("killed", "is killed (kill -9)", killed, "lan"),
	detect("stopped", "is suspended (SIGSTOP)", suspended, "lan"),
	detect("silent", "loses all packets without notice", blackholed, "lan"),
	detect("killed-wan", "is killed (kill -9)", killed, "wan"),
	idleTraffic("lan"), idleTraffic("wan"), falseAlarms,
}

// detect returns the workload that measures how fast a failure is detected. The parameter profile is the Serf profile
// of the agents in the baseline: lan or wan.
func detect(name, cause string, f failure, profile string) Workload {
	return Workload{
		Name: "detect-" + name, Unit: seconds, fixed: true, Goals: []Goal{atMost(5)},
		Does: fmt.Sprintf("the time until two sites report that their link to a third is not healthy, after that %s",
			cause),
		Baseline: fmt.Sprintf("the time until two Serf agents with the %s profile report that a third has failed", profile),
		prepare: func(ctx context.Context, b *testbed) (sides, error) {
			d, c, s, err := b.prepareDetection(ctx, profile)
			s.own = func(ctx context.Context) (Sample, error) { return d.detect(ctx, f) }
			s.baseline = func(ctx context.Context) (Sample, error) { return c.detect(ctx, f) }
			return s, err
		},
	}
}

func idleTraffic(profile string) Workload {
	return Workload{
		Name: "detect-traffic-" + profile, Unit: bytesPerSecond, fixed: true, NoGoal: "(it shows what detection costs)",
		Does:     "what each of three idle sites sends to the others",
		Baseline: fmt.Sprintf("what each of three Serf agents with the %s profile sends", profile),
		prepare: func(ctx context.Context, b *testbed) (sides, error) {
			d, c, s, err := b.prepareDetection(ctx, profile)
			s.own = func(ctx context.Context) (Sample, error) { return d.measureTraffic(ctx, 4*b.idleWindow()) }
			s.baseline = func(ctx context.Context) (Sample, error) { return c.measureTraffic(ctx, 4*b.idleWindow()) }
			if err != nil || b.Scale < smallScale {
				return s, err
			}
			return s, backoff.Sleep(ctx, calmTime)
		},
	}
}

// prepareDetection starts three sites and three Serf agents. If the agents cannot run, s.missing contains the reason.
func (b *testbed) prepareDetection(ctx context.Context, profile string) (
	d *deployment, c *serfCluster, s sides, err error,
) {
	if d, err = b.deploy(ctx, 3, nil); err != nil {
		return d, c, sides{end: d.close}, err
	}
	if profile == "wan" && b.Scale < smallScale {
		err = missing(fmt.Sprintf("at a scale below %g, because each round takes almost a minute", smallScale))
	} else {
		c, err = b.startSerf(ctx, profile)
	}
	if errors.As(err, &s.missing) {
		err = nil
	}
	s.end = func() error { return errors.Join(d.close(), c.close()) }
	return d, c, s, err
}

// detect makes the last site fail, measures the time until the other sites have detected this, and repairs the site.
func (d *deployment) detect(ctx context.Context, f failure) (sample Sample, err error) {
	s := d.last()
	started := time.Now()
	switch f {
	case killed:
		err = s.forEachProcess((*process).kill)
	case suspended:
		err = s.forEachProcess((*process).suspend)
	case blackholed:
		s.proxy.Set(linkproxy.BlackHole)
	}
	if err != nil {
		return sample, err
	}
	detecting, cancel := context.WithTimeout(ctx, detectTimeout)
	defer cancel()
	if err := d.waitForStatus(detecting, federation.LinkDegraded, federation.Down); err != nil {
		return sample, err
	}
	sample.Value = time.Since(started).Seconds()
	if err := d.waitForStatus(detecting, federation.Down); err != nil {
		return sample, err
	}
	sample.More = map[string]float64{"until the link is down (s)": time.Since(started).Seconds()}
	switch f {
	case killed:
		err = d.start(ctx, s)
	case suspended:
		err = s.forEachProcess((*process).resume)
	case blackholed:
		s.proxy.Set(linkproxy.Pass)
	}
	return sample, errors.Join(err, d.waitUntilHealthy(ctx))
}

// measureTraffic returns the traffic of each idle site, and the memory of the last site.
func (d *deployment) measureTraffic(ctx context.Context, window time.Duration) (s Sample, err error) {
	before, started := d.transferred(), time.Now()
	if err := backoff.Sleep(ctx, window); err != nil {
		return s, err
	}
	n := float64(len(d.sites))
	s.Value = float64(d.transferred()-before) / time.Since(started).Seconds() / n
	server, err := d.last().server.residentMemory()
	if err != nil {
		return s, err
	}
	functions, err := d.last().functions.residentMemory()
	s.More = map[string]float64{
		"functions of a site (MB)": functions, "NATS server of a site (MB)": server,
		"each link (B/s)": s.Value * n / (n * (n - 1) / 2),
	}
	return s, err
}

// transferred returns how many bytes the proxies have carried so far.
func (d *deployment) transferred() (sum int64) {
	for _, s := range d.sites {
		if s.proxy != nil {
			sum += s.proxy.Forwarded()
		}
	}
	return sum
}

var falseAlarms = Workload{
	Name: "detect-alarms", Unit: alarms, fixed: true, Goals: []Goal{atMost(0)},
	Does: fmt.Sprintf("how often a site reports a link as not healthy during ten minutes with %d alerts per second "+
		"at each of three sites, while the round trip varies by %s", alarmRate, jitter),
	Baseline: "nothing",
	prepare: func(ctx context.Context, b *testbed) (sides, error) {
		d, err := b.deploy(ctx, 3, nil)
		return sides{
			own: func(ctx context.Context) (Sample, error) {
				return d.countAlarms(ctx, time.Duration(float64(alarmWindow)*b.Scale))
			},
			missing: "there is nothing to compare with",
			end:     d.close,
		}, err
	},
}

// countAlarms counts how often a link becomes unhealthy while the sites raise alerts over links with jitter.
func (d *deployment) countAlarms(ctx context.Context, window time.Duration) (Sample, error) {
	for _, s := range d.sites {
		if s.proxy != nil {
			s.proxy.Stall(0.5, jitter/2) // half of all reads, in each direction
		}
	}
	started := time.Now()
	raising, cancel := context.WithTimeout(ctx, window)
	defer cancel()
	var wg sync.WaitGroup
	raised := make([]int, len(d.sites))
	for i, s := range d.sites {
		wg.Go(func() {
			for backoff.Sleep(raising, time.Second/alarmRate) == nil {
				if _, err := function.Ask(ctx, s.bus, s.ID, ask.RaiseAlert, newAlert(federation.High)); err == nil {
					raised[i]++
				}
			}
		})
	}
	wg.Wait()
	if ctx.Err() != nil {
		return Sample{}, ctx.Err()
	}
	sample := Sample{More: map[string]float64{"watched for (min)": window.Minutes()}}
	for i, s := range d.sites {
		if raised[i] == 0 {
			return Sample{}, fmt.Errorf("%s has accepted no alert", s.ID)
		}
		sample.More["alerts raised"] += float64(raised[i])
		links, err := s.links(ctx)
		if err != nil {
			return Sample{}, err
		}
		for _, l := range links {
			h, err := function.Ask(ctx, s.bus, s.ID, ask.LinkHistory, ask.HistoryOf{LinkID: l.ID})
			if err != nil {
				return Sample{}, err
			}
			for _, t := range h.Transitions {
				if !t.At.Before(started) && t.To != string(federation.Healthy) {
					sample.Value++
					sample.More["alarms that a link is "+t.To+", "+string(t.Cause)]++
				}
			}
		}
	}
	return sample, nil
}
