package gateway

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/auroramesh/auroramesh/functions/gateway/internal/audittrail"
	"github.com/auroramesh/auroramesh/functions/gateway/internal/signin"
	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// authorise returns a handler that calls next only if the principal of the request may use the route. Handlers get the
// principal from the context with [access.PrincipalOf], for example to omit data that its scopes do not allow.
func (g *gateway) authorise(rule routeRule, next http.Handler) http.Handler {
	if rule.audited {
		next = g.audited(next)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p, err := g.authenticate(r)
		if err != nil && rule.public { // an expired credential must not block the sign-in page
			next.ServeHTTP(w, r)
			return
		}
		if err != nil {
			f := fault.Of(err)
			if rule.page && f.Code == fault.Unauthorized {
				c, err := g.credentialOf(r)
				signin.Redirect(w, r, err == nil && c.kind == access.KindSession)
				return
			}
			if f.Code == fault.Unauthorized {
				w.Header().Set("WWW-Authenticate", challenge(r))
				offerBasic(w, r)
			}
			g.writeError(w, r, rule, f)
			return
		}
		if d := g.requests.allow(p); d > 0 {
			setPrincipal(r.Context(), p)
			w.Header().Set("Retry-After", strconv.Itoa(retryAfter(d)))
			g.writeError(w, r, rule,
				fault.New(fault.TooMany, "%s exceeds the limit of %d requests per second", p.Name, g.RatePerSecond))
			return
		}
		if reject := g.rejectionOf(r, rule, p); reject != nil {
			if _, isRecorded := routeActivities[r.Pattern]; isRecorded || rule.audited { // also without permission
				setPrincipal(r.Context(), p)
				reject = g.audited(reject)
			}
			reject.ServeHTTP(w, r)
			return
		}
		setPrincipal(r.Context(), p)
		if rule.streaming {
			setCallDeadline(r.Context(), time.Time{})
		}
		ctx := audittrail.WithAddress(access.WithPrincipal(r.Context(), p), connOf(r).address)
		if rule.scope == access.Admin || rule.page {
			if c, err := g.credentialOf(r); err == nil && c.kind == access.KindSession {
				ctx = admin.WithSession(ctx, c.hash)
				g.cookie.Renew(w, r, connOf(r).secure, g.credentials.timeLeft(c.hash))
			}
		}
		if rule.streaming && p.Kind != access.KindLocal {
			watched, stop := context.WithCancel(ctx)
			defer stop()
			go g.watchPermission(watched, stop, r, rule)
			ctx = watched
		}
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// rejectionOf returns the handler that rejects a request because of the scopes of p, or nil if p may use the route.
func (g *gateway) rejectionOf(r *http.Request, rule routeRule, p access.Principal) http.Handler {
	if f := checkWebhookScopes(r, p); f != nil && !rule.public {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { writeProblem(w, r, f) })
	}
	if missing := rule.missingScope(p); missing != "" {
		return g.rejectScope(rule, p, missing)
	}
	return nil
}

// writeError writes an error as a console page or as a problem, depending on the route.
func (g *gateway) writeError(w http.ResponseWriter, r *http.Request, rule routeRule, f *fault.Error) {
	if rule.page {
		g.console.Rejected(w, r, f)
		return
	}
	writeProblem(w, r, f)
}

// watchPermission calls stop when the client of a streaming response is no longer allowed to read it.
func (g *gateway) watchPermission(ctx context.Context, stop context.CancelFunc, r *http.Request, rule routeRule) {
	recheck := time.NewTicker(g.Recheck)
	defer recheck.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-recheck.C:
		}
		p, err := g.authenticate(r.WithContext(ctx))
		if fault.Is(err, fault.Unauthorized) || err == nil && rule.missingScope(p) != "" {
			stop()
			return
		}
	}
}

// rejectScope returns a handler that rejects a request because its principal lacks a scope of the route.
func (g *gateway) rejectScope(rule routeRule, p access.Principal, missing access.Scope) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if rule.page {
			g.console.Forbidden(w, r.WithContext(access.WithPrincipal(r.Context(), p)), missing)
			return
		}
		f := fault.New(fault.Forbidden, "%s lacks the scope %s", p.Name, missing)
		f.Fields = append(f.Fields, fieldOf("scope", access.Join(p.Scopes), "a key with the scope "+string(missing)))
		w.Header().Set("WWW-Authenticate",
			`Bearer realm="auroramesh", error="insufficient_scope", scope="`+string(missing)+`"`)
		writeProblem(w, r, f)
	})
}
