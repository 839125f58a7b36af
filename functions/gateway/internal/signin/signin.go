package signin

import (
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/functions/gateway/console"
	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

const (
	signInPath  = "/sign-in"
	signOutPath = "/sign-out"
)

// Register calls handle with each route.
func (h *Handlers) Register(handle func(string, func(http.ResponseWriter, *http.Request))) {
	h.registerPerson(handle)
	h.registerAccount(handle)
	handle("GET "+signInPath, func(w http.ResponseWriter, r *http.Request) {
		if _, ok := access.PrincipalOf(r.Context()); ok && (!r.URL.Query().Has("again") || !h.Auth.HasSignIn()) {
			next := localPath(r.URL.Query().Get("next"))
			http.Redirect(w, r, next, http.StatusSeeOther) //nolint:gosec // a local path
			return
		}
		h.showSignIn(w, r, http.StatusOK, r.URL.Query().Get("next"), "")
	})
	handle("POST "+signInPath, h.signIn)
	handle("GET "+people.LinkPath, h.showLink)
	handle("POST "+people.LinkPath, h.useLink)
	handle("GET "+people.OwnerLinkPath, h.useOwnerLink)
	handle("POST "+signOutPath, h.signOut)
	handle("GET "+beginPath, h.beginSignIn)
	handle("GET "+callbackPath, h.finishSignIn)
}

// showSignIn shows the sign-in page, with an error if message is not empty.
func (h *Handlers) showSignIn(w http.ResponseWriter, r *http.Request, status int, next, message string) {
	p := console.SignIn{Next: localPath(next), Error: message, HasEnded: r.URL.Query().Has("ended")}
	p.IsLocal = h.Auth == access.OwnMachine
	if h.Issuer != nil {
		p.Issuer = beginPath + "?next=" + url.QueryEscape(p.Next)
		if r.URL.Query().Has("again") {
			p.Issuer += "&again=1"
		}
	}
	h.Console.SignIn(w, r, status, p)
}

// signIn opens a session for a person who submits a password or an API key. It sends the secret of the session as a
// cookie that scripts and other sites cannot read. The gateway has already rejected requests from pages of another
// origin.
func (h *Handlers) signIn(w http.ResponseWriter, r *http.Request) {
	if !h.readSignInForm(w, r) {
		return
	}
	if r.PostForm.Has("password") {
		h.signInWithPassword(w, r)
		return
	}
	next, key := r.PostForm.Get("next"), strings.TrimSpace(r.PostForm.Get("key"))
	id, ok := access.IDOf(key)
	if !ok {
		h.showSignIn(w, r, http.StatusUnauthorized, next, "Invalid API key: a key starts with "+access.KeyPrefix+".")
		return
	}
	open := ask.OpenSession
	if r.PostForm.Get("stay") != "" {
		open = admin.OpenLastingSession
	}
	s, err := call(r.Context(), h, open, ask.KeyProof{ID: id, Hash: access.Hash(key)})
	switch f := fault.Of(err); {
	case f == nil:
	case f.Code == fault.Unauthorized:
		h.showSignIn(w, r, http.StatusUnauthorized, next, "The API key was rejected: "+f.Message+".")
		return
	default:
		h.Gateway.SetCause(r.Context(), err)
		h.showSignIn(w, r, f.Code.HTTPStatus(), next, "Signing in is not possible at the moment: "+f.Message+".")
		return
	}
	h.setSession(w, r, s)
	http.Redirect(w, r, localPath(next), http.StatusSeeOther) //nolint:gosec // a local path
}

// readSignInForm parses the form of an attempt to sign in. If it returns false, it has written the response.
func (h *Handlers) readSignInForm(w http.ResponseWriter, r *http.Request) bool {
	if !h.Auth.HasSignIn() {
		http.Redirect(w, r, "/", http.StatusSeeOther)
		return false
	}
	if !h.allowSignIn(w, r) {
		return false
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxSignInForm)
	if err := r.ParseForm(); err != nil {
		f := fault.New(fault.Malformed, "invalid form data")
		if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
			f = fault.New(fault.TooLarge, "the form exceeds the limit of %d bytes", maxSignInForm)
		}
		h.Gateway.WriteProblem(w, r, f)
		return false
	}
	return true
}

// allowSignIn reports whether the address of the client may attempt to sign in now. If it returns false, it has already
// written the response.
func (h *Handlers) allowSignIn(w http.ResponseWriter, r *http.Request) bool {
	seconds := h.Gateway.CountAttempt(r)
	if seconds == 0 {
		return true
	}
	w.Header().Set("Retry-After", strconv.Itoa(seconds))
	h.showSignIn(w, r, http.StatusTooManyRequests, "",
		"Too many sign-in attempts from this address. Try again in a moment.")
	return false
}

// setSession sends the session cookie to the browser. It ends the session that the cookie replaces, because signing
// out could not end it later.
func (h *Handlers) setSession(w http.ResponseWriter, r *http.Request, s ask.Session) {
	if err := h.Gateway.CloseSession(r); err != nil {
		h.Log.WarnContext(r.Context(), "failed to end a replaced session", "error", err)
	}
	h.Gateway.SetPrincipal(r.Context(), s.Principal)
	c := h.cookie(r, s.Secret) //nolint:gosec // Secure is set for TLS
	c.Expires = s.Until
	http.SetCookie(w, c)
}

// signOut ends the session of the request, if it has one, and deletes its cookie.
func (h *Handlers) signOut(w http.ResponseWriter, r *http.Request) {
	if err := h.Gateway.CloseSession(r); err != nil {
		h.Gateway.WriteProblem(w, r, fault.Of(err))
		return
	}
	expired := h.cookie(r, "") //nolint:gosec // Secure is set for TLS
	expired.MaxAge = -1
	http.SetCookie(w, expired)
	http.Redirect(w, r, signInPath, http.StatusSeeOther)
}

// cookie returns the session cookie for the client of a request.
func (h *Handlers) cookie(r *http.Request, secret string) *http.Cookie {
	return CookieOf(h.Auth, h.Site).with(secret, h.Gateway.IsSecure(r))
}

// localPath returns the given path if it belongs to this site, and "/" otherwise. It prevents redirects to other sites.
func localPath(next string) string {
	u, err := url.Parse(next)
	if err != nil || u.IsAbs() || u.Host != "" || !strings.HasPrefix(next, "/") || strings.HasPrefix(next, "//") ||
		strings.ContainsAny(next, "\\\r\n\t") {
		return "/"
	}
	return next
}

// Redirect redirects to the sign-in page. After signing in, the person returns to the requested page. A form
// names its page in the parameter return.
func Redirect(w http.ResponseWriter, r *http.Request, hadSession bool) {
	to := url.Values{"next": {r.URL.RequestURI()}}
	if r.Method == http.MethodPost {
		to.Set("next", localPath(r.URL.Query().Get("return")))
	}
	// A browser deletes an expired cookie, but only a person who had a session can send a form.
	if hadSession || r.Method == http.MethodPost {
		to.Set("ended", "1")
	}
	http.Redirect(w, r, signInPath+"?"+to.Encode(), http.StatusSeeOther)
}
