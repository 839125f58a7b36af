// Package authority implements "auroramesh authority": enrol sites, and rotate and revoke their certificates. Package
// internal/mesh/enrol writes the directories of the sites.
package authority

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// Command contains the subcommands of "auroramesh authority".
type Command struct {
	Init   initCmd   `cmd:"" help:"Create an authority and the directory of the primary site."`
	Enrol  enrolCmd  `cmd:"" help:"Write the directory of a site and accept the site."`
	List   listCmd   `cmd:"" help:"List the sites and their certificates."`
	Rotate rotateCmd `cmd:"" help:"Issue a new certificate for a site. The old one stays valid for a while."`
	Revoke revokeCmd `cmd:"" help:"Revoke the certificates of a site and disconnect it."`
	Retire retireCmd `cmd:"" help:"Revoke a site, and remove it from all other sites. Its alerts and indicators stay."`
	Relay  relayCmd  `cmd:"" help:"Write the directory of a relay. Sites connect to two or more relays, so that one may fail."`
	Apply  applyCmd  `cmd:"" help:"Update the NATS server of the primary: accept enrolled sites and disconnect all others."`

	RemoveStandby removeStandbyCmd `cmd:"" help:"Make the standby an ordinary secondary site."`
}

// Help returns the details for --help.
func (Command) Help() string {
	return `The authority is a directory at the primary site. All its contents are secret.
"auroramesh init" creates it, and "auroramesh invite" adds sites. See docs/setup/deployment.md.

The subcommands init and enrol are for sites that cannot write their own directory,
such as those with pods per function on Kubernetes. They write one directory per site,
which you copy there.

  auroramesh authority init --primary site-a --dir sites --host hub.example.org
  auroramesh authority enrol site-b --dir sites`
}

type authorityFlag struct {
	Dir string `placeholder:"DIR" help:"Directory of the authority, or of the primary. Default: sites, or the site on this machine."`
}

// defaultDir is the directory in which `authority init` creates an authority.
const defaultDir = "sites"

// find returns the directory of the authority.
func (f authorityFlag) find() (string, error) {
	dir := cmp.Or(f.Dir, defaultDir)
	if _, err := os.Stat(dir); f.Dir == "" && errors.Is(err, fs.ErrNotExist) {
		site, s, err := sitedir.Open()
		if err != nil && !fault.Is(err, fault.NotFound) {
			return "", err
		}
		if err == nil && site.Authority() == "" && s.IsLeafnode() {
			return "", fault.New(fault.NotFound, "%s contains no authority: run this command at the primary. To "+
				"replace the primary, see `auroramesh promote --help`", site)
		}
		if site.LacksAuthority() {
			return "", enrol.ErrOtherMachine
		}
		if err == nil {
			return cmp.Or(site.Authority(), site.File(enrol.AuthorityDir)), nil
		}
	}
	if enrol.Dir(dir).LacksAuthority() {
		return "", enrol.ErrOtherMachine
	}
	if inSite := filepath.Join(dir, enrol.AuthorityDir); !authority.Exists(dir) && authority.Exists(inSite) {
		return inSite, nil
	}
	return dir, nil
}

// open opens the authority, calls do and closes the authority.
func (f authorityFlag) open(do func(*authority.Authority) error) error {
	dir, err := f.find()
	if err != nil {
		return err
	}
	return enrol.WithAuthority(dir, do)
}

// layoutFlags set the addresses, the paths and the certificate validity of a site.
type layoutFlags struct {
	Host        []string `placeholder:"NAME" help:"Name or address of the site's NATS server, in addition to localhost. Repeat the flag for several."`
	Listen      string   `placeholder:"HOST:PORT" help:"Address at which the NATS server accepts the functions of the site. Default: 127.0.0.1:4222."`
	HTTPListen  string   `name:"http-listen" placeholder:"HOST:PORT" help:"Address of the API. Default: 127.0.0.1:8000."`
	At          string   `placeholder:"PATH" help:"Path that the directory will have at the site. Default: the path where it is created."`
	StoreDir    string   `placeholder:"PATH" help:"Directory of JetStream. Default: in the directory of the site."`
	DatabaseURL string   `name:"database-url" placeholder:"URL" help:"URL of the database. Default: SQLite in the directory of the site."`
	Days        int      `default:"365" help:"Validity of the certificate in days."`
}

