// Package drill tests that no alert is lost when the link between two sites fails. It raises alerts at every site,
// breaks one link, repairs it, and compares the queues: each alert that a site accepted must be at every other site
// exactly once.
//
// A drill starts its own sites or uses running sites. Of running sites, it needs only the API and the control of the
// proxies between them. The command `auroramesh drill` runs it.
package drill

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/shared/drillreport"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	startTimeout  = 2 * time.Minute // maximum time until all links are healthy
	repairTimeout = 5 * time.Second // for the repair request; if it fails, the proxy repairs the link after this time
	margin        = time.Second     // alerts are also raised for this long before and after the fault

	topologyInterval = 20 * time.Millisecond
	ledgerInterval   = 100 * time.Millisecond
)

// Limits of a drill.
const (
	MaxRate  = 1000    // alerts per second and site
	MaxCount = 100_000 // alerts per site
)

// maxConcurrent is the highest number of concurrent requests for new alerts per site. A slow site therefore gets fewer
// alerts per second than [Options.Rate].
const maxConcurrent = 16

// Lines controls the proxies between the sites, either directly as [linkproxy.Control] or through its API.
type Lines interface {
	Lines(context.Context) (linkproxy.Lines, error)
	Set(ctx context.Context, link string, o linkproxy.Setting) (linkproxy.Line, error)
}

// Options configure a drill.
type Options struct {
	Fault   string        // cut or blackhole; with Standby also kill-primary or kill-standby
	For     time.Duration // duration of the fault
	Rate    float64       // alerts per second and site
	Timeout time.Duration // maximum time from the end of the fault until all alerts have arrived
	Link    string        // ID of the link to break; empty means the first link
	Sites   int           // number of sites to start, 0 means two; must be 0 for running sites
	Standby bool          // the second site that the drill starts is a standby; Sites is then four by default

	// APIs are the addresses of running sites, and Control controls the proxies between them. If Control is nil, the
	// drill starts its own sites.
	APIs    []string
	Control Lines

	Version  string
	Log      *slog.Logger
	Progress func(string) // called at the start of each phase
}

// Validate returns an error that lists all invalid options.
func (o Options) Validate() error {
	var wrong fault.Fields
	_, kills := killedBy[o.Fault]
	switch w := linkproxy.LineMode(o.Fault); {
	case w == linkproxy.LineCut, w == linkproxy.LineBlackHole:
	case !kills && o.Standby:
		wrong.Add("fault", o.Fault, "cut, blackhole, kill-primary or kill-standby")
	case !kills:
		wrong.Add("fault", o.Fault, "cut or blackhole")
	case !o.Standby:
		wrong.Add("fault", o.Fault, "this fault only with --standby")
	case o.Link != "":
		wrong.Add("link", o.Link, "no value with the fault "+o.Fault)
	}
	if o.For < time.Second || o.For > time.Hour {
		wrong.Add("for", o.For.String(), "a duration from 1s to 1h")
	}
	rate := strconv.FormatFloat(o.Rate, 'g', -1, 64)
	switch count := o.Rate * (o.For + 2*margin).Seconds(); {
	case !(o.Rate > 0 && o.Rate <= MaxRate): // also true for NaN
		wrong.Add("rate", rate, "a number over 0, up to "+strconv.Itoa(MaxRate))
	case o.For <= time.Hour && count > MaxCount:
		wrong.Add("rate", rate, fmt.Sprintf("at most %d with a fault of %v, so that each site gets up to %d alerts",
			int(MaxCount/(o.For+2*margin).Seconds()), o.For, MaxCount))
	}
	if o.Timeout < time.Second || o.Timeout > time.Hour {
		wrong.Add("timeout", o.Timeout.String(), "a duration from 1s to 1h")
	}
	switch {
	case o.Standby && o.Control != nil:
		wrong.Add("standby", "true", "this option only if the drill starts its own sites")
	case o.Standby && o.Sites != 0 && (o.Sites < 3 || o.Sites > demo.MaxSites):
		wrong.Add("sites", strconv.Itoa(o.Sites), "a whole number from 3 to "+strconv.Itoa(demo.MaxSites)+" with --standby")
	case o.Control == nil && o.Sites != 0 && (o.Sites < 2 || o.Sites > demo.MaxSites):
		wrong.Add("sites", strconv.Itoa(o.Sites), "a whole number from 2 to "+strconv.Itoa(demo.MaxSites))
	case o.Control != nil && o.Sites != 0:
		wrong.Add("sites", strconv.Itoa(o.Sites), "no value if the sites are already running")
	}
	if o.Control != nil && len(o.APIs) < 2 {
		wrong.Add("api", strings.Join(o.APIs, ", "), "the addresses of two sites or more")
	}
	return wrong.Err("the drill cannot start")
}

