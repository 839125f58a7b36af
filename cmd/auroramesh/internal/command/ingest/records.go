package ingest

import (
	"context"
	"slices"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// raiseFunc raises the alerts of several records and returns one result per record.
type raiseFunc func(context.Context, []federation.NewAlert) []raised

// connect checks that the site accepts alerts from this client. It returns the function that sends them, which waits
// during an outage, and the address of the site. Only with --follow, connect waits for a site that has never answered.
func (c *Command) connect(ctx context.Context, env *program.Env, siteOutage *siteclient.Outage) (raise raiseFunc,
	base string, err error) {
	client, err := c.Client(env, apiclient.Attempts(0), apiclient.OnRetry(siteOutage.Retry))
	probe := client
	if err == nil && !c.Follow {
		probe, err = c.Client(env)
	}
	if err != nil {
		return nil, "", err
	}
	me, err := probe.Me(ctx)
	if err != nil {
		return nil, "", err
	}
	if !me.May(access.AlertsRaise) {
		return nil, "", fault.New(fault.Forbidden, "%s lacks the scope %s or %s", me.Name, access.AlertsRaise,
			access.AlertsWrite)
	}
	siteOutage.Over()
	send := raiseBatch(client)
	return func(ctx context.Context, records []federation.NewAlert) []raised {
		results := send(ctx, records)
		if ctx.Err() == nil {
			siteOutage.Over()
		}
		return results
	}, client.Base(), nil
}

// raiseBatch returns a function that raises the alerts of several records with one request. If the request is too
// large, the function splits it.
func raiseBatch(client *apiclient.Client) raiseFunc {
	var raise raiseFunc
	raise = func(ctx context.Context, records []federation.NewAlert) []raised {
		all := make([]raised, len(records))
		results, err := client.RaiseRecords(ctx, records)
		if half := len(records) / 2; half > 0 && fault.Is(err, fault.TooLarge) {
			return slices.Concat(raise(ctx, records[:half]), raise(ctx, records[half:]))
		}
		if err != nil {
			for i := range all {
				all[i].err = err
			}
			return all
		}
		for i, r := range results {
			all[i] = raised{outcome: r.Outcome, warnings: r.Warnings}
			if r.Outcome == federation.Rejected {
				all[i].err = fault.New(fault.Invalid, "%s", r.Reason)
			}
		}
		return all
	}
	return raise
}

// raised is the result of raising one alert.
type raised struct {
	outcome  federation.Outcome
	warnings []fault.Field
	err      error
}