// layout returns the layout that the flags describe. Its field Changes is the standard output.
func (f layoutFlags) layout(env *program.Env) enrol.Layout {
	return enrol.Layout{Changes: env.Out, At: f.At, StoreDir: f.StoreDir, ClientListen: f.Listen, HTTPListen: f.HTTPListen,
		Hosts: f.Host, Database: f.DatabaseURL, Days: f.Days}
}

type natsFlag struct {
	NATS string `name:"nats" placeholder:"URL" help:"Address of the primary's NATS server for clients. Default: the one in its site.env."`
}

type initCmd struct {
	authorityFlag
	layoutFlags
	Primary        string `required:"" placeholder:"SITE_ID" help:"ID of the primary site."`
	LeafnodeListen string `placeholder:"HOST:PORT" help:"Address at which its NATS server accepts the other sites. Default: 0.0.0.0:7422."`
}

// Run creates the authority and the directory of the primary site.
func (c *initCmd) Run(env *program.Env) error {
	p := c.layout(env)
	p.LeafnodeListen = c.LeafnodeListen
	dir, err := enrol.Init(cmp.Or(c.Dir, defaultDir), federation.SiteID(c.Primary), p, time.Now())
	if err != nil {
		return err
	}
	fmt.Fprintf(env.Out, "%s is the primary site. Its directory is %s; start its NATS server with:\n  nats-server -c %s\n",
		c.Primary, dir, filepath.Join(cmp.Or(c.At, dir), "nats-server.conf"))
	return printPinCommand(env, c.Primary, dir)
}

// printPinCommand prints the command with which peers pin the key of a site.
func printPinCommand(env *program.Env, site, dir string) error {
	i, err := identity.Open(dir)
	if err != nil {
		return err
	}
	fmt.Fprintf(env.Out, "Its peers pin the first key that they receive from it. To be safe, run this at each peer "+
		"before the first connection:\n  auroramesh peer-key pin %s %s\n", site, i.Key())
	return nil
}

type enrolCmd struct {
	authorityFlag
	layoutFlags
	natsFlag
	SiteID string   `arg:"" name:"site_id" help:"ID of the site."`
	Region string   `placeholder:"REGION" help:"Region whose relays the site uses. Default: the only one."`
	Hub    []string `placeholder:"HOST:PORT" help:"Address at which the primary or a relay accepts sites. Repeat the flag for several. Default for a new site: the first --host of the primary, or of each relay, with the port in its site.conf."`
}

func (enrolCmd) Help() string {
	return `Enrol a site again after authority revoke, and the primary after the first authority relay.
Then the command keeps site.env and site.conf as you edited them. It changes a
line only if you type its flag, or if the site would not work without the
change, and lists the old and the new line.`
}

// Run enrols a site.
func (c *enrolCmd) Run(ctx context.Context, env *program.Env) error {
	_, err := c.change(ctx, env, c.NATS, func(a *authority.Authority) error {
		p := c.layout(env)
		p.Hubs, p.Region = c.Hub, c.Region
		before, known := a.Enrolled()[c.SiteID]
		dir, err := enrol.Enrol(a, federation.SiteID(c.SiteID), p, time.Now())
		if err != nil {
			return err
		}
		sitestore.Record(ctx, env, "authority enrol", activity.EnrolSite.Of(c.SiteID))
		if filepath.Dir(a.Dir()) == dir { // the directory of a primary from `auroramesh init`
			fmt.Fprintf(env.Out, "%s is enrolled, and connects to the relays after its next start. A separate NATS server "+
				"needs nats-leaf.conf, with your changes of nats-server.conf.\n", c.SiteID)
			return errors.Join(printPinCommand(env, c.SiteID, dir), applyIfRunning(ctx, a, c.NATS, env))
		}
		fmt.Fprintf(env.Out, "%s is enrolled. Copy %s to the site, and start its NATS server there with:\n"+
			"  nats-server -c %s\n", c.SiteID, dir, filepath.Join(cmp.Or(c.At, dir), "nats-leaf.conf"))
		if err := printPinCommand(env, c.SiteID, dir); err != nil {
			return err
		}
		if before.RevokedAt != nil {
			fmt.Fprintf(env.Out,
				"It was revoked, so this is a new key. Run this command at %s too, after its start, and at each peer.\n", c.SiteID)
		}
		if !known && c.SiteID == string(a.Primary()) {
			fmt.Fprintln(env.Out, "Its NATS server used nats-server.conf before. "+
				"If you changed that file, change nats-leaf.conf too.")
		}
		if known || c.SiteID == string(a.Primary()) {
			printCopyHint(env)
		}
		return applyIfRunning(ctx, a, c.NATS, env)
	})
	return err
}

