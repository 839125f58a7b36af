package alertquery

import (
	"context"

	grammar "github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// exportedAlerts is the maximum number of alerts in one part of an export.
const exportedAlerts = 1000

// export returns the next part of an export.
func (q query) export(ctx context.Context, r ask.ExportRequest) (page ask.ExportPage, err error) {
	of, err := q.selection(ctx, grammar.Filter{Query: r.Query, Text: r.Text, Owner: r.Owner}.String(), r.Me)
	if err != nil {
		return page, err
	}
	r.Limit = exportedAlerts
	if page.Items, page.Next, err = q.store.ListsOf(of).ExportAlerts(ctx, r.WorkQuery, r.Until); err != nil {
		return page, err
	}
	if r.After.IsZero() {
		if page.Columns, err = q.store.ResultColumns(ctx); err != nil {
			return page, err
		}
	}
	if err := q.addOwnersAndResults(ctx, page.Items); err != nil {
		return page, err
	}
	size := 0
	for i, a := range page.Items {
		if size += a.Size(); size > maxResponse && i > 0 {
			page.Items, page.Next = page.Items[:i], federation.CursorOf(page.Items[i-1])
			break
		}
	}
	return page, nil
}
