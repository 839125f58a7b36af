package gateway

import (
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// ownerTokenLifetime is the time for which an owner token is valid. Commands create one per request.
const ownerTokenLifetime = time.Minute

// checkOwnerToken returns the principal of a command that can read the directory of the site.
//
// A token from before the start of the gateway is invalid, because another user could have had the port until then.
// Commands use the clock of the machine, so this check does too.
func (g *gateway) checkOwnerToken(r *http.Request, token string) (access.Principal, error) {
	key, err := identity.Load(g.IdentityDir)
	if err != nil {
		g.log.DebugContext(r.Context(), "failed to read the key for an owner token", "error", err)
		return access.Principal{}, fault.New(fault.Unauthorized,
			"this gateway cannot read the directory of the site: use an API key")
	}
	at, isOwn := key.OwnerTokenTime(token)
	age := time.Since(at)
	isFresh := age > -ownerTokenLifetime && age < min(ownerTokenLifetime, time.Since(g.started))
	if !isOwn || !isFresh || !isFromThisMachine(r) {
		return access.Principal{}, fault.New(fault.Unauthorized,
			"the command has read the directory of another site: name the right one with --dir, or use an API key")
	}
	return access.Owner(personName(r)), nil
}

// isFromThisMachine reports whether the client runs on the machine of the gateway. A reverse proxy on this machine
// counts only if it names a client on this machine.
func isFromThisMachine(r *http.Request) bool {
	if r.Header.Get("Forwarded") != "" {
		return false
	}
	for _, name := range []string{"X-Forwarded-For", "X-Real-Ip"} {
		for hop := range strings.SplitSeq(strings.Join(r.Header.Values(name), ","), ",") {
			if ip, _ := parseAddress(strings.TrimSpace(hop)); hop != "" && !ip.IsLoopback() {
				return false
			}
		}
	}
	remote, _ := parseAddress(r.RemoteAddr)
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return remote.IsLoopback() || (ok && remote == local.AddrPort().Addr().Unmap().WithZone(""))
}

// keylessScope returns the scope that a request from this machine has without a key, in the mode [access.OwnMachine].
// ok is false if the route needs a key.
func keylessScope(r *http.Request) (scope access.Scope, ok bool) {
	switch {
	case r.Pattern == "GET /health", r.Pattern == "GET /metrics":
		return access.SitesRead, true
	case routeRules[r.Pattern].scope == access.AlertsRaise, r.Pattern == "GET /api/v1/access/me", isHECPath(r.URL.Path):
		return access.AlertsRaise, true
	}
	return "", false
}

// keyless returns the principal of a request that has no credential of this site. rejection says what is wrong with
// the credential that it has.
func (g *gateway) keyless(r *http.Request, rejection error) (access.Principal, error) {
	if !g.Auth.HasSignIn() {
		return access.LocalNamed(personName(r)), nil
	}
	if g.Auth == access.Required {
		return access.Principal{}, rejection
	}
	if scope, ok := keylessScope(r); ok && isFromThisMachine(r) {
		p := access.LocalNamed(personName(r))
		p.Scopes = []access.Scope{scope}
		return p, nil
	}
	rule := routeRules[r.Pattern]
	if !rule.public && !rule.page {
		g.keylessClients.reject(r, g.now())
	}
	return access.Principal{}, fault.New(fault.Unauthorized, "%s. To create a key, run `%s` on the machine of the site. "+
		"Commands need none if they can read the directory of the site, for example with sudo",
		fault.Of(rejection).Message, keyCommand(rule))
}

// keyCommand returns the command that creates a key for a route.
func keyCommand(rule routeRule) string {
	scope := rule.scope
	if scope == "" {
		scope = access.AlertsRead
	}
	return "auroramesh api-key create --name NAME --scope " + string(scope)
}
