package casedb

import (
	"cmp"
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/kit/shortid"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// A search reads the cases and their alerts, and has no index of its own. So it finds the present values of an alert,
// and an erasure has nothing more to remove.

// searchBatch is the number of cases or alerts that a search reads at once.
const searchBatch = 200

// search decides which cases match.
type search struct {
	idEnd string
	value func(federation.CaseValue) bool
	text  func(string) bool // nil: only values count
	terms []term            // if there are any, a case also matches if all of them hold
}

// term holds for a case if one of its alternatives matches, or if none does and isNegated is set.
type term struct {
	alternatives []search
	isNegated    bool
}

// matches reports whether a case matches, and returns its first matching value, if any.
func (s search) matches(id string, values []federation.CaseValue, texts []string) (value string, ok bool) {
	if i := slices.IndexFunc(values, s.value); i >= 0 {
		return values[i].Value, true
	}
	if s.text != nil && slices.ContainsFunc(texts, s.text) || s.idEnd != "" && strings.HasSuffix(id, s.idEnd) {
		return "", true
	}
	for _, t := range s.terms {
		if t.isNegated == slices.ContainsFunc(t.alternatives, func(word search) bool {
			_, isFound := word.matches(id, values, texts)
			return isFound
		}) {
			return "", false
		}
	}
	return "", len(s.terms) > 0
}

// refanger restores the defanged values within a text in lower case.
var refanger = strings.NewReplacer("[.]", ".", "(.)", ".", "{.}", ".", "[dot]", ".", "(dot)", ".", "[@]", "@",
	"[at]", "@", "[:]", ":", "[://]", "://", "[/]", "/", "hxxp", "http")

func normalise(text string) string {
	if text = strings.ToLower(text); strings.ContainsAny(text, "[({") || strings.Contains(text, "hxxp") {
		return refanger.Replace(text)
	}
	return text
}

// textSearch returns the search for [CaseFilter.Text]. It finds the text as it is, and also reads it as a query if all
// its terms are words.
func textSearch(text string) search {
	s := patternSearch(strings.Split(text, "*"))
	q, err := query.Parse(text, time.Time{}, "")
	if err != nil || len(q.Without(query.Word)) > 0 {
		return s
	}
	for _, t := range q {
		var alternatives []search
		for _, word := range t.Values {
			alternatives = append(alternatives, patternSearch(query.Pattern{word}))
		}
		for _, p := range t.Patterns {
			alternatives = append(alternatives, patternSearch(p))
		}
		s.terms = append(s.terms, term{alternatives, t.Not})
	}
	return s
}

// isInNetwork reports whether v is a network that contains the address for which q asks.
func isInNetwork(q match.Question, v federation.CaseValue) bool {
	return !q.Exact && q.Type == federation.IP && v.Type == string(federation.IP) && strings.Contains(v.Value, "/") &&
		match.Indicator(v.Type, v.Value).Matches(v.Type, q.Value)
}

// patternSearch returns the search for one word or phrase.
func patternSearch(p query.Pattern) search {
	text := strings.Join(p, "*")
	lower, parts := strings.ToLower(text), make([]string, len(p))
	for i, part := range p {
		parts[i] = normalise(part)
	}
	s := search{text: func(t string) bool {
		rest, isFound := normalise(t), false
		for _, part := range parts {
			if _, rest, isFound = strings.Cut(rest, part); !isFound {
				return strings.Contains(strings.ToLower(t), lower) // the text may end within a defanged sign
			}
		}
		return true
	}}
	q, err := match.Read(text, false)
	s.value = func(v federation.CaseValue) bool {
		return s.text(v.Value) || err == nil && q.Type != "" && (q.Matches(v.Type, v.Value) || isInNetwork(q, v))
	}
	if shortid.IsEnd(text) {
		s.idEnd = lower
	}
	return s
}

// FindCases returns the cases that have a matching value, or a text that contains the value as a whole word.
func (s Tables) FindCases(ctx context.Context, term federation.SearchTerm, exact bool) (federation.FoundCases, error) {
	q, value := match.Search(term, exact), normalise(term.Value)
	word, err := regexp.Compile(`(^|[^\pL\pN])` + regexp.QuoteMeta(value) + `($|[^\pL\pN])`)
	if err != nil {
		return federation.FoundCases{}, fault.New(fault.Invalid, "invalid value %q: use text in UTF-8", term.Value)
	}
	return s.findOthers(ctx, "", search{
		value: func(v federation.CaseValue) bool { return q.Matches(v.Type, v.Value) || isInNetwork(q, v) },
		text: func(t string) bool {
			t = normalise(t)
			return strings.Contains(t, value) && word.MatchString(t)
		},
	})
}

// RelatedCases returns the cases that have an IOC among the given values, except for the case with the given ID.
func (s Tables) RelatedCases(ctx context.Context, id string,
	values []federation.CaseValue) (federation.FoundCases, error) {
	isIOC := map[string]bool{}
	for _, v := range values {
		if v.Type != federation.Asset {
			isIOC[v.Value] = true
		}
	}
	if len(isIOC) == 0 {
		return federation.FoundCases{Items: []federation.FoundCase{}}, nil
	}
	return s.findOthers(ctx, id, search{value: func(v federation.CaseValue) bool { return isIOC[v.Value] }})
}

func (s Tables) findOthers(ctx context.Context, except string, by search) (federation.FoundCases, error) {
	found := federation.FoundCases{Items: []federation.FoundCase{}}
	err := s.db.Read(ctx, "searching cases", func(ctx context.Context, tx bun.Tx) error {
		return find(ctx, tx, CaseFilter{}, by, func(c federation.Case, matched string) {
			if c.ID == except {
				return
			}
			if found.Total++; found.Total <= federation.MaxNewestFound {
				found.Items = append(found.Items,
					federation.FoundCase{ID: c.ID, Title: c.Title, Severity: c.Severity, Closed: c.Closed, Matched: matched})
			}
		})
	})
	return found, err
}

// find calls found for each selected case that matches, in the order of the list, with its first matching value.
func find(ctx context.Context, tx bun.IDB, f CaseFilter, by search, found func(federation.Case, string)) error {
	var all []Row
	if err := selectCases(tx.NewSelect().Model(&all), f).Column("id", "state").OrderExpr(listOrder).Scan(ctx); err != nil {
		return err
	}
	for rows := range slices.Chunk(all, searchBatch) {
		cases := make([]federation.Case, len(rows))
		for i, r := range rows {
			cases[i] = r.State.V
		}
		alerts, err := alertsOf(ctx, tx, cases...)
		if err != nil {
			return err
		}
		texts, err := by.readTexts(ctx, tx, cases, alerts)
		if err != nil {
			return err
		}
		for _, c := range cases {
			if value, ok := by.matches(c.ID, c.AllValues(alerts[c.ID]), texts[c.ID]); ok {
				found(c, value)
			}
		}
	}
	return nil
}

// readTexts returns by the ID of each case its title, those of its alerts, and the texts in its timeline. It reads
// nothing if only values count.
func (s search) readTexts(ctx context.Context, tx bun.IDB, cases []federation.Case,
	alerts map[string][]federation.Alert) (map[string][]string, error) {
	texts := map[string][]string{}
	if s.text == nil {
		return texts, nil
	}
	var abouts []string
	for _, c := range cases {
		abouts = append(abouts, federation.AboutCase(c.ID))
		texts[c.ID] = []string{c.Title}
		for _, a := range alerts[c.ID] {
			texts[c.ID] = append(texts[c.ID], a.Title)
		}
	}
	var rows []logdb.Row
	err := tx.NewSelect().Model(&rows).Column("about", "body").Where("about_id IN ?", bun.Tuple(abouts)).
		Where("kind <> ?", federation.EntryCaseAlert).Scan(ctx)
	for _, r := range rows {
		var b struct {
			federation.ValueNoteBody
			federation.OfferBody
			Name, Summary, Reason string
		}
		id := strings.TrimPrefix(r.About, federation.AboutCase(""))
		if json.Unmarshal([]byte(r.Body), &b) == nil && b.Adds == nil && b.Removes == "" {
			texts[id] = append(texts[id],
				b.Text, b.Name, b.Summary, b.Reason, b.Assessment, b.LastAction, b.NextStep, b.Blockers)
		}
	}
	return texts, err
}

// AlertsOfCase returns the title, label, IOCs and assets of each alert of a case: those of the alert at this site, or
// else of its copy in the case.
func (s Tables) AlertsOfCase(ctx context.Context, c federation.Case) ([]federation.Alert, error) {
	alerts, err := alertsOf(ctx, s.db.Reader, c)
	return alerts[c.ID], sqldb.Failed("reading the alerts of the case "+c.ID, err)
}

// alertsOf returns the result of [Tables.AlertsOfCase] by the ID of each case.
func alertsOf(ctx context.Context, tx bun.IDB, cases ...federation.Case) (map[string][]federation.Alert, error) {
	var all []federation.CaseAlert
	for _, c := range cases {
		all = append(all, c.Alerts...)
	}
	stored, err := storedAlerts(ctx, tx, all)
	if err != nil {
		return nil, err
	}
	alerts := map[string][]federation.Alert{}
	for _, c := range cases {
		if slices.ContainsFunc(c.Alerts, func(a federation.CaseAlert) bool { return stored(a) == nil }) {
			entries, err := CaseEntries(ctx, tx, c.ID) // the state of a case has no copies
			if err != nil {
				return nil, err
			}
			c, _ = federation.MergeCase(entries)
		}
		for _, a := range c.Alerts {
			if r := stored(a); r != nil {
				alerts[c.ID] = append(alerts[c.ID],
					federation.Alert{Title: r.Title, TLP: r.TLP, IOCs: r.IOCs, AffectedAssets: r.AffectedAssets})
			} else if a.Copy != nil {
				alerts[c.ID] = append(alerts[c.ID], *a.Copy)
			}
		}
	}
	return alerts, nil
}

// storedAlerts reads some columns of the given alerts. The result returns nil for an alert that is not stored here.
func storedAlerts(ctx context.Context, tx bun.IDB,
	all []federation.CaseAlert) (func(federation.CaseAlert) *alertdb.Row, error) {
	type key struct {
		origin federation.SiteID // empty: this site
		id     string
	}
	stored := map[key]*alertdb.Row{}
	for some := range slices.Chunk(all, searchBatch) {
		var ids, hashes []string
		for _, a := range some {
			ids, hashes = append(ids, a.ID), append(hashes, federation.ReplayHash(a.Origin, a.ID))
		}
		var rows []*alertdb.Row
		if err := tx.NewSelect().Model(&rows).
			Column("id", "title", "tlp", "iocs", "affected_assets", "origin_site", "origin_alert_id", "origin_status", "status").
			Where("id IN ?", bun.Tuple(ids)).WhereOr("dedup_hash IN ?", bun.Tuple(hashes)).Scan(ctx); err != nil {
			return nil, err
		}
		for _, r := range rows {
			if r.OriginSite != nil {
				stored[key{*r.OriginSite, *r.OriginAlertID}] = r
			} else {
				stored[key{"", r.ID}] = r
			}
		}
	}
	return func(a federation.CaseAlert) *alertdb.Row {
		return cmp.Or(stored[key{a.Origin, a.ID}], stored[key{"", a.ID}])
	}, nil
}

// InRestrictedCases returns those of the given values that a person has added to a case whose label forbids sharing.
// The host of a URL counts too.
func (s Tables) InRestrictedCases(ctx context.Context, terms []federation.SearchTerm) (values []string, err error) {
	var rows []Row
	err = s.db.Reader.NewSelect().Model(&rows).Column("state").Where(`state LIKE '%"values":%'`).Scan(ctx)
	isRestricted := map[string]bool{}
	for _, r := range rows {
		if !r.State.V.IsLocal() {
			continue
		}
		for _, v := range r.State.V.Values {
			isRestricted[strings.ToLower(v.Value)] = true
			if host, ok := federation.IndicatorTerm(v.Type, v.Value).Host(); ok {
				isRestricted[host.Value] = true
			}
		}
	}
	for _, t := range terms {
		if host, _ := t.Host(); isRestricted[strings.ToLower(t.Value)] || isRestricted[host.Value] {
			values = append(values, t.Value)
		}
	}
	return values, sqldb.Failed("looking for restricted values in cases", err)
}