// printCopyHint explains how to update a site that runs from a copy of its directory.
func printCopyHint(env *program.Env) {
	fmt.Fprintln(env.Out, "If it runs from a copy of the directory, keep the files that you changed there, "+
		"make the listed changes in them, and copy the others.")
}

type listCmd struct {
	authorityFlag
	output.JSONFlag
}

func (listCmd) Help() string {
	return `The roster is the signed list of hubs and revocations. The column ROSTER shows what each
site has reported in its last heartbeat:

  current      the site uses the newest roster
  outdated     it lacks the newest one, for example because it is offline
  not applied  it enforces the revocations, but the function hubs has not changed its files
  old address  it does not reach the primary at its new address
  waiting      it has joined again, but a hub may still accept its revoked certificate
  unknown      the primary does not run, or has never heard from the site`
}

// Run lists the sites and their certificates.
func (c *listCmd) Run(ctx context.Context, env *program.Env) error {
	done, _, err := c.publish(ctx, env, "", atOnce)
	return c.open(func(a *authority.Authority) error {
		if err != nil { // the list of certificates is still useful
			fmt.Fprintf(env.Err, "warning: the roster cannot be read: %v\n", err)
		}
		all, rows := enrol.Statuses(a, time.Now()), []listed{}
		for _, s := range all {
			rows = append(rows, withRoster(s, done))
		}
		for _, site := range a.Missing() {
			fmt.Fprintf(env.Err, "warning: %s has not followed from the former primary; run: auroramesh invite %[1]s\n", site)
		}
		if c.JSON {
			return output.WriteJSON(env.Out, rows)
		}
		t := output.NewTable(env.Out, "SITE", "STATUS", "EXPIRES", "DAYS", "SERIAL", "ROSTER")
		for i, s := range all {
			status := s.Status
			if rows[i].Retired {
				status += ", retired"
			}
			if s.Until != nil {
				status += ", the old certificate until " + s.Until.Format(time.DateTime) + "Z"
			}
			t.Row(string(s.Site), status, s.Expires.Format(time.DateTime)+"Z", strconv.Itoa(max(s.Days, 0)), s.Serial,
				rows[i].text())
		}
		if err := t.Print(env.Out); err != nil {
			return err
		}
		for _, s := range all {
			if s.Status != "expiring" && s.Status != "expired" {
				continue
			}
			solution := fmt.Sprintf("issue a new one with: auroramesh authority rotate %s --dir %s", s.Site, a.Dir())
			if a.Enrolled()[string(s.Site)].Joined {
				solution = fmt.Sprintf("if the site does not renew it, run: auroramesh invite %s --again", s.Site)
			}
			fmt.Fprintf(env.Err, "warning: the certificate of %s is %s; %s\n", s.Site, s.Status, solution)
		}
		return nil
	})
}

type rotateCmd struct {
	authorityFlag
	natsFlag
	SiteID string        `arg:"" name:"site_id" help:"ID of the site, or name of the relay. With the ID of the primary, rotate the certificate of its server."`
	Days   int           `default:"365" help:"Validity of the new certificate in days."`
	Grace  time.Duration `default:"168h" help:"Time until the old certificate becomes invalid."`
	Host   []string      `placeholder:"NAME" help:"New name or address of the NATS server of the primary. Repeat the flag for several. Default: no change."`
}

func (rotateCmd) Help() string {
	return `With --host, the sites learn the first new name over their links, and change to it when it
works. The certificate stays valid for the old names until it is rotated without --host.
Before that, check in "auroramesh authority list" that each site has the current roster.

  auroramesh authority rotate site-a --host hub.example.org`
}

