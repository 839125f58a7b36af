package gateway

import (
	"context"
	"net/http"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// signInRate is the maximum number of sign-in attempts per second from one address.
const signInRate = 5

// signInGateway implements the interface Gateway of the package signin.
type signInGateway struct {
	g        *gateway
	attempts *rateLimiter // by client address
}

func (signInGateway) Address(r *http.Request) string                       { return connOf(r).address }
func (signInGateway) IsSecure(r *http.Request) bool                        { return connOf(r).secure }
func (signInGateway) SetPrincipal(ctx context.Context, p access.Principal) { setPrincipal(ctx, p) }
func (signInGateway) SetCause(ctx context.Context, err error)              { setCause(ctx, err) }

func (signInGateway) WithCallTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return withCallTimeout(ctx)
}

func (signInGateway) WriteProblem(w http.ResponseWriter, r *http.Request, f *fault.Error) {
	writeProblem(w, r, f)
}

func (s signInGateway) CountAttempt(r *http.Request) int {
	if d := s.attempts.allow(access.Principal{Kind: "address", ID: connOf(r).address}); d != 0 {
		return retryAfter(d)
	}
	return 0
}

func (s signInGateway) ForgetSessions(p access.Principal) { s.g.credentials.forgetPrincipal(p.ID) }

func (s signInGateway) CloseSession(r *http.Request) error {
	if c, err := s.g.credentialOf(r); err == nil && c.kind == access.KindSession {
		defer s.g.credentials.forget(c.hash)
		_, err := call(r.Context(), s.g, ask.CloseSession, ask.SessionProof{Hash: c.hash})
		return err
	}
	return nil
}
