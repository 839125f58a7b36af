// Package functionlist lists the own and the built-in functions of a site with their state.
package functionlist

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/internal/mesh/discovery"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// ownTimeout limits the request for the own functions.
const ownTimeout = 4 * time.Second

// Lister lists the functions of one site.
type Lister struct {
	bus     *function.Bus
	builtIn []string
	// descriptions caches the descriptions of built-in functions by name, because the answers with them are large.
	descriptions sync.Map
}

// New returns a lister for the site to which bus is connected. It expects invoke and the built-in functions with the
// given names. It lists other built-in functions while they run.
func New(bus *function.Bus, builtIn []string) *Lister {
	return &Lister{bus: bus, builtIn: slices.Concat(builtIn, []string{ask.Invoke})}
}

// All returns the own functions of the site, followed by the built-in functions. If the own functions cannot be
// listed, the problem of the function invoke says so.
//
// The error of a call can quote an alert. So the list contains it only if the principal of ctx may read alerts.
func (l *Lister) All(ctx context.Context, now time.Time) (ask.FunctionList, error) {
	var (
		own    ask.FunctionList
		ownErr error
		asking sync.WaitGroup
	)
	asking.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, ownTimeout)
		defer cancel()
		own, ownErr = function.Ask(ctx, l.bus, l.bus.Site().ID, ask.OwnFunctions, ask.FunctionsRequest{})
	})
	stats, err := discovery.Services(ctx, l.bus.Conn(), l.bus.Site().ID, "")
	asking.Wait()
	if err != nil {
		return ask.FunctionList{}, err
	}
	stats = slices.DeleteFunc(stats, func(s micro.Stats) bool { return discovery.IsOwn(s, l.bus.Site().ID) })
	all := append([]federation.FunctionStatus{}, own.Items...)
	if p, _ := access.PrincipalOf(ctx); !p.May(access.AlertsRead) {
		for i := range all {
			hideError(&all[i])
		}
	}
	names := slices.Clone(l.builtIn)
	for _, s := range stats {
		if s.Metadata[function.MetadataReplica] != "" {
			names = append(names, s.Name)
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		s := statusOf(name, stats, now)
		if s.Replicas > 0 {
			s.Description = l.describe(ctx, name)
		}
		if name == ask.Invoke && ownErr != nil {
			if s.State == federation.FunctionOK {
				s.State, s.Problem = federation.FunctionFailing, fault.Of(ownErr).Message
			}
			s.Problem = "own functions cannot be listed: " + s.Problem
		}
		all = append(all, s)
	}
	return ask.FunctionList{Items: all}, nil
}

func hideError(s *federation.FunctionStatus) {
	s.LastError = ""
	if s.State == federation.FunctionFailing {
		s.Problem = "the last call has failed: reading its error requires the scope " + string(access.AlertsRead)
	}
}

// statusOf adds up the statistics of the replicas of a built-in function.
func statusOf(name string, stats []micro.Stats, now time.Time) federation.FunctionStatus {
	s := federation.FunctionStatus{Name: name, State: federation.FunctionOK, Machines: discovery.Machines(stats, name)}
	replicas := map[string]bool{}
	for _, service := range stats {
		if service.Name != name {
			continue
		}
		replicas[cmp.Or(service.Metadata[function.MetadataReplica], service.ID)] = true
		for _, e := range service.Endpoints {
			if e.Name == function.HealthEndpoint(name).Name { // health checks are not work
				continue
			}
			s.Calls += int64(e.NumRequests)
			s.Errors += int64(e.NumErrors)
			s.PerMinute += float64(e.NumRequests) / max(now.Sub(service.Started).Minutes(), 1)
		}
	}
	if s.Replicas = len(replicas); s.Replicas == 0 {
		s.State, s.Problem = federation.FunctionNoReplica, "no replica runs: start one with `auroramesh run "+name+"`"
	}
	return s
}

// describeTimeout limits the request for one description.
const describeTimeout = 250 * time.Millisecond

// describe returns the description of a running built-in function. It is empty if no replica answers in time.
func (l *Lister) describe(ctx context.Context, name string) string {
	known, _ := l.descriptions.Load(name)
	if text, ok := known.(string); ok {
		return text
	}
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	subj, err := micro.ControlSubject(micro.InfoVerb, name, "")
	if err != nil {
		return ""
	}
	answer, err := l.bus.Conn().RequestWithContext(ctx, subj, nil)
	var info micro.Info
	if err != nil || json.Unmarshal(answer.Data, &info) != nil {
		return ""
	}
	isOwn := func(e micro.EndpointInfo) bool { return e.Subject == subject.Function(l.bus.Site().ID, "fn", name) }
	if info.Metadata["site"] != string(l.bus.Site().ID) || slices.ContainsFunc(info.Endpoints, isOwn) {
		return "" // a peer to which the discovery crosses was faster, or an own function with this name
	}
	l.descriptions.Store(name, info.Description)
	return info.Description
}
