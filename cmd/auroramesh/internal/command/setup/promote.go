package setup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/prompt"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// PromoteCommand contains the flags of "auroramesh promote".
type PromoteCommand struct {
	Prepare bool                `xor:"step" help:"At the standby, only create the new authority, and print the command for the other sites. Repeat it to see which sites are ready."`
	Cancel  bool                `xor:"step" help:"Undo promote --prepare or join --follow at this site."`
	Exclude []federation.SiteID `placeholder:"SITE_ID" help:"Site to revoke, for example one that an attacker has invited. Repeat the flag for several."`
	primaryFlags
	prompt.YesFlag
}

// Help returns the details for --help.
func (PromoteCommand) Help() string {
	return `Use it if the primary is lost together with its backups, or if an attacker had its keys.
This site becomes the primary with a new authority, which revokes the old primary. All
sites keep their data and their signing keys. See docs/operate/attacked-site.md.

At the standby, the change needs no outage:

  auroramesh promote --prepare    # prints one command for each other site
  auroramesh promote              # then restart this site

Without the preparation, each other site works alone until it joins with an invitation:

  auroramesh promote --host hub2.example.org`
}

// Run makes this site the primary, or prepares this change.
func (c PromoteCommand) Run(ctx context.Context, env *program.Env) error {
	dir, was, err := sitedir.Open()
	if err != nil {
		return err
	}
	if c.Cancel {
		return cancelChange(ctx, env, dir, was)
	}
	p := enrol.Promotion{Excluded: c.Exclude}
	if p.Layout, err = c.addTo(enrol.Layout{}); err != nil {
		return err
	}
	prepared, errRole := dir.Prepared(was)
	if err := cmp.Or(c.checkFlags(dir, prepared), errRole); err != nil {
		return err
	}
	if p.Roster, err = storedRoster(ctx, dir); err != nil {
		fmt.Fprintf(env.Err, "warning: the host names of the other sites cannot be read (%v). Invite them with --host, "+
			"and check their revocations\n", err)
	}
	if c.Prepare {
		return prepare(env, dir, was, p)
	}
	return c.promote(ctx, env, dir, was, p, prepared)
}

func (c PromoteCommand) checkFlags(dir enrol.Dir, prepared enrol.Prepared) error {
	listen, err := dir.StandbyListen()
	if err != nil {
		return err
	}
	var wrong fault.Fields
	if len(c.Host) == 0 && !c.Prepare && prepared.Fingerprint == "" && (listen == "" || dir.Authority() == "") {
		wrong.Add("--host", "", "this flag is required, with the name at which the other sites reach this machine. At "+
			"the standby, begin with --prepare instead")
	}
	if (c.Prepare || len(prepared.Ready) > 0) && cmp.Or(c.LeafnodeListen, listen) != listen {
		wrong.Add("--leafnode-listen", c.LeafnodeListen, "no value, because prepared sites dial the address of the standby")
	}
	return wrong.Err("the flags are not valid")
}

func (c PromoteCommand) promote(ctx context.Context, env *program.Env, dir enrol.Dir, was enrol.Site, p enrol.Promotion,
	prepared enrol.Prepared) error {
	variables, err := sitedir.Read(dir)
	if err != nil {
		return err
	}
	last, err := dir.Roster(p.Roster)
	if err != nil {
		return err
	}
	lost := variables["FEDERATION_PRIMARY"]
	if lost == string(was.ID) { // an interrupted call has replaced it
		lost = "OLD_PRIMARY"
	}
	isRevoked := func(s federation.SiteID) bool {
		return slices.Contains(c.Exclude, s) || slices.Contains(last.Revoked, s)
	}
	ready, missing := slices.DeleteFunc(prepared.Ready, isRevoked), slices.DeleteFunc(prepared.Missing, isRevoked)
	if len(ready) > 0 {
		fmt.Fprintf(env.Out, "Ready: %s. They follow by themselves.\n", names(ready))
	}
	if len(missing) > 0 {
		fmt.Fprintf(env.Out, "Not ready: %s. They work alone until they join with an invitation.\n", names(missing))
	}
	if !c.CanConfirm(env) {
		return fault.New(fault.Conflict, "nothing was changed: to leave the mesh of %s, use --yes", lost)
	}
	question := fmt.Sprintf("Leave the mesh of %s, and make %s the primary of a new one?", lost, was.ID)
	if err := c.Confirm(ctx, env, question); err != nil {
		return err
	}
	if err := dir.Promote(was, p, time.Now()); err != nil {
		return err
	}
	sitestore.Record(ctx, env, "promote", activity.PromoteSite.Of(string(was.ID)))
	fmt.Fprintf(env.Out, "%s is the primary of a new mesh.\n", was.ID)
	printStart(env, dir, was)
	if len(ready) == 0 {
		fmt.Fprintf(env.Out, "Then invite each other site:\n  %s\n", sitedir.Command("invite SITE_ID"))
	} else if len(missing) > 0 {
		fmt.Fprintf(env.Out, "Then invite %s:\n  %s\n", names(missing), sitedir.Command("invite SITE_ID"))
	}
	fmt.Fprintf(env.Out, "To remove %s from the maps and the metrics of all sites:\n  %s\n", lost,
		sitedir.Command("authority retire "+lost))
	return updateFunctions(env, dir, was)
}

