package signin

import (
	"context"
	"net/http"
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

// signInWithPassword opens a session for a person of this site.
func (h *Handlers) signInWithPassword(w http.ResponseWriter, r *http.Request) {
	var s ask.Session
	var err error = fault.New(fault.TooMany, "too many people are signing in: try again in a moment")
	if h.passwords.TryAcquire(1) {
		defer h.passwords.Release(1)
		// The attempt keeps its place even if the client leaves, because the function still checks it.
		s, err = call(context.WithoutCancel(r.Context()), h, admin.SignIn, admin.Attempt{
			Name: strings.TrimSpace(r.PostForm.Get("name")), Password: r.PostForm.Get("password"),
			Code: r.PostForm.Get("code"), Address: h.Gateway.Address(r),
		})
	}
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
	if u.Password != r.PostForm.Get("repeated") {
		var wrong fault.Fields
		wrong.Add("repeated", "(hidden)", "the same password in both fields")
		h.Console.ChoosePassword(w, r, wrong.Err("the passwords differ"))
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
