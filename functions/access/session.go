package access

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/internal/admin"
	sharedaccess "github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

func (a access) openSession(ctx context.Context, p ask.KeyProof) (ask.Session, error) {
	key, err := a.authenticate(ctx, p)
	if err != nil {
		return ask.Session{}, err
	}
	return a.openKeySession(ctx, key, a.SessionLifetime)
}

// unlimited is the lifetime of a session that ends only with its key.
const unlimited = 100 * 365 * 24 * time.Hour

// openLastingSession opens a session for a screen that nobody attends.
func (a access) openLastingSession(ctx context.Context, p ask.KeyProof) (ask.Session, error) {
	key, err := a.authenticate(ctx, p)
	if err != nil {
		return ask.Session{}, err
	}
	if !sharedaccess.OnlyReads(key.Scopes) {
		attempt := admin.Attempt{Address: sharedaccess.ChangeRecordOf(ctx).Entry().From}
		return ask.Session{}, a.reject(ctx, attempt, sharedaccess.Account{ID: key.ID, Name: key.Name},
			"only a key that can only read may stay signed in, and this one has the scopes "+sharedaccess.Join(key.Scopes)+
				": use a key with the role viewer")
	}
	return a.openKeySession(ctx, key, unlimited)
}

func (a access) openKeySession(ctx context.Context, key sharedaccess.Key, lifetime time.Duration) (ask.Session, error) {
	s := a.newSession(ctx, key.Principal())
	s.Until = a.now().Add(lifetime)
	if key.ExpiresAt != nil && key.ExpiresAt.Before(s.Until) {
		s.Until = *key.ExpiresAt
	}
	if err := a.store.OpenSession(ctx, sharedaccess.Hash(s.Secret), key.ID, a.now(), s.Until); err != nil {
		return ask.Session{}, err
	}
	a.recordUse(ctx, key)
	return s, nil
}

func (a access) openIssuerSession(ctx context.Context, r ask.IssuerSession) (ask.Session, error) {
	s := a.newSession(ctx, r.Principal)
	s.Principal.Scopes = sharedaccess.Sorted(r.Principal.Scopes)
	hash := sharedaccess.Hash(s.Secret)
	// The session counts from the check at the issuer, so that a mere redirect is no recent sign-in. The limit keeps the
	// person in the list of colleagues if that time is old or unknown.
	age := min(max(a.now().Sub(r.CheckedAt), 0), time.Hour)
	if err := a.store.OpenIssuerSession(ctx, hash, s.Principal, a.now().Add(-age), s.Until); err != nil {
		return ask.Session{}, err
	}
	return s, nil
}

func (a access) useOwnerLink(ctx context.Context, link ask.SessionProof) (s ask.Session, err error) {
	s = ask.Session{Secret: sharedaccess.NewSession(), Until: a.now().Add(a.SessionLifetime)}
	s.Principal, err = a.store.UseOwnerLink(ctx, link.Hash, sharedaccess.Hash(s.Secret), a.now(), s.Until)
	return s, err
}

// newSession returns a session with the full lifetime for a principal whose credentials are
// already verified. It also stores the principal in the audit record of the request.
func (a access) newSession(ctx context.Context, p sharedaccess.Principal) ask.Session {
	p.Kind = sharedaccess.KindSession
	sharedaccess.ChangeRecordOf(ctx).SetPrincipal(p)
	return ask.Session{Secret: sharedaccess.NewSession(), Until: a.now().Add(a.SessionLifetime), Principal: p}
}

func (a access) checkSession(ctx context.Context, p ask.SessionProof) (ask.AuthenticatedPrincipal, error) {
	key, until, err := a.store.Session(ctx, p.Hash)
	if fault.Is(err, fault.NotFound) {
		return a.checkPersonSession(ctx, p)
	}
	if err != nil {
		return ask.AuthenticatedPrincipal{}, err
	}
	if !a.now().Before(until) {
		return ask.AuthenticatedPrincipal{}, sessionEnded()
	}
	if err := key.Good(a.now()); err != nil {
		return ask.AuthenticatedPrincipal{}, err
	}
	a.recordUse(ctx, key)
	principal := key.Principal()
	principal.Kind = sharedaccess.KindSession
	return ask.AuthenticatedPrincipal{Principal: principal, Until: &until}, nil
}

// checkIssuerSession returns the principal of a session that was opened by signing in at the OIDC issuer.
func (a access) checkIssuerSession(ctx context.Context, p ask.SessionProof) (ask.AuthenticatedPrincipal, error) {
	principal, until, err := a.store.IssuerSession(ctx, p.Hash)
	if fault.Is(err, fault.NotFound) || err == nil && !a.now().Before(until) {
		err = sessionEnded()
	}
	if err != nil {
		return ask.AuthenticatedPrincipal{}, err
	}
	return ask.AuthenticatedPrincipal{Principal: principal, Until: &until}, nil
}

func sessionEnded() error {
	return fault.New(fault.Unauthorized, "the session has ended: sign in again")
}

func (a access) closeSession(ctx context.Context, p ask.SessionProof) (ask.None, error) {
	return ask.None{}, a.store.CloseSession(ctx, p.Hash)
}
