package machines

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/archive"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/prompt"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/fault"
)

const defaultPort = 6222

type setCmd struct {
	Hosts      []string `arg:"" name:"host" help:"Names or addresses of three or five machines, including this one."`
	HTTPListen string   `name:"http-listen" placeholder:"HOST:PORT" help:"Address of the API and the console on each machine, such as 0.0.0.0:8000 for a load balancer. Default: no change."`
	Port       int      `help:"Port at which the machines connect to each other. Default: 6222."`
	Out        string   `default:"." placeholder:"DIR" help:"Directory for the files. Default: the current one."`
	prompt.YesFlag
}

func (setCmd) Help() string {
	return `Run it again to replace a machine, or to give changed settings to the others. With only
the name of this machine, it cancels the change, or returns a stopped site to one machine.`
}

// Run sets the machines, and writes their files.
func (c setCmd) Run(ctx context.Context, env *program.Env) error {
	s, err := openSite()
	if err != nil {
		return err
	}
	next, err := c.plan(ctx, s)
	if err != nil {
		return err
	}
	if len(next.Hosts) == 1 {
		return c.leave(ctx, env, s)
	}
	if err := c.checkChange(s, next); err != nil {
		return err
	}
	if _, err := sitedb.Migrate(ctx, s.settings, nil); err != nil { // a new site has no tables yet
		return err
	}
	if err := s.dir.CertifyMachines(s.Site, next.Hosts, s.replacedBy(next), time.Now()); err != nil {
		return err
	}
	if err := sitedb.With(ctx, s.settings, func(st *store.Store) error {
		return sitestore.Append(ctx, st, "machines set", activity.SetMachines.Of(next.Hosts...))
	}); err != nil {
		return err
	}
	if err := s.dir.SetCluster(s.Site, next); err != nil {
		return err
	}
	hosts := next.Others()
	if s.replacedBy(next) != nil {
		hosts = enrol.HostsWithout(hosts, s.cluster.Hosts)
	}
	omitted, err := archive.WriteMachines(ctx, c.Out, hosts, s.dir, s.variables, env.Version)
	if err != nil {
		return err
	}
	isRunning, err := s.dir.Reload(ctx, s.Site, s.settings.NATSURL)
	if err != nil && !enrol.IsUnconfirmed(err) { // a new machine cannot confirm
		return err
	}
	for _, text := range omitted {
		fmt.Fprintf(env.Err, "warning: not in the files: %s\n", text)
	}
	warnOfCertificate(env, s, next)
	c.printSteps(env, s, next, hosts, isRunning)
	return nil
}

// warnOfCertificate says if other programs cannot verify the machines of a secondary under their names.
func warnOfCertificate(env *program.Env, s site, next enrol.Cluster) {
	cert, err := enrol.ReadCertificate(cmp.Or(s.settings.HTTPCert, s.CertFile))
	if err != nil || settings.Loopback(cmp.Or(next.HTTPListen, s.settings.HTTPListen)) {
		return // the start of the site reports an error
	}
	isNamed := func(host string) bool { return cert.VerifyHostname(host) == nil }
	missing := slices.DeleteFunc(slices.Clone(next.Hosts), isNamed)
	if len(missing) == 0 {
		return
	}
	fmt.Fprintf(env.Err, "warning: the certificate of the API lacks %s, so Prometheus cannot scrape each machine.\n",
		strings.Join(missing, ", "))
	if s.settings.HTTPCert == "" || s.settings.HTTPCert == s.CertFile {
		fmt.Fprintf(env.Err, "Run this at the primary, join with its token here, and repeat this command:\n"+
			"  auroramesh invite %s --again --host %s\n", s.ID, strings.Join(next.Hosts, " --host "))
	}
}

// replacedBy returns the running machines that the next cluster lacks, or nil.
func (s site) replacedBy(next enrol.Cluster) []string {
	return append([]string(nil), enrol.HostsWithout(s.cluster.Running(), next.Hosts)...)
}

// plan returns the cluster that the arguments describe.
func (c setCmd) plan(ctx context.Context, s site) (next enrol.Cluster, err error) {
	if s.cluster.IsActive() && !s.cluster.IsManaged() {
		return next, fault.New(fault.Conflict, "the cluster of %s was set up by hand: change its routes in site.conf", s.ID)
	}
	next = s.cluster
	next.SetAt = time.Now().UTC()
	next.Hosts, next.Port = nil, cmp.Or(c.Port, s.cluster.Port, defaultPort)
	for _, host := range c.Hosts {
		next.Hosts = append(next.Hosts, strings.ToLower(host))
	}
	if c.HTTPListen != "" {
		next.HTTPListen, next.FormerHTTPListen = c.HTTPListen, s.settings.HTTPListen
	}
	if !s.cluster.IsActive() {
		next.Stage = enrol.Planned
	}
	if err := next.Check(); err != nil {
		return next, err
	}
	next.Own, err = findOwn(ctx, next.Hosts, s.cluster.Own)
	return next, err
}

// findOwn checks that the hosts are different machines, and returns this one. present is its name so far, if any.
func findOwn(ctx context.Context, hosts []string, present string) (own string, _ error) {
	var wrong fault.Fields
	seen := map[netip.Addr]string{}
	for _, host := range hosts {
		addresses, err := machines.Resolve(ctx, host)
		if err != nil {
			wrong.Add("host", host, "an IP address, or a name that resolves on each machine")
			continue
		}
		if other := seen[addresses[0]]; other != "" {
			wrong.Add("host", host, "another machine than "+other)
		}
		for _, a := range addresses {
			seen[a] = host
		}
		if (own == "" || host == present) && machines.IsLocal(ctx, host) {
			own = host
		}
	}
	if err := wrong.Err("the machines are not valid"); err != nil || own != "" {
		return own, err
	}
	return "", badfield.Error("the machines are not valid", "host", strings.Join(hosts, " "),
		"a list that includes this machine; none of these has one of its addresses")
}

