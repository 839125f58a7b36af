package health

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// knownTo returns the check that asks a function for the problems that only it can see.
func knownTo(name string) func(*probe, context.Context) ([]problem, error) {
	return func(p *probe, ctx context.Context) ([]problem, error) {
		all, err := function.Ask(ctx, p.Bus, p.own, problems.KnownTo(name), ask.None{})
		return p.unlessStopped(ctx, name, all, err)
	}
}

// unlessStopped returns the result of a check that needs a function, or else that this function has no replica.
func (p *probe) unlessStopped(ctx context.Context, name string, all []problem, err error) ([]problem, error) {
	if fault.Is(err, fault.Unavailable) && p.Bus.Conn().IsConnected() {
		_, err := function.Ask(ctx, p.Bus, p.own, function.HealthEndpoint(name), struct{}{})
		if fault.Is(err, fault.Unavailable) {
			return []problem{problems.OfStopped(name)}, nil
		}
	}
	return all, err
}

func (p *probe) sources(ctx context.Context) (all []problem, _ error) {
	list, err := function.Ask(ctx, p.Bus, p.own, ask.ListSources, ask.SourcesQuery{})
	if fault.Is(err, fault.Unavailable) && p.Settings.SourcesFile == "" { // such a site does not need the function
		return nil, nil
	}
	for _, source := range list.Items {
		all = append(all, problems.OfSource(source)...)
	}
	return p.unlessStopped(ctx, ask.Sources, all, err)
}

func (p *probe) ownFunctions(ctx context.Context) (all []problem, _ error) {
	if defined, err := p.Store.OwnFunctions(ctx); err != nil || len(defined) == 0 { // only they need invoke
		return nil, err
	}
	list, err := function.Ask(ctx, p.Bus, p.own, ask.OwnFunctions, ask.FunctionsRequest{})
	for _, f := range list.Items {
		all = append(all, problems.OfFunction(f, p.Now())...)
	}
	return p.unlessStopped(ctx, ask.Invoke, all, err)
}

func (p *probe) deadLetters(ctx context.Context) ([]problem, error) {
	letters, err := p.Bus.JetStream().Stream(ctx, subject.DeadLetterStream(p.own))
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fault.New(fault.Unavailable, "JetStream does not answer: %v", err)
	}
	return problems.OfDeadLetters(letters.CachedInfo().State.Msgs), nil
}

func (p *probe) database(ctx context.Context) ([]problem, error) {
	err := p.Store.Ready(ctx)
	if err == nil && p.MayWrite {
		err = p.checkWrites(ctx)
	}
	if fault.Is(err, fault.Unavailable) {
		return []problem{problems.OfDatabase(err)}, nil
	}
	return nil, err
}

// checkWrites tries a write without an effect if the site has missed its own heartbeat, as it does during a long lock.
func (p *probe) checkWrites(ctx context.Context) error {
	own, err := p.Store.OwnSite(ctx, p.own)
	if at := own.LastHeartbeatAt; at == nil || p.Now().Sub(*at) < p.Settings.Heartbeat()+problems.RestartTime/2 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- p.Store.SetKnownProblem(ctx, problem{}) }() // SQLite ignores ctx while it waits for a lock
	select {
	case err = <-done:
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return fault.New(fault.Unavailable, "writes to the database do not finish: it may be locked")
	}
	return err
}

func (p *probe) holds(ctx context.Context) ([]problem, error) {
	holds, err := p.Store.Holds(ctx)
	return problems.OfHolds(holds), err
}

func (p *probe) outbox(ctx context.Context) ([]problem, error) {
	_, oldest, err := p.Store.OutboxDepth(ctx)
	return problems.OfOutbox(oldest, p.Now()), err
}

// trust checks that this site and its peers and hubs accept each other.
func (p *probe) trust(ctx context.Context) ([]problem, error) {
	t, errLinks := p.topology()
	roster, errRoster := p.Store.RosterState(ctx)
	keys, errKeys := p.Store.UnconfirmedKeys(ctx)
	revoked, err := p.Store.RevokedSites(ctx)
	return slices.Concat(problems.OfRejections(t), problems.OfHubs(t, roster), problems.OfRebuilt(keys, revoked),
			problems.OfOlderPeers(t), problems.OfPublisher(federation.SiteID(p.Settings.PolicyPublisher), revoked)),
		cmp.Or(errLinks, errRoster, errKeys, err)
}

// storm checks the alerts of all origins, because a peer may have gone offline.
func (p *probe) storm(ctx context.Context) ([]problem, error) {
	storms, err := p.Store.Storms(ctx, p.Now().Add(-alertrule.StormPeriod), alertrule.StormAlerts)
	return problems.OfStorms(storms), err
}
