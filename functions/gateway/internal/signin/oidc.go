package signin

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"time"

	"github.com/auroramesh/auroramesh/internal/admin/oidc"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

const (
	beginPath    = "/sign-in/begin"
	callbackPath = "/sign-in/callback"
	// signInTimeout is the maximum time that a person can take to sign in at the issuer.
	signInTimeout = 10 * time.Minute
)

// pendingSignIn is a sign-in that was started at the issuer. The browser keeps it in a cookie that scripts cannot read;
// only that browser can complete the sign-in.
type pendingSignIn struct {
	oidc.Pending
	Next string `json:"to"`
	// Again only selects an error message. The function access decides whether a sign-in is recent.
	Again bool `json:"again,omitempty"`
}

// beginSignIn redirects the browser to the issuer.
func (h *Handlers) beginSignIn(w http.ResponseWriter, r *http.Request) {
	next := localPath(r.URL.Query().Get("next"))
	if h.Issuer == nil || h.Auth != access.Required {
		http.Redirect(w, r, signInPath, http.StatusSeeOther)
		return
	}
	if !h.allowSignIn(w, r) {
		return
	}
	begin, again := h.Issuer.Begin, r.URL.Query().Has("again")
	if again {
		begin = h.Issuer.BeginAgain
	}
	to, p, err := begin(r.Context())
	if err != nil {
		h.showSignInError(w, r, next, err)
		return
	}
	data, err := json.Marshal(pendingSignIn{p, next, again})
	if err != nil {
		h.showSignInError(w, r, next, err)
		return
	}
	c := h.pendingCookie(r, base64.RawURLEncoding.EncodeToString(data)) //nolint:gosec // Secure is set for TLS
	c.MaxAge = int(signInTimeout.Seconds())
	http.SetCookie(w, c)
	http.Redirect(w, r, to, http.StatusSeeOther)
}

// finishSignIn opens a session for a person who returns from the issuer. It responds with a page that redirects the
// browser. It does not use an HTTP redirect, because the browser would then attribute the next request to the page of
// the issuer and not send the session cookie.
func (h *Handlers) finishSignIn(w http.ResponseWriter, r *http.Request) {
	if h.Issuer == nil || h.Auth != access.Required {
		http.Redirect(w, r, signInPath, http.StatusSeeOther)
		return
	}
	if !h.allowSignIn(w, r) {
		return
	}
	var p pendingSignIn
	if c, err := r.Cookie(pendingCookieName(h.Gateway.IsSecure(r))); err == nil {
		if data, err := base64.RawURLEncoding.DecodeString(c.Value); err == nil {
			_ = json.Unmarshal(data, &p) // with an invalid cookie, Finish rejects the state
		}
	}
	expired := h.pendingCookie(r, "") //nolint:gosec // Secure is set for TLS
	expired.MaxAge = -1
	http.SetCookie(w, expired)
	principal, checkedAt, err := h.Issuer.FinishWithTime(r.Context(), p.Pending, r.URL.Query())
	if err == nil && p.Again && h.Issuer.Now().Sub(checkedAt) >= people.RecentSignIn {
		err = fault.New(fault.Unauthorized, "the issuer has not confirmed a new sign-in: let it add the claim auth_time "+
			"to ID tokens, or sign in with a password")
	}
	if err != nil {
		h.showSignInError(w, r, p.Next, err)
		return
	}
	if len(principal.Scopes) == 0 {
		h.showSignInError(w, r, p.Next, fault.New(fault.Unauthorized,
			"the issuer grants %s none of the scopes %s", principal.Name, access.ScopeNames()))
		return
	}
	s, err := call(r.Context(), h, ask.OpenIssuerSession, ask.IssuerSession{Principal: principal, CheckedAt: checkedAt})
	if err != nil {
		h.showSignInError(w, r, p.Next, err)
		return
	}
	h.setSession(w, r, s)
	h.Console.Continue(w, r, localPath(p.Next))
}

// showSignInError shows the sign-in page with the reason why the sign-in at the issuer failed.
func (h *Handlers) showSignInError(w http.ResponseWriter, r *http.Request, next string, err error) {
	f := fault.Of(err)
	if f.Code != fault.Unauthorized {
		h.Gateway.SetCause(r.Context(), err)
		h.showSignIn(w, r, f.Code.HTTPStatus(), next,
			"Signing in at your organisation is not possible at the moment: "+f.Message+".")
		return
	}
	h.showSignIn(w, r, http.StatusUnauthorized, next, "Signing in failed: "+f.Message+".")
}

// pendingCookie returns the cookie of a started sign-in. It has SameSite=Lax, because the browser must send it with the
// request that comes from the issuer's page.
func (h *Handlers) pendingCookie(r *http.Request, value string) *http.Cookie {
	tls := h.Gateway.IsSecure(r)
	return &http.Cookie{ //nolint:gosec // Secure is set for TLS
		Name: pendingCookieName(tls), Value: value, Path: "/", HttpOnly: true, Secure: tls, SameSite: http.SameSiteLaxMode,
	}
}

func pendingCookieName(tls bool) string {
	if tls {
		return "__Host-auroramesh_sign_in"
	}
	return "auroramesh_sign_in"
}
