package console

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// menuItem is an item of the main menu or a part of Settings, with the pages that belong to it.
type menuItem struct {
	scope            access.Scope
	name, href, icon string
	pages            []string
}

var settingsParts = []menuItem{
	{access.SitesRead, "Sites", "/settings/sites", "", []string{"certificates"}},
	{access.Admin, "People", "/settings/people", "", []string{"accounts"}},
	{access.Admin, "API keys", "/settings/keys", "", []string{"apikeys"}},
	{access.SitesRead, "Sharing", "/settings/sharing", "", []string{"gates", "gate"}},
	{access.AlertsRead, "Policy and mute rules", "/policy", "", []string{"policy", "mute"}},
	{access.SitesRead, "Sources", "/sources", "", []string{"sources", "rejected"}},
	{access.SitesRead, "Notifications", "/settings/notifications", "", []string{"targets"}},
	{access.SitesRead, "Functions", "/functions", "", []string{"functions", "approval"}},
	{access.SitesRead, "Problems", "/settings/problems", "", []string{"problems"}},
	{access.Admin, "Audit log", "/settings/audit", "", []string{"audit"}},
	{"", "API", "/docs", "", nil},
}

// menuFor returns the links to those items that p may open.
func menuFor(p access.Principal, page string, items []menuItem) (links []navLink) {
	for _, i := range items {
		if i.scope == "" || p.May(i.scope) {
			links = append(links, navLink{Name: i.name, Href: i.href, Icon: i.icon, Current: slices.Contains(i.pages, page)})
		}
	}
	return links
}

// openSettings redirects to the first part of Settings that the reader may open.
func openSettings(w http.ResponseWriter, r *http.Request) {
	p, _ := access.PrincipalOf(r.Context())
	http.Redirect(w, r, menuFor(p, "", settingsParts)[0].Href, http.StatusSeeOther)
}

// result is the outcome of a form in Settings. The response to the form shows it, because a redirect would put its
// secret into an address.
type result struct {
	Text    string
	Secret  string // a link, key or command that is shown once
	Warning string
	Samples []string
	Failed  string
	// SignInFor is the page to which the person returns after signing in again, if the change needs that.
	SignInFor string
	err       error
}

// settingsPage is a page of Settings.
type settingsPage struct {
	name, title string
	result
	fields []formField // which show the errors of result
}

// showSettings shows a page. errRead is the error of reading its data; it never hides the result of a change.
func showSettings[Data any](k *Console, w http.ResponseWriter, r *http.Request, p settingsPage, data Data,
	errRead error) {
	if errRead != nil && p.Text == "" {
		k.showError(w, r, p.name, p.title, cmp.Or(p.err, errRead))
		return
	}
	v, status := k.view(r, p.name, p.title, data), http.StatusOK
	if r.Method == http.MethodPost {
		v.Refresh = v.Parts[slices.IndexFunc(v.Parts, navLink.isCurrent)].Href
	}
	if p.err != nil {
		status, p.result = fault.Of(p.err).Code.HTTPStatus(), result{Failed: k.explain(r, p.fields, p.err)}
		if status == http.StatusForbidden && v.SignedIn {
			p.SignInFor = v.Refresh
		}
	} else if errRead != nil {
		p.Failed = "The list cannot be read. " + k.errorText(r, errRead)
	}
	v.Live, v.Result, v.Fields = false, p.result, p.fields
	k.show(w, r, status, p.name, v)
}

// settingsForm returns the handler of a form: it makes a change, and shows a page with the result.
func settingsForm(change func(*http.Request) result,
	show func(http.ResponseWriter, *http.Request, result)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		done := change(r)
		if done.err == nil || r.PathValue("name") != "" { // only a rejected form for a new item keeps its values
			clear(r.PostForm)
		}
		show(w, r, done)
	}
}

// withoutResult returns the handler that only shows a page.
func withoutResult(show func(http.ResponseWriter, *http.Request, result)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) { show(w, r, result{}) }
}

// optionsOf returns the options of a field, of which the one with the given value is selected.
func optionsOf(selected string, all ...choice) (options []option) {
	for _, c := range all {
		c.Selected = c.Value == selected
		options = append(options, option{choice: c})
	}
	return options
}

// guideSettings returns the section of the style guide for Settings.
func (k *Console) guideSettings() guideSection {
	part := func(name string, r result) guidePart {
		return guidePart{Name: name, HTML: k.part("accounts", "settings-result", view{Result: r}, true)}
	}
	return guideSection{"Settings", false, []guidePart{
		part("result with a secret", result{Text: "Run this at paris.", Secret: "auroramesh join …",
			Warning: "A hub does not accept it yet."}),
		part("rejected change", result{Failed: "This needs a person who has just signed in.", SignInFor: "/settings"}),
	}}
}
