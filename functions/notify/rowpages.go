package notify

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// tooMany is the title of the page that stands for the omitted ones.
const tooMany = "Too many alerts without an owner to page for each rule"

// labelsOf returns a text that is equal for the pages that are one alert in Alertmanager.
func labelsOf(p target.Page) string { return fmt.Sprintf("%q", p.Labels) }

// pageScope has the fields in which the alerts of one page are equal.
type pageScope struct {
	origin   federation.SiteID
	sensor   string
	severity federation.Severity
	label    federation.TLP
}

// scopedAlert identifies an alert as long as it has the same severity.
type scopedAlert struct {
	pageScope
	originID string
}

// round has the pages for the alerts at one time.
type round struct {
	pages []target.Page
	named map[scopedAlert]pageName
}

// pageMaker makes the pages of one round.
type pageMaker struct {
	file   *target.File
	target *target.Target
	last   round
	isOpen map[string]bool // by [labelsOf], the pages of all senders
	next   round
}

func newPageMaker(file *target.File, t *target.Target, last round, ofOthers []target.Page) *pageMaker {
	m := &pageMaker{file: file, target: t, last: last, isOpen: map[string]bool{}}
	m.next.named = map[scopedAlert]pageName{}
	for _, p := range slices.Concat(last.pages, ofOthers) {
		m.isOpen[labelsOf(p)] = true
	}
	return m
}

// rowPage is a page with the row of the queue that its link opens.
type rowPage struct {
	target.Page
	row    alertrule.Tally
	alerts int    // those of the row that have no other page
	term   string // selects the alerts of the row among those of its origin and severity
}

// pagesOf returns the open pages that are still needed, those of the worst and newest rules, and the highest severity
// of the others, if there are any. Unless the rules are complete, all pages of the last round count as needed.
func (m *pageMaker) pagesOf(rules []alertrule.Tally, areComplete bool) (_ round, omitted federation.Severity) {
	scopes := map[pageScope][]*alertrule.Tally{}
	for i, r := range rules {
		scope := pageScope{r.Origin, r.Sensor, r.Severity, r.TLP}
		scopes[scope] = append(scopes[scope], &rules[i])
	}
	var needed []*rowPage
	for scope, some := range scopes {
		needed = append(needed, m.pagesIn(scope, some)...)
	}
	slices.SortStableFunc(needed, func(a, b *rowPage) int {
		return cmp.Or(b.row.Severity.Rank()-a.row.Severity.Rank(), b.StartsAt.Compare(a.StartsAt))
	})
	var chosen []*rowPage
	byLabels := map[string]*rowPage{}
	for _, p := range needed {
		switch key := labelsOf(p.Page); {
		case byLabels[key] != nil:
			byLabels[key].join(p)
		case len(chosen) < maxPages || (m.isOpen[key] && len(chosen) < maxOpen):
			byLabels[key], chosen = p, append(chosen, p)
		default:
			omitted = cmp.Or(omitted, p.row.Severity)
		}
	}
	for _, p := range chosen {
		m.next.pages = append(m.next.pages, p.describe(m.file, m.target))
	}
	for _, p := range m.last.pages {
		isMissing := byLabels[labelsOf(p)] == nil && p.Labels["title"] != tooMany
		if !areComplete && isMissing && len(m.next.pages) < maxOpen {
			m.next.pages = append(m.next.pages, p)
		}
	}
	return m.next, omitted
}

// pagesIn returns the pages for the alerts of some rules.
func (m *pageMaker) pagesIn(scope pageScope, rules []*alertrule.Tally) (all []*rowPage) {
	page := func(title string, first alertrule.Counted) target.Page {
		return m.file.AlertPage(m.target, scope.origin, federation.Alert{
			Title: title, Source: scope.sensor, Severity: scope.severity, TLP: scope.label, CreatedAt: first.Since,
		})
	}
	if !federation.OutsideAudience(bool(m.target.Restricted)).SeesLabel(scope.label) { // all have the same labels
		for _, r := range rules {
			all = append(all, &rowPage{page(r.Shared.Value, r.Counted[0]), *r, r.Alerts, query.Is(query.TLP, string(r.TLP))})
		}
		return all
	}
	alerts := assignPages(rules, func(id string) pageName { return m.last.named[scopedAlert{scope, id}] },
		func(title string) bool { return m.isOpen[labelsOf(page(title, alertrule.Counted{}))] })
	byPage := map[pageName][]*pagedAlert{}
	for _, a := range alerts {
		m.next.named[scopedAlert{scope, a.OriginID}], byPage[a.page] = a.page, append(byPage[a.page], a)
	}
	for name, some := range byPage {
		p := &rowPage{Page: page(name.title, some[0].Counted), row: *some[0].rule}
		if name.shared != (alertrule.Shared{}) {
			p.row = rowWith(commonValue(name, some), alerts)
		}
		for _, a := range some {
			p.alerts += a.Alerts
		}
		if p.term = query.Is(query.Source, scope.sensor); p.row.Shared.Field != query.Source {
			p.term = p.row.Shared.Term() + " " + p.term
		}
		all = append(all, p)
	}
	return all
}

// rowWith counts those of the alerts that have a result of [commonValue].
func rowWith(value alertrule.Shared, alerts []*pagedAlert) alertrule.Tally {
	first := alerts[0].rule
	row := alertrule.Tally{Origin: first.Origin, Sensor: first.Sensor, Severity: first.Severity, TLP: first.TLP}
	assets := map[alertrule.Shared]bool{}
	for _, a := range alerts {
		if value.Field != query.Source && len(alertrule.InBoth([]alertrule.Shared{value}, a.Values)) == 0 {
			continue
		}
		row.Alerts, row.IsLocal = row.Alerts+a.Alerts, row.IsLocal || a.rule.IsLocal
		row.Spread.IsPartial = row.Spread.IsPartial || a.Alerts > 1
		for _, v := range a.Values {
			assets[v.Folded()] = true
		}
	}
	maps.DeleteFunc(assets, func(v alertrule.Shared, _ bool) bool { return v.Field != query.Asset })
	row.Shared, row.Spread.Assets = value, len(assets)
	return row
}

// join adds a page with the same labels. Restricted alerts share them, and so can alerts with different labels.
func (p *rowPage) join(other *rowPage) {
	p.alerts, p.row.Alerts = p.alerts+other.alerts, p.row.Alerts+other.row.Alerts
	p.StartsAt, p.row.IsLocal = other.StartsAt, p.row.IsLocal || other.row.IsLocal
	p.row.Spread = alertrule.Spread{Assets: max(p.row.Spread.Assets, other.row.Spread.Assets), IsPartial: true}
	if p.term != other.term {
		p.term, p.row.Shared.Field = query.Is(query.Source, p.row.Sensor), query.Source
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
		group := p.row.Shared.Field
		if group == query.Source {
			group = query.Rule
		}
		terms := []string{
			p.term, alertrule.OriginTerm(p.row.Origin), query.Is(query.Severity, string(p.row.Severity)), alertrule.NeedsWork,
		}
		p.URL = strings.TrimSuffix(console, "/") + "/alerts?" +
			url.Values{"query": {strings.Join(terms, " ")}, "sort": {string(group)}, alertrule.PagedParameter: {"1"}}.Encode()
	}
	return p.Page
}

func plural(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return strconv.Itoa(n) + " " + noun
}
