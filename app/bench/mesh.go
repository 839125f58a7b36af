package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	meshSites    = 30
	minMeshSites = 4
	maxMeshSites = 100
	// meshTimeout limits each wait. An alert or note that needs longer counts as lost.
	meshTimeout = 6 * time.Minute
	// outageBatch is the number of alerts that each site raises during an outage.
	outageBatch = 10
	// analystEvery is the number of sites per site that writes a note, and per site that searches.
	analystEvery = 5
)

// largeMeshSettings are the settings that the manual recommends for the largest meshes.
var largeMeshSettings = []string{
	"FEDERATION_HEARTBEAT_INTERVAL_SECONDS=60", "FEDERATION_DEGRADED_AFTER_SECONDS=180",
	"FEDERATION_DOWN_AFTER_SECONDS=480", "FEDERATION_RECONCILE_INTERVAL_SECONDS=300",
}

// meshes measure meshes of whole sites. The larger ones need all of two cores.
var meshes = []Workload{
	meshWorkload("mesh", meshSites, true), meshWorkload("mesh-50", 50, true), meshWorkload("mesh-100", 100, false),
}

// meshWorkload returns the workload for a number of sites. Each needs about 200 MB of memory, so the scale increases
// the number only for a workload that must be selected by its name, and only up to maxMeshSites. Each round sets up a
// new mesh, so that the baseline runs alone.
func meshWorkload(name string, sites int, isDefault bool) Workload {
	isExplicit, limit := sites > meshSites, sites
	if isExplicit {
		limit = maxMeshSites
	}
	settings := "the settings for large meshes"
	if isDefault {
		settings = "default settings"
	}
	return Workload{
		Name: name, Unit: milliseconds, fixed: true, explicit: isExplicit, Goals: []Goal{atMost(1000)},
		Does: fmt.Sprintf("from the request with an alert until another of %d whole sites reports it, with a standby, %s, "+
			"notes and searches; then %d sites are cut off and the primary is killed; fails if an alert or "+
			"note is lost or duplicated; memory is that of the primary", sites, settings, cutSites(sites)),
		Baseline: "the same with 4 sites and without failures",
		prepare: func(_ context.Context, b *testbed) (sides, error) {
			n := min(max(b.scaled(sites), minMeshSites), limit)
			m := servedMesh{isDefault: isDefault, hasStandby: true}
			if !isDefault {
				m.settings = largeMeshSettings
			}
			return sides{
				own: func(ctx context.Context) (Sample, error) {
					return b.runMesh(ctx, m, n, n,
						(*meshRun).warmUp, (*meshRun).measureDelivery, (*meshRun).cutLinks, (*meshRun).restartPrimary)
				},
				baseline: func(ctx context.Context) (Sample, error) {
					return b.runMesh(ctx, m, minMeshSites, n, (*meshRun).warmUp, (*meshRun).measureDelivery)
				},
			}, nil
		},
	}
}

// meshRun is one round of a [meshWorkload] or a [lostSite].
type meshRun struct {
	servedMesh
	journal  *journal
	progress func(format string, args ...any)
	turns    int           // per phase; in each turn, the next site raises alerts
	interval time.Duration // between two turns
	idle     time.Duration // how long the idle mesh is measured
	sample   Sample
	isOver   atomic.Bool // ends the turns early

	mu         sync.Mutex
	searches   []time.Duration
	unanswered int // number of times that a site did not answer a search completely
}