// Run issues a new certificate.
func (c *rotateCmd) Run(ctx context.Context, env *program.Env) error {
	var wrong fault.Fields
	if c.Grace < 0 || c.Grace > 90*24*time.Hour {
		wrong.Add("--grace", c.Grace.String(), "a duration from 0s to 2160h")
	}
	if err := wrong.Err("the certificate cannot be rotated"); err != nil {
		return err
	}
	var hosts []string
	done, err := c.change(ctx, env, c.NATS, func(a *authority.Authority) error {
		hosts = a.Hosts()
		var files, previous []string
		var err error
		if len(c.Host) > 0 {
			files, previous, err = enrol.Rename(a, federation.SiteID(c.SiteID), c.Host, c.Days, time.Now())
		} else {
			files, err = enrol.Rotate(a, federation.SiteID(c.SiteID), c.Days, c.Grace, time.Now())
		}
		if err != nil {
			return err
		}
		sitestore.Record(ctx, env, "authority rotate", activity.RotateCertificate.Of(c.SiteID))
		if len(previous) > 0 {
			fmt.Fprintf(env.Out,
				"The certificate is also valid for %s until it is rotated again without --host. The sites learn the new "+
					"name over their links. If `auroramesh authority list` shows one as unsupported or not applied, write "+
					"the name to AURORA_HUBS in its site.conf.\n", strings.Join(previous, ", "))
		}
		fmt.Fprintf(env.Out, "The new certificate of %s is in %s.\n", c.SiteID, strings.Join(files, " and "))
		if c.SiteID != string(a.Primary()) {
			fmt.Fprintf(env.Out, "Copy both to the site before %sZ, then reload its NATS server: nats-server --signal reload\n",
				time.Now().Add(c.Grace).UTC().Format(time.DateTime))
		}
		return applyIfRunning(ctx, a, c.NATS, env)
	})
	if err == nil && len(c.Host) == 0 && c.SiteID == string(done.Primary) {
		warnOfOldAddress(env, done, hosts)
	}
	return err
}

// copyFlag contains the path of a copy of the primary's directory. Set it if the primary's NATS server runs from this
// copy and not from the directory in the authority.
type copyFlag struct {
	At string `placeholder:"DIR" help:"Directory on this machine from which the NATS server of the primary runs. Default: the one in its site.conf, if it is on this machine."`
}

type applyCmd struct {
	authorityFlag
	natsFlag
	copyFlag
	Admit []federation.SiteID `placeholder:"SITE_ID" help:"Accept a revoked site that has joined again, although a hub may still accept its old certificate."`
}

func (applyCmd) Help() string {
	return `The commands enrol, rotate and revoke include it. Run it once a day, because it also
disconnects sites with an old certificate after the grace period. Run it again if the
server did not answer one of those commands.`
}

// Run updates the list of sites at all hubs.
func (c *applyCmd) Run(ctx context.Context, env *program.Env) error {
	_, err := c.change(ctx, env, c.NATS, func(a *authority.Authority) error {
		if err := admit(a, c.Admit); err != nil {
			return err
		}
		return apply(ctx, a, c.NATS, c.At, env)
	})
	return err
}

// apply updates the list of sites at all hubs (the NATS servers of the primary and of relays). If one update fails,
// apply continues with the other hubs. The parameter at is the directory from which the server of the hub runs. If it
// is empty, apply uses the directory in site.conf.
func apply(ctx context.Context, a *authority.Authority, url, at string, env *program.Env) error {
	hubs := enrol.Hubs(a)
	var wrong fault.Fields
	if url != "" && len(hubs) > 1 {
		wrong.Add("--nats", url, "no value if there are several relays; their addresses are in their site.env files")
	}
	if at != "" && len(hubs) > 1 {
		wrong.Add("--at", at, "no value if there are several relays; their directories are in their site.conf files")
	}
	if err := wrong.Err("the flags are not valid"); err != nil {
		return err
	}
	var failed []error
	for _, hub := range hubs {
		written, err := enrol.UpdateCopy(a, hub, at, time.Now())
		if err != nil {
			failed = append(failed, err)
		}
		for _, path := range written {
			fmt.Fprintf(env.Out, "Updated %s.\n", path)
		}
		done, err := enrol.Apply(ctx, a, hub, url, time.Now())
		for _, user := range done.Cut {
			fmt.Fprintf(env.Out, "Disconnected the leafnode of %s.\n", user)
		}
		for _, server := range done.Updated {
			fmt.Fprintf(env.Out, "The NATS server %s is up to date.\n", output.Plain(server))
		}
		failed = append(failed, err)
	}
	return errors.Join(failed...)
}