func names(sites []federation.SiteID) string {
	var all []string
	for _, s := range sites {
		all = append(all, output.Plain(string(s)))
	}
	return strings.Join(all, ", ")
}

// prepare creates the next authority, and prints the sites for review, the last changed one first.
func prepare(env *program.Env, dir enrol.Dir, s enrol.Site, p enrol.Promotion) error {
	last, err := dir.PreparePromotion(s, p, time.Now())
	if err != nil {
		return err
	}
	prepared, err := dir.Prepared(s)
	if err != nil {
		return err
	}
	fmt.Fprintf(env.Out, "%s has prepared a new authority. The mesh keeps working as before.\n\n", s.ID)
	changed := func(id string) time.Time { return *cmp.Or(last.Sites[id].RevokedAt, new(last.Sites[id].EnrolledAt)) }
	t := output.NewTable(env.Out, "SITE", "LAST CHANGE", "AT", "IN THE NEW MESH")
	for _, id := range slices.SortedFunc(maps.Keys(last.Sites), func(a, b string) int {
		return changed(b).Compare(changed(a))
	}) {
		change, state := "joined", "excluded"
		if last.Sites[id].RevokedAt != nil {
			change = "revoked"
		}
		switch site := federation.SiteID(id); {
		case site == s.ID:
			state = "primary"
		case slices.Contains(prepared.Ready, site):
			state = "ready"
		case slices.Contains(prepared.Missing, site):
			state = "not ready"
		}
		t.Row(output.Plain(id), change, output.Stamp(new(changed(id))), state)
	}
	if err := t.Print(env.Out); err != nil {
		return err
	}
	return env.Printf("\nCheck these changes by %s. To keep a site out, repeat this command with "+
		"--exclude SITE_ID.\nRun this at each site that is not ready. It contains no secret:\n"+
		"  auroramesh join --follow %s %s\n"+
		"Then run here:\n  %s\n",
		output.Plain(string(last.Primary)), s.ID, prepared.Fingerprint, sitedir.Command("promote"))
}

func cancelChange(ctx context.Context, env *program.Env, dir enrol.Dir, s enrol.Site) error {
	set, err := settingsOf(dir)
	if err != nil {
		return err
	}
	next, err := dir.Successor()
	if err != nil {
		return err
	}
	if next != nil {
		// With a conflict, the standby has no preparation any more.
		err := enrol.AskSite(ctx, dir, s, set.NATSURL, enrol.UnfollowEndpoint, struct{}{})
		if err != nil && !fault.Is(err, fault.Conflict) {
			fmt.Fprintf(env.Err, "warning: %s may still list this site as ready: %v\n", next.Site, err)
		}
	}
	if err := dir.CancelChange(s); err != nil {
		return err
	}
	fmt.Fprintf(env.Out, "%s stays with the primary %s. Run this command at the standby and at each prepared site.\n",
		s.ID, set.Primary)
	_, err = dir.Reload(ctx, s, set.NATSURL)
	return err
}
