// Package authority issues and renews the certificates of the sites. It runs at the primary, and is the only function
// that reads the key of the authority.
package authority

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/backlog"
	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/internal/recovery/clock"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Config contains the settings of the function.
type Config struct {
	Dir string // of the authority
	// MayInvite lets a person who has just signed in invite and revoke sites in the console.
	MayInvite bool
	// PolicyPublisher is the site whose policies this site applies, or empty. Invitations name it.
	PolicyPublisher federation.SiteID
}

// New returns the authority function for the site to which bus is connected.
func New(c Config, st *store.Store, bus *function.Bus, log *slog.Logger, now func() time.Time) function.Function {
	f := issuer{
		c.Dir, c.MayInvite, c.PolicyPublisher, st.AccessTables, st.MeshTables, st.UpkeepTables, bus, log, now,
		clock.New(st, now),
	}
	return function.Function{
		Name:        "authority",
		Description: "Issues certificates to invited sites, renews them, disconnects expired ones, and signs the roster.",
		Triggers: []function.Trigger{
			function.Reply(enrol.JoinEndpoint("*"), f.join, function.Parallel(1)),
			function.Reply(enrol.RenewEndpoint("*"), f.renew, function.Parallel(1)),
			function.Reply(admin.IssuedCertificates, f.certificates, function.Parallel(1)),
			function.Reply(admin.InviteSite, f.invite, function.Parallel(1), function.Timeout(time.Minute)),
			function.Reply(admin.RevokeSite, f.revoke, function.Parallel(1), function.Timeout(time.Minute)),
			function.OnDue(time.Minute, f.apply, function.Timeout(time.Minute), function.CancelOnStop()),
		},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type issuer struct {
	dir       string
	mayInvite bool
	publisher federation.SiteID
	sessions  store.AccessTables
	store     store.MeshTables
	upkeep    store.UpkeepTables
	bus       *function.Bus
	log       *slog.Logger
	now       func() time.Time
	clock     clock.Clock
}

// join pins the signing key of an invited site and returns its certificate.
func (f issuer) join(ctx context.Context, r authority.JoinRequest) (answer enrol.Certificate, err error) {
	if !identity.ValidKey(r.SigningKey) {
		return answer, badfield.Error("the site cannot join", "signing_key", r.SigningKey, identity.KeyForm)
	}
	pinned := false
	err = enrol.WithAuthority(f.dir, func(a *authority.Authority) error {
		cert, err := a.Join(r, f.now(), func() error {
			if err := f.acceptRebuilt(ctx, a, r); err != nil {
				return err
			}
			_, err := f.store.PinKey(ctx, f.bus.Site().ID, r.Site, r.SigningKey, f.now())
			pinned = err == nil
			return err
		})
		if err != nil {
			return err
		}
		signed, err := enrol.SignRoster(a)
		answer = enrol.Certificate{PEM: string(cert), Roster: signed.Signed}
		return err
	})
	if err == nil && pinned {
		f.log.InfoContext(ctx, "site joined", "peer", r.Site, "key", r.SigningKey)
		err = f.bus.Wake(roster.Signer)
	}
	return answer, err
}

// acceptRebuilt informs this site and its peers if a known site joins without its data and with a new key.
func (f issuer) acceptRebuilt(ctx context.Context, a *authority.Authority, r authority.JoinRequest) error {
	keys, err := f.store.KeysOf(ctx, []federation.SiteID{r.Site})
	known := keys[r.Site]
	if err != nil || !enrol.HasNoHistory(r) || known == nil || slices.Contains(known, r.SigningKey) {
		return err
	}
	if err := enrol.AnnounceRebuild(a, r.Site, roster.Rebuild{At: f.now().UTC(), Key: r.SigningKey}); err != nil {
		return err
	}
	if _, err := f.upkeep.AcceptRebuilt(ctx, f.bus.Site().ID, r.Site, r.SigningKey, f.now()); err != nil {
		return err
	}
	return backlog.Delete(ctx, f.bus, r.Site)
}

// renew returns a new certificate for the site that has signed the request, if the renewal is due.
func (f issuer) renew(ctx context.Context, current enrol.Certificate) (answer enrol.Certificate, err error) {
	site := subject.ReconcilePeer(function.SubjectOf(ctx))
	cert, err := enrol.ParseCertificate([]byte(current.PEM))
	if err != nil {
		return answer, fault.New(fault.Invalid, "the certificate cannot be read: %v", err)
	}
	at, err := f.clock.Read(ctx)
	if err != nil {
		return answer, err
	}
	// No peer can connect to confirm the time while the certificate of the primary is not valid yet.
	isLockedOut := site == f.bus.Site().ID && at.Now().Before(cert.NotBefore)
	if !at.IsTrusted() && !isLockedOut && authority.RenewalDue(cert, at.Now()) {
		return answer, fault.New(fault.Unavailable, "the clock of %s has jumped, or the site was stopped: it renews "+
			"certificates when its peers confirm the time, or after a day without peers", f.bus.Site().ID)
	}
	err = enrol.WithAuthority(f.dir, func(a *authority.Authority) error {
		renewed, err := a.Renew(site, cert, at.Now())
		if answer.PEM = string(renewed); err != nil {
			return err
		}
		isChanged, err := enrol.AnnounceMachines(a, site, current.Machines)
		if isChanged && err == nil {
			err = f.bus.Wake(roster.Signer)
		}
		return err
	})
	if err == nil && answer.PEM != "" {
		f.log.InfoContext(ctx, "certificate issued", "peer", site)
		err = f.bus.Wake(roster.Signer)
	}
	return answer, err
}

// apply removes expired invitations and certificates from the hubs, and publishes the roster.
func (f issuer) apply(ctx context.Context) error {
	publisher := enrol.Publisher{Dir: f.dir, Bus: f.bus, Now: f.now}
	// An authority from a backup must learn of later revocations before its list reaches the other machines.
	if c, err := enrol.Dir(filepath.Dir(f.dir)).Cluster(); err == nil && c.IsActive() {
		if _, err := publisher.Publish(ctx); err != nil && !fault.Is(err, fault.Unavailable) {
			return err
		}
	}
	errHubs := enrol.WithAuthority(f.dir, func(a *authority.Authority) error {
		return enrol.ApplyChanges(ctx, a, f.now())
	})
	_, err := publisher.Await(ctx, func(p enrol.Published) bool {
		return len(p.Waiting()) == 0 || p.IsConfirmed()
	})
	if fault.Is(err, fault.Unavailable) { // the site is starting, or federation is off
		f.log.DebugContext(ctx, "roster not published", "error", err)
		return errHubs
	}
	return errors.Join(errHubs, err)
}
