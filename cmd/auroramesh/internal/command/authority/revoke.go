package authority

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/prompt"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type revokeCmd struct {
	authorityFlag
	natsFlag
	copyFlag
	prompt.YesFlag
	SiteID string `arg:"" name:"site_id" help:"ID of the site."`
}

// Run revokes a site.
func (c *revokeCmd) Run(ctx context.Context, env *program.Env) error {
	if err := c.Confirm(ctx, env, "Disconnect "+c.SiteID+" and reject its certificates?"); err != nil {
		return err
	}
	return c.disconnect(ctx, env, "revoked", activity.RevokeSite, enrol.Revoke)
}

// disconnect calls revoke, and informs the hubs and the sites. It fails if a hub cannot be updated, because the site
// may then still be connected.
func (c *revokeCmd) disconnect(ctx context.Context, env *program.Env, state string, words access.Activity,
	revoke func(*authority.Authority, federation.SiteID, time.Time) error) error {
	var errHubs error
	err := c.open(func(a *authority.Authority) error {
		isStandby := a.Standby().Site == federation.SiteID(c.SiteID)
		if err := revoke(a, federation.SiteID(c.SiteID), time.Now()); err != nil {
			return err
		}
		sitestore.Record(ctx, env, "authority "+words.Verb, words.Of(c.SiteID))
		if isStandby {
			fmt.Fprintln(env.Err, "warning: the mesh has no standby any more; add one with `auroramesh invite --standby`")
		}
		if errHubs = apply(ctx, a, c.NATS, c.At, env); errHubs != nil {
			errHubs = fmt.Errorf("%s may still be connected, until `auroramesh authority apply` succeeds: %w", c.SiteID, errHubs)
		}
		return nil
	})
	if err != nil {
		return err
	}
	done, err := c.confirm(ctx, env, c.NATS)
	if standby := done.Standby.Site; standby != "" && !done.Peer(standby).Confirms(done.Roster) {
		errHubs = errors.Join(errHubs, fault.New(fault.Unavailable, "the standby %s has not confirmed the revocation, so it "+
			"may accept %s until it gets the roster. Only the sites that have confirmed send it nothing: keep one of them "+
			"running until the others have connected", standby, c.SiteID))
	}
	if err := errors.Join(errHubs, err); err != nil {
		fmt.Fprintf(env.Out, "%s is %s.\n", c.SiteID, state)
		return err
	}
	fmt.Fprintf(env.Out, "%s is %s and cannot connect any more.\n", c.SiteID, state)
	return nil
}

type retireCmd struct {
	revokeCmd
	EndIndicators bool `help:"Also end its indicators at all sites, for example because an attacker may have added some."`
}

func (*retireCmd) Help() string {
	return `Each site deletes its link to the site, with the backlog, the metrics and the findings. A
site that is offline does this when it returns. The alerts of the retired site stay, and
its cases can be taken over. Its indicators stay in the block lists until they end.
Rebuilt and new sites get them only after "auroramesh indicators adopt".
"auroramesh invite" lets it join again.

  auroramesh authority retire madrid`
}

// Run retires a site.
func (c *retireCmd) Run(ctx context.Context, env *program.Env) error {
	indicators := "Its indicators stay until their end"
	if c.EndIndicators {
		indicators = "Its indicators end, and leave the block lists"
	}
	if err := c.Confirm(ctx, env, "Remove "+c.SiteID+" from all sites? "+indicators+"."); err != nil {
		return err
	}
	words := activity.RetireSite.With("end_indicators", activity.Flag(c.EndIndicators))
	retire := func(a *authority.Authority, site federation.SiteID, now time.Time) error {
		return enrol.Retire(a, site, roster.Retirement{At: now.UTC(), EndsIndicators: c.EndIndicators})
	}
	err := c.disconnect(ctx, env, "retired", words, retire)
	if err == nil {
		fmt.Fprintf(env.Out, "%s. To list its cases at a site: auroramesh cases --owner %s\n", indicators, c.SiteID)
		if !c.EndIndicators {
			fmt.Fprintf(env.Out, "Rebuilt and new sites do not get its indicators. To review them and add them as your own:\n"+
				"  auroramesh indicators adopt --site %s\n", c.SiteID)
		}
	}
	return err
}
