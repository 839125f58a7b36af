package console

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/queueview"
	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/alert/rulename"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// foldRow is a row of the queue that stands for many alerts.
type foldRow struct {
	alertrule.Fold
	// Number is the number of its alerts as a text, and SeenAt the time at which they were counted.
	Number, SeenAt string
	// Counted selects the alerts that it had then.
	Counted         string
	Href, RulesHref string
	Mutes           []choice   // a rule has one origin, so each has the path of a form
	Peers           []string   // names of the other sites among the origins
	Rows            []alertRow // of the examples
	IsGroup         bool       // it can have any sensors, severities and owners
}

// newFoldRow returns the row of a fold whose first example is a.
func newFoldRow(a alertRow, f alertrule.Fold, r queueRequest, seenAt time.Time) alertRow {
	if f.Newest.After(seenAt) { // it has arrived during the request
		seenAt = f.Newest
	}
	f.Shared = cmp.Or(f.Shared, alertrule.Shared{Field: query.Rule, Value: a.Title}) // alertquery can be older
	row := &foldRow{
		Fold: f, Number: plural(f.Alerts, "alert"), SeenAt: seenAt.UTC().Format(time.RFC3339Nano), IsGroup: r.group != "",
		Counted: f.Query + " received:<=" + f.Newest.UTC().Format(time.RFC3339Nano), Href: r.href(f.Query, "sort", ""),
		RulesHref: r.href(f.Query, "sort", string(query.Rule)),
	}
	origins, sensor := f.Origins, ""
	if !row.IsGroup {
		origin := cmp.Or(a.Origin, &federation.Origin{})
		origins, sensor = map[federation.SiteID]string{origin.SiteID: origin.SiteName}, a.Sensor()
	}
	for _, id := range slices.Sorted(maps.Keys(origins)) {
		href := muteHref(id, sensor, f.Shared, a.Severity)
		row.Mutes = append(row.Mutes, choice{Value: href, Name: cmp.Or(origins[id], "this site")})
		if id != "" {
			row.Peers = append(row.Peers, origins[id])
		}
	}
	for _, example := range f.Examples {
		row.Rows = append(row.Rows, newAlertRow(example, false))
	}
	a.Fold, a.Work, a.Title, a.Time = row, f.Work, titleOf(f), cmp.Or(f.LastSeen, a.Time)
	if f.Spread.Assets > 1 || a.Asset == "" && f.Spread.Assets > 0 {
		a.Asset = row.Assets()
	}
	if f.Spread.IOCs > 1 {
		a.IOC = federation.IOC{Value: row.IOCs()}
	}
	if f.Shared.Field == query.Asset {
		a.Asset = f.Shared.Value
	}
	if f.Shared.Field == query.IOC {
		a.IOC = federation.IOC{Value: f.Shared.Value}
	}
	return a
}

// titleOf returns the name of the only rule of a fold, or else the title of its worst and rarest alerts.
func titleOf(f alertrule.Fold) string {
	if f.Shared.Field == query.Rule || len(f.Rarest) == 0 {
		return f.Shared.Heading()
	}
	return ruleTitle(f.Rarest[0])
}

// ruleTitle returns the title of a single alert, and the name of the rule for several.
func ruleTitle(c alertrule.RuleCount) string {
	if c.Alerts == 1 {
		return c.Title
	}
	return rulename.Of(c.Title)
}

// RuleCounts returns [alertrule.Fold.Rarest] with the titles that the panel shows.
func (f *foldRow) RuleCounts() []alertrule.RuleCount {
	all := slices.Clone(f.Rarest)
	for i, c := range all {
		all[i].Title = ruleTitle(c)
	}
	return all
}

// OtherRules returns the number of rules other than that of the title, such as "6 other rules", or an empty text.
func (f *foldRow) OtherRules() string {
	if f.Rules < 2 {
		return ""
	}
	return plural(f.Rules-1, "other rule")
}

