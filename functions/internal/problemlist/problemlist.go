// Package problemlist runs the checks of a site, and answers requests for its problems.
//
// Each replica keeps its list in memory, so that it also works while the database does not.
package problemlist

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/extrabeat"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/health"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// maxProblems limits the list, so that it fits into a message.
	maxProblems = 300
	// Without requests, the checks run once per interval, or once per pendingInterval while a restart may be going on.
	interval, pendingInterval = 15 * time.Second, 4 * time.Second
	// checkTimeout limits each check.
	checkTimeout = 3 * time.Second
	// A list is reused for restFactor times as long as its checks took, so that frequent requests do not load a busy site.
	// This time is between minAge and routineAge.
	restFactor = 20
	minAge     = time.Second
	routineAge = 25 * time.Second
	// maxWait is the time after the start of the checks from which requests get the previous list, unless that is older
	// than maxAge. /health must answer within a second.
	maxWait, maxAge = 300 * time.Millisecond, time.Minute
)

// New returns the list of a site.
func New(site *health.Site) *List {
	l := &List{site: site, own: site.Bus.Site().ID, startedAt: time.Now()}
	l.cache.check = l.check
	return l
}

// List has the problems of a site.
type List struct {
	site      *health.Site
	own       federation.SiteID
	startedAt time.Time
	cache     cache

	mu    sync.Mutex
	watch problems.Watch
	kinds []federation.ProblemKind    // of this site in the last round
	known map[string]problems.Problem // the marked ones by ID, as last read
}

// Keep runs the checks until ctx ends. It needs no schedule, because JetStream can be the problem.
func (l *List) Keep(ctx context.Context) error {
	for pause := pendingInterval; backoff.Sleep(ctx, pause) == nil; {
		_, r := l.cache.rounds(ctx, problems.Query{})
		<-r.done
		if pause = interval; slices.ContainsFunc(r.found, func(p problems.Problem) bool { return p.Pending }) {
			pause = pendingInterval
		}
	}
	return nil
}

func (l *List) check(ctx context.Context) []problems.Problem {
	checking, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	began, all := l.site.Now(), []problems.Problem{}
	for _, p := range problems.WithoutRepeatedStorms(l.site.Run(checking).Problems) {
		if _, isRepeated := problems.Find(all, p); !isRepeated {
			all = append(all, p)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.updateMarks(checking, all, began); err != nil && !problems.Has(all, problems.Unchecked) {
		all = append(all, problems.Identify(l.own, problems.OfFailedCheck("known problems", err)))
	}
	all = problems.WithoutSymptoms(l.own, all)
	l.watch.Observe(l.own, all, l.site.Now())
	problems.Sort(l.own, all)
	if kinds := problems.KindsOf(problems.At(l.own, all)); !slices.Equal(kinds, l.kinds) {
		l.kinds = kinds
		_ = extrabeat.Ask(l.site.Bus, extrabeat.Tick, extrabeat.ToAll) // a tick has no error
	}
	for i, p := range all {
		all[i].Known = l.known[p.ID].Known
	}
	problems.Sort(l.own, all)
	return all[:min(len(all), maxProblems)]
}

// Answer hides the pending problems that are normal for some seconds, or during the start. It shows an older peer at
// once, because operators check a site right after its upgrade.
func (l *List) Answer(ctx context.Context, q problems.Query) (federation.SiteProblems, error) {
	all, err := l.cache.list(ctx, q)
	isElection := problems.Has(problems.At(l.own, all.Items), problems.Machine)
	isStart := time.Since(l.startedAt) < problems.RestartTime
	all.Items = slices.DeleteFunc(slices.Clone(all.Items), func(p problems.Problem) bool {
		return !q.HasAll && p.Pending && p.Known == nil && p.Kind != problems.OlderPeer &&
			(isStart || p.Kind == problems.Failing || p.Kind == problems.Setup || p.Kind == problems.Unchecked && isElection)
	})
	return all, err
}
