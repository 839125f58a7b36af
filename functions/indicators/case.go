package indicators

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/indicator"
	"github.com/auroramesh/auroramesh/internal/kit/shortid"
	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// addFromCase adds IOCs of a case as indicators, with the checks of [watcher.add]. A private address is never
// suggested, so a person has chosen it, and only a network needs a confirmation too.
func (w watcher) addFromCase(ctx context.Context, q ask.CaseWatch) (added ask.IndicatorsAdded, err error) {
	c, err := w.store.Case(ctx, strings.ToLower(q.ID))
	if err != nil {
		return added, err
	}
	alerts, err := w.store.AlertsOfCase(ctx, c)
	if err != nil {
		return added, err
	}
	iocs, err := chosenIOCs(c.AllValues(alerts), q.Input.Values)
	if err != nil {
		return added, err
	}
	values := make([]string, len(iocs))
	for i, v := range iocs {
		values[i] = v.Value
	}
	active, err := w.store.ActiveIndicators(ctx, values, w.now())
	if err != nil {
		return added, err
	}
	n := ask.NewIndicators{Reason: cmp.Or(q.Input.Reason, "Case "+shortid.Of(c.ID)), Confirm: q.Input.Confirm}
	for _, v := range iocs {
		if !slices.ContainsFunc(active, func(i federation.Indicator) bool {
			return i.Site == w.bus.Site().ID && i.Type == v.Type && i.Value == v.Value &&
				(!n.Confirm || w.outlet.base.Unconfirmed(i) == "")
		}) {
			n.Items = append(n.Items, ask.IndicatorInput{Type: v.Type, Value: v.Value, TLP: labelOf(v, c, alerts)})
		}
	}
	if len(n.Items) == 0 {
		return ask.IndicatorsAdded{Unchanged: len(iocs)}, nil
	}
	if err := n.Validate(); err != nil {
		return added, err
	}
	all, err := w.read(n, !n.Confirm && !slices.ContainsFunc(values, federation.IsNetwork))
	if err != nil {
		return added, err
	}
	added, err = w.addChecked(ctx, n, all)
	added.Unchanged = len(iocs) - added.Added
	return added, err
}

// chosenIOCs returns the IOCs that a person has named, or else the suggested ones.
func chosenIOCs(all []federation.CaseValue, named []string) (iocs []federation.CaseValue, err error) {
	if len(named) == 0 {
		iocs = indicator.SuggestedOfCase(all)
	}
	if n := len(iocs) + len(named); n == 0 || n > ask.MaxIndicators {
		return nil, fault.New(fault.Invalid, "%d IOCs of the case are selected: name 1 to %d", n, ask.MaxIndicators)
	}
	for _, text := range named {
		term, err := federation.ParseSearchTerm(text)
		i := slices.IndexFunc(all, func(v federation.CaseValue) bool {
			return v.Type != federation.Asset && (v.Value == text || err == nil && v.Value == term.Value)
		})
		if i < 0 {
			return nil, fault.New(fault.NotFound, "the case has no IOC %q", text)
		}
		iocs = append(iocs, all[i])
	}
	return iocs, nil
}

// labelOf returns the strictest label of a case and of its alerts with an IOC, if that label forbids sharing. Otherwise
// it is empty, so that a former indicator keeps a stricter one.
func labelOf(v federation.CaseValue, c federation.Case, alerts []federation.Alert) federation.TLP {
	strictest := c.TLP
	for _, a := range alerts {
		if slices.ContainsFunc(a.IOCs, func(i federation.IOC) bool { return i.Value == v.Value }) {
			strictest = label.Strictest(strictest, a.TLP)
		}
	}
	if strictest.Shareable() {
		return ""
	}
	return strictest
}
