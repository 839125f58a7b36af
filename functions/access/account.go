package access

import (
	"cmp"
	"context"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	sharedaccess "github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// ownAccount returns a NotFound error for the session of an API key or of the identity provider.
func (a access) ownAccount(ctx context.Context, p ask.SessionProof) (admin.OwnAccount, error) {
	account, _, err := a.store.PersonSession(ctx, p.Hash)
	return admin.OwnAccount{Account: account, NeedsFactor: a.NeedsFactor}, err
}

// changeCredentials checks the new values first, so that a mistake in them uses up neither an attempt nor a code.
func (a access) changeCredentials(ctx context.Context, change admin.CredentialChange) (ask.Session, error) {
	account, _, err := a.store.PersonSession(ctx, change.Session)
	if err != nil {
		return ask.Session{}, err
	}
	password := change.Proof.Password
	if change.Password != nil {
		password = *change.Password
		err = people.CheckNewPassword(account.Name, password)
	}
	var next people.Credentials
	switch {
	case err != nil, change.Factor == nil:
	case *change.Factor != "":
		next, err = a.newFactor(*change.Factor, change.Code)
	case a.NeedsFactor:
		err = fault.New(fault.Conflict, "this site requires a second factor: replace it instead")
	}
	if err != nil {
		return ask.Session{}, err
	}
	change.Proof.Name = account.Name
	_, checked, ok, err := a.checkAttempt(ctx, change.Proof)
	if err != nil || !ok {
		return ask.Session{}, cmp.Or(err, wrongProof(account))
	}
	if change.Factor == nil {
		next = checked
	}
	next.PasswordHash = people.HashPassword(password) // a new salt also stops a concurrent sign-in with the old factor
	s := a.newSession(ctx, account.Principal())
	err = a.store.ChangeCredentials(ctx, account.Name, change.Proof.Address, checked, next, a.stored(s))
	if fault.Is(err, fault.NotFound) {
		err = wrongProof(account)
	}
	return s, err
}

func wrongProof(account sharedaccess.Account) error {
	if account.HasSecondFactor {
		return fault.New(fault.Invalid, "the current password or its code is wrong; each code works only once")
	}
	return fault.New(fault.Invalid, "the current password is wrong")
}
