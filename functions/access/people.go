package access

import (
	"context"
	"strings"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/store/accessdb"
	sharedaccess "github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
)

func (a access) listPeople(ctx context.Context, _ ask.None) (sharedaccess.AccountList, error) {
	return a.store.Accounts(ctx)
}

func (a access) colleagues(ctx context.Context, _ ask.None) (people.Colleagues, error) {
	return a.store.Colleagues(ctx, a.now())
}

// checkGrant returns an error if a request may not give somebody an account with this role. Without the check, a stolen
// key or session could make an administrator, sign in as this person, and invite a site.
func (a access) checkGrant(ctx context.Context, session string, granted sharedaccess.Role) error {
	if !a.MayInvite || !strings.EqualFold(string(granted), string(sharedaccess.RoleAdmin)) {
		return nil
	}
	return a.store.CheckRecentSignIn(ctx, session, a.now())
}

func (a access) addPerson(ctx context.Context, c admin.PersonChange) (sharedaccess.AccountLink, error) {
	if err := a.checkGrant(ctx, c.Session, c.Role); err != nil {
		return sharedaccess.AccountLink{}, err
	}
	sharedaccess.ChangeRecordOf(ctx).AddToTarget(c.Name + "/" + string(c.Role))
	return a.store.AddPerson(ctx, sharedaccess.NewAccount{Name: c.Name, Role: c.Role}, a.now())
}

func (a access) setRole(ctx context.Context, c admin.PersonChange) (sharedaccess.Account, error) {
	if err := a.checkGrant(ctx, c.Session, c.Role); err != nil {
		return sharedaccess.Account{}, err
	}
	sharedaccess.ChangeRecordOf(ctx).AddToTarget(string(c.Role))
	return a.store.ChangePerson(ctx, a.Site, accessdb.RoleChange{Name: c.Name, To: c.Role, KeepAdmin: true}, a.now())
}

func (a access) resetPerson(ctx context.Context, c admin.PersonChange) (sharedaccess.AccountLink, error) {
	account, _, err := a.store.Credentials(ctx, c.Name)
	if err == nil {
		err = a.checkGrant(ctx, c.Session, account.Role)
	}
	if err != nil {
		return sharedaccess.AccountLink{}, err
	}
	return a.store.ResetPerson(ctx, c.Name, a.now())
}

func (a access) removePerson(ctx context.Context, c admin.PersonChange) (sharedaccess.Account, error) {
	return a.store.ChangePerson(ctx, a.Site, accessdb.RoleChange{Name: c.Name, Remove: true, KeepAdmin: true}, a.now())
}
