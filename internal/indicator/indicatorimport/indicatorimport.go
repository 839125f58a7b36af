// Package indicatorimport compares a list with the indicators that a site has imported from it before, and applies the
// difference. The function indicators runs it.
package indicatorimport

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/kit/reserved"
	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// guardFrom is the number of withdrawals from which an import needs a confirmation if it withdraws more than half of a
// list.
const guardFrom = 10

// HowToConfirm is the end of the error message that asks for a confirmation. A client can replace it with its own way
// to confirm.
const HowToConfirm = "set confirm to true"

// Site reads and changes the indicators of a site.
type Site interface {
	Indicators(context.Context, federation.IndicatorQuery) (ask.List[federation.Indicator], error)
	AddIndicators(context.Context, ask.NewIndicators) (ask.IndicatorsAdded, error)
	WithdrawIndicators(context.Context, ask.WithdrawnIndicators) (ask.IndicatorsWithdrawn, error)
}

// SharingSite is a [Site] that remembers every list that contains a value, and not only the one that maintains it.
type SharingSite interface {
	// EachListed calls visit for each value of the list whose indicator a person or another list maintains.
	EachListed(ctx context.Context, list string, visit func(federation.Indicator)) error
}

// Plan contains the changes of an import.
type Plan struct {
	list         string
	items        []ask.IndicatorInput // the distinct values of the list
	add          []int                // ascending indexes of the items to add
	gone         []key
	private      int // number of values that were left out
	leftOut      blocklist.Report
	needsConfirm bool // only in a dry run
	// confirmsPrivate is [ask.IndicatorImport.Private].
	confirmsPrivate bool
}

type key struct{ kind, value string }

// Compare returns the changes that import n.Items, which may have any length. It changes nothing at the site. The error
// is Conflict if the import would withdraw most of the list without a confirmation.
//
// To fit a long list into the memory of a function, Compare overwrites n.Items, and keeps only one page of the stored
// indicators at a time.
func Compare(ctx context.Context, site Site, n ask.IndicatorImport, now time.Time) (Plan, error) {
	items, index, err := distinct(n.Items)
	if err != nil {
		return Plan{}, err
	}
	if n.Skip > len(items) {
		return Plan{}, badfield.Error("the import is not valid",
			"skip", strconv.Itoa(n.Skip), "0, or the value of next in the previous response for the same list")
	}
	for i := range items {
		items[i].TLP = cmp.Or(items[i].TLP, n.TLP)
	}
	isCurrent := map[int]bool{} // by index, for each item that the site has
	gone := map[key]bool{}
	isKept := map[key]bool{}
	for _, item := range n.Keep {
		kind, value, err := item.Read()
		if err != nil {
			return Plan{}, err
		}
		isKept[key{kind, value}] = true
	}
	p := Plan{list: n.List, items: items, confirmsPrivate: n.Private}
	before := 0
	compare := func(was federation.Indicator) {
		before++
		if i, ok := index[key{was.Type, was.Value}]; ok {
			items[i].TLP = cmp.Or(items[i].TLP, was.TLP) // an item without a label keeps the stored one
			isCurrent[i] = !isOutdated(was, items[i], n.Until, now) && was.WatchOnly == p.isWatchOnly(items[i])
			if p.isLeftOut(items[i]) {
				gone[key{was.Type, was.Value}] = true
			}
		} else if !isKept[key{was.Type, was.Value}] {
			gone[key{was.Type, was.Value}] = true
		}
	}
	if err := eachImported(ctx, site.Indicators, federation.IndicatorQuery{List: n.List}, compare); err != nil {
		return Plan{}, err
	}
	if s, ok := site.(SharingSite); ok {
		if err := s.EachListed(ctx, n.List, compare); err != nil {
			return Plan{}, err
		}
	}
	missing := 0
	for k := range gone {
		if !isCorrected(k, index) {
			missing++
		}
	}
	needsConfirm := missing >= guardFrom && 2*missing > before && !n.Confirm
	if needsConfirm && !n.DryRun {
		return Plan{}, fault.New(fault.Conflict,
			"the import would withdraw %d of the %d values of the list; nothing was changed. If that is right, %s",
			len(gone), before, HowToConfirm)
	}
	p.needsConfirm = needsConfirm
	p.gone = slices.SortedFunc(maps.Keys(gone), func(a, b key) int { return strings.Compare(a.value, b.value) })
	for i := range items {
		if p.isLeftOut(items[i]) {
			p.private++
			p.leftOut.Add(federation.RiskPrivateRange, items[i].Value)
			continue
		}
		if i < n.Skip || isCurrent[i] {
			continue
		}
		item := &items[i]
		if item.Until = cmp.Or(item.Until, n.Until); item.Until != nil && !item.Until.After(now) {
			return Plan{}, badfield.Error("the end of "+item.Value+" is not valid",
				"until", item.Until.UTC().Format(time.RFC3339), "a time in the future")
		}
		p.add = append(p.add, i)
	}
	return p, nil
}

func (p *Plan) isWatchOnly(i ask.IndicatorInput) bool {
	return blocklist.IsWatchOnly(i, p.confirmsPrivate)
}

