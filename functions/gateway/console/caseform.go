package console

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"uuid"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// formField is a field of a form with its hint or its error below it. It is a text, or a choice if it has options.
type formField struct {
	Name, Label, Value string
	Hint               string
	Missing            string // the error if a required field is empty, after the word "Required."
	Error              string
	Rows, Max          int // lines and characters of a text
	Optional           bool
	Place              string // class: alone in its row, or the whole row
	Options            []option
	Suggestions        []string
	// Was is the stored value that the person has seen, or nil. The form sends a change only if the value differs from
	// it, so that it does not undo the change of a colleague.
	Was *string
}

// entered returns the value that the person has entered, also an empty one, or else the default.
func entered(values url.Values, name, otherwise string) string {
	if values.Has(name) {
		return values.Get(name)
	}
	return otherwise
}

// option is a choice that can be disabled.
type option struct {
	choice
	Disabled bool
}

// explain puts each problem next to its field. It returns the text of the error if a problem has no field.
func (k *Console) explain(r *http.Request, fields []formField, err error) (other string) {
	problem := fault.Of(err)
	if len(problem.Fields) == 0 {
		return k.errorText(r, err)
	}
	for _, wrong := range problem.Fields {
		i := slices.IndexFunc(fields, func(f formField) bool { return f.Name == wrong.Name })
		switch {
		case i < 0:
			other = k.errorText(r, err)
		case wrong.Value == "" && fields[i].Options == nil:
			fields[i].Error = strings.TrimSpace("Required. " + fields[i].Missing)
		default:
			fields[i].Error = capitalise(strings.TrimPrefix(wrong.Allowed, "is ")) + "."
		}
	}
	return other
}

// caseForm is a form on its own page that changes a case.
type caseForm struct {
	Case    federation.Case
	Name    string // the last part of the path
	EntryID string // so that a repeated request adds no second entry
	Heading string
	Text    string
	Button  string
	Fields  []formField
	Notice  string
	Failed  string
	Confirm bool   // whether Failed is a warning, which the next submission confirms
	Blocked string // why there is no form
	Unsaved string // the summary that the person has entered, if there is no form to keep it
	Sight   *sight // what the chosen site will see, or nil

	OpenAlerts  int    // number of alerts that can be closed with the case
	CloseAlerts bool   // whether the person has chosen that
	SeenAlerts  string // IDs of the alerts that the case had when the person opened the form
	alerts      []caseAlertRow
	Saw         []string // see [sawOf]

	NewAtOrigins   int      // number of alerts of other sites that are new there
	CloseAtOrigins bool     // whether the person has chosen to close them too
	IOCs           []choice // that can become indicators
}

// ownerForms are the forms that only the owner of a case can use.
var ownerForms = map[string]bool{"offer": true, "edit": true, "close": true}