// run is the state of one drill.
type run struct {
	Options
	name       string // random; part of every title, so that alerts of different drills are not duplicates
	lines      Lines
	line       string // name of the proxy to control
	link       string // ID of the link that goes through the proxy
	severities []federation.Severity
	sites      []*site
	started    *demo.Demo // nil with running sites
	killedAt   time.Time  // when the server of a killed hub had stopped
}

// Run runs a drill. If it returns an error, the drill did not take place. Otherwise [drillreport.Report.Verdict] says
// whether the drill passed. Before Run returns, it repairs the link and stops all sites that it started.
func Run(ctx context.Context, o Options) (report drillreport.Report, err error) {
	if err := o.Validate(); err != nil {
		return drillreport.Report{}, err
	}
	r := &run{Options: o, name: strconv.FormatUint(rand.Uint64(), 36), lines: o.Control}
	defer func() {
		if ctx.Err() != nil { // the cause of all other errors
			err = ctx.Err()
		}
		if r.started != nil {
			err = errors.Join(err, r.started.Stop(context.WithoutCancel(ctx))) // each site has its own time limit
		}
	}()
	if r.lines == nil {
		if r.started, err = r.startSites(ctx); err != nil {
			return drillreport.Report{}, err
		}
	}
	if err := r.connect(ctx); err != nil {
		return drillreport.Report{}, err
	}
	if report, err = r.drill(ctx); err == nil && o.Control != nil {
		r.saveReport(ctx, report)
	}
	return report, err
}

// saveReport sends the report to the running sites. A site that rejects it does not change the result of the drill.
func (r *run) saveReport(ctx context.Context, report drillreport.Report) {
	for _, s := range r.sites {
		if err := s.api.KeepDrill(ctx, report); err != nil {
			r.Progress(fmt.Sprintf("%s did not save the report: %v", s.id, err))
		}
	}
}

// drill runs all phases from the first alert to the comparison of the queues.
func (r *run) drill(ctx context.Context) (drillreport.Report, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var raising sync.WaitGroup
	defer raising.Wait()
	defer cancel(nil)
	stop := make(chan struct{})
	for _, s := range r.sites {
		raising.Go(func() {
			if err := r.raise(ctx, s, stop); err != nil {
				cancel(err)
			}
		})
	}
	r.Progress(fmt.Sprintf("Raising %g alerts per second at each site ...", r.Rate))
	if err := sleep(ctx, margin); err != nil {
		return drillreport.Report{}, err
	}
	report := drillreport.Report{
		Run: r.name, Link: r.link, Running: r.Control != nil, Fault: r.Fault, Rate: r.Rate,
		TimeoutSeconds: r.Timeout.Seconds(),
	}
	if err := r.injectFault(ctx, &report); err != nil {
		return drillreport.Report{}, err
	}
	if err := sleep(ctx, margin); err != nil {
		return drillreport.Report{}, err
	}
	close(stop)
	raising.Wait()
	if ctx.Err() != nil {
		return drillreport.Report{}, context.Cause(ctx)
	}
	for _, s := range r.sites {
		report.Raised += len(s.accepted)
		report.Meanwhile += drillreport.CountBetween(s.accepted, report.FaultAt, report.HealedAt)
	}
	if err := r.readDetections(ctx, &report); err != nil {
		return drillreport.Report{}, err
	}
	r.Progress(fmt.Sprintf("The sites accepted %d alerts; waiting up to %v for them to arrive ...",
		report.Raised, r.Timeout))
	return report, r.waitForArrival(ctx, &report)
}

// injectFault begins the fault and ends it after its duration.
func (r *run) injectFault(ctx context.Context, report *drillreport.Report) error {
	if hub, kills := killedBy[r.Fault]; kills {
		return r.killHub(ctx, hub, report)
	}
	if err := r.breakLink(ctx, report); err != nil {
		return err
	}
	r.Progress("Link repaired ...")
	return nil
}