// applyIfRunning is like apply, but returns no error if a server does not answer, because that server reads the change
// when it starts.
func applyIfRunning(ctx context.Context, a *authority.Authority, url string, env *program.Env) error {
	err := apply(ctx, a, url, "", env)
	if fault.Is(err, fault.Unavailable) {
		fmt.Fprintf(env.Out, "Not every server was updated: %v.\nA stopped server reads the change when it starts. "+
			"Otherwise, run `auroramesh authority apply` when it answers.\n", err)
		return nil
	}
	return err
}

type relayCmd struct {
	authorityFlag
	Name           string   `arg:"" help:"Name of the relay."`
	Host           []string `placeholder:"NAME" help:"Name or address of the relay for sites and other relays. Repeat the flag for several."`
	Route          []string `placeholder:"HOST:PORT" help:"Address at which another relay accepts relays. Repeat the flag for several."`
	Listen         string   `placeholder:"HOST:PORT" help:"Address at which it accepts auroramesh authority apply. Default: 127.0.0.1:4222."`
	LeafnodeListen string   `placeholder:"HOST:PORT" help:"Address at which it accepts the sites. Default: 0.0.0.0:7422."`
	ClusterListen  string   `placeholder:"HOST:PORT" help:"Address at which it accepts the other relays. Default: 0.0.0.0:6222."`
	Region         string   `placeholder:"REGION" help:"Region of the relay, the same for all relays of a cluster. Default: a single region without gateways."`
	GatewayListen  string   `placeholder:"HOST:PORT" help:"Address at which it accepts the relays of other regions, if it has a region. Default: 0.0.0.0:7222."`
	Gateway        []string `placeholder:"REGION=HOST:PORT" help:"Address at which a relay of another region accepts relays of other regions. Repeat the flag for several."`
	At             string   `placeholder:"PATH" help:"Path that the directory will have. Default: the path where it is created."`
	Days           int      `default:"365" help:"Validity of the certificate in days."`
}

func (relayCmd) Help() string {
	return `For a relay that exists, the command issues a new certificate and keeps site.conf
as you edited it. It changes a line only if you type its flag, and lists the old
and the new line.`
}

// Run writes the directory of a relay.
func (c *relayCmd) Run(env *program.Env) error {
	return c.open(func(a *authority.Authority) error {
		before := len(a.Relays())
		_, known := a.Relays()[c.Name]
		dir, err := enrol.Relay(a, c.Name, enrol.Layout{
			At: c.At, ClientListen: c.Listen, LeafnodeListen: c.LeafnodeListen, ClusterListen: c.ClusterListen, Hosts: c.Host,
			Routes: c.Route, Days: c.Days, Region: c.Region, GatewayListen: c.GatewayListen, Gateways: parseGateways(c.Gateway),
			Changes: env.Out,
		}, time.Now())
		if err != nil {
			return err
		}
		fmt.Fprintf(env.Out, "The directory of the relay is %s; start it with:\n  nats-server -c %s\n", dir,
			filepath.Join(cmp.Or(c.At, dir), "nats-relay.conf"))
		if known {
			printCopyHint(env)
		}
		if before == 0 {
			fmt.Fprintf(env.Out, "With relays, %s is a leafnode like every other site: "+
				"create all relays, then run: auroramesh authority enrol %s\n", a.Primary(), a.Primary())
		}
		return nil
	})
}

// parseGateways parses values in the format REGION=HOST:PORT and groups them by region.
func parseGateways(flags []string) (all []nats.Gateway) {
	for _, f := range flags {
		region, host, _ := strings.Cut(f, "=")
		i := slices.IndexFunc(all, func(g nats.Gateway) bool { return g.Region == region })
		if i < 0 {
			i, all = len(all), append(all, nats.Gateway{Region: region})
		}
		all[i].Hosts = append(all[i].Hosts, host)
	}
	return all
}
