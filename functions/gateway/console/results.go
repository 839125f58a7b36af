package console

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// resultRow is the result of an own function for an alert, or for one IOC of it.
type resultRow struct {
	federation.StoredResult
	// AtIOCs is the number of verdicts that the page shows next to their IOCs. Verdicts contains only the others.
	AtIOCs int
}

// fieldRow is a field of a result. Href is the path of the queue with the alerts that have the same value.
type fieldRow struct{ Name, Value, Href string }

// FieldRows returns the fields by name.
func (r resultRow) FieldRows() (rows []fieldRow) {
	for _, name := range slices.Sorted(maps.Keys(r.Fields)) {
		value := r.Fields[name]
		rows = append(rows, fieldRow{name, value, queueRequest{}.href(query.Is(query.ResultField(name), value))})
	}
	return rows
}

// resultLink is a link of a result. The page shows its host, because the title may not say where it leads.
type resultLink struct {
	federation.ResultLink
	Host string
}

// LinkRows returns the links that lead to web pages.
func (r resultRow) LinkRows() (rows []resultLink) {
	for _, l := range r.Links {
		if u, err := url.Parse(l.URL); err == nil && (u.Scheme == "http" || u.Scheme == "https") {
			rows = append(rows, resultLink{l, u.Host})
		}
	}
	return rows
}

// callMenu lists the functions that the reader can call for an alert, or for one IOC of it.
type callMenu struct {
	AlertID, IOC string
	Items        []callChoice
}

// callChoice is a function with the trigger demand. Disabled is the reason why it cannot be called, or empty.
type callChoice struct {
	federation.OwnFunction
	Disabled string
}

// Question returns the text that asks before a call of the function.
func (m callMenu) Question(name string) string {
	if m.IOC == "" {
		return "Run " + name + " for this alert?"
	}
	return "Run " + name + " for " + shorten(200, m.IOC) + "?"
}

// HasFunctions reports whether the page has anything to say about own functions.
func (p alertPage) HasFunctions() bool {
	return len(p.Results)+len(p.Calls.Items) > 0 || p.ResultsFailed != "" || p.CallsFailed != ""
}

func (k *Console) addResults(r *http.Request, p *alertPage) {
	all, err := call(r.Context(), k, ask.AlertResults, ask.AlertID{ID: p.ID})
	if err != nil {
		p.ResultsFailed = k.errorText(r, err)
	}
	for _, result := range all.Items {
		p.Results = append(p.Results, resultRow{StoredResult: result})
	}
}

// addCalls adds the functions that the reader can call.
func (k *Console) addCalls(r *http.Request, p *alertPage) {
	if !p.MayWrite || p.Erased == federation.EraseAlert {
		return
	}
	all, err := call(r.Context(), k, ask.OwnFunctions, ask.FunctionsRequest{DefinitionsOnly: true})
	// A site without own functions does not need invoke, so its absence is reported only at an alert with results.
	if err != nil && (!fault.Is(err, fault.Unavailable) || len(p.Fields)+len(p.Verdicts) > 0) {
		p.CallsFailed = k.errorText(r, err)
	}
	p.Calls = newCallMenu(p.Alert, all.Items)
}

func newCallMenu(a federation.Alert, functions []federation.FunctionStatus) callMenu {
	m := callMenu{AlertID: a.ID}
	for _, f := range functions {
		if f.Definition == nil || !f.Definition.Has(federation.OnDemand) {
			continue
		}
		c := callChoice{OwnFunction: *f.Definition}
		if label := a.TLP.OrDefault(); !c.Audience().SeesLabel(label) {
			c.Disabled = "It may see alerts up to " + c.MaxTLP.OrDefault().Mark() + ", and this one is " + label.Mark() + "."
		} else if a.Retraction != nil {
			c.Disabled = "It may not see a retracted alert."
		}
		m.Items = append(m.Items, c)
	}
	return m
}

// placeResults moves the verdicts about IOCs from the results to these IOCs, and gives each IOC the menu of functions.
// If a function has judged an IOC twice, the newer verdict counts.
func (p *alertPage) placeResults() {
	rows := map[string]*iocRow{}
	for i := range p.IOCs {
		row := &p.IOCs[i]
		row.Calls, rows[strings.ToLower(row.Value)] = callMenu{p.ID, row.Value, p.Calls.Items}, row
	}
	slices.SortStableFunc(p.Results, func(a, b resultRow) int { return b.At.Compare(a.At) })
	judgedIn := map[[2]string]int{} // index of the result by function and value
	for i := range p.Results {
		r := &p.Results[i]
		var others []federation.Verdict
		for _, v := range r.Verdicts {
			row := rows[strings.ToLower(v.Value)]
			if row == nil {
				others = append(others, v)
				continue
			}
			key := [2]string{r.Function, row.Value}
			if newest, ok := judgedIn[key]; !ok || newest == i {
				v.Function, judgedIn[key] = r.Function, i
				row.Verdicts = append(row.Verdicts, v)
			}
			r.AtIOCs++
		}
		r.Verdicts = federation.WorstFirst(others)
	}
	for i, row := range p.IOCs {
		p.IOCs[i].Verdicts = federation.WorstFirst(row.Verdicts)
	}
	// The order by name stays the same when a result is replaced.
	slices.SortFunc(p.Results, func(a, b resultRow) int {
		return strings.Compare(a.Function+" "+a.IOC, b.Function+" "+b.IOC)
	})
}
