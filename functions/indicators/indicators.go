// Package indicators watches for the values that people at any site have added as indicators. It adds and withdraws the
// indicators of this site, searches the alerts of this site for the indicators of all sites, and reports each sighting
// to the site that added the indicator.
//
// Indicators and sightings are entries of the site log, which the function sitelog exchanges with the peers.
package indicators

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/internal/indicator/indicatorimport"
	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/internal/source/home"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/indicatordb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// watchInterval is the time between two comparisons of new alerts with the indicators.
	watchInterval = 5 * time.Second
	// searchAgainAfter is the time after which the alerts are searched again for all indicators.
	searchAgainAfter = time.Hour
	// batchSize is the number of indicators that are searched before their sightings are stored. One run searches up to
	// maxBatches batches.
	batchSize  = 100
	maxBatches = 50
)

// Config contains the settings of the function.
type Config struct {
	// Gate is the outbound gate for peers without a gate of their own.
	Gate federation.Gate
	// ReportNotShared adds the number of alerts that this site does not share to its sightings.
	ReportNotShared bool
	// Home lists the networks and the domains of the site, separated by commas. They stay out of its block lists.
	Home string
}

// New returns the indicators function for the site to which bus is connected.
func New(c Config, st *store.Store, bus *function.Bus, log *slog.Logger, now func() time.Time) function.Function {
	o := &outlet{
		store: tablesOf(st), bus: bus, now: now, started: now(), base: blocklist.NewCheck(bus.Site().ID, home.Parse(c.Home)),
	}
	w := watcher{c.Gate, c.ReportNotShared, tablesOf(st), bus, log, now, &allowCache{}, &indicatorimport.Runs{}, o}
	return function.Function{
		Name:        ask.Indicators,
		Description: "Watches for the values that people at any site have added as indicators.",
		Triggers: append([]function.Trigger{
			function.Reply(ask.ListIndicators, w.list),
			function.Reply(ask.WatchedValues, w.watched),
			function.Reply(blocklist.Awaiting, w.awaiting),
			function.Reply(ask.IndicatorsInAlerts, w.inAlerts),
			function.Reply(ask.MatchedIndicators, w.matched),
			function.Reply(ask.AddIndicators, w.add),
			function.Reply(ask.WatchCase, w.addFromCase),
			function.Reply(ask.WithdrawIndicators, w.withdraw),
			// One import at a time, because a long list needs much memory.
			function.Reply(ask.ImportIndicators, w.importList,
				function.Timeout(ask.ImportTimeout), function.Parallel(1)),
			function.Reply(indicatorimport.Preview, w.previewImport,
				function.Timeout(ask.ImportTimeout), function.Parallel(1)),
			function.OnDue(watchInterval, w.watch, function.Named("watch"), function.CancelOnStop(),
				function.Woken(w.search, function.CancelOnStop())),
			function.Every(searchAgainAfter, w.searchAgain, function.Named("again"), function.CancelOnStop()),
		}, o.triggers()...),
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type watcher struct {
	gate            federation.Gate
	reportNotShared bool
	store           tables
	bus             *function.Bus
	log             *slog.Logger
	now             func() time.Time
	allowed         *allowCache
	imports         *indicatorimport.Runs
	outlet          *outlet
}

func (w watcher) list(ctx context.Context, q federation.IndicatorQuery) (ask.List[federation.Indicator], error) {
	if q.Site == federation.OriginLocal {
		q.Site = w.bus.Site().ID
	}
	page, err := w.store.Indicators(ctx, q, w.now())
	if err != nil {
		return page, err
	}
	lists, err := w.allowLists(ctx)
	if err != nil {
		w.log.WarnContext(ctx, "reading the allow lists of the policy failed", "error", err)
	}
	notSearched(page.Items, lists)
	return page, w.explain(ctx, w.explainingCheck(ctx), page.Items)
}

func (w watcher) watched(ctx context.Context, q ask.ValuesQuery) (ask.IndicatorsFound, error) {
	found, err := w.store.ActiveIndicators(ctx, q.Values, w.now())
	if err != nil || len(found) == 0 {
		return ask.IndicatorsFound{Items: found}, err
	}
	lists, err := w.allowLists(ctx)
	notSearched(found, lists)
	return ask.IndicatorsFound{
		Items: slices.DeleteFunc(found, func(i federation.Indicator) bool { return i.AllowList != "" }),
	}, err
}

func (w watcher) add(ctx context.Context, n ask.NewIndicators) (ask.IndicatorsAdded, error) {
	all, err := w.read(n, false)
	if err != nil {
		return ask.IndicatorsAdded{}, err
	}
	return w.addChecked(ctx, n, all)
}

// addChecked adds the indicators of a request if they are confirmed or may leave the site.
func (w watcher) addChecked(ctx context.Context, n ask.NewIndicators,
	all []federation.Indicator) (ask.IndicatorsAdded, error) {
	if err := w.confirm(ctx, n, all); err != nil {
		return ask.IndicatorsAdded{}, err
	}
	labelled, err := w.store.WithStoredLabels(ctx, w.bus.Site().ID, all)
	if err != nil {
		return ask.IndicatorsAdded{}, err
	}
	leftOut, err := w.report(ctx, slices.Values(labelled))
	if err == nil && !n.Confirm {
		err = w.checkMayLeave(ctx, labelled)
	}
	if risky := w.unconfirmed(all); fault.Is(err, fault.Conflict) && len(risky) > 0 && !n.Unconfirm {
		err = fault.New(fault.Conflict, "a confirmation puts these values into block lists, although a site may need "+
			"them: %s. Also, %s", strings.Join(risky, ", "), fault.Of(err).Message)
	}
	if err != nil {
		return ask.IndicatorsAdded{}, err
	}
	added, err := w.store.AddIndicators(ctx, w.bus.Site().ID, all, w.now())
	if err == nil && added > 0 {
		w.wake(ctx, ask.SiteLog)
		w.wake(ctx, ask.Indicators)
	}
	return ask.IndicatorsAdded{
		Added: added, Unchanged: len(all) - added, WatchOnly: leftOut.Unconfirmed(), LeftOut: leftOut.Field(),
	}, err
}

// read returns the indicators of a request without duplicates. If a value occurs twice, the last one counts, with
// the strictest label. An indicator has no label if the request names none. Private addresses are only watched,
// unless blockPrivate is set.
func (w watcher) read(n ask.NewIndicators, blockPrivate bool) ([]federation.Indicator, error) {
	at := w.now()
	var wrong fault.Fields
	var all []federation.Indicator
	for _, item := range n.Items {
		kind, value, err := item.Read()
		if err != nil {
			return nil, err
		}
		i := federation.Indicator{
			Type: kind, Value: value, Reason: strings.TrimSpace(item.Reason), List: n.List, TLP: item.TLP,
			Until: at.Add(federation.IndicatorPeriod(kind)).Truncate(time.Second), Site: w.bus.Site().ID,
		}
		i.Reason = cmp.Or(i.Reason, strings.TrimSpace(n.Reason))
		i.TLP = cmp.Or(i.TLP, n.TLP)
		for _, until := range []*time.Time{n.Until, item.Until} {
			if until != nil {
				i.Until = *until
			}
		}
		if !i.Until.After(at) {
			wrong.Add("until", i.Until.UTC().Format(time.RFC3339), "a time in the future")
			return nil, wrong.Err("the indicators are not valid")
		}
		if earlier := slices.IndexFunc(all, isSame(i)); earlier >= 0 {
			i.TLP = label.Strictest(all[earlier].TLP, i.TLP)
			all = slices.Delete(all, earlier, earlier+1)
		}
		item.Type, item.Value, item.TLP = i.Type, i.Value, i.TLP
		i.WatchOnly = blocklist.IsWatchOnly(item, blockPrivate)
		all = append(all, i)
	}
	return all, nil
}

// checkMayLeave returns a Conflict error if a value occurs at this site, but only in alerts whose label forbids
// sharing, or if an indicator or a case with such a label has it.
func (w watcher) checkMayLeave(ctx context.Context, all []federation.Indicator) error {
	var terms []federation.SearchTerm
	var shared []string
	for _, i := range all {
		if federation.PeerAudience(w.gate).SeesLabel(i.TLP) {
			terms, shared = append(terms, federation.IndicatorTerm(i.Type, i.Value)), append(shared, i.Value)
		}
	}
	covering, err := w.store.ActiveIndicators(ctx, shared, w.now())
	if err != nil {
		return err
	}
	for _, i := range covering { // an equal value gets the label that the request names
		if !federation.PeerAudience(w.gate).SeesLabel(i.TLP) && !slices.ContainsFunc(all, isSame(i)) {
			return fault.New(fault.Conflict, "a value matches the indicator %s, which must not leave this site, and all "+
				"sites would receive it. To add it anyway, confirm it", i.Value)
		}
	}
	inCases, err := w.store.InRestrictedCases(ctx, terms)
	if err != nil {
		return err
	}
	if len(inCases) > 0 {
		return fault.New(fault.Conflict, "these values are in a case that must not leave this site, and all sites would "+
			"receive them: %s. To add them anyway, confirm it", strings.Join(inCases, ", "))
	}
	restricted, err := w.store.OnlyInRestrictedAlerts(ctx, terms)
	if err != nil || len(restricted) == 0 {
		return err
	}
	values := make([]string, len(restricted))
	for i, t := range restricted {
		values[i] = t.Value
	}
	return fault.New(fault.Conflict,
		"these values occur here only in alerts that must not leave this site, and all sites would receive them: %s. "+
			"To add them anyway, confirm it", strings.Join(values, ", "))
}

func isSame(i federation.Indicator) func(federation.Indicator) bool {
	return func(o federation.Indicator) bool { return o.Type == i.Type && o.Value == i.Value }
}

// wake wakes a function. It is no error if that fails, because the function also runs on a schedule.
func (w watcher) wake(ctx context.Context, name string) {
	if err := w.bus.Wake(name); err != nil {
		w.log.WarnContext(ctx, "failed to wake a function", "function", name, "error", err)
	}
}

// watch compares the alerts that this site has raised since the last run with the indicators.
func (w watcher) watch(ctx context.Context) error {
	if err := w.store.CompareNewAlerts(ctx, w.now()); err != nil {
		return err
	}
	return w.search(ctx)
}

func (w watcher) searchAgain(ctx context.Context) error {
	return w.store.SearchIndicatorsAgain(ctx, w.now())
}

// search searches the alerts of this site for the indicators that are due, and stores what it has found.
func (w watcher) search(ctx context.Context) error {
	own := w.bus.Site().ID
	lists, err := w.applyAllowLists(ctx)
	if err != nil {
		return err
	}
	for range maxBatches {
		due, err := w.store.DueIndicators(ctx, w.now(), batchSize)
		if err != nil || len(due) == 0 {
			return err
		}
		gates, err := w.store.Gates(ctx, own, federation.Outbound, w.gate)
		if err != nil {
			return err
		}
		searched := make([]indicatordb.SearchedIndicator, len(due))
		for n, i := range due {
			if _, isAllowed := lists.Find(i.Value); isAllowed { // an earlier sighting ends
				none := federation.Sighting{Site: own, State: federation.SearchComplete}
				searched[n] = indicatordb.SearchedIndicator{Indicator: i, Found: none, Report: none}
				continue
			}
			gate := gates.For(i.Site)
			gate.Hold = gates.Default.Hold // the report for an older peer waits in the site log
			if searched[n], err = w.searchFor(ctx, i, gate); err != nil {
				return err
			}
		}
		if err := w.store.StoreSightings(ctx, own, searched, w.now()); err != nil {
			return err
		}
		w.wake(ctx, ask.SiteLog)
		w.wake(ctx, ask.AlertRelay) // for the events about new sightings
	}
	return nil
}

// searchFor searches the alerts of this site for one indicator. The parameter gate is the gate for its site.
func (w watcher) searchFor(ctx context.Context, i federation.Indicator,
	gate federation.Gate) (indicatordb.SearchedIndicator, error) {
	own, question := w.bus.Site().ID, match.Indicator(i.Type, i.Value)
	matches, err := w.store.FindMatches(ctx, "", question, time.Time{})
	searched := indicatordb.SearchedIndicator{Indicator: i, Found: sightingOf(matches.Found(own))}
	for _, a := range matches.Alerts {
		searched.Strictest = label.Strictest(searched.Strictest, a.TLP)
	}
	if err != nil || i.Site == own {
		return searched, err
	}
	searched.Postponed = gate.Hold != ""
	found, err := w.store.FindForPeer(ctx, own, gate, w.reportNotShared, question, time.Time{})
	if found.State.Searched() {
		searched.Report = sightingOf(found)
	}
	return searched, err
}

// sightingOf returns the sighting for the result of a search. Indexing does not change its state, because the site
// searches again afterwards, and would otherwise report each old sighting twice.
func sightingOf(f federation.Found) federation.Sighting {
	if f.Indexing && f.Alerts < federation.MaxFound {
		f.State = federation.SearchComplete
	}
	return federation.SightingOf(f)
}
