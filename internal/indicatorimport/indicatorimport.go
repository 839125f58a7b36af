// Package indicatorimport compares a list with the indicators that a site has imported from it before, and applies the
// difference. The function indicators runs it. The API client runs it only for sites of version 0.2.0, which have no
// route for imports.
package indicatorimport

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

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

// Plan contains the changes of an import.
type Plan struct {
	list  string
	items []ask.IndicatorInput // the distinct values of the list
	add   []int                // ascending indexes of the items to add
	gone  []ask.IndicatorInput
}

type key struct{ kind, value string }

// stored contains the fields of an active indicator that the comparison needs.
type stored struct {
	reason         string
	tlp            federation.TLP
	until, updated time.Time
}

// Compare returns the changes that import n.Items, which may have any length. It changes nothing at the site. The error
// is Conflict if the import would withdraw most of the list without a confirmation.
func Compare(ctx context.Context, site Site, n ask.IndicatorImport, now time.Time) (Plan, error) {
	items, err := distinct(n.Items)
	if err != nil {
		return Plan{}, err
	}
	known, err := active(ctx, site, n.List)
	if err != nil {
		return Plan{}, err
	}
	p, before := Plan{list: n.List, items: items}, len(known)
	for i := range items {
		item := &items[i]
		hasOwnEnd := item.Until != nil
		item.TLP, item.Until = cmp.Or(item.TLP, n.TLP.OrDefault()), cmp.Or(item.Until, n.Until)
		was, isKnown := known[key{item.Type, item.Value}]
		delete(known, key{item.Type, item.Value})
		if i < n.Skip || isKnown && !was.isOutdated(*item, hasOwnEnd, now) {
			continue
		}
		if item.Until != nil && !item.Until.After(now) {
			var wrong fault.Fields
			wrong.Add("until", item.Until.UTC().Format(time.RFC3339), "a time in the future")
			return Plan{}, wrong.Err("the end of " + item.Value + " is not valid")
		}
		p.add = append(p.add, i)
	}
	if gone := len(known); gone >= guardFrom && 2*gone > before && !n.Confirm {
		return Plan{}, fault.New(fault.Conflict,
			"the import would withdraw %d of the %d values of the list; nothing was changed. If that is right, %s",
			gone, before, HowToConfirm)
	}
	for k := range known {
		p.gone = append(p.gone, ask.IndicatorInput{Type: k.kind, Value: k.value})
	}
	return p, nil
}

// distinct returns the items with their types and values in the form in which a site stores them. If a value occurs
// twice, the last item counts.
func distinct(items []ask.IndicatorInput) ([]ask.IndicatorInput, error) {
	all, index := make([]ask.IndicatorInput, 0, len(items)), make(map[key]int, len(items))
	for _, item := range items {
		var err error
		if item.Type, item.Value, err = item.Read(); err != nil {
			return nil, err
		}
		if i, ok := index[key{item.Type, item.Value}]; ok {
			all[i] = item
			continue
		}
		index[key{item.Type, item.Value}] = len(all)
		all = append(all, item)
	}
	return all, nil
}

// active returns the active indicators that the site has imported from a list.
func active(ctx context.Context, site Site, list string) (map[key]stored, error) {
	known, after := map[key]stored{}, time.Unix(0, 0)
	for {
		page, err := site.Indicators(ctx, federation.IndicatorQuery{
			Page: ask.Page{Limit: ask.MaxLimit}, List: list, Site: federation.OriginLocal, After: &after,
		})
		if err != nil {
			return nil, err
		}
		for _, i := range page.Items {
			known[key{i.Type, i.Value}], after = stored{i.Reason, i.TLP, i.Until, i.Updated}, i.Added
		}
		if !page.More {
			return known, nil
		}
	}
}

// isOutdated reports whether an indicator must be added again: its label, its reason or the end date in the list has
// changed, or the list has no end date for it and half of its time has passed.
func (was stored) isOutdated(item ask.IndicatorInput, hasOwnEnd bool, now time.Time) bool {
	if was.tlp != item.TLP || was.reason != strings.TrimSpace(item.Reason) {
		return true
	}
	if hasOwnEnd {
		return !was.until.Equal(item.Until.Truncate(time.Microsecond))
	}
	return was.until.Sub(now) < was.until.Sub(was.updated)/2
}

// Apply makes the changes in batches, the withdrawals last. Before each batch except the first, it calls pause, and
// returns an incomplete result if pause returns true.
func (p Plan) Apply(ctx context.Context, site Site, pause func() bool) (ask.IndicatorsImported, error) {
	result := ask.IndicatorsImported{Values: len(p.items), Next: len(p.items)}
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
		result.Added, hasStarted = result.Added+r.Added, true
	}
	for batch := range slices.Chunk(p.gone, ask.MaxIndicators) {
		if hasStarted && pause() {
			result.More = true
			return result, nil
		}
		r, err := site.WithdrawIndicators(ctx, ask.WithdrawnIndicators{Items: batch})
		if err != nil {
			return result, err
		}
		result.Withdrawn, hasStarted = result.Withdrawn+r.Withdrawn, true
	}
	return result, nil
}
