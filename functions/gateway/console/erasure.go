package console

import (
	"net/http"
	"net/url"

	"github.com/auroramesh/auroramesh/internal/sitelog/entrytext"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// erasurePage is the form that orders an erasure, or the state of an ordered one.
type erasurePage struct {
	ask.NewErasure
	What, Removes, Limits string
	Back                  string
	Field                 formField // the reason
	Failed, Warning       string
	Sites                 []erasureRow // empty in the form
}

// erasureRow is the state of an erasure at one site.
type erasureRow struct {
	federation.SiteErasure
	Name, Text string
}

// removedParts describes each target for the form.
var removedParts = map[federation.ErasureTarget]string{
	federation.EraseEntry:  "The text and the file are removed. The timeline still shows who wrote the entry, and when.",
	federation.EraseRawLog: "The raw logs of the alert and of all its records are removed.",
	federation.EraseAlert:  "The content, the timeline, the files and the copies in cases are removed.",
}

func newErasurePage(values url.Values) erasurePage {
	n := ask.NewErasure{
		Target: federation.ErasureTarget(values.Get("target")), ID: values.Get("id"), Reason: values.Get("reason"),
		ThisSiteOnly: values.Get("this_site_only") != "",
	}
	return erasurePage{
		NewErasure: n, What: entrytext.Erased(n.Target), Removes: removedParts[n.Target], Limits: federation.ErasureLimits,
		Back: backPath(values.Get("back")),
		Field: formField{
			Name: "reason", Label: "Reason", Value: n.Reason, Max: federation.MaxReason, Place: "alone",
			Hint: "The other sites see it. Do not repeat the secret in it.",
		},
	}
}

func (k *Console) showErasureForm(w http.ResponseWriter, r *http.Request) {
	p := newErasurePage(r.URL.Query())
	n := p.NewErasure
	n.Reason = "-" // the person has not entered it yet
	if err := n.Validate(); err != nil {
		k.showError(w, r, "erasure", "Erase", err)
		return
	}
	k.showErasurePage(w, r, http.StatusOK, p)
}

func (k *Console) showErasurePage(w http.ResponseWriter, r *http.Request, status int, p erasurePage) {
	v := k.view(r, "erasure", "Erase "+p.What, p)
	v.Live = len(p.Sites) > 0
	k.show(w, r, status, "erasure", v)
}

func (k *Console) erase(w http.ResponseWriter, r *http.Request) {
	p := newErasurePage(r.PostForm)
	e, err := callValid(r.Context(), k, ask.Erase, p.NewErasure)
	if err != nil {
		fields := []formField{p.Field}
		p.Failed = k.explain(r, fields, err)
		if p.Field = fields[0]; p.LacksRight(err) {
			p.Failed = capitalise(fault.Of(err).Message) + ". Here you can erase only the copy of this site."
		}
		k.showErasurePage(w, r, http.StatusUnprocessableEntity, p)
		return
	}
	next := url.Values{"back": {p.Back}}
	if e.Warning != "" {
		next.Set("remains", "file")
	}
	http.Redirect(w, r, "/erasures/"+e.ID+"?"+next.Encode(), http.StatusSeeOther)
}

func (k *Console) showErasure(w http.ResponseWriter, r *http.Request) {
	e, err := call(r.Context(), k, ask.GetErasure, ask.ErasureID{ID: r.PathValue("id")})
	if err != nil {
		k.showError(w, r, "erasure", "Erasure", err)
		return
	}
	p := newErasurePage(r.URL.Query())
	p.What, p.Reason = entrytext.Erased(e.Target), e.Reason
	if r.FormValue("remains") != "" {
		p.Warning = federation.ErasureFileRemains
	}
	names := k.siteNames(r)
	for _, s := range e.Sites {
		p.Sites = append(p.Sites, erasureRow{s, nameOf(names, s.Site), entrytext.ErasureState(s.State)})
	}
	k.showErasurePage(w, r, http.StatusOK, p)
}

// linkErasures adds the links for erasing to the rows of a timeline, if the reader may erase.
func (k *Console) linkErasures(r *http.Request, rows []entryRow, back string) {
	if p, _ := access.PrincipalOf(r.Context()); !p.May(access.Admin) {
		return
	}
	for i, row := range rows {
		switch {
		case row.isErasable:
			rows[i].Action, rows[i].ActionPath = "Erase", erasePath(federation.EraseEntry, row.ID, back)
		case row.kind == federation.EntryErasure && row.Site == "":
			rows[i].Action = "Confirmations"
			rows[i].ActionPath = "/erasures/" + row.ID + "?" + url.Values{"back": {back}}.Encode()
		}
	}
}

func erasePath(target federation.ErasureTarget, id, back string) string {
	return "/erasures/new?" + url.Values{"target": {string(target)}, "id": {id}, "back": {back}}.Encode()
}
