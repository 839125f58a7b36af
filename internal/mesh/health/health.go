// Package health declares each check of a running site, once.
//
// The function topologyquery runs all of them for the list of problems. /health runs those that need no database, so
// that it also works without that function. The command doctor runs the checks in its list, also at a stopped site. It
// gets the results of the others from the running site.
package health

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/findings"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

type problem = problems.Problem

// check is one check. It returns an error if it cannot tell.
type check struct {
	name string
	run  func(*probe, context.Context) ([]problem, error)
	// usesStore is set if the check takes turns with the others, so that they need only one connection.
	usesStore bool
	// title makes it a check of something that rarely changes, and is the title of its problem. See [rest].
	title string
}

var checks = []check{
	{name: "jetstream", run: (*probe).jetStream},
	{name: "machines", run: (*probe).machines},
	{name: "schedules", run: (*probe).schedules},
	{name: "functions", run: (*probe).functions},
	{name: "sources", run: (*probe).sources},
	{name: "own-functions", run: (*probe).ownFunctions},
	{name: "targets", run: knownTo(ask.NotificationTargets.Function)},
	{name: "files", run: knownTo("gateway")},
	{name: "dead-letters", run: (*probe).deadLetters},
	{name: "disks", run: (*probe).disks},
	{name: "settings", run: (*probe).settings},
	{name: "domain", run: (*probe).domain, title: "The JetStream domain is wrong"},
	{name: "streams", run: (*probe).streams, title: "A stream differs from the settings"},
	{name: "consumers", run: (*probe).consumers, title: "A peer lacks its consumer"},
	{name: "roster", run: (*probe).roster, title: "The roster is not in effect"},
	{"database", (*probe).database, true, ""},
	{"hold", (*probe).holds, true, ""},
	{"outbox", (*probe).outbox, true, ""},
	{"peers", (*probe).peers, true, ""},
	{"heartbeat", (*probe).heartbeat, true, ""},
	{"trust", (*probe).trust, true, ""},
	{"new-alerts", (*probe).storm, true, ""},
	{"connections", (*probe).connections, true, "PostgreSQL has few free connections"},
	{"exchange", (*probe).exchange, true, "The mode of exchange is not as set"},
	{"peer-clocks", (*probe).peerClocks, true, "The clock of a peer differs"},
	{"policy", (*probe).policy, true, "The newest policy is not applied"},
	{"audit", (*probe).audit, true, "The audit log is broken"},
}

// rest returns the time for which a check with a title does not run again after it has found nothing.
func rest(took time.Duration) time.Duration {
	return min(max(100*took, 25*time.Second), 5*time.Minute)
}

// Site is a site to check.
type Site struct {
	Settings settings.Settings
	Store    *store.Store // nil at the gateway
	Bus      *function.Bus
	Now      func() time.Time
	// Functions must run. Optional ones must keep running once they have answered: a deployment may omit them.
	Functions, Optional []string
	// MayWrite permits a test of whether the database accepts writes. Otherwise, the checks only read.
	MayWrite bool

	presence machines.Presence
	answered sync.Map // names of functions
	rests    sync.Map // by the name of a check, the end of its rest
}

// Result is the result of checks.
type Result struct {
	Problems   []problem
	Components []Component
}

// Component is the state of a part of the site. It works well if Detail is empty.
type Component struct {
	Name, Detail string
	IsDown       bool
}

// probe is one run of a check.
type probe struct {
	*Site
	Result
	own      federation.SiteID
	topology func() (federation.Topology, error)
	reports  func() ([]machines.Report, error) // none at a site on one machine
}

// Run runs the checks with the given names, or else all that are due and those of the links.
func (s *Site) Run(ctx context.Context, names ...string) (r Result) {
	own := federation.SiteID(s.Settings.SiteID)
	topology := sync.OnceValues(func() (t federation.Topology, err error) {
		if s.Store == nil {
			t, err = function.Ask(ctx, s.Bus, own, ask.Topology, ask.None{})
		} else {
			t, err = s.Store.Topology(ctx, own, s.Now(), s.Settings.Thresholds())
		}
		return findings.Explain(t), err
	})
	reports := sync.OnceValues(func() ([]machines.Report, error) {
		if s.Settings.Replicas <= 1 {
			return nil, nil
		}
		return machines.Reports(ctx, s.Bus.Conn(), own)
	})
	var running sync.WaitGroup
	var probes []*probe
	for _, c := range checks {
		end, _ := s.rests.Load(c.name)
		if end, _ := end.(time.Time); !slices.Contains(names, c.name) && (names != nil || time.Now().Before(end)) {
			continue
		}
		p := &probe{Site: s, own: own, topology: topology, reports: reports}
		if probes = append(probes, p); c.usesStore {
			p.run(ctx, c)
		} else {
			running.Go(func() { p.run(ctx, c) })
		}
	}
	running.Wait()
	for _, p := range probes {
		r.Problems, r.Components = append(r.Problems, p.Problems...), append(r.Components, p.Components...)
	}
	if names == nil { // last, because other problems can explain them
		t, _ := topology() // the check peers has reported an error
		r.Problems = append(r.Problems, problems.OfFindings(t, r.Problems)...)
	}
	return r
}

func (p *probe) run(ctx context.Context, c check) {
	began := time.Now()
	if err := function.CatchPanic(func() (err error) { p.Problems, err = c.run(p, ctx); return err }); err != nil {
		if c.usesStore && ctx.Err() != nil { // an earlier check may have used up the time
			c.name = "database"
		}
		p.Problems = []problem{problems.OfFailedCheck(strings.ReplaceAll(c.name, "-", " "), err)}
	}
	if c.title != "" && len(p.Problems) == 0 {
		p.rests.Store(c.name, time.Now().Add(rest(time.Since(began))))
	}
	for i, found := range p.Problems {
		if found.Kind == "" {
			found.Kind, found.Subject = problems.Setup, c.name
		}
		found.Check, found.Title = c.name, cmp.Or(found.Title, c.title, "This site "+problems.Phrase(found.Kind))
		p.Problems[i] = problems.Identify(p.own, found)
	}
}

// CausePrefix begins a detail that can be understood without its title.
const CausePrefix = "Cause: "

// found returns a list with one problem of the setup.
func found(cause, nextStep string) []problem {
	return []problem{{Detail: CausePrefix + cause + ".", NextStep: nextStep}}
}

func list(names []string) string { return strings.Join(names, ", ") }
