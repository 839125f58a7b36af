package indicators

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// confirm gives the indicators of a request their confirmation for block lists: a new one, or the one that they have.
// A list can confirm only private addresses. Other risks need a person, because the content of a list changes.
func (w watcher) confirm(ctx context.Context, n ask.NewIndicators, all []federation.Indicator) error {
	risky := w.unconfirmed(all)
	if n.Unconfirm || len(risky) == 0 {
		return nil
	}
	active, err := w.store.ActiveIndicators(ctx, risky, w.now())
	if err != nil {
		return err
	}
	active = slices.DeleteFunc(active, func(i federation.Indicator) bool { return i.Site != w.bus.Site().ID })
	for k := range all {
		i := &all[k]
		switch at := slices.IndexFunc(active, isSame(*i)); {
		case n.List != "":
			i.WatchOnly = i.WatchOnly && (!n.Confirm || !blocklist.IsPrivate(i.Type, i.Value, i.TLP))
		case n.Confirm:
			i.Confirmed, i.WatchOnly = w.outlet.base.Unconfirmed(*i), false
		case at >= 0 && (active[at].TLP.Shareable() || !cmp.Or(i.TLP, active[at].TLP).Shareable()):
			// Sharing a value needs a new confirmation.
			i.Confirmed, i.WatchOnly = active[at].Confirmed, i.WatchOnly && active[at].WatchOnly
		}
	}
	return nil
}

// unconfirmed returns the values of the indicators that lack a confirmation.
func (w watcher) unconfirmed(all []federation.Indicator) (values []string) {
	for _, i := range all {
		if w.outlet.base.Unconfirmed(i) != "" {
			values = append(values, i.Value)
		}
	}
	return values
}

// explainingCheck returns the check for an explanation. Without readable allow lists, it knows the other risks.
func (w watcher) explainingCheck(ctx context.Context) blocklist.Check {
	check, err := w.outlet.check(ctx)
	if err != nil {
		w.log.WarnContext(ctx, "reading the allow lists of the policy failed", "error", err)
		return w.outlet.base
	}
	return check.Check
}

// explain sets WatchOnly and LeftOut as the API shows them. A value is not left out if a person, a list or a site has
// confirmed another indicator with it.
func (w watcher) explain(ctx context.Context, check blocklist.Check, all []federation.Indicator) error {
	var unconfirmed []string
	for n, i := range all {
		all[n].LeftOut, all[n].WatchOnly = check.Risk(i), check.Unconfirmed(i) != ""
		if all[n].WatchOnly {
			unconfirmed = append(unconfirmed, i.Value)
		}
	}
	if len(unconfirmed) == 0 {
		return nil
	}
	active, err := w.store.ActiveIndicators(ctx, unconfirmed, w.now())
	for _, other := range active {
		if !other.TLP.Shareable() || check.Unconfirmed(other) != "" {
			continue
		}
		for n, i := range all {
			if isSame(i)(other) && (i.Site != other.Site || i.List != other.List) {
				all[n].LeftOut = check.Risk(other)
			}
		}
	}
	return err
}

// report returns those of the new indicators of this site that it leaves out of its block lists despite their label.
func (w watcher) report(ctx context.Context, all iter.Seq[federation.Indicator]) (blocklist.Report, error) {
	check := w.explainingCheck(ctx)
	var report blocklist.Report
	var batch []federation.Indicator
	flush := func() error {
		err := w.explain(ctx, check, batch)
		for _, i := range batch {
			if i.LeftOut != "" {
				report.Add(i.LeftOut, i.Value)
			}
		}
		batch = batch[:0]
		return err
	}
	for i := range all {
		if i.Site = w.bus.Site().ID; !i.TLP.OrDefault().Shareable() || check.Risk(i) == "" {
			continue
		}
		if batch = append(batch, i); len(batch) == ask.MaxIndicators {
			if err := flush(); err != nil {
				return nil, err
			}
		}
	}
	if err := flush(); err != nil || len(report) == 0 {
		return nil, err
	}
	return report, nil
}

// awaiting returns the active indicators of all sites that a missing confirmation or an allow list keeps from blocking.
func (w watcher) awaiting(ctx context.Context, _ ask.None) (blocklist.Report, error) {
	check := w.explainingCheck(ctx)
	var report blocklist.Report
	for after := time.UnixMicro(0); !after.IsZero(); {
		found, next, err := w.outlet.active(ctx, nil, federation.OutsideAudience(false), after)
		if err != nil {
			return nil, err
		}
		if err := w.explain(ctx, check, found); err != nil {
			return nil, err
		}
		for _, i := range found {
			if blocklist.AwaitsConfirmation(i) || i.LeftOut == federation.RiskAllowed {
				report.AddStored(i.LeftOut, i.Value)
			}
		}
		after = next
	}
	return report, nil
}