// checkChange returns an error if the site could not run on the next machines.
func (c setCmd) checkChange(s site, next enrol.Cluster) error {
	now := s.cluster
	_, noStreams := os.Stat(s.Streams())
	switch mayLose := now.Size() - machines.Majority(now.Size()); {
	case strings.HasPrefix(s.settings.DatabaseURL, "sqlite:"):
		return fault.New(fault.Conflict, "several machines need PostgreSQL, but %s uses SQLite. To move its data, stop the "+
			"site, run `%s`, set DATABASE_URL in %s, and run `%s`", s.ID, sitedir.Command("backup move.tar.gz"),
			s.dir.File(enrol.EnvFile), sitedir.Command("restore move.tar.gz"))
	case !now.IsActive():
	case now.IsReplaced():
		return fault.New(fault.Conflict, "this machine was replaced: run the command on %s", strings.Join(now.Hosts, " or "))
	case now.Stage != enrol.Formed:
		return fault.New(fault.Conflict, "this machine is still joining the others: see `%s`", sitedir.Command("machines"))
	case next.Size() != now.Size() || len(s.replacedBy(next)) > mayLose && noStreams == nil: // a backup has an old list
		return fault.New(fault.Conflict, "%s runs on %s, of which it can replace %d at once. For other changes, stop the "+
			"site, and first run `%s`", s.ID, strings.Join(now.Hosts, ", "), mayLose, sitedir.Command("machines set "+next.Own))
	case next.Port != now.Port:
		return badfield.Error("the flags are not valid", "--port", strconv.Itoa(next.Port),
			"the present port, "+strconv.Itoa(now.Port))
	case next.Own != now.Own && noStreams == nil:
		return fault.New(fault.Conflict, "this machine is %s, and has data under this name: keep the name", now.Own)
	}
	l, err := s.dir.Listeners()
	if err != nil {
		return err
	}
	for _, listen := range []string{l.ClientListen, l.LeafnodeListen, cmp.Or(next.HTTPListen, l.HTTPListen)} {
		if port := strconv.Itoa(next.Port); strings.HasSuffix(listen, ":"+port) {
			return badfield.Error("the flags are not valid", "--port", port, "a port that the site does not use yet")
		}
	}
	trial, err := os.MkdirTemp(c.Out, ".auroramesh-")
	if err != nil {
		return badfield.Error("the files cannot be written", "--out", c.Out, "a directory that this user can write")
	}
	return os.Remove(trial)
}

func (c setCmd) printSteps(env *program.Env, s site, next enrol.Cluster, hosts []string, isRunning bool) {
	join, start := "auroramesh join", "auroramesh serve"
	if sitedir.HasService(s.dir) {
		join, start = "sudo "+join, "sudo systemctl enable --now auroramesh"
	}
	fmt.Fprintf(env.Out, "The machines of %s are %s. They need port %d between them.\n", s.ID,
		strings.Join(next.Hosts, ", "), next.Port)
	for _, host := range hosts {
		file := host + archive.MachineSuffix
		fmt.Fprintf(env.Out, "Copy %s to %s, and run there:\n  %s %s && %s\n", filepath.Join(c.Out, file), host, join, file,
			start)
	}
	if len(hosts) > 0 {
		fmt.Fprintln(env.Out, "The files contain the keys of the site: keep them secret, and delete them afterwards.")
	}
	if c.HTTPListen != "" && !settings.Loopback(c.HTTPListen) && s.variables["HTTP_AUTH"] == "" {
		fmt.Fprintf(env.Out, "The API will require TLS and a key. Give one to each sensor and to yourself first:\n  %s\n",
			sitedir.Command("api-key create --name NAME --scope SCOPE"))
	}
	switch {
	case !isRunning:
		fmt.Fprintf(env.Out, "Start this machine: %s\n", start)
	case next.Stage == enrol.Planned:
		fmt.Fprintln(env.Out, "This machine keeps running. serve restarts by itself when the others wait.")
	case s.replacedBy(next) == nil:
		fmt.Fprintln(env.Out, "A running machine needs its file only for changed settings. Then restart each in turn, also this one.")
	}
	fmt.Fprintf(env.Out, "When `%s` shows all as ready, back up the site.\n", sitedir.Command("machines"))
}

// leave makes this machine the only one.
func (c setCmd) leave(ctx context.Context, env *program.Env, s site) error {
	if s.cluster.IsActive() {
		if err := cmp.Or(archive.CheckStopped(s.settings, s.dir), archive.CheckOthersStopped(ctx, s.dir)); err != nil {
			return err
		}
		const loss = "Dead letters and events that are not notified yet are lost, but no alert."
		if !c.CanConfirm(env) {
			return fault.New(fault.Conflict, "nothing was changed: to leave the other machines, use --yes. %s", loss)
		}
		if err := c.Confirm(ctx, env, "Leave the other machines? "+loss); err != nil {
			return err
		}
		if s.cluster.Stage != enrol.Copying { // serve takes those back
			if err := os.RemoveAll(s.Streams()); err != nil {
				return err
			}
		}
	}
	if err := s.dir.LeaveCluster(s.Site, s.cluster); err != nil {
		return err
	}
	fmt.Fprintf(env.Out, "%s has only this machine.\n", s.ID)
	if others := s.cluster.Others(); len(others) > 0 {
		sitestore.Record(ctx, env, "machines set", activity.SetMachines.Of(c.Hosts...))
		fmt.Fprintf(env.Out, "Delete its files on %s, so that they never start it again.\n", strings.Join(others, ", "))
	}
	return nil
}
