// Package problemlist runs the checks of a site, and answers requests for its problems.
//
// It stores nothing, so that it also works while the database does not, and it runs only on request.
package problemlist

import (
	"context"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/settings"
	"github.com/auroramesh/auroramesh/shared/store"
)

const (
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

// Trigger returns the trigger that answers [problems.List].
func Trigger(s settings.Settings, st *store.Store, bus *function.Bus, now func() time.Time) function.Trigger {
	c := &cache{check: site{s, tablesOf(st), bus, now}.check}
	return function.Reply(problems.List, c.list)
}

// cache shares the results of the checks between requests.
type cache struct {
	check func(context.Context) []problems.Problem

	mu            sync.Mutex
	last, running *round // or nil
}

// round is one run of all checks. found and took are set when done is closed.
type round struct {
	at    time.Time
	done  chan struct{}
	found []problems.Problem
	took  time.Duration
}

func (r *round) answers(q problems.Query) bool {
	age := time.Since(r.at)
	return age < routineAge && (age < max(restFactor*r.took, minAge) || q.IsRoutine && len(r.found) == 0)
}

func (c *cache) list(ctx context.Context, q problems.Query) (federation.SiteProblems, error) {
	if q.IsFresh {
		return federation.SiteProblems{Items: c.check(ctx)}, nil
	}
	last, next := c.rounds(ctx, q)
	var late <-chan time.Time
	if last != nil && time.Since(last.at) < maxAge {
		late = time.After(maxWait - time.Since(next.at))
	}
	select {
	case <-next.done:
		return federation.SiteProblems{Items: next.found}, nil
	case <-late:
		return federation.SiteProblems{Items: last.found}, nil
	case <-ctx.Done():
		return federation.SiteProblems{}, ctx.Err()
	}
}

// rounds returns the last complete round, if any, and one that is new enough for the query. It may start the latter.
func (c *cache) rounds(ctx context.Context, q problems.Query) (last, next *round) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last != nil && c.last.answers(q) {
		return c.last, c.last
	}
	if c.running == nil {
		c.running = &round{at: time.Now(), done: make(chan struct{})}
		go c.run(context.WithoutCancel(ctx), c.running)
	}
	return c.last, c.running
}

func (c *cache) run(ctx context.Context, r *round) {
	r.found = c.check(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	r.took, c.last, c.running = time.Since(r.at), r, nil
	close(r.done)
}
