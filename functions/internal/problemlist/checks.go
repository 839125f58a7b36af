package problemlist

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/diskspace"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/settings"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// maxProblems limits the list, so that it fits into a message.
const maxProblems = 300

// site has the checks of a site.
type site struct {
	settings settings.Settings
	store    tables
	bus      *function.Bus
	now      func() time.Time
}

type check func(context.Context) ([]problems.Problem, error)

// check returns the problems of this site, worst first, and then those of its peers.
func (s site) check(ctx context.Context) []problems.Problem {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	var (
		mu      sync.Mutex
		all     []problems.Problem
		running sync.WaitGroup
	)
	run := func(what string, c check) {
		var found []problems.Problem
		if err := function.CatchPanic(func() (err error) { found, err = c(ctx); return err }); err != nil {
			found = []problems.Problem{problems.OfFailedCheck(what, err)}
		}
		mu.Lock()
		defer mu.Unlock()
		all = append(all, found...)
	}
	running.Go(func() { run("sources", s.sources) })
	running.Go(func() { run("own functions", s.ownFunctions) })
	running.Go(func() { run("notifications", s.knownTo(ask.NotificationTargets.Function)) })
	running.Go(func() { run("certificates", s.knownTo("gateway")) })
	running.Go(func() { run("dead letters", s.deadLetters) })
	run("disks", s.disks)
	run("database", s.database) // these take turns, so that they need only one connection
	run("holds", s.holds)
	run("outbox", s.outbox)
	run("peers", s.mesh)
	run("former peers", s.formerPeers)
	run("new alerts", s.storm)
	running.Wait()

	own, ofPeers := []problems.Problem{}, []problems.Problem{}
	all = problems.WithoutRepeatedStorms(all)
	problems.Sort(all)
	for _, p := range all {
		if p.Site != "" {
			ofPeers = append(ofPeers, p)
		} else {
			p.Site = s.bus.Site().ID
			own = append(own, p)
		}
	}
	own = append(problems.WithoutSymptoms(own), ofPeers...)
	return own[:min(len(own), maxProblems)]
}

func (s site) knownTo(name string) check {
	return func(ctx context.Context) ([]problems.Problem, error) {
		return function.Ask(ctx, s.bus, s.bus.Site().ID, problems.KnownTo(name), ask.None{})
	}
}

func (s site) sources(ctx context.Context) (all []problems.Problem, _ error) {
	list, err := function.Ask(ctx, s.bus, s.bus.Site().ID, ask.ListSources, ask.SourcesQuery{})
	if fault.Is(err, fault.Unavailable) && s.settings.SourcesFile == "" { // such a site does not need the function
		return nil, nil
	}
	for _, source := range list.Items {
		all = append(all, problems.OfSource(source)...)
	}
	return all, err
}

func (s site) ownFunctions(ctx context.Context) (all []problems.Problem, _ error) {
	if defined, err := s.store.OwnFunctions(ctx); err != nil || len(defined) == 0 { // only they need invoke
		return nil, err
	}
	list, err := function.Ask(ctx, s.bus, s.bus.Site().ID, ask.OwnFunctions, ask.FunctionsRequest{})
	for _, f := range list.Items {
		all = append(all, problems.OfFunction(f)...)
	}
	return all, err
}

func (s site) deadLetters(ctx context.Context) ([]problems.Problem, error) {
	letters, err := s.bus.JetStream().Stream(ctx, subject.DeadLetterStream(s.bus.Site().ID))
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fault.New(fault.Unavailable, "JetStream does not answer: %v", err)
	}
	return problems.OfDeadLetters(letters.CachedInfo().State.Msgs), nil
}

// disks checks the disks of SQLite and JetStream, as far as this process can see them.
func (s site) disks(context.Context) (all []problems.Problem, _ error) {
	isElsewhere := func(err error) bool {
		return errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported)
	}
	var dirs []string
	if path, isFile := strings.CutPrefix(s.settings.DatabaseURL, "sqlite:"); isFile && path != ":memory:" {
		dirs = append(dirs, filepath.Dir(path))
	}
	if s.settings.Dir != "" {
		// Without these files, the NATS server has its own configuration, or runs on another machine.
		if server, err := enrol.Dir(s.settings.Dir).Read(); err == nil {
			dirs = append(dirs, cmp.Or(server.StoreDir, s.settings.Dir))
		}
	}
	var full []uint64 // sizes, which show that two directories are on one disk
	for _, dir := range dirs {
		free, size, err := diskspace.Of(dir)
		if isElsewhere(err) {
			continue
		}
		if err != nil {
			return nil, fault.New(fault.Unavailable, "the free space of %s is unknown: %v", dir, err)
		}
		if found := problems.OfDisk(dir, free, size); found != nil && !slices.Contains(full, size) {
			all, full = append(all, found...), append(full, size)
		}
	}
	return all, nil
}

func (s site) database(ctx context.Context) ([]problems.Problem, error) {
	err := s.store.Ready(ctx)
	if fault.Is(err, fault.Unavailable) {
		return []problems.Problem{problems.OfDatabase(err)}, nil
	}
	return nil, err
}

func (s site) holds(ctx context.Context) ([]problems.Problem, error) {
	holds, err := s.store.Holds(ctx)
	return problems.OfHolds(holds), err
}

func (s site) outbox(ctx context.Context) ([]problems.Problem, error) {
	_, oldest, err := s.store.OutboxDepth(ctx)
	return problems.OfOutbox(oldest, s.now()), err
}

func (s site) mesh(ctx context.Context) ([]problems.Problem, error) {
	t, err := s.store.Topology(ctx, s.bus.Site().ID, s.now(), s.settings.Thresholds())
	if err != nil {
		return nil, err
	}
	roster, err := s.store.RosterState(ctx)
	return slices.Concat(problems.OfRejections(t), problems.OfHubs(t, roster), problems.OfPeers(t.Sites)), err
}

func (s site) formerPeers(ctx context.Context) ([]problems.Problem, error) {
	keys, err := s.store.UnconfirmedKeys(ctx)
	publisher := federation.SiteID(s.settings.PolicyPublisher)
	if err != nil || len(keys) == 0 && publisher == "" {
		return nil, err
	}
	revoked, err := s.store.RevokedSites(ctx)
	return slices.Concat(problems.OfRebuilt(keys, revoked), problems.OfPublisher(publisher, revoked)), err
}

// storm checks the alerts of all origins, because a peer may be too old to report its storm, or may have gone offline.
func (s site) storm(ctx context.Context) ([]problems.Problem, error) {
	storms, err := s.store.Storms(ctx, s.now().Add(-problems.StormPeriod), problems.StormAlerts)
	return problems.OfStorms(storms), err
}
