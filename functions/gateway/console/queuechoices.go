package console

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/functions/internal/queueview"
	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// choice is an option of a filter, or a button.
type choice struct {
	Value, Name string
	Selected    bool
}

// filterChoices marks the selected option of a filter, and adds it if it is missing. This option has no value, because
// the query contains it already, and the reader may have edited the query.
func filterChoices(selected string, all ...choice) []choice {
	selected = cmp.Or(selected, anyValue)
	i := slices.IndexFunc(all, func(c choice) bool { return c.Value == selected })
	if i < 0 {
		i, all = len(all), append(all, choice{Name: shorten(20, selected)})
	}
	all[i].Value, all[i].Selected = "", true
	return all
}

func stateChoices(r queueRequest) []choice {
	selected := r.impliedStatus()
	if r.terms.Searches() {
		selected = query.AnyStatus
	}
	var all []choice
	for _, status := range []string{"needs_work", "closed", "muted", query.AnyStatus} {
		all = append(all, choice{Value: status, Name: capitalise(status)})
	}
	all = filterChoices(cmp.Or(r.selected(query.Status), selected), all...)
	all[len(all)-1].Name = capitalise(all[len(all)-1].Name) // the query can name any status
	return all
}

func ownerChoices(r queueRequest) []choice {
	return filterChoices(r.selected(query.Owner), choice{Value: anyValue, Name: "Any"},
		choice{Value: query.Me, Name: "Me"}, choice{Value: query.Nobody, Name: "Unassigned"})
}

func orderChoices(r queueRequest) []choice {
	return []choice{
		{"", "Severity", false}, {sortNewest, "Newest", r.sort == sortNewest}, {sortSeen, "Last seen", r.sort == sortSeen},
		{sortSeenOldest, "Last seen, oldest first", r.sort == sortSeenOldest},
	}
}

func groupChoices(r queueRequest) []choice {
	all := []choice{{"", "Nothing", false}}
	for _, by := range queueview.GroupFields() {
		all = append(all, choice{string(by), upperFirst(alertrule.Shared{Field: by}.Noun()), r.group == by})
	}
	return all
}

func timeChoices(r queueRequest) []choice {
	selected := r.selected(query.Received)
	if slices.Contains([]string{">1h", ">24h", ">7d", ">30d"}, selected) {
		selected = selected[1:]
	}
	return filterChoices(selected, choice{Value: anyValue, Name: "Any"}, choice{Value: "1h", Name: "Last hour"},
		choice{Value: "24h", Name: "Last 24 hours"}, choice{Value: "7d", Name: "Last 7 days"},
		choice{Value: "30d", Name: "Last 30 days"})
}

// addOriginsAndFields adds the options of the filter by origin, and the fields with the values that the search field
// completes. If sites, sources or fields are not available, the page lacks only these.
func (k *Console) addOriginsAndFields(r *http.Request, request queueRequest, p *queuePage) {
	origins := []choice{
		{Value: anyValue, Name: "All"}, {Value: ask.OriginLocal, Name: "This site"},
		{Value: ask.OriginPeers, Name: "Any peer"},
	}
	known := map[query.Field][]string{}
	sites, err := call(r.Context(), k, ask.Sites, ask.Page{Limit: ask.MaxLimit})
	for _, s := range sites.Items {
		if !s.Local {
			origins = append(origins, choice{Value: ask.OriginSitePrefix + string(s.ID), Name: s.Name})
			known[query.Origin] = append(known[query.Origin], string(s.ID))
		}
	}
	selected := request.selected(query.Origin)
	if slices.Contains(known[query.Origin], selected) && selected != ask.OriginLocal && selected != ask.OriginPeers {
		selected = ask.OriginSitePrefix + selected
	}
	p.Origins = filterChoices(selected, origins...)
	sources, sourcesErr := call(r.Context(), k, ask.AlertSources, ask.None{})
	known[query.Source] = sources.Items
	fields := query.Fields()
	for i, f := range fields {
		fields[i].Examples = slices.Concat(f.Examples, known[f.Field])
	}
	results, resultsErr := call(r.Context(), k, ask.ResultColumns, ask.None{})
	p.ColumnChoices = columnChoices(results.Fields, request.columns)
	for _, name := range results.Fields {
		fields = append(fields, query.Spec{Field: query.ResultField(name), Examples: []string{"*"}})
	}
	encoded, encodeErr := json.Marshal(fields)
	p.Fields = string(encoded)
	if err := cmp.Or(err, sourcesErr, resultsErr, encodeErr); err != nil {
		k.OnInternalError(r.Context(), err)
	}
}

// Numbers of columns in the queue.
const (
	fixedColumns    = 9
	maxFieldColumns = 4
)

// readColumns checks the names of the fields that the queue shows as columns.
func readColumns(names []string) ([]string, error) {
	var wrong fault.Fields
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) > maxFieldColumns {
		wrong.Add("column", strings.Join(names, ", "), "at most "+strconv.Itoa(maxFieldColumns)+" fields")
	} else if i := slices.IndexFunc(names, func(name string) bool { return !federation.IsFieldName(name) }); i >= 0 {
		wrong.Add("column", names[i], federation.FieldNameForm)
	}
	if len(wrong) > 0 {
		return nil, wrong.Err("invalid filter")
	}
	return names, nil
}

// columnChoices returns an option for each field that alerts have or the queue shows.
func columnChoices(stored, shown []string) (all []choice) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(stored, shown)))) {
		all = append(all, choice{name, name, slices.Contains(shown, name)})
	}
	return all
}
