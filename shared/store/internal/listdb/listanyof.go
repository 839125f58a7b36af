package listdb

import (
	"context"
	"slices"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// listAnyOf merges the lists of all filters in f.AnyOf. An alert is in at most one of them. Each of these queries uses
// an index, which one query for several values of a column could not.
func (s Tables) listAnyOf(ctx context.Context, f federation.AlertFilter) (federation.List[federation.Alert], error) {
	all := federation.List[federation.Alert]{Limit: f.Limit}
	ascending := !f.Changed.IsZero() || f.Sort == federation.OldestFirst
	isLater := func(a, b federation.Cursor) bool { // in the order of the list
		order := compareInPageOrder(federation.AlertQuery{}, a, b)
		return ascending && order < 0 || !ascending && order > 0
	}
	list := s.ListAlerts
	if f.Sort == federation.HighestSeverityFirst { // all filters have the same severity
		list = s.listFound
	}
	var end federation.Cursor // the list is complete up to here; zero: completely
	for _, one := range f.AnyOf {
		one.Page, one.After, one.Sort, one.Changed, one.Settled, one.AnyOf = f.Page, f.After, f.Sort,
			f.Changed, f.Settled, nil
		part, err := list(ctx, one)
		if err != nil {
			return all, err
		}
		all.Items, all.Total, all.More = append(all.Items, part.Items...), all.Total+part.Total, all.More || part.More
		if part.Next == "" {
			continue
		}
		next, err := federation.ParseCursor("next", part.Next)
		if err != nil {
			return all, err
		}
		if end.IsZero() || isLater(end, next) {
			end = next
		}
	}
	if !end.IsZero() {
		all.Items = slices.DeleteFunc(all.Items, func(a federation.Alert) bool { return isLater(f.Position(a), end) })
		all.Next = end.String()
	}
	slices.SortFunc(all.Items, func(a, b federation.Alert) int {
		if isLater(f.Position(a), f.Position(b)) {
			return 1
		}
		return -1
	})
	if len(all.Items) > f.Limit {
		all.Items = all.Items[:f.Limit]
		all.Next = f.Position(all.Items[f.Limit-1]).String()
	}
	if f.IsCounted() && len(all.Items) < f.Limit && all.Next != "" { // one list has examined too many alerts
		all.Total, all.LookedTo = len(all.Items), all.Next
	}
	if !f.IsCounted() && f.Changed.IsZero() {
		all.Total, all.More = len(all.Items), all.Next != ""
	}
	return all, nil
}
