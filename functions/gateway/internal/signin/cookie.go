package signin

import (
	"net/http"
	"time"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxCookieAge is the time after which browsers delete a cookie, even if it expires later.
const maxCookieAge = 400 * 24 * time.Hour

// Cookie is the name of the session cookie without TLS.
type Cookie string

// CookieOf returns the session cookie of a site. Browsers share cookies between the ports of a host, so sites that
// serve only their own machine need different names.
func CookieOf(mode access.Mode, site federation.SiteID) Cookie {
	if mode == access.OwnMachine {
		return Cookie("auroramesh_session_" + site)
	}
	return "auroramesh_session"
}

// Name returns the name of the cookie. With TLS the name has the prefix __Host-. Browsers accept a cookie with this
// prefix only from the host itself and only over TLS.
func (c Cookie) Name(tls bool) string {
	if tls {
		return "__Host-" + string(c)
	}
	return string(c)
}

// with returns the cookie with the secret of a session. A browser sends it only with requests from pages of this site,
// and only over TLS if the client used TLS to sign in.
func (c Cookie) with(secret string, tls bool) *http.Cookie {
	return &http.Cookie{ //nolint:gosec // Secure is set for TLS
		Name: c.Name(tls), Value: secret, Path: "/", HttpOnly: true, Secure: tls, SameSite: http.SameSiteStrictMode,
	}
}

// Renew sends the cookie of a request again if its session has more time left than browsers keep a cookie.
func (c Cookie) Renew(w http.ResponseWriter, r *http.Request, tls bool, left time.Duration) {
	if old, err := r.Cookie(c.Name(tls)); err == nil && left > maxCookieAge {
		renewed := c.with(old.Value, tls) //nolint:gosec // Secure is set for TLS
		renewed.MaxAge = int(maxCookieAge.Seconds())
		http.SetCookie(w, renewed)
	}
}
