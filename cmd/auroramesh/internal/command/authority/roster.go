package authority

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// publish gives the roster to the primary, and waits until isDone returns true. If the primary does not answer,
// notSent says why, and the result contains only the roster.
func (f authorityFlag) publish(ctx context.Context, env *program.Env, url string,
	isDone func(enrol.Published) bool) (done enrol.Published, notSent, err error) {
	dir, err := f.find()
	if err != nil {
		return done, nil, err
	}
	slow := time.AfterFunc(3*time.Second, func() { fmt.Fprintln(env.Err, "Waiting for the sites.") })
	done, err = enrol.Publisher{Dir: dir, URL: url, Now: time.Now}.Await(ctx, isDone)
	slow.Stop()
	if err != nil && done.ID != "" && ctx.Err() == nil {
		return done, err, nil
	}
	for _, site := range done.Waiting() {
		fmt.Fprintf(env.Err, "warning: the sites reject %s until each hub has confirmed that it rejects its revoked "+
			"certificate. Update or start the hubs, and run `auroramesh authority apply`. If a hub is gone, add --admit %s\n",
			site, site)
	}
	return done, nil, err
}

func atOnce(enrol.Published) bool { return true }

// change opens the authority, calls do, and gives the new roster to the primary if it runs.
func (f authorityFlag) change(ctx context.Context, env *program.Env, url string,
	do func(*authority.Authority) error) (enrol.Published, error) {
	err := f.open(do)
	if err != nil && !fault.Is(err, fault.Unavailable) { // the sites need the roster most if a hub was not updated
		return enrol.Published{}, err
	}
	done, _, errRoster := f.publish(ctx, env, url, atOnce)
	return done, errors.Join(err, errRoster)
}

// confirm publishes the roster, and prints which sites have confirmed it.
func (f authorityFlag) confirm(ctx context.Context, env *program.Env, url string) (enrol.Published, error) {
	done, notSent, err := f.publish(ctx, env, url, enrol.Published.IsConfirmed)
	if err != nil || done.ID == "" {
		return done, err
	}
	if notSent != nil {
		fmt.Fprintf(env.Out, "The other sites do not know of the change yet: %v.\nThey learn it when %s runs the function "+
			"authority, or after `auroramesh authority apply`.\n", notSent, done.Primary)
		return done, nil
	}
	confirmed := append([]string{string(done.Primary)}, sitesWith(done, func(p roster.Peer) bool {
		return p.Confirms(done.Roster)
	})...)
	fmt.Fprintf(env.Out, "Confirmed by: %s.\n", strings.Join(confirmed, ", "))
	late := sitesWith(done, func(p roster.Peer) bool { return !p.Confirms(done.Roster) })
	if late != nil {
		fmt.Fprintf(env.Out, "Not confirmed yet by: %s. They get the change from any site when they connect; "+
			"`auroramesh authority list` shows it.\n", strings.Join(late, ", "))
	}
	return done, nil
}

