package console

import (
	"net/http"
)

// SignIn is the data of the sign-in page.
type SignIn struct {
	Next   string // path to open after signing in
	Error  string // why the last attempt failed
	Issuer string // path that starts the sign-in at the OIDC issuer; empty if the site has none
	Focus  bool   // whether the first field gets the focus
	// IsLocal is whether the site serves only its own machine, so that the person can probably run a command there.
	IsLocal bool
	// HasEnded is whether the person had a session.
	HasEnded bool
	// Name is the name in the last attempt, and WithKey whether that attempt used an API key.
	Name    string
	WithKey bool
	// Stay is whether that attempt asked to stay signed in.
	Stay bool
}

// SignIn shows the sign-in page.
func (k *Console) SignIn(w http.ResponseWriter, r *http.Request, status int, p SignIn) {
	p.Focus, p.Name, p.WithKey = p.Issuer == "", r.PostForm.Get("name"), r.PostForm.Has("key")
	p.Stay = r.PostForm.Get("stay") != ""
	v := k.view(r, "sign-in", "Sign in", p)
	v.Live, v.Authenticated = false, false
	k.show(w, r, status, "sign-in", v)
}

// Continue shows a page that automatically redirects to a path of the site.
func (k *Console) Continue(w http.ResponseWriter, r *http.Request, path string) {
	k.write(w, r, http.StatusOK, "continue", "page", view{Title: "Signed in", Site: k.Site, Data: path})
}
