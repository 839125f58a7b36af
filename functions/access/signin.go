package access

import (
	"cmp"
	"context"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/store/accessdb"
	sharedaccess "github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

func (a access) checkLink(ctx context.Context, p ask.SessionProof) (admin.OpenLink, error) {
	account, err := a.store.AccountOfLink(ctx, p.Hash, a.now())
	return admin.OpenLink{Name: account.Name, NeedsFactor: a.NeedsFactor}, err
}

// useLink ignores the limits of attempts, so that wrong passwords of others cannot lock a person out.
func (a access) useLink(ctx context.Context, u admin.LinkUse) (ask.Session, error) {
	account, err := a.store.AccountOfLink(ctx, u.Hash, a.now())
	if err == nil {
		err = people.CheckNewPassword(account.Name, u.Password)
	}
	if err != nil {
		return ask.Session{}, err
	}
	var c people.Credentials
	if u.Code != "" || a.NeedsFactor {
		if c, err = a.newFactor(u.Factor, u.Code); err != nil {
			return ask.Session{}, err
		}
	}
	c.PasswordHash = people.HashPassword(u.Password)
	s := a.newSession(ctx, account.Principal())
	return s, a.store.UseLink(ctx, u.Hash, c, a.stored(s))
}

// newFactor returns credentials with a second factor, if the code proves that the app of the person has it.
func (a access) newFactor(factor, code string) (people.Credentials, error) {
	var wrong fault.Fields
	step, ok := people.CodeStep(factor, code, a.now())
	if !ok {
		wrong.Add("code", code, "the 6 digits that the app shows now; the clock of this site says "+
			a.now().UTC().Format("15:04")+" UTC")
	}
	return people.Credentials{Factor: factor, Step: step}, wrong.Err("the code is not valid")
}

// checkAttempt counts an attempt, and reports whether its password and code are right. The credentials have the step of
// the code.
func (a access) checkAttempt(ctx context.Context,
	t admin.Attempt) (account sharedaccess.Account, c people.Credentials, ok bool, err error) {
	unaudited := sharedaccess.WithChangeRecord(ctx, nil) // the record of the request reports a success
	if err := a.store.CountAttempt(unaudited, t.Name, t.Address, a.now()); err != nil {
		return account, c, false, err
	}
	if account, c, err = a.store.Credentials(ctx, t.Name); err != nil && !fault.Is(err, fault.NotFound) {
		return account, c, false, err
	}
	c.Step, ok = people.CodeStep(c.Factor, t.Code, a.now())
	return account, c, people.MatchesPassword(c.PasswordHash, t.Password) && (ok || !account.HasSecondFactor), nil
}

func (a access) stored(s ask.Session) accessdb.NewSession {
	return accessdb.NewSession{Hash: sharedaccess.Hash(s.Secret), At: a.now(), Until: s.Until}
}

// signIn does the same work, and returns the same error, whether the name, the password or the code is wrong.
func (a access) signIn(ctx context.Context, t admin.Attempt) (ask.Session, error) {
	unaudited := sharedaccess.WithChangeRecord(ctx, nil) // the record of the request reports a success
	account, c, ok, err := a.checkAttempt(ctx, t)
	if err != nil {
		return ask.Session{}, err
	}
	if !ok {
		return ask.Session{}, a.reject(unaudited, t, account, wrongCredentials)
	}
	if a.lacksFactor(account) {
		return ask.Session{}, a.reject(unaudited, t, account,
			"this site requires a second factor: ask an administrator for a new link")
	}
	s := a.newSession(ctx, account.Principal())
	err = a.store.OpenPersonSession(ctx, t.Name, t.Address, c, a.stored(s))
	if fault.Is(err, fault.NotFound) {
		err = a.reject(unaudited, t, account, wrongCredentials)
	} else if fault.Is(err, fault.Unauthorized) {
		err = a.reject(unaudited, t, account, fault.Of(err).Message)
	}
	return s, err
}

const wrongCredentials = "the name, the password or the code is wrong; each code works only once"

func (a access) lacksFactor(account sharedaccess.Account) bool {
	return a.NeedsFactor && !account.HasSecondFactor
}

// reject audits a failed attempt and returns its error. The record omits an unknown name, which may be a password.
func (a access) reject(ctx context.Context, t admin.Attempt, account sharedaccess.Account, reason string) error {
	if _, err := a.store.AppendAudit(ctx, []sharedaccess.Entry{{
		ID: uuid.New().String(), At: a.now(), Kind: sharedaccess.KindSession, Who: cmp.Or(account.ID, "unknown"),
		Name: cmp.Or(account.Name, "(unknown name)"), From: t.Address, Action: "POST /sign-in", Target: "/sign-in",
		Result: fault.Unauthorized.HTTPStatus(), RequestID: function.RequestID(ctx), Activity: activity.SignIn,
	}}); err != nil {
		return err
	}
	return fault.New(fault.Unauthorized, "%s", reason)
}

// checkPersonSession returns the principal of a session that was opened with a password or a link.
func (a access) checkPersonSession(ctx context.Context, p ask.SessionProof) (ask.AuthenticatedPrincipal, error) {
	account, until, err := a.store.PersonSession(ctx, p.Hash)
	if fault.Is(err, fault.NotFound) {
		return a.checkIssuerSession(ctx, p)
	}
	if err == nil && (!a.now().Before(until) || a.lacksFactor(account)) {
		err = sessionEnded()
	}
	return ask.AuthenticatedPrincipal{Principal: account.Principal(), Until: &until}, err
}
