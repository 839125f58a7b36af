package invoke

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/micro"
	"golang.org/x/sync/errgroup"

	"github.com/auroramesh/auroramesh/fn"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/internal/mesh/discovery"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func (v invoker) save(ctx context.Context, d ask.FunctionDefinition) (federation.OwnFunction, error) {
	var wrong fault.Fields
	if slices.Contains(v.builtIn, d.Name) {
		// An own function can be older than the built-in function with its name.
		all, err := v.store.OwnFunctions(ctx)
		if err != nil {
			return federation.OwnFunction{}, err
		}
		exists := false
		for _, f := range all {
			exists = exists || f.Name == d.Name
		}
		if !exists {
			wrong.Add("name", d.Name, "a name that no built-in function has")
		}
	}
	terms, err := query.ParseStored(d.Query, v.now())
	if err != nil {
		return federation.OwnFunction{}, err
	}
	if terms.Mentions(query.State, query.Watched) {
		wrong.Add("query", d.Query, "a query without is:"+query.Watched+
			", because new alerts are compared with the indicators later; use the trigger sighting")
	}
	if terms.NeedsResults() && d.Has(federation.OnAlert) {
		wrong.Add("query", d.Query,
			"a query without field.NAME:, verdict: and function:, because a new alert has no results yet")
	}
	if d.From != "" && d.From != v.site {
		peers, err := v.store.Peers(ctx, v.site)
		if err != nil {
			return federation.OwnFunction{}, err
		}
		if !slices.Contains(peers, d.From) {
			wrong.Add("from", string(d.From), "one of "+strings.Join(textutil.Strings(append(peers, v.site)), ", "))
		}
	}
	if err := wrong.Err("the function is not valid"); err != nil {
		return federation.OwnFunction{}, err
	}
	d.Query = strings.TrimSpace(d.Query)
	saved, err := v.store.SaveFunction(ctx, d.OwnFunction, v.now())
	if err == nil {
		v.announceChange(ctx, d.Name)
		v.bus.WakeSoon(ask.Policy, ask.ReleaseTrigger)
	}
	return saved, err
}

func (v invoker) remove(ctx context.Context, n ask.FunctionName) (ask.None, error) {
	err := v.store.RemoveFunction(ctx, n.Name, v.now())
	if err == nil {
		v.announceChange(ctx, n.Name)
	}
	return ask.None{}, err
}

func (v invoker) announceChange(ctx context.Context, name string) {
	v.announce(ctx, subject.InvokeDefinitions(v.site), name)
}

func (v invoker) list(ctx context.Context, r ask.FunctionsRequest) (list ask.FunctionList, err error) {
	if !r.DefinitionsOnly {
		list.Items, err = v.statuses(ctx, r.Name)
		return list, err
	}
	all, err := v.store.OwnFunctions(ctx)
	list.Items = make([]federation.FunctionStatus, len(all))
	for i, f := range all {
		list.Items[i] = federation.FunctionStatus{Name: f.Name, Description: f.Description, Definition: &f.OwnFunction}
	}
	return list, err
}

// statuses returns the own functions with their replicas and their state. If a name is given, it returns only that one.
func (v invoker) statuses(ctx context.Context, name string) ([]federation.FunctionStatus, error) {
	all, err := v.store.FunctionStatuses(ctx, v.now())
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(f federation.FunctionStatus) bool { return name != "" && f.Name != name })
	var g errgroup.Group
	for i := range all {
		g.Go(func() error {
			replicas, err := v.replicasOf(ctx, all[i].Name)
			all[i].Replicas, all[i].Machines = len(replicas), discovery.Machines(replicas, all[i].Name)
			all[i].Versions = strings.Join(versionsOf(replicas), ",")
			all[i].Assess(v.now())
			return err
		})
	}
	return all, g.Wait()
}

// replicasOf returns the replicas of an own function that answer the discovery.
func (v invoker) replicasOf(ctx context.Context, name string) ([]micro.Stats, error) {
	ctx, cancel := context.WithTimeout(ctx, discoveryTime)
	defer cancel()
	replicas, err := discovery.Services(ctx, v.bus.Conn(), v.site, name)
	return slices.DeleteFunc(replicas, func(r micro.Stats) bool { return !discovery.IsOwn(r, v.site) }), err
}

// versionsOf returns the distinct versions of replicas.
func versionsOf(replicas []micro.Stats) (versions []string) {
	for _, r := range replicas {
		versions = append(versions, validVersion(cmp.Or(r.Metadata[fn.VersionKey], r.Version)))
	}
	slices.Sort(versions)
	return slices.Compact(versions)
}

// validVersion returns the version that a replica names, unless it cannot be one.
func validVersion(version string) string {
	if fn.CheckVersion(version) != nil {
		return federation.UnknownVersion
	}
	return version
}

// discoveryTime limits the wait for a replica that does not answer. It is shorter than the time for a scrape.
const discoveryTime = 700 * time.Millisecond

func (v invoker) subjectOf(name string) string { return subject.Function(v.site, "fn", name) }
