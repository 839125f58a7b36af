package notify

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/rules/alertrule"
	"github.com/auroramesh/auroramesh/internal/rules/query"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// tooMany is the title of the page that stands for the omitted ones.
const tooMany = "Too many alerts without an owner to page for each rule"

// labelsOf returns a text that is equal for the pages that are one alert in Alertmanager.
func labelsOf(p target.Page) string { return fmt.Sprintf("%q", p.Labels) }

// rowPage is a page with the row of the queue for which it stands.
type rowPage struct {
	target.Page
	row    alertrule.Tally
	alerts int    // those of the row that have no other page
	term   string // selects the alerts of the row among those of its origin and severity
}

// pagesOf returns the open pages that are still needed, those of the worst and newest rows, and the highest severity of
// the others, if there are any. Unless the rows are complete, all open pages count as needed.
func pagesOf(file *target.File, t *target.Target, rows []alertrule.Tally, open []target.Page,
	areComplete bool) (pages []target.Page, omitted federation.Severity) {
	isOpen := map[string]bool{}
	for _, p := range open {
		isOpen[labelsOf(p)] = true
	}
	slices.SortFunc(rows, func(a, b alertrule.Tally) int {
		return cmp.Or(b.Severity.Rank()-a.Severity.Rank(), b.Titles[0].Since.Compare(a.Titles[0].Since))
	})
	var chosen []*rowPage
	byLabels := map[string]*rowPage{}
	for _, row := range rows {
		for _, p := range pagesOfRow(file, t, row, isOpen) {
			switch key := labelsOf(p.Page); {
			case byLabels[key] != nil:
				byLabels[key].join(p)
			case len(chosen) < maxPages || isOpen[key] && len(chosen) < maxOpen:
				byLabels[key], chosen = p, append(chosen, p)
			default:
				omitted = cmp.Or(omitted, row.Severity)
			}
		}
	}
	for _, p := range chosen {
		pages = append(pages, p.describe(file, t))
	}
	for _, p := range open {
		if !areComplete && byLabels[labelsOf(p)] == nil && p.Labels["title"] != tooMany && len(pages) < maxOpen {
			pages = append(pages, p)
		}
	}
	return pages, omitted
}

// pagesOfRow returns a page for each of the oldest titles of a row, and one for the others. While that one is open, no
// title leaves it, or each alert that somebody closes would page for the next.
func pagesOfRow(file *target.File, t *target.Target, row alertrule.Tally, isOpen map[string]bool) (all []*rowPage) {
	page := func(c alertrule.TitleCount) *rowPage {
		a := federation.Alert{Title: c.Title, Source: row.Sensor, Severity: row.Severity, TLP: row.TLP, CreatedAt: c.Since}
		term := row.Shared.Term() + " " + query.Is(query.Source, row.Sensor)
		return &rowPage{file.AlertPage(t, row.Origin, a), row, c.Alerts, term}
	}
	rest := page(alertrule.TitleCount{Title: row.Shared.Heading(), Alerts: row.Alerts, Since: row.Titles[0].Since})
	if !federation.OutsideAudience(bool(t.Restricted)).SeesLabel(row.TLP) {
		rest.term = query.Is(query.TLP, string(row.TLP))
		return []*rowPage{rest}
	}
	for _, c := range row.Titles[:min(len(row.Titles), alertrule.MaxPaged)] {
		if p := page(c); !isOpen[labelsOf(rest.Page)] || isOpen[labelsOf(p.Page)] {
			all, rest.alerts = append(all, p), rest.alerts-c.Alerts
		}
	}
	if rest.alerts > 0 {
		all = append(all, rest)
	}
	return all
}

// join adds a page with the same labels. Restricted alerts share them, and so can a storm and a rule.
func (p *rowPage) join(other *rowPage) {
	p.alerts, p.row.Alerts = p.alerts+other.alerts, p.row.Alerts+other.row.Alerts
	p.StartsAt, p.row.IsLocal = other.StartsAt, p.row.IsLocal || other.row.IsLocal
	p.row.Spread = alertrule.Spread{Assets: max(p.row.Spread.Assets, other.row.Spread.Assets), IsPartial: true}
	if p.term != other.term {
		p.term, p.row.Shared.Field = query.Is(query.Source, p.row.Sensor), query.IOC
	}
}

// describe returns the page with the size of its row, and a link that works in each console that has the alerts.
func (p *rowPage) describe(file *target.File, t *target.Target) target.Page {
	p.Annotations["alerts"], p.Annotations["hosts"] = strconv.Itoa(p.alerts), strconv.Itoa(p.row.Spread.Assets)
	size := plural(p.row.Alerts, "alert")
	if hosts := p.row.Spread; hosts.Assets > 0 && hosts.IsPartial {
		size += " on at least " + plural(hosts.Assets, "host")
	} else if hosts.Assets > 0 {
		size += " on " + plural(hosts.Assets, "host")
	}
	if p.alerts < p.row.Alerts {
		size = strconv.Itoa(p.alerts) + " of " + size
	}
	p.Annotations["summary"] += ", " + size
	console := cmp.Or(t.Console, file.Console)
	if p.row.IsLocal || !p.row.TLP.Shareable() {
		console = file.Console
	}
	if p.URL = ""; console != "" {
		terms := []string{
			p.term, alertrule.OriginTerm(p.row.Origin), query.Is(query.Severity, string(p.row.Severity)), alertrule.NeedsWork,
		}
		p.URL = strings.TrimSuffix(console, "/") + "/alerts?" +
			url.Values{"query": {strings.Join(terms, " ")}, "sort": {string(p.row.Shared.Field)}}.Encode()
	}
	return p.Page
}

func plural(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return strconv.Itoa(n) + " " + noun
}