// isLeftOut reports whether an item does not become an indicator. Public lists name whole private ranges, which would
// match nearly every alert of every site.
func (p *Plan) isLeftOut(i ask.IndicatorInput) bool {
	return p.isWatchOnly(i) && reserved.ContainsRange(i.Value)
}

// Indicators returns the values of the list that are or become indicators, without a site, a reason or times.
func (p *Plan) Indicators() iter.Seq[federation.Indicator] {
	return func(yield func(federation.Indicator) bool) {
		for _, i := range p.items {
			if !p.isLeftOut(i) && !yield(federation.Indicator{
				Type: i.Type, Value: i.Value, List: p.list, TLP: i.TLP, WatchOnly: p.isWatchOnly(i),
			}) {
				return
			}
		}
	}
}

// AddReport adds the values that the site leaves out of its block lists to the results of the plan.
func (p *Plan) AddReport(r blocklist.Report) { p.leftOut = append(p.leftOut, r...) }

// distinct converts the types and values of the items, in place, to the form in which a site stores them. It returns
// one item per value, and the index of each. If a value occurs twice, the last item counts, with the strictest label.
func distinct(items []ask.IndicatorInput) (all []ask.IndicatorInput, index map[key]int, err error) {
	all, index = items[:0], make(map[key]int, len(items))
	for _, item := range items {
		if item.Type, item.Value, err = item.Read(); err != nil {
			return nil, nil, err
		}
		if i, ok := index[key{item.Type, item.Value}]; ok {
			item.TLP = label.Strictest(all[i].TLP, item.TLP)
			all[i] = item
			continue
		}
		index[key{item.Type, item.Value}] = len(all)
		all = append(all, item)
	}
	return all, index, nil
}

// eachImported calls visit for each indicator of this site that a query for a list selects.
func eachImported(ctx context.Context, indicators Lister, q federation.IndicatorQuery,
	visit func(federation.Indicator)) error {
	after := time.Unix(0, 0)
	for {
		q.Limit, q.Site, q.After = ask.MaxLimit, federation.OriginLocal, &after
		page, err := indicators(ctx, q)
		if err != nil {
			return err
		}
		for _, i := range page.Items {
			visit(i)
			after = i.Added
		}
		if !page.More {
			return nil
		}
	}
}

// periodTolerance is the difference up to which two imports count as having the same period. A client computes the end
// before it reads the list, which can take some minutes.
const periodTolerance = 15 * time.Minute

// isOutdated reports whether an indicator must be added again: its label, its reason or its end has changed, or half of
// its time has passed. The parameter until is the end for items without one, or nil. If it is later only because the
// same period begins later, it is no change; otherwise each import would send the whole list to all sites.
func isOutdated(was federation.Indicator, item ask.IndicatorInput, until *time.Time, now time.Time) bool {
	period, remaining := was.Until.Sub(was.Updated), was.Until.Sub(now)
	switch {
	case was.TLP != item.TLP || was.Reason != strings.TrimSpace(item.Reason):
		return true
	case item.Until != nil:
		return !was.Until.Equal(item.Until.Truncate(time.Microsecond))
	case until == nil:
		return remaining < period/2
	}
	wanted := until.Truncate(time.Microsecond).Sub(now)
	return wanted < remaining || remaining < wanted/2 || wanted > period+periodTolerance
}

// NeedsConfirm reports whether the plan of a dry run withdraws so much that the import needs a confirmation.
func (p *Plan) NeedsConfirm() bool { return p.needsConfirm }

// Apply makes the changes in batches, the withdrawals last. Before each batch except the first, it calls pause, and
// returns an incomplete result if pause returns true. It removes the changes that it has made from the plan, and counts
// them also if it returns an error.
func (p *Plan) Apply(ctx context.Context, site Site, pause func() bool) (ask.IndicatorsImported, error) {
	result := ask.IndicatorsImported{
		Values: len(p.items) - p.private, Next: len(p.items), Private: p.private,
		WatchOnly: p.leftOut.Unconfirmed(), LeftOut: p.leftOut.Field(),
	}
	hasStarted := false
	for indexes := range slices.Chunk(p.add, ask.MaxIndicators) {
		if hasStarted && pause() {
			result.More, result.Next = true, indexes[0]
			return result, nil
		}
		// The values come from a list, so sharing them does not reveal what this site has seen.
		batch := ask.NewIndicators{List: p.list, Confirm: true}
		for _, i := range indexes {
			batch.Items = append(batch.Items, p.items[i])
		}
		r, err := site.AddIndicators(ctx, batch)
		if err != nil {
			return result, err
		}
		result.Added, p.add, hasStarted = result.Added+r.Added, p.add[len(indexes):], true
	}
	for keys := range slices.Chunk(p.gone, ask.MaxIndicators) {
		if hasStarted && pause() {
			result.More = true
			return result, nil
		}
		var batch ask.WithdrawnIndicators
		for _, k := range keys {
			batch.Items = append(batch.Items, ask.IndicatorInput{Type: k.kind, Value: k.value})
		}
		r, err := site.WithdrawIndicators(ctx, batch)
		if err != nil {
			return result, err
		}
		result.Withdrawn, p.gone, hasStarted = result.Withdrawn+r.Withdrawn, p.gone[len(keys):], true
	}
	return result, nil
}
