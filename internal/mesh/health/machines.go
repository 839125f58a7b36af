package health

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

// machines checks that each machine answers, and has its database, its streams and its hub.
func (p *probe) machines(ctx context.Context) ([]problem, error) {
	var absent []problem
	var errAbsent error
	var asking sync.WaitGroup
	asking.Go(func() { absent, errAbsent = p.absentMachines(ctx) })
	reports, err := p.reports()
	asking.Wait()
	return append(absent, OfMachines(reports)...), errors.Join(errAbsent, err)
}

// OfMachines returns a problem for each machine that lacks a part. If all lack the database or the hub, other checks
// report that.
func OfMachines(reports []machines.Report) (all []problems.Problem) {
	hasDatabase := slices.ContainsFunc(reports, func(r machines.Report) bool { return r.Database == machines.Works })
	hasHub := slices.ContainsFunc(reports, func(r machines.Report) bool { return r.Hub == machines.Works })
	for _, r := range reports {
		var lacks, causes, steps []string
		add := func(isLacking bool, what string, cause machines.Check, step string) {
			if isLacking {
				lacks, causes, steps = append(lacks, what), append(causes, string(cause)), append(steps, step)
			}
		}
		add(hasDatabase && r.Database.Fails(), "cannot use the database", r.Database,
			"Check its network to PostgreSQL, and its DATABASE_URL.")
		add(r.Streams.Fails(), "cannot store streams", r.Streams, "Free space on its disk. It then restarts by itself.")
		add(hasHub && r.Hub.Fails(), "does not reach the hub", r.Hub, "Run auroramesh doctor there.")
		if lacks != nil {
			all = append(all, problem{
				Kind: problems.Machine, Subject: r.Machine, Title: "The machine " + r.Machine + " " + strings.Join(lacks, " and "),
				Detail:   "The other machines do its work. Cause: " + strings.Join(causes, "; ") + ".",
				NextStep: strings.Join(steps, " "),
			})
		}
	}
	return all
}

// absentMachines checks that the NATS server of each machine answers.
func (p *probe) absentMachines(ctx context.Context) (all []problem, _ error) {
	size := p.Settings.Replicas
	if size <= 1 || p.Bus.Conn().ConnectedClusterName() == "" {
		return nil, nil
	}
	names, errNames := enrol.Dir(p.Settings.Dir).Servers(p.own)
	servers, missing, err := p.presence.Check(ctx, p.Bus.JetStream(), p.own, names, size)
	if err := errors.Join(errNames, err); err != nil || len(missing) == 0 {
		return nil, err
	}
	detail := fmt.Sprintf("%d of %d machines answer, and the site needs %d.", len(servers), size, machines.Majority(size))
	if p.Settings.Primary == p.Settings.SiteID {
		_, err := function.Ask(ctx, p.Bus, p.own, function.HealthEndpoint("authority"), struct{}{})
		if fault.Is(err, fault.Unavailable) {
			detail += " None of them runs the authority, so no site can join, renew its certificate or be revoked."
		}
	}
	for _, name := range missing {
		host := machines.HostOf(name)
		all = append(all, problem{
			Kind: problems.Machine, Subject: host, Title: "The machine " + host + " does not answer", Detail: detail,
			NextStep: "Start it, or repair its network. To replace it, see auroramesh machines --help.",
		})
	}
	return all, nil
}
