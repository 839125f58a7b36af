package authority

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// The lifetimes are the defaults of `auroramesh invite`.
	invitationLifetime, certificateLifetime = 24 * time.Hour, 365 * 24 * time.Hour
	// hubTimeout limits the update of the hubs, so that the person gets an answer. The schedule repeats it.
	hubTimeout = 6 * time.Second
)

// readOnly returns why the console cannot invite or revoke sites, or an empty text.
func (f issuer) readOnly() (string, error) {
	s, err := enrol.Dir(filepath.Dir(f.dir)).Read()
	switch {
	case s.Single:
		return fmt.Sprintf("this is a single site. To invite others here, stop it, run `auroramesh init %s --host NAME`, "+
			"add CONSOLE_MAY_INVITE=true to its site.env, and start it", s.ID), err
	case !f.mayInvite:
		return "inviting and revoking are off in the console. Add CONSOLE_MAY_INVITE=true to site.env and restart the " +
			"site, or run `auroramesh invite SITE_ID` on its machine", err
	}
	return "", err
}

func (f issuer) certificates(context.Context, ask.None) (all admin.CertificateList, err error) {
	if all.ReadOnly, err = f.readOnly(); err != nil {
		return all, err
	}
	err = enrol.WithAuthority(f.dir, func(a *authority.Authority) error {
		for _, s := range enrol.Statuses(a, f.now()) {
			all.Items = append(all.Items, admin.SiteCertificate(s))
		}
		return nil
	})
	return all, err
}

// change calls do if the request is allowed, and then updates the hubs and the roster. errHubs is the error of a hub.
func (f issuer) change(ctx context.Context, c admin.SiteChange,
	do func(*authority.Authority) error) (errHubs, err error) {
	if why, err := f.readOnly(); err != nil {
		return nil, err
	} else if why != "" {
		return nil, fault.New(fault.Conflict, "%s", why)
	}
	if err := f.sessions.CheckRecentSignIn(ctx, c.Session, f.now()); err != nil {
		return nil, err
	}
	if c.Site == f.bus.Site().ID {
		return nil, fault.New(fault.Conflict, "the site %s is the primary itself: use the ID of another site", c.Site)
	}
	err = enrol.WithAuthority(f.dir, func(a *authority.Authority) error {
		if err := do(a); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, hubTimeout)
		defer cancel()
		for _, hub := range enrol.Hubs(a) {
			_, notCopied := enrol.UpdateCopy(a, hub, "", f.now())
			_, notApplied := enrol.Apply(ctx, a, hub, "", f.now())
			errHubs = errors.Join(errHubs, notCopied, notApplied)
		}
		return f.bus.Wake(roster.Signer)
	})
	return errHubs, err
}

// invite accepts only a site that the mesh has never known, because joining replaces a pinned key.
func (f issuer) invite(ctx context.Context, c admin.SiteChange) (i admin.Invitation, err error) {
	errHubs, err := f.change(ctx, c, func(a *authority.Authority) error {
		pinned, err := f.store.KeysOf(ctx, []federation.SiteID{c.Site})
		if err != nil {
			return err
		}
		if _, isKnown := a.Enrolled()[string(c.Site)]; isKnown || len(pinned[c.Site]) > 0 {
			return fault.New(fault.Conflict, "the site %s is or was part of the mesh. To accept a new key for it, run "+
				"`auroramesh invite %[1]s --again` on the machine of the primary", c.Site)
		}
		own, now := f.bus.OwnKeys(), f.now()
		if len(own) == 0 {
			return errors.New("the function has no signing key")
		}
		l := enrol.Layout{Hosts: c.Hosts, Valid: certificateLifetime, PolicyPublisher: f.publisher}
		token, err := enrol.Invite(a, c.Site, own[0], l, invitationLifetime, now)
		i = admin.Invitation{Command: "auroramesh join " + token, ExpiresAt: now.Add(invitationLifetime).UTC()}
		return err
	})
	if wrong, ok := errors.AsType[*fault.Error](err); ok {
		for n, field := range wrong.Fields {
			if strings.HasSuffix(field.Name, "host") { // the name of the flag
				wrong.Fields[n].Name = "hosts"
			}
		}
	}
	if err != nil {
		return admin.Invitation{}, err
	}
	if errHubs != nil {
		i.Warning = fmt.Sprintf("A hub does not accept it until `auroramesh authority apply` succeeds: %v", errHubs)
	}
	access.ChangeRecordOf(ctx).AddToTarget(string(c.Site))
	_, err = f.sessions.AppendAudit(ctx, nil) // stores the record of the request; without it, nobody gets the token
	return i, err
}

func (f issuer) revoke(ctx context.Context, c admin.SiteChange) (r admin.Revocation, err error) {
	errHubs, err := f.change(ctx, c, func(a *authority.Authority) error {
		if err := enrol.Revoke(a, c.Site, f.now()); err != nil {
			return err
		}
		signed, err := enrol.SignRoster(a)
		if standby := signed.Standby.Site; standby != "" {
			r.Warning = fmt.Sprintf("The standby %s accepts it until it has the new roster: see `auroramesh authority list`.", standby)
		}
		return err
	})
	if errHubs != nil {
		r.Warning = fmt.Sprintf("It may still be connected, until `auroramesh authority apply` succeeds: %v", errHubs)
	}
	return r, err
}
