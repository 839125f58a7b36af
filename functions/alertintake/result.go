package alertintake

import (
	"context"
	"maps"
	"slices"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/internal/sharing/outbox"
	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// applyResult stores a result of an own function that changes or raises alerts.
func (i writer) applyResult(ctx context.Context, a functiondb.Attempt) (ask.None, error) {
	result := intake.ChangingResult{Attempt: a, Share: i.share("")}
	alerts, err := i.withLabelOfCause(ctx, a)
	if err != nil {
		return ask.None{}, err
	}
	for _, alert := range alerts {
		record, err := i.prepare(ask.RaiseRequest{Alert: alert})
		if err != nil {
			return ask.None{}, err
		}
		result.Records = append(result.Records, record)
	}
	raised, err := i.store.ApplyResult(ctx, i.bus.Site().ID, i.gate, result, i.now())
	if err != nil {
		return ask.None{}, err
	}
	for _, r := range raised.Records {
		i.countRaised(raised.Gates, r)
	}
	outbox.Wake(ctx, i.bus, i.log)
	return ask.None{}, nil
}

// withLabelOfCause returns the alerts of a result. They stay at the site if the alert that has caused them must stay
// now, or if a gate that excludes its source would admit them.
func (i writer) withLabelOfCause(ctx context.Context, a functiondb.Attempt) ([]federation.NewAlert, error) {
	if a.Call.AlertID == "" || len(a.Result.Alerts) == 0 {
		return a.Result.Alerts, nil
	}
	found, err := i.store.AlertsOf(ctx, []string{a.Call.AlertID})
	if err != nil {
		return nil, err
	}
	gates, err := i.store.Gates(ctx, i.bus.Site().ID, federation.Outbound, i.gate)
	if err != nil {
		return nil, err
	}
	cause, exists := found[a.Call.AlertID]
	alerts := slices.Clone(a.Result.Alerts)
	for n, alert := range alerts {
		alerts[n].TLP = label.Strictest(alert.TLP, cause.TLP)
		if !exists || cause.Withheld() || evadesGate(gates, cause.Source, alert.Source) {
			alerts[n].TLP = label.Strictest(alerts[n].TLP, federation.TLPAmberStrict)
		}
	}
	return alerts, nil
}

// evadesGate reports whether one of the gates excludes the source of a cause, but not that of its effect.
func evadesGate(gates federation.Gates, cause, effect string) bool {
	all := append(slices.Collect(maps.Values(gates.Peers)), gates.Default)
	return slices.ContainsFunc(all, func(g federation.Gate) bool {
		excludes := func(source string) bool {
			return g.Decide(federation.Critical, federation.TLPClear, source).Rule == federation.RuleSource
		}
		return excludes(cause) && !excludes(effect)
	})
}