// UnlistedRules returns the number of rules that are not in RuleCounts.
func (f *foldRow) UnlistedRules() int { return max(f.Rules-len(f.Rarest), 0) }

// Assets returns the number of different assets, such as "300 assets".
func (f *foldRow) Assets() string { return f.different(f.Spread.Assets, "asset") }

// IOCs returns the number of different IOCs.
func (f *foldRow) IOCs() string { return f.different(f.Spread.IOCs, "IOC") }

func (f *foldRow) different(n int, noun string) string {
	if f.Spread.IsPartial {
		return atLeast(n, true) + " " + noun + "s"
	}
	return plural(n, noun)
}

// muteHref returns the path of the form that mutes some alerts up to their severity. It suggests the end of tomorrow,
// because the mute rule also hides an attack of this severity that these alerts would show.
func muteHref(origin federation.SiteID, sensor string, s alertrule.Shared, highest federation.Severity) string {
	rule := federation.NewMuteRule{Origin: origin, Source: sensor, MaxSeverity: highest}
	switch s.Field { //nolint:exhaustive // alerts share nothing else
	case query.IOC:
		rule.IOC = s.Value
	case query.Asset:
		rule.Asset = s.Value
	default:
		rule.Title = strings.ReplaceAll(s.Value, rulename.Gap, "*")
	}
	values := muteValues(rule)
	values.Del("reason")
	values.Set("until", untilTomorrow)
	return "/mutes/new?" + values.Encode()
}

// readRows returns the rows of a page of the queue, and its totals.
func (k *Console) readRows(ctx context.Context, r queueRequest,
	mayWrite bool) ([]alertRow, federation.QueryPage, error) {
	seenAt := k.Now()
	if r.group == "" {
		page, err := k.readPage(ctx, r.page(), r.sort == sortSeverity && !r.isList)
		return rowsOf(page, r, seenAt, mayWrite), page.QueryPage, err
	}
	page, err := call(ctx, k, queueview.Grouped, queueview.GroupRequest{QueryRequest: r.page(), By: r.group})
	rows := make([]alertRow, len(page.Rows))
	for i, f := range page.Rows {
		if rows[i] = newAlertRow(f.Examples[0], mayWrite); f.Alerts > 1 || f.Shared.Field != query.Rule {
			rows[i] = newFoldRow(rows[i], f, r, seenAt)
		}
	}
	return rows, federation.QueryPage{QueryTotal: page.QueryTotal, Next: page.Next}, err
}

func rowsOf(page alertrule.Page, r queueRequest, seenAt time.Time, mayWrite bool) []alertRow {
	rows := make([]alertRow, len(page.Items))
	for i, a := range page.Items {
		rows[i] = newAlertRow(a, mayWrite)
		if f, ok := page.Folds[a.ID]; ok {
			rows[i] = newFoldRow(rows[i], f, r, seenAt)
		}
	}
	return rows
}

// markWork asks the site whether somebody works on the single alerts. During an upgrade, alertquery can be too old for
// this, and the rows keep what their alerts show.
func (k *Console) markWork(ctx context.Context, rows []alertRow) error {
	for some := range slices.Chunk(rows, ask.MaxLimit) {
		work, err := call(ctx, k, queueview.WorkOn, idsOfRows(some))
		if err != nil && !fault.Is(err, fault.Unavailable) {
			return err
		}
		for i, row := range some {
			if w, ok := work[row.ID]; ok && row.Fold == nil {
				some[i].Work = w
			}
		}
	}
	return nil
}

func idsOfRows(rows []alertRow) (all ask.AlertsByID) {
	for _, row := range rows {
		all.IDs = append(all.IDs, row.ID)
	}
	return all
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
	if len(r.Owners) > 0 || r.Indicator != "" || r.Closed() || r.Work.Verdict != "" ||
		federation.WorkClosedAtOrigin.Matches(r.Alert) {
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