// newCaseForm returns one of the forms. The parameter values contains what the person has entered.
func (k *Console) newCaseForm(r *http.Request, values url.Values) (caseForm, error) {
	c, err := k.readCase(r.Context(), r.PathValue("id"))
	if err != nil {
		return caseForm{}, err
	}
	sites := k.siteBook(r)
	f := caseForm{Case: c.Case, Name: r.PathValue("form"), EntryID: cmp.Or(values.Get("entry"), uuid.New().String())}
	text := func(name, label, hint string, isOptional bool) formField {
		return formField{Name: name, Label: label, Value: values.Get(name), Hint: hint, Optional: isOptional,
			Rows: 3, Max: federation.MaxHandOver}
	}
	reason := formField{Name: "reason", Label: "Reason", Value: values.Get("reason"), Max: federation.MaxReason,
		Optional: true, Hint: "Optional. The timeline shows it.", Place: "whole"}
	switch f.Name {
	case "offer":
		f.Heading, f.Button = "Offer this case to another site", "Offer case"
		f.Text = "This site owns the case until the other site accepts."
		f.Fields = []formField{
			siteField("to", values.Get("to"), sites, nil),
			text("assessment", "Assessment", "What happened, and how sure you are.", false),
			text("last_action", "Last action", "Optional. With its time.", true),
			text("next_step", "Next step", "Optional. The first thing for the other site to do.", true),
			text("blockers", "Blockers", "Optional. What prevents or delays the work.", true),
		}
		if o := c.Offer; o != nil && o.State == federation.OfferOpen {
			f.Blocked = sites.name(o.To) + " has not answered the last offer. A new offer is possible after its answer."
		}
	case "invite":
		f.Heading, f.Button = "Invite a site", "Invite site"
		f.Text = "The other site sees the whole case and can work on it."
		f.Fields = []formField{siteField("site_id", values.Get("site_id"), sites, c.Sites)}
	case "values":
		f.setValueFields(values)
	case "indicators": // also for a closed case
		f.setIndicatorFields(valuesOfCase(c.Case, k.caseAlerts(r.Context(), c.Case, sites, false)), values)
		return f, nil
	case "edit":
		f.Heading, f.Button = "Edit the case", "Save"
		f.Fields = append(k.editFields(r, c.Case, values), reason)
	case "close":
		f.Heading, f.Button, f.Fields = "Close the case", "Close case", append(resultFields(c.Case, values), reason)
		f.alerts = k.caseAlerts(r.Context(), c.Case, sites, false)
		f.OpenAlerts, f.SeenAlerts = countOpen(f.alerts), entered(values, wasPrefix+"alerts", alertIDs(c.Case))
		if f.Saw = values["saw"]; r.Method == http.MethodGet {
			f.Saw = sawOfOpen(f.alerts)
		}
		f.CloseAlerts = r.Method == http.MethodGet || values.Has("close_alerts")
		f.NewAtOrigins = countNewAtOrigins(f.alerts)
		// After a hand-over, the former owner expects this site to finish the work.
		f.CloseAtOrigins = r.Method == http.MethodGet && c.Term != "" || values.Has("close_at_origins")
		f.Text = "The case stays readable, and this site can open it again."
		if n := c.OpenTasks(); n > 0 {
			f.Notice = plural(n, "task") + " of this case are not done."
			if n == 1 {
				f.Notice = "1 task of this case is not done."
			}
		}
		if o := c.Offer; o != nil && o.State == federation.OfferOpen && r.Method == http.MethodGet {
			f.Blocked = sites.name(o.To) + " has not answered the last offer. To close the case here, withdraw the offer " +
				"and wait until that site has confirmed it."
		}
	default:
		return f, fault.New(fault.NotFound, "there is no page %q", r.URL.Path)
	}
	switch {
	case c.Closed:
		f.Blocked = "The case is closed."
	case ownerForms[f.Name] && c.Owner != k.Site.ID:
		f.Blocked = "Only " + sites.name(c.Owner) + ", which owns the case, can do this."
	case f.Name == "edit" || f.Name == "close" || f.Name == "values": // no choice of a site
	case c.IsLocal():
		f.Blocked = "The label " + c.TLP.Mark() + " keeps this case at this site."
	case f.Fields[0].Value == "":
		f.Blocked = "There is no site to choose. The other sites take part already."
	default:
		f.Sight = k.newSight(r, c, federation.SiteID(f.Fields[0].Value), sites)
	}
	return f, nil
}

// siteField returns the choice of a site. It does not contain the sites without.
func siteField(name, selected string, sites siteBook, without []federation.SiteID) formField {
	f := formField{Name: name, Label: "Site", Value: selected, Place: "alone", Options: []option{}}
	for _, id := range sites.peers() {
		if slices.Contains(without, id) {
			continue
		}
		o := option{choice: choice{Value: string(id), Name: sites.name(id)}}
		if sites.isAway(id) {
			o.Name += " (unreachable)"
		}
		f.Options = append(f.Options, o)
	}
	for i, o := range f.Options { // the first one is the default
		if selected == "" || selected == o.Value {
			f.Options[i].Selected, f.Value = true, o.Value
			break
		}
	}
	return f
}

func titleField(title string) formField {
	return formField{Name: "title", Label: "Title", Value: title, Max: federation.MaxCaseTitle, Place: "whole"}
}

func severityField(selected federation.Severity) formField {
	f := formField{Name: "severity", Label: "Severity", Value: string(selected)}
	for _, s := range federation.Severities() {
		f.Options = append(f.Options, option{choice{string(s), capitalise(string(s)), s == selected}, false})
	}
	return f
}
