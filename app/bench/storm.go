package bench

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/alert/rulename"
	"github.com/auroramesh/auroramesh/internal/demo/scenario"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	stormAlerts, stormBatch = 100_000, 500
	stormOrigin             = 1 // index of the site with the storm
	// probeInterval is the time between two critical alerts of other rules.
	probeInterval = 4 * time.Second
	// oldRules is the number of rules behind the storm of [stormMillion].
	oldRules = 5000
	// pageFigure is a key of [Sample.More].
	pageFigure = "first page of the queue, median at the slowest site (ms)"
)

var storms = []Workload{
	storm("storm-high", federation.High, 0, "one rule at one of 3 whole sites raises 100,000 high alerts; the time "+
		"until they are closed and all queues are clean, divided by the time until all sites had them; P99 is the "+
		"longest delay after group_for of another critical alert to a webhook, a chat and an own function of the "+
		"primary; fails if an alert or a notification is lost, or if the first page of a queue lacks another high alert"),
	storm("storm-critical", federation.Critical, stormOrigin,
		"as storm-high, but the storm is critical, has a title per alert, and the targets are at its own site"),
	stormMillion,
}

var stormMillion = Workload{
	Name: "storm-million", Unit: milliseconds, Goals: []Goal{atMost(1000)}, Baseline: "nothing", fixed: true,
	Does: "the first page of the queue, with a storm of 100,000 on top of 900,000 open alerts of 5,000 rules",
	prepare: func(ctx context.Context, b *testbed) (sides, error) {
		s := &queueSite{hasStorm: true}
		err := s.start(ctx, b, "storm")
		if err == nil {
			err = s.resize(ctx, min(b.scaled(storedAlerts), storedAlerts), b.Progress)
		}
		own := func(ctx context.Context) (Sample, error) {
			return measureLatency(slowRequestsPerRound, func(int) error { return get(ctx, s.client, s.url+"/alerts") })
		}
		return sides{missing: "there is nothing to compare with", own: own, end: s.close}, err
	},
}

// storm returns the workload whose targets are at the site with the index notifier.
func storm(name string, severity federation.Severity, notifier int, does string) Workload {
	return Workload{
		Name: name, Does: does, Baseline: "nothing", Unit: NoUnit, fixed: true,
		Goals: []Goal{atMost(1.5), p99AtMost(3000), pageAtMost(300), memoryAtMost(400)},
		prepare: func(_ context.Context, b *testbed) (sides, error) {
			return sides{missing: "there is nothing to compare with", own: func(ctx context.Context) (Sample, error) {
				r := &stormRun{b: b, severity: severity, alerts: min(b.scaled(stormAlerts), stormAlerts)}
				r.sample.More = map[string]float64{}
				err := r.run(ctx, notifier)
				return r.sample, err
			}}, nil
		},
	}
}

// stormRun is one round of a storm.
type stormRun struct {
	servedMesh
	b        *testbed
	severity federation.Severity
	alerts   int
	targets  *stormTargets
	noise    federation.NewAlert // the last alert of the storm
	others   []string            // titles of the high alerts of other rules
	probes   []string            // titles of the critical ones
	sample   Sample
}

func (r *stormRun) progress(format string, args ...any) { r.b.Progress(fmt.Sprintf(format, args...)) }

func (r *stormRun) run(ctx context.Context, notifier int) (err error) {
	if r.databases, err = r.b.createMeshDatabases(ctx, 3); err != nil {
		return err
	}
	if r.targets, err = startStormTargets(); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.targets.close(), r.close()) }()
	r.isDefault, r.settingsOf = true, map[int][]string{notifier: {"NOTIFY_FILE=" + r.targets.file}}
	if err := r.start(ctx, 3, 0, r.progress); err != nil {
		return err
	}
	if err := r.targets.addFunction(ctx, r.dir, r.sites[notifier], r.b.Log); err != nil {
		return err
	}
	raising, err := r.timeWithProbes(ctx, "raising", r.raise)
	if err != nil {
		return err
	}
	if err := r.awaitNotifications(ctx); err != nil { // so that closing does not share the processor with them
		return err
	}
	if err := r.readQueues(ctx); err != nil {
		return err
	}
	closing, err := r.timeWithProbes(ctx, "closing", r.closeAll)
	if err != nil {
		return err
	}
	if _, err := r.timeWithProbes(ctx, "then, until the peers have all timelines", r.awaitTimelines); err != nil {
		return err
	}
	if err := r.awaitNotifications(ctx); err != nil {
		return err
	}
	r.sample.Value = closing.Seconds() / raising.Seconds()
	for _, s := range r.sites {
		r.sample.Memory = max(r.sample.Memory, peakMemory(s.process.id()))
	}
	for kind, delay := range r.targets.longestDelays() {
		r.sample.More["longest delay to "+kind+" (ms)"] = toMilliseconds(delay)
		r.sample.P99 = max(r.sample.P99, toMilliseconds(delay))
	}
	return r.awaitCount(ctx, "status:all", r.alerts+len(r.others)+len(r.probes))
}

// timeWithProbes measures a phase during which the sites take turns to raise a critical alert of a new rule.
func (r *stormRun) timeWithProbes(ctx context.Context, name string,
	phase func(context.Context) error) (time.Duration, error) {
	r.progress("%s ...", name)
	running, end := context.WithCancel(ctx)
	var probing errgroup.Group
	probing.Go(func() error {
		for {
			s := r.sites[len(r.probes)%len(r.sites)]
			if err := raiseOther(ctx, s, federation.Critical, &r.probes); err != nil {
				return err
			}
			select {
			case <-running.Done():
				return nil
			case <-time.After(probeInterval):
			}
		}
	})
	started := time.Now()
	err := phase(ctx)
	took := time.Since(started)
	end()
	r.sample.More[name+" (s)"] = took.Seconds()
	return took, errors.Join(err, probing.Wait())
}