// breakLink breaks the link and repairs it after the duration of the fault, or earlier if ctx ends. If the drill
// crashes, the proxy repairs the link itself.
func (r *run) breakLink(ctx context.Context, report *drillreport.Report) error {
	report.FaultAt = time.Now().UTC()
	if _, err := r.lines.Set(ctx, r.line, linkproxy.Setting{
		Mode: linkproxy.LineMode(r.Fault), Seconds: (r.For + repairTimeout).Seconds(),
	}); err != nil {
		return fmt.Errorf("breaking the link at %s: %w", r.line, err)
	}
	r.Progress(fmt.Sprintf("%s broken (%s) for %v ...", r.link, r.Fault, r.For))
	err := sleep(ctx, r.For)
	repairing, cancel := context.WithTimeout(context.WithoutCancel(ctx), repairTimeout)
	defer cancel()
	if _, failed := r.lines.Set(repairing, r.line, linkproxy.Setting{Mode: linkproxy.LinePass}); failed != nil {
		err = errors.Join(err, fmt.Errorf("repairing the link with the proxy %s: %w", r.line, failed))
	}
	report.HealedAt = time.Now().UTC()
	return err
}

// waitForArrival compares the queues until all alerts have arrived or the timeout expires.
func (r *run) waitForArrival(ctx context.Context, report *drillreport.Report) error {
	for deadline := report.HealedAt.Add(r.Timeout); ; {
		expired := time.Now().After(deadline)
		delivered, err := r.delivered(ctx)
		if err != nil {
			return err
		}
		if delivered || expired {
			if err := r.compare(ctx, report); err != nil {
				return err
			}
			lost, _ := report.Totals()
			report.Waiting = !delivered
			// At running sites, alerts that are not part of the drill may wait forever.
			report.Converged = (delivered || report.Running) && lost == 0
			if report.Converged || expired {
				return nil
			}
		}
		if err := sleep(ctx, ledgerInterval); err != nil {
			return err
		}
	}
}

// compare reads the queues of all sites and sets the result for each direction.
func (r *run) compare(ctx context.Context, report *drillreport.Report) error {
	queues := make([][]federation.Alert, len(r.sites))
	for i, s := range r.sites {
		var err error
		if queues[i], err = s.newAlerts(ctx); err != nil {
			return err
		}
	}
	report.Directions = report.Directions[:0]
	for i, from := range r.sites {
		for j, to := range r.sites {
			if i == j {
				continue
			}
			d := drillreport.Compare(from.id, from.accepted, queues[i], queues[j])
			d.To = to.id
			d.SetTimes(from.accepted, queues[j], report.FaultAt, report.HealedAt, to.clockOffset)
			report.Directions = append(report.Directions, d)
		}
	}
	report.ConvergedSeconds = report.LastCaughtUp()
	if report.Killed != "" {
		report.FailoverSeconds = r.failoverSeconds(report, queues)
	}
	return nil
}

// raise raises alerts at a site until stop is closed.
func (r *run) raise(ctx context.Context, s *site, stop <-chan struct{}) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var (
		mu    sync.Mutex // guards s.accepted
		wg    sync.WaitGroup
		slots = make(chan struct{}, maxConcurrent)
	)
	defer wg.Wait()
	started := time.Now()
	for i := 0; ; i++ {
		timer := time.NewTimer(time.Until(started.Add(time.Duration(float64(i) / r.Rate * float64(time.Second)))))
		select {
		case <-ctx.Done():
			timer.Stop()
			return context.Cause(ctx)
		case <-stop:
			timer.Stop()
			wg.Wait()
			return context.Cause(ctx)
		case <-timer.C:
		}
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			if !s.running.TryRLock() {
				return
			}
			defer s.running.RUnlock()
			a, _, _, err := s.api.Raise(ctx, r.newAlert(s.id, i))
			if err != nil {
				cancel(fmt.Errorf("raising an alert at %s: %w", s.id, err))
				return
			}
			mu.Lock()
			defer mu.Unlock()
			s.accepted = append(s.accepted, drillreport.Accepted{ID: a.ID, Title: a.Title, At: time.Now()})
		})
	}
}

// newAlert returns alert i of a site. It has a unique title and a severity that all gates admit.
func (r *run) newAlert(site federation.SiteID, i int) federation.NewAlert {
	return federation.NewAlert{
		Title:    fmt.Sprintf("%salert %d of %s", drillreport.TitlePrefix(r.name), i+1, site),
		Severity: r.severities[i%len(r.severities)],
		Source:   drillreport.Source,
		IOCs:     federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: "192.0.2.7"}}},
	}
}

// sleep waits for d. If ctx ends first, sleep returns the cause.
func sleep(ctx context.Context, d time.Duration) error {
	if backoff.Sleep(ctx, d) != nil {
		return context.Cause(ctx)
	}
	return nil
}
