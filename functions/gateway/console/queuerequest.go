package console

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/queueview"
	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Values of the parameter sort. The default is by severity. The [queueview.GroupFields] are values too.
const (
	sortSeverity   = "severity"
	sortNewest     = "newest"
	sortSeen       = string(federation.LastSeenFirst)
	sortSeenOldest = string(federation.EarliestSeenFirst)
)

// defaultStatus is the term of the queue without filters.
const defaultStatus = "status:" + string(federation.WorkNeeded)

// settledStatus is the term for the open alerts that defaultStatus omits.
const settledStatus = "status:" + string(federation.WorkSettled)

// firstSearchTime is the time after which a page appears without its rows, and says that the site still searches.
const firstSearchTime = 250 * time.Millisecond

// anyValue is the value of a filter that removes its terms.
const anyValue = "any"

// filterFields are the parameters of the filters, each with the field of the query that it writes.
var filterFields = []struct {
	param string
	field query.Field
}{
	{"status", query.Status}, {"severity", query.Severity}, {"owner", query.Owner}, {"origin", query.Origin},
	{"within", query.Received},
}

// queueRequest is what a page of the queue shows.
type queueRequest struct {
	terms      query.Query
	me         string
	sort, Case string
	after      federation.Cursor
	group      query.Field // by which the alerts are grouped, or empty
	// isFirst is set if the reader waits for the whole page. The live part follows at once, and may take longer.
	isFirst bool
	// isList is set if the script asks for the alerts of a folded row.
	isList  bool
	isPaged bool     // see [alertrule.PagedParameter]
	columns []string // names of the fields of own functions that the list shows
	// hidesSettled is set without filters and with hide=settled. Other addresses can be saved views of version 0.3.0
	// or older, which must keep showing all open alerts.
	hidesSettled bool
}

// readQueueRequest reads the parameters of the queue page. A filter replaces the terms of its field in the query.
func readQueueRequest(values url.Values, me string, now time.Time) (r queueRequest, err error) {
	r = queueRequest{me: me, sort: cmp.Or(values.Get("group"), values.Get("sort"), sortSeverity)}
	r.Case, r.isPaged = values.Get("case"), values.Has(alertrule.PagedParameter)
	r.hidesSettled = values.Get("hide") == "settled" // also for an invalid query, which the reader then corrects
	if r.isList = values.Has("list"); slices.Contains(queueview.GroupFields(), query.Field(r.sort)) {
		r.group = query.Field(r.sort)
	} else if !slices.Contains([]string{sortSeverity, sortNewest, sortSeen, sortSeenOldest}, r.sort) {
		return r, badfield.Error("invalid filter", "sort", r.sort, "severity, newest, seen, seen_oldest, rule, ioc or asset")
	}
	r.isFirst = !r.isList && values.Get("part") == "" && !values.Has("wait")
	if r.columns, err = readColumns(values["column"]); err != nil {
		return r, err
	}
	if r.terms, err = query.Parse(values.Get("query"), now, me); err != nil {
		return r, err
	}
	var added []string
	for word := range strings.FieldsSeq(values.Get("q")) { // the search field of version 0.2.0
		added = append(added, query.Is(query.Word, word))
	}
	for _, f := range filterFields {
		value := values.Get(f.param)
		if value != "" {
			r.terms = r.terms.Without(f.field)
		}
		switch {
		case value == "" || value == anyValue:
		case f.field == query.Received:
			added = append(added, string(f.field)+":>"+value)
		case f.field == query.Owner && (value == "nobody" || value == ask.OwnerNone):
			added = append(added, query.Is(f.field, query.Nobody))
		default:
			added = append(added, query.Is(f.field, value))
		}
	}
	more, err := query.Parse(strings.Join(added, " "), now, me)
	if err != nil {
		return r, err
	}
	r.terms = append(r.terms, more...)
	r.hidesSettled = r.hidesSettled || len(r.terms) == 0
	if r.after, err = federation.ParseCursor("after", strings.Replace(values.Get("after"), "~", "_", 1)); err != nil {
		return r, err
	}
	return r, r.page().Validate()
}

// hasFilters reports whether the reader has chosen a filter or an order, unlike in the link of a page.
func (r queueRequest) hasFilters() bool {
	isSorted := r.sort != sortSeverity && r.group == ""
	return !r.isPaged && (isSorted || len(r.terms.Of(query.Status, query.Owner, query.Origin, query.Received)) > 0)
}

// impliedStatus returns the status of a list for which the reader has chosen none.
func (r queueRequest) impliedStatus() string {
	if r.hidesSettled {
		return string(federation.WorkNeeded)
	}
	return string(federation.WorkOpen)
}

// text returns the query that the site answers. Unless the reader has chosen a status, a list has the alerts with the
// implied one. A search includes closed ones, so that its result is no false all-clear.
func (r queueRequest) text() string {
	if len(r.terms.Of(query.Status)) > 0 || r.terms.Searches() {
		return r.terms.String()
	}
	return strings.TrimSpace("status:" + r.impliedStatus() + " " + r.terms.String())
}

func (r queueRequest) page() ask.QueryRequest {
	q := ask.QueryRequest{
		Query: r.text(), Me: r.me, Sort: federation.HighestSeverityFirst, After: r.after, Limit: pageSize, Brief: true,
	}
	switch r.sort {
	case sortNewest:
		q.Sort = federation.NewestFirst
	case sortSeen, sortSeenOldest:
		q.Sort = federation.AlertOrder(r.sort)
	}
	if r.isList {
		q.Limit = ask.MaxLimit
	}
	if r.isFirst {
		q.Quick, q.Within = true, firstSearchTime
	}
	return q
}

// selected returns the value of the only term of a field as it is written. It is empty if the field has no term, and
// the text of all terms if they are more than a filter can choose.
func (r queueRequest) selected(field query.Field) string {
	terms := r.terms.Of(field)
	if len(terms) == 1 && !terms[0].Not {
		_, value, _ := strings.Cut(terms[0].Text, ":")
		return value
	}
	return terms.String()
}

// href returns the path of the page with the given query, and with further pairs of a parameter and its value.
func (r queueRequest) href(text string, more ...string) string {
	values := url.Values{"column": r.columns}
	pairs := slices.Concat([]string{"query", strings.TrimSpace(text), "sort", r.sort, "case", r.Case}, more)
	for pair := range slices.Chunk(pairs, 2) {
		if values.Set(pair[0], pair[1]); pair[1] == "" || pair[0] == "sort" && pair[1] == sortSeverity {
			values.Del(pair[0])
		}
	}
	if r.hidesSettled && (values.Has("query") || values.Has("severity")) {
		values.Set("hide", "settled")
	}
	return strings.TrimSuffix("/alerts?"+values.Encode(), "?")
}

// narrowed returns the path of the page in which a term replaces those of its field.
func (r queueRequest) narrowed(field query.Field, term string) string {
	return r.href(r.terms.Without(field).String() + " " + term)
}

// exportHref returns the path of a file with all matching alerts.
func (r queueRequest) exportHref(format string) string {
	return "/api/v1/alerts/export?" + url.Values{"query": {r.text()}, "format": {format}}.Encode()
}

// valueHref returns the path of the queue with the alerts that match a value of the given kind.
func valueHref(kind, value string) string {
	term := query.Is(query.Value, value)
	if _, err := federation.ParseSearchTerm(value); err != nil {
		term = query.Equals(query.Value, value)
	} else if kind == federation.Technique {
		term = query.Is(query.Technique, value)
	}
	return queueRequest{}.href(term)
}