// raiseOther raises an alert of a new rule, and adds its title to a list.
func raiseOther(ctx context.Context, s *servedSite, severity federation.Severity, titles *[]string) error {
	n := newAlert(severity)
	*titles = append(*titles, n.Title)
	_, err := s.api.RaiseRecord(ctx, n)
	return err
}

// raise raises the storm, with a high alert before, during and after it, and waits until all sites have it.
func (r *stormRun) raise(ctx context.Context) error {
	origin := r.sites[stormOrigin]
	story, err := scenario.New("storm", 1)
	if err != nil {
		return err
	}
	for raised := 0; raised < r.alerts; raised += stormBatch {
		if raised == 0 || raised/stormBatch == r.alerts/stormBatch/2 {
			if err := raiseOther(ctx, origin, federation.High, &r.others); err != nil {
				return err
			}
		}
		batch := make([]federation.NewAlert, min(stormBatch, r.alerts-raised))
		for i := range batch {
			r.noise = story.Alert(story.Len() + raised + i)
			if r.noise.Severity = r.severity; r.severity == federation.Critical {
				r.noise.Title += " from " + r.noise.IOCs.Items[0].Value
			}
			batch[i] = r.noise
		}
		if _, err := origin.api.RaiseRecords(ctx, batch); err != nil {
			return err
		}
	}
	if err := raiseOther(ctx, origin, federation.High, &r.others); err != nil {
		return err
	}
	return r.awaitCount(ctx, "status:needs_work source:"+r.noise.Source, r.alerts)
}

// awaitCount waits until a query has so many matches at each site.
func (r *stormRun) awaitCount(ctx context.Context, text string, want int) error {
	return forEachSite(ctx, r.sites, func(ctx context.Context, s *servedSite) error {
		return waitFor(ctx, time.Second, func() error {
			found, err := s.api.GroupAlerts(ctx, ask.GroupRequest{Query: text, By: string(query.Severity)})
			if err == nil && (found.Total != want || found.More) {
				err = fmt.Errorf("%d alerts match %s, want %d", found.Total, text, want)
			}
			return err
		})
	})
}

func (r *stormRun) awaitNotifications(ctx context.Context) error {
	r.progress("waiting for the notifications ...")
	ctx, cancel := context.WithTimeout(ctx, meshTimeout)
	defer cancel()
	r.targets.isQuick.Store(true)
	return waitFor(ctx, 200*time.Millisecond, func() error {
		return r.targets.check(r.alerts+len(r.others)+len(r.probes), len(r.probes))
	})
}

// readQueues measures the first page of each queue, which must show the storm and the high alerts of other rules.
func (r *stormRun) readQueues(ctx context.Context) error {
	client := newClient(1)
	defer client.CloseIdleConnections()
	for _, s := range r.sites {
		// On a slow machine, the critical alerts of the benchmark itself would fill the page.
		probes := ask.MatchingUpdate{Query: "severity:critical -source:" + r.noise.Source, Status: federation.Resolved}
		if err := changeAll(ctx, s, probes); err != nil {
			return err
		}
		page, err := measureLatency(slowRequestsPerRound, func(int) error {
			req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.api.Base()+"/alerts", http.NoBody)
			if err != nil {
				return err
			}
			body, err := do(client, req, http.StatusOK)
			for _, title := range append([]string{rulename.Of(r.noise.Title)}, r.others...) {
				if err == nil && !bytes.Contains(body, []byte(title)) {
					err = fmt.Errorf("the first page of the queue at %s lacks %q", s.id, title)
				}
			}
			return err
		})
		if err != nil {
			return err
		}
		r.sample.More[pageFigure] = max(r.sample.More[pageFigure], page.Value)
	}
	return nil
}

// closeAll closes the storm at its origin with the query of its row, and waits until no queue has it.
func (r *stormRun) closeAll(ctx context.Context) error {
	rule := alertrule.Rule{Sensor: r.noise.Source, Title: r.noise.Title}
	if err := changeAll(ctx, r.sites[stormOrigin], ask.MatchingUpdate{
		Query:  rule.Query() + " severity:" + string(r.severity),
		Status: federation.FalsePositive, Reason: "a broken rule", SeenAt: new(time.Now()),
	}); err != nil {
		return err
	}
	return r.awaitCount(ctx, "status:needs_work source:"+r.noise.Source, 0)
}

func changeAll(ctx context.Context, s *servedSite, u ask.MatchingUpdate) error {
	for {
		done, err := s.api.UpdateMatching(ctx, u)
		if u.After = done.Next; err != nil || u.After == "" {
			return err
		}
	}
}

// awaitTimelines waits until each site shows who has closed the last alert of the storm.
func (r *stormRun) awaitTimelines(ctx context.Context) error {
	return forEachSite(ctx, r.sites, func(ctx context.Context, s *servedSite) error {
		last, err := s.api.QueryAlerts(ctx, ask.QueryRequest{Query: query.Equals(query.IOC, r.noise.IOCs.Items[0].Value)})
		if err != nil || len(last.Items) == 0 {
			return cmp.Or(err, errors.New("the last alert of the storm is missing"))
		}
		return waitFor(ctx, 500*time.Millisecond, func() error {
			timeline, err := s.api.Timeline(ctx, last.Items[0].ID)
			if err == nil && len(timeline.Items) == 0 {
				err = errors.New("the timeline of the last alert is empty")
			}
			return err
		})
	})
}
