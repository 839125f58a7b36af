package heartbeat

import (
	"context"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// problemsTimeout limits the time by which the checks can delay a heartbeat.
	problemsTimeout = 500 * time.Millisecond
	// startTime is the time for which the other functions may still be starting, which is no problem.
	startTime = 5 * time.Second
)

// problemKinds returns the kinds of the problems of this site. Their names and texts stay here.
func (h heartbeat) problemKinds(ctx context.Context, q problems.Query) []federation.ProblemKind {
	if time.Since(h.sending.startedAt) < startTime {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, problemsTimeout)
	defer cancel()
	return problems.KindsOf(problems.At(h.bus.Site().ID, problems.Read(ctx, h.bus, q)))
}

// announceReadOnly sends one last heartbeat if the database accepts no writes, so that the peers know why no further
// one comes. With more heartbeats, they would regard the site as working.
func (h heartbeat) announceReadOnly(ctx context.Context, site federation.Site, now time.Time) error {
	if !h.federated || site.ID == "" || h.sending.announcedAfter == site.Heartbeats {
		return nil
	}
	g := h.newGossip(site, now)
	if g.Problems = h.problemKinds(ctx, problems.Query{}); !slices.Contains(g.Problems, problems.Database) {
		return nil
	}
	routes, gates, err := h.routesAndGates(ctx)
	if err != nil {
		return err
	}
	if err := h.addState(ctx, &g, routes, gates); err != nil {
		return err
	}
	h.sending.announcedAfter = site.Heartbeats
	return h.bus.Publish(ctx, subject.Health(site.ID), g)
}
