package console

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/queueview"
	"github.com/auroramesh/auroramesh/internal/rules/alertrule"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// foldRow is a row of the queue that stands for many alerts of one rule.
type foldRow struct {
	alertrule.Fold
	// Number is the number of its alerts as a text, and SeenAt the time at which they were counted.
	Number, SeenAt string
	Href, MuteHref string
	Rows           []alertRow // of the examples
	// HasOtherAssets and HasOtherIOCs are set if the examples differ in them. A shortened IOC has no room for a mark.
	HasOtherAssets, HasOtherIOCs bool
}

func newFoldRow(f alertrule.Fold, r queueRequest, seenAt time.Time) *foldRow {
	if f.Newest.After(seenAt) { // it has arrived during the request
		seenAt = f.Newest
	}
	row := &foldRow{
		Fold: f, Number: count(f.Alerts), SeenAt: seenAt.UTC().Format(time.RFC3339Nano), Href: r.href(f.Query),
		MuteHref: muteHref(alertrule.Of(f.Examples[0])),
	}
	for _, a := range f.Examples {
		example := newAlertRow(a, false)
		row.Rows = append(row.Rows, example)
		row.HasOtherAssets = row.HasOtherAssets || example.Asset != row.Rows[0].Asset
		row.HasOtherIOCs = row.HasOtherIOCs || example.IOC != row.Rows[0].IOC && example.IOCText() == example.IOC.Value
	}
	return row
}

// IsAssignable reports whether one request can name all alerts of the row.
func (f *foldRow) IsAssignable() bool { return f.Alerts <= ask.MaxUpdates }

// muteHref returns the path of the form that mutes a rule. It suggests the end of tomorrow, because the mute rule also
// hides an attack that this rule detects.
func muteHref(r alertrule.Rule) string {
	values := muteValues(federation.NewMuteRule{Origin: r.Origin, Source: r.Sensor, Title: r.Title})
	values.Del("reason")
	values.Set("until", untilTomorrow)
	return "/mutes/new?" + values.Encode()
}

// readPage returns a page of alerts, with folds if they are wanted. During an upgrade, alertquery can be too old for
// them.
func (k *Console) readPage(ctx context.Context, r ask.QueryRequest, withFolds bool) (alertrule.Page, error) {
	if withFolds {
		if page, err := call(ctx, k, queueview.Folded, r); !fault.Is(err, fault.Unavailable) {
			return page, err
		}
	}
	page, err := call(ctx, k, ask.QueryAlerts, r)
	return alertrule.Page{QueryPage: page}, err
}

// FoldKey returns the key of the fold that would replace the row, or an empty text if the alert keeps its own row.
func (r alertRow) FoldKey() string {
	if len(r.Owners) > 0 || r.Indicator != "" || r.Closed() || federation.WorkClosedAtOrigin.Matches(r.Alert) {
		return ""
	}
	return alertrule.Of(r.Alert).Key(r.Severity)
}

// alertsIn returns the number of alerts for which rows stand.
func alertsIn(rows []alertRow) (n int) {
	for _, r := range rows {
		if n++; r.Fold != nil {
			n += r.Fold.Alerts - 1
		}
	}
	return n
}
