// Package access manages the people and API keys of a site, the console sessions and the audit log.
//
// It is the only function that reads the hashes of secrets. The gateway asks it to check the credentials of a request
// and caches the result for a few seconds.
package access

import (
	"context"
	"crypto/subtle"
	"log/slog"
	"time"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/store"
	sharedaccess "github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// sweepInterval is the time between two deletions of expired sessions.
const sweepInterval = 10 * time.Minute

// Config contains the settings of the function.
type Config struct {
	SessionLifetime time.Duration
	// NeedsFactor rejects passwords without a second factor.
	NeedsFactor bool
	// MayInvite is set if administrators may invite sites. Only one who has just signed in can then make another.
	MayInvite bool
	// Site is the ID of this site, in whose name the function frees the work of a removed person.
	Site federation.SiteID
}

// New returns the access function. A session ends after c.SessionLifetime, or earlier if its API key expires or is
// revoked.
func New(c Config, st *store.Store, log *slog.Logger, now func() time.Time) function.Function {
	a := access{c, tablesOf(st), log, now}
	return function.Function{
		Name:        "access",
		Description: "Manages people, API keys, sessions and the audit log, and authenticates requests.",
		Triggers: []function.Trigger{
			function.Reply(ask.CheckKey, a.checkKey),
			function.Reply(ask.CreateKey, a.createKey),
			function.Reply(ask.ListKeys, a.listKeys),
			function.Reply(ask.RevokeKey, a.revokeKey),
			function.Reply(ask.OpenSession, a.openSession),
			function.Reply(ask.OpenIssuerSession, a.openIssuerSession),
			function.Reply(ask.CheckSession, a.checkSession),
			function.Reply(ask.CloseSession, a.closeSession),
			function.Reply(admin.ListPeople, a.listPeople, function.Parallel(1)),
			function.Reply(admin.AddPerson, a.addPerson, function.Parallel(1)),
			function.Reply(admin.SetRole, a.setRole, function.Parallel(1)),
			function.Reply(admin.ResetPerson, a.resetPerson, function.Parallel(1)),
			function.Reply(admin.RemovePerson, a.removePerson, function.Parallel(1)),
			function.Reply(admin.Colleagues, a.colleagues, function.Parallel(1)),
			function.Reply(admin.CheckLink, a.checkLink, function.Parallel(1)),
			// One request at a time limits the memory and the processors that the hashes of passwords take.
			function.Reply(admin.UseLink, a.useLink, function.Parallel(1)),
			function.Reply(admin.SignIn, a.signIn, function.Parallel(1)),
			function.Reply(admin.ChangeCredentials, a.changeCredentials, function.Parallel(1)),
			function.Reply(admin.GetOwnAccount, a.ownAccount, function.Parallel(1)),
			function.Reply(admin.OpenLastingSession, a.openLastingSession, function.Parallel(1)),
			function.Reply(admin.UseOwnerLink, a.useOwnerLink, function.Parallel(1)),
			function.Reply(ask.AppendAudit, a.appendAudit),
			function.Reply(ask.ListAudit, a.listAudit),
			function.Reply(ask.VerifyAudit, a.verifyAudit, function.Timeout(verifyTimeout)),
			function.Every(sweepInterval, a.sweep, function.Named("sweep")),
		},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type access struct {
	Config
	store tables
	log   *slog.Logger
	now   func() time.Time
}

// authenticate returns the API key with the given ID if the hash of its secret matches. The error for a wrong hash does
// not reveal whether a key with this ID exists.
func (a access) authenticate(ctx context.Context, p ask.KeyProof) (sharedaccess.Key, error) {
	key, hash, err := a.store.Key(ctx, p.ID)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return key, err
	}
	if err != nil || subtle.ConstantTimeCompare([]byte(hash), []byte(p.Hash)) != 1 {
		return key, fault.New(fault.Unauthorized, sharedaccess.UnknownKey)
	}
	if err := key.Good(a.now()); err != nil {
		return key, err
	}
	return key, a.store.CheckKeySuspension(ctx, key)
}

func (a access) checkKey(ctx context.Context, p ask.KeyProof) (ask.AuthenticatedPrincipal, error) {
	key, err := a.authenticate(ctx, p)
	if err != nil {
		return ask.AuthenticatedPrincipal{}, err
	}
	a.recordUse(ctx, key)
	return ask.AuthenticatedPrincipal{Principal: key.Principal(), Until: key.ExpiresAt}, nil
}

// recordUse stores when the key was last used. If that fails, the request still succeeds.
func (a access) recordUse(ctx context.Context, key sharedaccess.Key) {
	if err := a.store.UseKey(ctx, key, a.now()); err != nil {
		a.log.WarnContext(ctx, "failed to record the use of an API key", "key", key.ID, "error", err)
	}
}

func (a access) createKey(ctx context.Context, r ask.KeyRequest) (sharedaccess.MadeKey, error) {
	made, err := sharedaccess.Make(r.NewKey, r.By, a.now())
	made.CreatedByName = sharedaccess.PersonOf(ctx).Name
	if err != nil {
		return sharedaccess.MadeKey{}, err
	}
	sharedaccess.ChangeRecordOf(ctx).SetObjectIDs(activity.APIKey, made.ID)
	if err := a.store.CreateKey(ctx, made.Key, sharedaccess.Hash(made.Secret)); err != nil {
		return sharedaccess.MadeKey{}, err
	}
	return made, nil
}

func (a access) listKeys(ctx context.Context, p ask.Page) (ask.List[sharedaccess.Key], error) {
	return a.store.Keys(ctx, p)
}

func (a access) revokeKey(ctx context.Context, id ask.KeyID) (sharedaccess.Key, error) {
	return a.store.RevokeKey(ctx, id.ID, a.now())
}

// sweep deletes expired sessions and logs the newest record of the audit log, see [access.logAuditHead].
func (a access) sweep(ctx context.Context) error {
	if _, err := a.store.DeleteSessions(ctx, a.now()); err != nil {
		return err
	}
	return a.logAuditHead(ctx)
}
