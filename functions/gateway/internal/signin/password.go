package signin

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

const (
	// maxPasswordChecks is the number of attempts that may wait for the function access, which checks one at a time.
	maxPasswordChecks = 32
	// maxSignInForm is the maximum size of a form for signing in, in bytes.
	maxSignInForm = 64 << 10
)

// checkPassword calls an endpoint that checks a password, unless too many requests wait for that.
func checkPassword[Req any](r *http.Request, h *Handlers, e ask.Endpoint[Req, ask.Session],
	req Req) (ask.Session, error) {
	if !h.passwords.TryAcquire(1) {
		return ask.Session{}, fault.New(fault.TooMany, "too many people are signing in: try again in a moment")
	}
	defer h.passwords.Release(1)
	// The attempt keeps its place even if the client leaves, because the function still checks it.
	return call(context.WithoutCancel(r.Context()), h, e, req)
}

// checkRepeated returns an error unless a form has the same new password twice.
func checkRepeated(form url.Values) error {
	var wrong fault.Fields
	if form.Get("password") != form.Get("repeated") {
		wrong.Add("repeated", "(hidden)", "the same password in both fields")
	}
	return wrong.Err("the passwords differ")
}

// signInWithPassword opens a session for a person of this site.
func (h *Handlers) signInWithPassword(w http.ResponseWriter, r *http.Request) {
	s, err := checkPassword(r, h, admin.SignIn, admin.Attempt{
		Name: strings.TrimSpace(r.PostForm.Get("name")), Password: r.PostForm.Get("password"),
		Code: r.PostForm.Get("code"), Address: h.Gateway.Address(r),
	})
	next := r.PostForm.Get("next")
	if f := fault.Of(err); f != nil {
		if f.Code == fault.Internal {
			h.Gateway.SetCause(r.Context(), err)
		}
		h.showSignIn(w, r, f.Code.HTTPStatus(), next, "Signing in failed: "+f.Message+".")
		return
	}
	h.setSession(w, r, s)
	http.Redirect(w, r, localPath(next), http.StatusSeeOther) //nolint:gosec // a local path
}

// showLink shows the form of a link. It does not use the link up, because chats open links for their previews.
func (h *Handlers) showLink(w http.ResponseWriter, r *http.Request) {
	if h.readSignInForm(w, r) {
		h.Console.ChoosePassword(w, r, nil)
	}
}

// useLink stores the password and the second factor that a person has chosen, and signs the person in.
func (h *Handlers) useLink(w http.ResponseWriter, r *http.Request) {
	if !h.readSignInForm(w, r) {
		return
	}
	u := admin.LinkUse{
		Hash: access.Hash(r.PostForm.Get("token")), Password: r.PostForm.Get("password"),
		Factor: r.PostForm.Get("factor"), Code: strings.TrimSpace(r.PostForm.Get("code")),
	}
	if err := checkRepeated(r.PostForm); err != nil {
		h.Console.ChoosePassword(w, r, err)
		return
	}
	s, err := call(r.Context(), h, admin.UseLink, u)
	if err != nil {
		h.Console.ChoosePassword(w, r, err)
		return
	}
	h.setSession(w, r, s)
	http.Redirect(w, r, "/", http.StatusSeeOther)
}
