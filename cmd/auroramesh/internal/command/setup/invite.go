package setup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// InviteCommand contains the flags of "auroramesh invite".
type InviteCommand struct {
	SiteID    string   `arg:"" name:"site_id" help:"ID of the other site, such as paris. It cannot be changed later."`
	Host      []string `placeholder:"NAME" help:"Name or address of the other site for its certificate, if analysts open its console there. Repeat the flag for several."`
	Hub       []string `placeholder:"HOST:PORT" help:"Address at which the other site reaches the primary or a relay. Repeat the flag for several. Default: the first --host of the primary, or of each relay."`
	TLSFirst  bool     `name:"tls-first" help:"Make the site begin its connections with TLS, for a firewall that admits only TLS or a load balancer that routes by name."`
	Region    string   `placeholder:"REGION" help:"Region whose relays the site uses. Default: the only one."`
	Expires   string   `default:"24h" placeholder:"PERIOD" help:"Time until the invitation expires (default ${default})."`
	Valid     string   `default:"365d" placeholder:"PERIOD" help:"Validity of the certificate of the site, which is renewed automatically (default ${default})."`
	Again     bool     `help:"Invite a site that is already part of the mesh, for example after the loss of its disk."`
	Standby   bool     `help:"Make the site the standby, which connects the others while the primary is away. They reach it at its first --host."`
	Port      int      `help:"Port at which the other sites reach the standby, if a load balancer or NAT forwards it. Default: the one at which it listens."`
	TokenOnly bool     `help:"Print only the token, for scripts."`
}

// Help returns the details for --help.
func (InviteCommand) Help() string {
	return `Run it at the primary. It prints the command for the other site. With the token, anybody
can join once as this site, so send it over a secure channel. A new invitation
replaces the last one for the same site, and "auroramesh authority revoke" withdraws it.

  auroramesh invite paris
  auroramesh invite london --standby --host london.example.org`
}

// Run creates an invitation and prints its token.
func (c InviteCommand) Run(ctx context.Context, env *program.Env) error {
	lifetime, wrongLifetime := parsePeriod("--expires", c.Expires, time.Second)
	valid, wrongValid := parsePeriod("--valid", c.Valid, minValid)
	if err := errors.Join(wrongLifetime, wrongValid); err != nil {
		return err
	}
	dir, set, err := findAuthority()
	if err != nil {
		return err
	}
	own, err := identity.Load(set.IdentityDir)
	if err != nil {
		return err
	}
	return enrol.WithAuthority(dir, func(a *authority.Authority) error {
		site, now := federation.SiteID(c.SiteID), time.Now()
		if e := a.Enrolled()[c.SiteID]; !c.Again && len(e.Certificates) > 0 &&
			e.Certificates[len(e.Certificates)-1].HoldsAt(now) {
			return fault.New(fault.Conflict, "%s is already part of the mesh. To replace its certificate and to accept "+
				"a new signing key for it, add --again", site)
		}
		if c.TLSFirst {
			if err := acceptTLSFirst(env, a); err != nil {
				return err
			}
		}
		l := enrol.Layout{Hosts: c.Host, Hubs: c.Hub, Region: c.Region, Valid: valid, TLSFirst: c.TLSFirst}
		l.Standby, l.StandbyPort, l.PolicyPublisher = c.Standby, c.Port, federation.SiteID(set.PolicyPublisher)
		token, err := enrol.Invite(a, site, own.Key(), l, lifetime, now)
		if err != nil {
			return err
		}
		sitestore.Record(ctx, env, "invite", activity.InviteSite.Of(c.SiteID).With("standby", activity.Flag(c.Standby)))
		if err := c.printToken(env, token, now.Add(lifetime)); err != nil {
			return err
		}
		if _, isKnown := a.Enrolled()[c.SiteID]; isKnown && !c.TokenOnly {
			fmt.Fprintf(env.Err, "If %s joins without its data, it has a new signing key. join then prints the command "+
				"with which each other site confirms it.\n", site)
		}
		if copied := filepath.Join(dir, c.SiteID); exists(filepath.Join(copied, identity.File)) {
			fmt.Fprintf(env.Err, "warning: %s contains private keys of %s. Unless the site runs from this directory, "+
				"delete it when the site has joined\n", copied, site)
		}
		return updateHubs(ctx, env, a, now)
	})
}

// printToken prints the token, and the addresses that it contains.
func (c InviteCommand) printToken(env *program.Env, token string, expires time.Time) error {
	if c.TokenOnly {
		return env.Println(token)
	}
	t, err := enrol.ParseToken(token)
	if err != nil {
		return err
	}
	fmt.Fprintf(env.Err, "%s must be able to reach %s.\n", t.Site, strings.Join(t.Hubs, " or "))
	return env.Printf("Run this at %s before %sZ. With the package, put sudo before it. Keep it secret.\n\n"+
		"auroramesh join %s\n", t.Site, expires.UTC().Format(time.DateTime), token)
}

// findAuthority returns the directory of the authority, and the settings of the primary.
func findAuthority() (dir string, set settings.Settings, err error) {
	site, s, err := sitedir.Open()
	if err != nil {
		return "", set, err
	}
	set, err = settingsOf(site)
	if err != nil {
		return "", set, err
	}
	switch dir = site.Authority(); {
	case s.Single:
		return "", set, fault.New(fault.Conflict, "%s is a single site: first run `%s`", s.ID,
			sitedir.Command("init "+string(s.ID)+" --host NAME"))
	case set.Primary == "": // version 0.1.0 did not write it
		return "", set, fault.New(fault.Invalid, "%s lacks FEDERATION_PRIMARY: add it with the ID of the primary, and "+
			"restart the site", site.File(enrol.EnvFile))
	case set.Primary != set.SiteID:
		return "", set, fault.New(fault.Conflict, "%s is a secondary site: run this command at %s", s.ID, set.Primary)
	case site.LacksAuthority():
		return "", set, enrol.ErrOtherMachine
	case dir == "":
		return "", set, fault.New(fault.NotFound, "%s does not contain the authority with its key ca.key. If "+
			"`auroramesh authority init` has created it, move its directory there", site.File(enrol.AuthorityDir))
	}
	return dir, set, nil
}

// updateHubs lets the running hubs accept the invitation. A hub that does not answer reads it when it starts.
func updateHubs(ctx context.Context, env *program.Env, a *authority.Authority, now time.Time) error {
	for _, hub := range enrol.Hubs(a) {
		if _, err := enrol.UpdateCopy(a, hub, "", now); err != nil {
			return err
		}
		done, err := enrol.Apply(ctx, a, hub, "", now)
		if len(done.Updated) > 1 {
			fmt.Fprintf(env.Err, "These servers accept the token: %s.\n", strings.Join(done.Updated, ", "))
		}
		if enrol.IsUnconfirmed(err) {
			fmt.Fprintf(env.Err, "warning: the token works, but there is %v\n", err)
		} else if err != nil {
			advice := "If it has not been started since init or promote, start or restart it."
			if len(a.Relays()) > 0 {
				advice = "Copy its sites.conf to it, and run `auroramesh authority apply`."
			}
			fmt.Fprintf(env.Err, "warning: the token is valid, but %s does not accept it yet. %s The cause: %v\n", hub, advice,
				err)
		}
	}
	return nil
}
