package signin

import (
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/functions/gateway/console"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// personAge is the time for which a browser stores the name of a person.
const personAge = 365 * 24 * time.Hour

func (h *Handlers) registerPerson(handle func(string, func(http.ResponseWriter, *http.Request))) {
	handle("GET "+console.PersonPath, func(w http.ResponseWriter, r *http.Request) {
		if h.Auth.HasSignIn() {
			http.Redirect(w, r, "/", http.StatusSeeOther)
			return
		}
		next := localPath(r.URL.Query().Get("next"))
		h.Console.Person(w, r, http.StatusOK, console.Person{Name: console.PersonOf(r), Next: next})
	})
	handle("POST "+console.PersonPath, h.setPerson)
}

// setPerson stores the name of a person in a cookie. An empty name removes it, and the console does not ask again.
func (h *Handlers) setPerson(w http.ResponseWriter, r *http.Request) {
	if h.Auth.HasSignIn() {
		http.Redirect(w, r, "/", http.StatusSeeOther)
		return
	}
	if err := r.ParseForm(); err != nil {
		h.Console.Rejected(w, r, fault.New(fault.Malformed, "invalid form data"))
		return
	}
	name, next := strings.TrimSpace(r.PostForm.Get("name")), localPath(r.PostForm.Get("next"))
	if name != "" && !console.ValidPerson(name) {
		h.Console.Person(w, r, http.StatusUnprocessableEntity, console.Person{Name: name, Next: next,
			Error: "Use at most 100 visible characters."})
		return
	}
	http.SetCookie(w, &http.Cookie{ //nolint:gosec // Secure is set for TLS
		Name: console.PersonCookie, Value: strings.ReplaceAll(url.QueryEscape(name), "+", "%20"), Path: "/",
		MaxAge: int(personAge.Seconds()), HttpOnly: true, Secure: h.Gateway.IsSecure(r), SameSite: http.SameSiteLaxMode,
	})
	http.Redirect(w, r, next, http.StatusSeeOther) //nolint:gosec // a local path
}

// AskForPerson returns a handler that asks for the name of a person once before it shows a page. It asks only if a
// browser opens the page from outside the console, so a browser without cookies can still use the console. Only sites
// without authentication ask.
func (h *Handlers) AskForPerson(page http.HandlerFunc) http.HandlerFunc {
	if h.Auth.HasSignIn() {
		return page
	}
	return func(w http.ResponseWriter, r *http.Request) {
		_, err := r.Cookie(console.PersonCookie)
		opened := r.Header.Get("Sec-Fetch-Dest") == "document" && r.Header.Get("Sec-Fetch-Site") != "same-origin"
		if err == nil || !opened {
			page(w, r)
			return
		}
		http.Redirect(w, r, console.PersonPath+"?next="+url.QueryEscape(r.URL.RequestURI()), http.StatusSeeOther)
	}
}
