// Package signin has the pages on which people sign in and out: with a password, a link, an API key or an identity
// provider. At a site without authentication, it asks them for their name. The gateway checks the sessions.
package signin

import (
	"context"
	"log/slog"
	"net/http"

	"golang.org/x/sync/semaphore"

	"github.com/auroramesh/auroramesh/functions/gateway/console"
	"github.com/auroramesh/auroramesh/internal/admin/oidc"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// Gateway gives the handlers access to what the gateway knows about a request.
type Gateway interface {
	// Address returns the address of the client, and IsSecure reports whether it uses TLS, also behind a proxy.
	Address(*http.Request) string
	IsSecure(*http.Request) bool
	// CountAttempt counts an attempt to sign in. It returns 0, or the seconds for which the client must wait.
	CountAttempt(*http.Request) int
	// CloseSession ends the session of a request, if it has one.
	CloseSession(*http.Request) error
	// ForgetSessions makes the gateway check the sessions of a principal again.
	ForgetSessions(access.Principal)
	// SetPrincipal and SetCause add the principal and the cause of an internal error to the records of a request.
	SetPrincipal(context.Context, access.Principal)
	SetCause(context.Context, error)
	WithCallTimeout(context.Context) (context.Context, context.CancelFunc)
	WriteProblem(http.ResponseWriter, *http.Request, *fault.Error)
}

// Config contains the dependencies of the handlers.
type Config struct {
	Gateway Gateway
	Site    federation.SiteID
	Auth    access.Mode
	Issuer  *oidc.Client // nil without an identity provider
	Console *console.Console
	Bus     *function.Bus
	Log     *slog.Logger
}

// Handlers handles the routes of this package.
type Handlers struct {
	Config
	passwords *semaphore.Weighted // see [maxPasswordChecks]
}

// New returns the handlers of a site.
func New(c Config) *Handlers { return &Handlers{c, semaphore.NewWeighted(maxPasswordChecks)} }

// call calls an endpoint of a function at this site.
func call[Req, Res any](ctx context.Context, h *Handlers, e ask.Endpoint[Req, Res], req Req) (Res, error) {
	ctx, cancel := h.Gateway.WithCallTimeout(ctx)
	defer cancel()
	return function.Ask(ctx, h.Bus, h.Site, e, req)
}
