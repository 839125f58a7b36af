package indicators

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxInvalidItems is the number of invalid items that an error lists.
const maxInvalidItems = 20

// withdraw withdraws the indicator that each item would add, and those whose value equals its text. The two differ for
// a value that an older version has stored: version 0.2.0 stores *.bad.example as an asset, and not as a domain.
func (w watcher) withdraw(ctx context.Context, q ask.WithdrawnIndicators) (ask.IndicatorsWithdrawn, error) {
	result := ask.IndicatorsWithdrawn{Missing: []string{}}
	author, end := w.bus.Site().ID, w.store.WithdrawIndicators
	if q.Site != "" && q.Site != author {
		author, end = q.Site, w.store.EndPeerIndicators
	}
	named, err := w.namedBy(ctx, author, q.Items)
	if err != nil {
		return result, err
	}
	var all []federation.Indicator
	for _, i := range slices.Concat(named...) {
		if !slices.ContainsFunc(all, isSame(i)) {
			all = append(all, i)
		}
	}
	withdrawn, err := end(ctx, author, all, w.now())
	if err != nil {
		return result, err
	}
	result.Withdrawn = len(withdrawn)
	isWithdrawn := func(i federation.Indicator) bool { return slices.ContainsFunc(withdrawn, isSame(i)) }
	for _, some := range named {
		if !slices.ContainsFunc(some, isWithdrawn) && !slices.Contains(result.Missing, some[0].Value) {
			result.Missing = append(result.Missing, some[0].Value)
		}
	}
	if len(withdrawn) > 0 {
		w.wake(ctx, ask.SiteLog)
	}
	return result, nil
}

// namedBy returns at least one indicator per item. The error is Invalid if an item cannot be read, and equals no active
// indicator of the author.
func (w watcher) namedBy(ctx context.Context, author federation.SiteID,
	items []ask.IndicatorInput) ([][]federation.Indicator, error) {
	var values []string
	for _, item := range items {
		values = append(values, strings.TrimSpace(item.Value))
		if term, err := federation.ParseSearchTerm(item.Value); err == nil { // an asset with this text matches this value
			values = append(values, term.Value)
		}
	}
	active, err := w.store.ActiveIndicators(ctx, values, w.now())
	if err != nil {
		return nil, err
	}
	named := make([][]federation.Indicator, len(items))
	var wrong fault.Fields
	for n, item := range items {
		equal := slices.DeleteFunc(slices.Clone(active), func(i federation.Indicator) bool {
			return i.Site != author || i.Value != strings.TrimSpace(item.Value) ||
				item.Type != "" && !strings.EqualFold(item.Type, i.Type)
		})
		kind, value, err := item.Read()
		switch read := (federation.Indicator{Type: kind, Value: value}); {
		case err == nil && slices.ContainsFunc(equal, isSame(read)): // an equal value of another type stays
			named[n] = []federation.Indicator{read}
		case err == nil:
			named[n] = append(equal, read)
		case len(equal) > 0:
			named[n] = equal
		default:
			for _, f := range fault.Of(err).Fields {
				wrong.Add("items["+strconv.Itoa(n)+"].value", item.Value, f.Allowed)
			}
		}
	}
	return named, wrong[:min(len(wrong), maxInvalidItems)].Err("the indicators are not valid")
}