// runMesh starts n sites, runs the phases, and checks what the sites have stored.
func (b *testbed) runMesh(
	ctx context.Context, m servedMesh, n, turns int, phases ...func(*meshRun, context.Context) error,
) (_ Sample, err error) {
	started := time.Now()
	r := &meshRun{
		servedMesh: m, journal: newJournal(n), turns: turns, interval: time.Second, idle: 30 * time.Second,
		sample: Sample{More: map[string]float64{"sites": float64(n)}},
		progress: func(format string, args ...any) {
			b.Progress(fmt.Sprintf("mesh: %3.0f s: ", time.Since(started).Seconds()) + fmt.Sprintf(format, args...))
		},
	}
	if b.Scale < smallScale {
		r.interval, r.idle = 100*time.Millisecond, 200*time.Millisecond
		r.settings = []string{"FEDERATION_HEARTBEAT_INTERVAL_SECONDS=2", "FEDERATION_RECONCILE_INTERVAL_SECONDS=5"}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var followers sync.WaitGroup
	defer func() {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		cancel(nil)
		followers.Wait()
		err = errors.Join(err, r.close())
	}()
	r.progress("starting %d sites ...", n)
	if err := r.start(ctx, n, cutSites(n), r.progress); err != nil {
		return Sample{}, err
	}
	for _, s := range r.sites {
		followers.Go(func() {
			err := s.api.Events(ctx, "0", func(_ string, e federation.Event) error {
				r.journal.observe(s.id, e)
				return r.journal.observeEarlyNote(ctx, s, e)
			})
			if !s.isLost.Load() {
				cancel(err)
			}
		})
	}
	for _, phase := range phases {
		if err := phase(r, ctx); err != nil {
			return Sample{}, err
		}
	}
	return r.sample, r.verify(ctx)
}

// cutSites returns how many of n sites lose their link.
func cutSites(n int) int { return max(n/5, 1) }

// record adds a figure to the sample and prints it.
func (r *meshRun) record(name string, value float64) {
	r.sample.More[name] = value
	r.progress("%s", FormatMore(name, value))
}

// warmUp measures the idle mesh. Then each site raises an alert, so that notes and searches find some.
func (r *meshRun) warmUp(ctx context.Context) error {
	r.progress("measuring the idle mesh ...")
	if err := r.measureUsage(ctx, "idle", func() error { return backoff.Sleep(ctx, r.idle) }); err != nil {
		return err
	}
	return r.raiseEverywhere(ctx)
}

// raiseEverywhere lets the sites take turns to raise an alert, and waits until all sites have these alerts.
func (r *meshRun) raiseEverywhere(ctx context.Context) error {
	for i := range r.turns {
		if err := r.raise(ctx, r.sites[i%len(r.sites)], 1); err != nil {
			return err
		}
	}
	_, _, err := r.waitForArrivals(ctx, time.Time{})
	return err
}

// measureDelivery measures the mesh while all links work.
func (r *meshRun) measureDelivery(ctx context.Context) error {
	r.progress("sending alerts, notes and searches ...")
	started := time.Now()
	if err := r.measureUsage(ctx, "busy", func() error { return r.work(ctx, r.sites, r.turns, 1) }); err != nil {
		return err
	}
	alerts, notes, err := r.waitForArrivals(ctx, started)
	if err != nil {
		return err
	}
	latency := latencySample(alerts.delays)
	r.sample.Value, r.sample.P99, r.sample.Memory = latency.Value, latency.P99, peakMemory(r.sites[0].process.id())
	r.record("alert, median (ms)", latency.Value)
	r.record("alert, slowest (ms)", toMilliseconds(percentile(alerts.delays, 1)))
	r.record("note, median (ms)", toMilliseconds(percentile(notes.delays, 0.5)))
	r.record("note, slowest (ms)", toMilliseconds(percentile(notes.delays, 1)))
	r.record("search, median (ms)", toMilliseconds(percentile(r.searches, 0.5)))
	r.record("search, slowest (ms)", toMilliseconds(percentile(r.searches, 1)))
	r.record("search, missing answers", float64(r.unanswered))
	r.record("memory of a secondary (MB)", peakMemory(r.sites[1].process.id()))
	return nil
}

// cutLinks cuts off some sites while all sites work, and measures how long the mesh needs to catch up.
func (r *meshRun) cutLinks(ctx context.Context) error {
	r.progress("cutting off %s ...", Counted(cutSites(len(r.sites)), "site"))
	started := time.Now()
	r.standbyProxy.Set(linkproxy.Cut) // or the sites would connect to the standby
	r.proxy.Set(linkproxy.Cut)
	if err := r.work(ctx, r.sites, r.turns, outageBatch); err != nil {
		return err
	}
	return r.measureCatchUp(ctx, "after the cut", started, func() error {
		r.proxy.Set(linkproxy.Pass)
		r.standbyProxy.Set(linkproxy.Pass)
		return nil
	})
}

// restartPrimary kills the primary right after it has confirmed alerts, and lets the other sites work through the
// standby. Then it measures how long the restarted primary needs to catch up.
func (r *meshRun) restartPrimary(ctx context.Context) error {
	r.progress("killing the primary ...")
	started := time.Now()
	if err := errors.Join(r.raise(ctx, r.sites[1], outageBatch), r.raise(ctx, r.sites[0], outageBatch)); err != nil {
		return err
	}
	r.sites[0].kill()
	r.journal.setStopped(r.sites[0].id)
	killed := time.Now()
	if err := r.work(ctx, r.sites[1:], r.turns/2, outageBatch); err != nil {
		return err
	}
	alerts, notes, err := r.waitForArrivals(ctx, killed)
	if err != nil {
		return err
	}
	r.record(withoutPrimary, percentile(alerts.delays, 1).Seconds())
	r.record("without the primary, slowest note (s)", percentile(notes.delays, 1).Seconds())
	r.journal.setStopped("")
	return r.measureCatchUp(ctx, "after the restart", started, func() error { return r.sites[0].serve(ctx) })
}

// measureCatchUp ends an outage with repair, and records the time until all sites have everything that was written
// since its start.
func (r *meshRun) measureCatchUp(ctx context.Context, name string, started time.Time, repair func() error) error {
	repaired := time.Now()
	alerts, _ := r.journal.since(started)
	r.record(name+", copies of alerts to deliver", float64(alerts.missing))
	if err := repair(); err != nil {
		return err
	}
	alerts, notes, err := r.waitForArrivals(ctx, started)
	if err != nil {
		return err
	}
	r.record(name+", all alerts (s)", alerts.last.Sub(repaired).Seconds())
	r.record(name+", all notes (s)", notes.last.Sub(repaired).Seconds())
	r.sample.Memory = max(r.sample.Memory, peakMemory(r.sites[0].process.id()))
	return nil
}

// measureUsage records the load of the sites during a call.
func (r *meshRun) measureUsage(ctx context.Context, name string, call func() error) error {
	before, err := r.usage(ctx)
	if err != nil {
		return err
	}
	if err := call(); err != nil {
		return err
	}
	after, err := r.usage(ctx)
	if err != nil {
		return err
	}
	elapsed := after.at.Sub(before.at).Seconds()
	r.record(name+", primary (% of a core)", 100*(after.primary-before.primary).Seconds()/elapsed)
	r.record(name+", a secondary (% of a core)",
		100*(after.secondaries-before.secondaries).Seconds()/elapsed/float64(len(r.sites)-1))
	r.record(name+", messages on all links (/s)", float64(after.messages-before.messages)/elapsed)
	r.record(name+", payload on all links (KB/s)", float64(after.bytes-before.bytes)/1000/elapsed)
	return nil
}

// work lets the sites take turns to raise a batch of alerts. Some also write a note or search all sites. A slow request
// does not delay the next turn.
func (r *meshRun) work(ctx context.Context, sites []*servedSite, turns, batch int) error {
	group, groupCtx := errgroup.WithContext(ctx)
	for i := range turns {
		s := sites[i%len(sites)]
		group.Go(func() error { return r.raise(groupCtx, s, batch) })
		switch i % analystEvery {
		case 1:
			group.Go(func() error { return r.writeNote(groupCtx, s) })
		case 3:
			group.Go(func() error { return r.measureSearch(groupCtx, s) })
		}
		if backoff.Sleep(groupCtx, r.interval) != nil || r.isOver.Load() {
			break
		}
	}
	return errors.Join(group.Wait(), ctx.Err())
}

func (r *meshRun) raise(ctx context.Context, s *servedSite, n int) error {
	batch := make([]federation.NewAlert, n)
	for i := range batch {
		batch[i] = newAlert(federation.High)
		batch[i].ExternalID = batch[i].Title // so that a repeated request does not change the alert
		r.journal.addAlert(s.id, batch[i].Title)
	}
	if _, err := s.api.RaiseRecords(ctx, batch); err != nil {
		return fmt.Errorf("raising alerts at %s: %w", s.id, err)
	}
	return nil
}

func (r *meshRun) writeNote(ctx context.Context, s *servedSite) error {
	title, id, err := r.journal.addNote(s.id)
	if errors.Is(err, errNoAlertLeft) { // during a long cut, no new alert reaches all sites
		return nil
	}
	if err != nil {
		return err
	}
	note := ask.TimelineInput{Kind: federation.EntryNote, Text: "Checked: " + title}
	if _, err := s.api.AppendTimeline(ctx, id, note); err != nil {
		return fmt.Errorf("writing a note at %s: %w", s.id, err)
	}
	return nil
}

func (r *meshRun) measureSearch(ctx context.Context, s *servedSite) error {
	started := time.Now()
	unanswered, err := r.search(ctx, s)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.searches = append(r.searches, time.Since(started))
	r.unanswered += unanswered
	return err
}

// search searches all sites for an IOC that each has, and returns the number of sites that did not report it.
func (r *meshRun) search(ctx context.Context, s *servedSite) (unanswered int, err error) {
	result, err := s.api.Search(ctx, ask.SearchQuery{Value: commonIOC, Site: ask.AllSites})
	if err != nil {
		return 0, fmt.Errorf("searching at %s: %w", s.id, err)
	}
	unanswered = len(r.sites)
	for _, f := range result.Items {
		if f.State == federation.SearchComplete && f.Alerts > 0 {
			unanswered--
		}
	}
	return unanswered, nil
}

// waitForArrivals waits until all sites have reported the alerts and notes that were written since a time.
func (r *meshRun) waitForArrivals(ctx context.Context, from time.Time) (alerts, notes arrivalSummary, err error) {
	waitCtx, cancel := context.WithTimeout(ctx, meshTimeout)
	defer cancel()
	printed := time.Now()
	err = waitFor(waitCtx, 200*time.Millisecond, func() error {
		if alerts, notes = r.journal.since(from); alerts.missing+notes.missing == 0 {
			return nil
		}
		err := fmt.Errorf("%d copies of alerts and %d of notes have not arrived", alerts.missing, notes.missing)
		if time.Since(printed) > 10*time.Second {
			printed = time.Now()
			r.progress("%v", err)
		}
		return err
	})
	if err != nil && r.sites[0].process != nil {
		err = errors.Join(err, r.verify(ctx)) // names a site
	}
	return alerts, notes, err
}

// verify returns an error unless each site has each alert and note once, has no dead letter, and answers a search.
func (r *meshRun) verify(ctx context.Context) error {
	r.progress("checking that each site has %s and %s ...",
		Counted(len(r.journal.alerts), "alert"), Counted(len(r.journal.notes), "note"))
	if err := forEachSite(ctx, r.sites, func(ctx context.Context, s *servedSite) error {
		letters, err := s.api.DeadLetters(ctx, ask.Page{})
		if err == nil && letters.Total > 0 {
			err = fmt.Errorf("found %s, want none", Counted(letters.Total, "dead letter"))
		}
		return errors.Join(err, r.journal.verify(ctx, s.api))
	}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, meshTimeout)
	defer cancel()
	return waitFor(ctx, 500*time.Millisecond, func() error {
		unanswered, err := r.search(ctx, r.sites[len(r.sites)-1])
		if err == nil && unanswered > 0 {
			err = fmt.Errorf("%s did not answer a search", Counted(unanswered, "site"))
		}
		return err
	})
}
