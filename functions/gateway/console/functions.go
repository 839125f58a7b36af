package console

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strings"

	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// functionsPage lists all functions of this site.
type functionsPage struct {
	Own, BuiltIn []statusRow
	Summary      string
	// OwnUnknown is set if the own functions could not be listed.
	OwnUnknown bool
}

// statusRow is a function with its state.
type statusRow struct{ federation.FunctionStatus }

func newFunctionsPage(all []federation.FunctionStatus) (p functionsPage) {
	troubled := 0
	for _, f := range all {
		if f.Definition != nil {
			p.Own = append(p.Own, statusRow{f})
		} else {
			p.BuiltIn = append(p.BuiltIn, statusRow{f})
		}
		if f.State != federation.FunctionOK {
			troubled++
			p.OwnUnknown = p.OwnUnknown || f.Name == ask.Invoke
		}
	}
	p.Summary = "All " + count(len(all)) + " functions work"
	if troubled > 0 {
		p.Summary = "Problems with " + count(troubled) + " of " + plural(len(all), "function")
	}
	return p
}

// Triggers returns the events that start an own function.
func (r statusRow) Triggers() string {
	var all []string
	for _, t := range r.Definition.On {
		all = append(all, "on "+string(t))
	}
	if every := r.Definition.Every(); every > 0 {
		all = append(all, "every "+meshmap.Duration(every))
	}
	return strings.Join(all, ", ")
}

// Rate returns the calls per minute. A rate below 10 has one decimal.
func (r statusRow) Rate() string {
	if r.PerMinute < 10 {
		return strings.TrimSuffix(fmt.Sprintf("%.1f", r.PerMinute), ".0")
	}
	return count(int(math.Round(r.PerMinute)))
}

// IsCounted reports whether the calls of a built-in function are known. Only the metrics count HTTP requests.
func (r statusRow) IsCounted() bool { return r.Replicas > 0 && r.Name != "gateway" }

// Count formats one of the numbers of the function.
func (statusRow) Count(n int64) string { return count(int(n)) }

func (k *Console) showFunctions(w http.ResponseWriter, r *http.Request) {
	const title = "Functions"
	ctx, cancel := context.WithTimeout(r.Context(), callTimeout)
	defer cancel()
	all, err := k.functions.All(ctx, k.Now())
	if err != nil {
		k.showError(w, r, "functions", title, err)
		return
	}
	v := k.view(r, "functions", title, newFunctionsPage(all.Items))
	v.Events = false // each update asks all replicas, so it must not follow every alert
	k.show(w, r, http.StatusOK, "functions", v)
}

// callPage shows the state of a call on demand, or asks before it.
type callPage struct {
	federation.FunctionCall
	Back string
	// Question is set if the person must confirm the call of Target.
	Question string
	Target   ask.FunctionTarget
}

// Path returns the path of the page with the state of the call.
func (p callPage) Path() string {
	return "/functions/" + url.PathEscape(p.Function) + "/calls/" + url.PathEscape(p.ID) + "?" +
		url.Values{"back": {p.Back}}.Encode()
}

// Failed reports whether the call has ended without a result.
func (p callPage) Failed() bool {
	return p.State != federation.CallWaiting && p.State != federation.CallSucceeded
}

// Text describes the state of the call.
func (p callPage) Text() string {
	switch {
	case p.State == federation.CallWaiting:
		return "Running " + p.Function + " …"
	case p.Failed():
		return p.Function + " has no result: " + strings.TrimSuffix(cmp.Or(p.Error, string(p.State)), ".") + "."
	case len(p.Skipped) > 0:
		return p.Function + " has finished. Skipped: " + strings.Join(p.Skipped, "; ")
	case p.Result == nil || p.Result.IsEmpty():
		return p.Function + " has finished with an empty result."
	}
	return p.Function + " has finished."
}

// callFunction starts a call on demand. The button of a function that needs a confirmation sends its name as "ask". The
// script asks the person itself; without it, this handler does.
func (k *Console) callFunction(w http.ResponseWriter, r *http.Request) {
	const title = "Run a function"
	form := r.PostForm
	p := callPage{Back: backPath(form.Get("back")), Target: ask.FunctionTarget{
		Name: cmp.Or(form.Get("name"), form.Get("ask")), AlertID: form.Get("id"), IOC: form.Get("ioc"),
		Confirmed: form.Get("confirmed") != "",
	}}
	err := p.Target.Validate()
	if err == nil && form.Has("ask") && !p.Target.Confirmed {
		p.Question = callMenu{IOC: p.Target.IOC}.Question(p.Target.Name)
	} else if err == nil {
		p.FunctionCall, err = call(r.Context(), k, ask.CallFunction, p.Target)
	}
	switch {
	case err != nil:
		k.showError(w, r, "call", title, err)
	case p.Question == "" && form.Get("part") != "live":
		http.Redirect(w, r, p.Path(), http.StatusSeeOther)
	default:
		k.showStatic(w, r, http.StatusOK, "call", title, p)
	}
}

func (k *Console) showCall(w http.ResponseWriter, r *http.Request) {
	const title = "Run a function"
	id := ask.FunctionCallID{Name: r.PathValue("name"), ID: r.PathValue("id")}
	p := callPage{Back: backPath(r.URL.Query().Get("back"))}
	err := id.Validate()
	if err == nil {
		p.FunctionCall, err = call(r.Context(), k, ask.GetFunctionCall, id)
	}
	if err != nil {
		k.showError(w, r, "call", title, err)
		return
	}
	v := k.view(r, "call", title, p)
	v.Live = p.State == federation.CallWaiting
	k.show(w, r, http.StatusOK, "call", v)
}