// sitesWith returns the IDs of the secondary sites for which selected returns true, without revoked ones.
func sitesWith(done enrol.Published, selected func(roster.Peer) bool) (ids []string) {
	for id := range done.Sites {
		site := federation.SiteID(id)
		if site != done.Primary && !slices.Contains(done.Revoked, site) && selected(done.Peer(site)) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// warnOfOldAddress names the sites that may still dial a name that the certificate of the primary has lost.
// hosts are the names that it has.
func warnOfOldAddress(env *program.Env, done enrol.Published, hosts []string) {
	lost := slices.DeleteFunc(slices.Clone(done.FormerAddresses), func(address string) bool {
		host, _, err := net.SplitHostPort(address)
		return err == nil && slices.Contains(hosts, host)
	})
	sites := sitesWith(done, func(p roster.Peer) bool {
		return !p.Confirms(done.Roster) || !p.State.Applied || p.State.OldAddress
	})
	if len(lost) > 0 && done.Address != "" && sites != nil {
		fmt.Fprintf(env.Err, "warning: these sites have not confirmed that they reach the primary at %s: %s. The new "+
			"certificate is not valid for former names (%s). To keep one, rotate again with --host NEW --host OLD\n",
			done.Address, strings.Join(sites, ", "), strings.Join(lost, ", "))
	}
}

// listed is a row of "auroramesh authority list".
type listed struct {
	enrol.Status
	// StandbyAddress is set for the standby.
	StandbyAddress string `json:"standby_address,omitempty"`
	// Roster is current, outdated, not applied, old address, unsupported, unknown or waiting. It is empty for a relay, an
	// invitation and a revoked site.
	Roster           string `json:"roster,omitempty"`
	AtStandby        bool   `json:"at_standby,omitempty"`
	StandbyUnreached bool   `json:"standby_unreached,omitempty"`
	Retired          bool   `json:"retired,omitempty"`
}

// withRoster adds what the primary knows about the roster of a site.
func withRoster(s enrol.Status, done enrol.Published) listed {
	_, isRetired := done.Retired[s.Site]
	l := listed{Status: s, Retired: isRetired && s.Status == "revoked"}
	if _, isSite := done.Sites[string(s.Site)]; !isSite || s.Site == done.Primary || s.Status == "invited" ||
		s.Status == "revoked" {
		return l
	}
	if s.Site == done.Standby.Site {
		l.StandbyAddress = done.Standby.Address
	}
	p := done.Peer(s.Site)
	l.AtStandby = p.IsOnline && p.Hub != "" && p.Hub == done.Standby.Site
	l.StandbyUnreached = p.State != nil && p.State.ID == done.ID && p.State.StandbyUnreached
	switch {
	case slices.Contains(done.Revoked, s.Site):
		l.Roster = "waiting"
	case p.State == nil:
		l.Roster = "unknown"
	case p.State.ID != done.ID || !p.State.Enforced:
		l.Roster = "outdated"
	case !p.State.Applied:
		l.Roster = "not applied"
	case p.State.OldAddress:
		l.Roster = "old address"
	default:
		l.Roster = "current"
	}
	return l
}

// text returns the value of the column ROSTER.
func (l listed) text() string {
	switch {
	case l.StandbyAddress != "":
		return l.Roster + ", standby at " + l.StandbyAddress
	case l.AtStandby:
		return l.Roster + ", connected to the standby"
	case l.StandbyUnreached:
		return l.Roster + ", does not reach the standby"
	}
	return l.Roster
}

// admit lets the other sites accept sites that were revoked and enrolled again.
func admit(a *authority.Authority, sites []federation.SiteID) error {
	if len(sites) == 0 {
		return nil
	}
	r, err := enrol.SignRoster(a)
	if err != nil {
		return err
	}
	var wrong fault.Fields
	for _, site := range sites {
		if !slices.Contains(r.Waiting(), site) {
			wrong.Add("--admit", string(site), "a site that `auroramesh authority list` shows as waiting")
		}
	}
	if err := wrong.Err("the flags are not valid"); err != nil {
		return err
	}
	_, err = enrol.SignRoster(a, sites...)
	return err
}

type removeStandbyCmd struct {
	authorityFlag
	natsFlag
}

func (removeStandbyCmd) Help() string {
	return `The site stays in the mesh, and the others stop using it as a hub. To undo this, run
"auroramesh invite SITE_ID --standby --again".`
}

// Run makes the standby an ordinary secondary site.
func (c *removeStandbyCmd) Run(ctx context.Context, env *program.Env) error {
	err := c.open(func(a *authority.Authority) error {
		site, err := a.RemoveStandby(time.Now())
		if err != nil {
			return err
		}
		sitestore.Record(ctx, env, "authority remove-standby", activity.RemoveStandby.Of(string(site)))
		fmt.Fprintf(env.Out, "%s is not the standby any more. If it has opened a port for sites, this closes at "+
			"its next start.\n", site)
		return applyIfRunning(ctx, a, c.NATS, env)
	})
	if err == nil {
		_, err = c.confirm(ctx, env, c.NATS)
	}
	return err
}
