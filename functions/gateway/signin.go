package gateway

import (
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/functions/gateway/console"
	"github.com/auroramesh/auroramesh/internal/rules/people"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

const (
	signInPath  = "/sign-in"
	signOutPath = "/sign-out"
	// signInRate is the maximum number of sign-in attempts per second from one address.
	signInRate = 5
)

func (g *gateway) registerSignIn(mux *routes) {
	mux.HandleFunc("GET "+signInPath, func(w http.ResponseWriter, r *http.Request) {
		if _, ok := access.PrincipalOf(r.Context()); ok && (!r.URL.Query().Has("again") || g.Auth != access.Required) {
			next := localPath(r.URL.Query().Get("next"))
			http.Redirect(w, r, next, http.StatusSeeOther) //nolint:gosec // a local path
			return
		}
		g.showSignIn(w, r, http.StatusOK, r.URL.Query().Get("next"), "")
	})
	mux.HandleFunc("POST "+signInPath, g.signIn)
	mux.HandleFunc("GET "+people.LinkPath, g.showLink)
	mux.HandleFunc("POST "+people.LinkPath, g.useLink)
	mux.HandleFunc("POST "+signOutPath, g.signOut)
	mux.HandleFunc("GET "+beginPath, g.beginSignIn)
	mux.HandleFunc("GET "+callbackPath, g.finishSignIn)
}

// showSignIn shows the sign-in page, with an error if message is not empty.
func (g *gateway) showSignIn(w http.ResponseWriter, r *http.Request, status int, next, message string) {
	p := console.SignIn{Next: localPath(next), Error: message, HasEnded: r.URL.Query().Has("ended")}
	if g.SignIn != nil {
		p.Issuer = beginPath + "?next=" + url.QueryEscape(p.Next)
		if r.URL.Query().Has("again") {
			p.Issuer += "&again=1"
		}
	}
	g.console.SignIn(w, r, status, p)
}

// signIn opens a session for a person who submits a password or an API key. It sends the secret of the session as a
// cookie that scripts and other sites cannot read. [gateway.checkOrigin] has already rejected requests from pages of
// another origin.
func (g *gateway) signIn(w http.ResponseWriter, r *http.Request) {
	if !g.readSignInForm(w, r) {
		return
	}
	if r.PostForm.Has("password") {
		g.signInWithPassword(w, r)
		return
	}
	next, key := r.PostForm.Get("next"), strings.TrimSpace(r.PostForm.Get("key"))
	id, ok := access.IDOf(key)
	if !ok {
		g.showSignIn(w, r, http.StatusUnauthorized, next, "Invalid API key: a key starts with "+access.KeyPrefix+".")
		return
	}
	s, err := call(r.Context(), g, ask.OpenSession, ask.KeyProof{ID: id, Hash: access.Hash(key)})
	switch f := fault.Of(err); {
	case f == nil:
	case f.Code == fault.Unauthorized:
		g.showSignIn(w, r, http.StatusUnauthorized, next, "The API key was rejected: "+f.Message+".")
		return
	default:
		setCause(r.Context(), err)
		g.showSignIn(w, r, f.Code.HTTPStatus(), next, "Signing in is not possible at the moment: "+f.Message+".")
		return
	}
	g.setSession(w, r, s)
	http.Redirect(w, r, localPath(next), http.StatusSeeOther) //nolint:gosec // a local path
}

// readSignInForm parses the form of an attempt to sign in. If it returns false, it has written the response.
func (g *gateway) readSignInForm(w http.ResponseWriter, r *http.Request) bool {
	if g.Auth != access.Required {
		http.Redirect(w, r, "/", http.StatusSeeOther)
		return false
	}
	if !g.allowSignIn(w, r) {
		return false
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxSignInForm)
	if err := r.ParseForm(); err != nil {
		f := fault.New(fault.Malformed, "invalid form data")
		var over *http.MaxBytesError
		if errors.As(err, &over) {
			f = fault.New(fault.TooLarge, "the form exceeds the limit of %d bytes", maxSignInForm)
		}
		writeProblem(w, r, f)
		return false
	}
	return true
}

// allowSignIn reports whether the address of the client may attempt to sign in now. If it returns false, it has already
// written the response.
func (g *gateway) allowSignIn(w http.ResponseWriter, r *http.Request) bool {
	d := g.signIns.allow(access.Principal{Kind: "address", ID: connOf(r).address})
	if d == 0 {
		return true
	}
	w.Header().Set("Retry-After", strconv.Itoa(retryAfter(d)))
	g.showSignIn(w, r, http.StatusTooManyRequests, "",
		"Too many sign-in attempts from this address. Try again in a moment.")
	return false
}

// setSession sends the session cookie to the browser. It ends the session that the cookie replaces, because signing
// out could not end it later.
func (g *gateway) setSession(w http.ResponseWriter, r *http.Request, s ask.Session) {
	if err := g.closeSession(r); err != nil {
		g.log.WarnContext(r.Context(), "failed to end a replaced session", "error", err)
	}
	setPrincipal(r.Context(), s.Principal)
	c := g.cookie(r, s.Secret) //nolint:gosec // Secure is set for TLS
	c.Expires = s.Until
	http.SetCookie(w, c)
}

// closeSession ends the session of a request, if it has one.
func (g *gateway) closeSession(r *http.Request) error {
	if c, err := credentialOf(r); err == nil && c.kind == access.KindSession {
		defer g.credentials.forget(c.hash)
		_, err := call(r.Context(), g, ask.CloseSession, ask.SessionProof{Hash: c.hash})
		return err
	}
	return nil
}

// signOut ends the session of the request, if it has one, and deletes its cookie.
func (g *gateway) signOut(w http.ResponseWriter, r *http.Request) {
	if err := g.closeSession(r); err != nil {
		writeProblem(w, r, fault.Of(err))
		return
	}
	expired := g.cookie(r, "") //nolint:gosec // Secure is set for TLS
	expired.MaxAge = -1
	http.SetCookie(w, expired)
	http.Redirect(w, r, signInPath, http.StatusSeeOther)
}

// cookie returns the session cookie. A browser sends it only with requests from pages of this site, and only over TLS
// if the client used TLS to sign in.
func (*gateway) cookie(r *http.Request, secret string) *http.Cookie {
	tls := connOf(r).secure
	return &http.Cookie{ //nolint:gosec // Secure is set for TLS
		Name: sessionCookie(tls), Value: secret, Path: "/", HttpOnly: true, Secure: tls, SameSite: http.SameSiteStrictMode,
	}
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

// redirectToSignIn redirects to the sign-in page. After signing in, the person returns to the requested page. A form
// names its page in the parameter return.
func redirectToSignIn(w http.ResponseWriter, r *http.Request) {
	to := url.Values{"next": {r.URL.RequestURI()}}
	if r.Method == http.MethodPost {
		to.Set("next", localPath(r.URL.Query().Get("return")))
	}
	// A browser deletes an expired cookie, but only a person who had a session can send a form.
	if c, err := credentialOf(r); err == nil && c.kind == access.KindSession || r.Method == http.MethodPost {
		to.Set("ended", "1")
	}
	http.Redirect(w, r, signInPath+"?"+to.Encode(), http.StatusSeeOther)
}
