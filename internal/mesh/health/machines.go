package health

import (
	"context"
	"errors"
	"fmt"

	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

// machines checks that the NATS server of each machine answers.
func (p *probe) machines(ctx context.Context) (all []problem, _ error) {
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
