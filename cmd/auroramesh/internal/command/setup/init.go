// Package setup implements the commands that make sites a mesh: init, invite, join and promote.
package setup

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteflags"
	"github.com/auroramesh/auroramesh/internal/kit/period"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// parsePeriod parses the value of a flag for the validity of a certificate.
func parsePeriod(flag, text string, least time.Duration) (time.Duration, error) {
	d, ok := period.Parse(text, enrol.MaxDays*24*time.Hour)
	var wrong fault.Fields
	if !ok || d < least {
		wrong.Add(flag, text, fmt.Sprintf("a period such as 12h or 90d, from %v to %dd", least, enrol.MaxDays))
	}
	return d, wrong.Err("the flags are not valid")
}

// minValid is the shortest validity of the certificate of a site. Its last third must be long enough for a renewal.
const minValid = 10 * time.Second

// primaryFlags describe the server of a primary.
type primaryFlags struct {
	Host           []string `placeholder:"NAME" help:"Name or address at which the other sites reach this machine. Repeat the flag for several; invitations use the first. Without it, init allows only sites on this machine, and promote needs --prepare first."`
	LeafnodeListen string   `placeholder:"HOST:PORT" help:"Address at which it accepts the other sites. Default: 0.0.0.0:7422."`
	Valid          string   `default:"365d" placeholder:"PERIOD" help:"Validity of the certificate, which is renewed automatically (default ${default})."`
}

func (f primaryFlags) addTo(l enrol.Layout) (_ enrol.Layout, err error) {
	l.Hosts, l.LeafnodeListen = f.Host, f.LeafnodeListen
	l.Valid, err = parsePeriod("--valid", f.Valid, minValid)
	return l, err
}

// InitCommand contains the flags of "auroramesh init".
type InitCommand struct {
	SiteID string `arg:"" name:"site_id" help:"ID of this site, such as berlin. It cannot be changed later."`
	primaryFlags
	siteflags.AddressFlags
}

// Help returns the details for --help.
func (InitCommand) Help() string {
	return `The other sites connect to port 7422 of the primary. The command creates the keys and
settings of the site, and the authority that issues the certificates of the mesh. A
single site that "auroramesh serve" has created keeps its data.

  auroramesh init site-a --host hub.example.org
  auroramesh serve
  auroramesh invite site-b`
}

// Run makes this site the primary of a new mesh.
func (c InitCommand) Run(env *program.Env) error {
	dir, err := sitedir.Find()
	if err != nil {
		return err
	}
	was, err := dir.Read()
	if err != nil {
		return err
	}
	l, err := c.addTo(c.Layout(dir, was))
	if err != nil {
		return err
	}
	if err := dir.Init(federation.SiteID(c.SiteID), l, time.Now()); err != nil {
		return err
	}
	fmt.Fprintf(env.Out, "%s is the primary of a new mesh. Its directory is %s.\n", c.SiteID, dir)
	if len(c.Host) == 0 {
		fmt.Fprintf(env.Out, "Only sites on this machine can join. For others, add relays or first run:\n  %s\n",
			sitedir.Command("authority rotate "+c.SiteID+" --host NAME"))
	}
	warnOfUsedPorts(env, was, l)
	printStart(env, dir, was)
	fmt.Fprintf(env.Out, "Then add a site with:\n  %s\n", sitedir.Command("invite SITE_ID"))
	return nil
}

// warnOfUsedPorts warns if another program listens at an address of a new site. Commands for the new site would reach
// that program. was is the site before the command.
func warnOfUsedPorts(env *program.Env, was enrol.Site, l enrol.Layout) {
	if was.ID != "" {
		return
	}
	for _, port := range [][2]string{
		{cmp.Or(l.ClientListen, "127.0.0.1:4222"), "AURORA_CLIENT_LISTEN in site.conf and NATS_URL in site.env"},
		{cmp.Or(l.HTTPListen, "127.0.0.1:8000"), "HTTP_LISTEN in site.env"},
	} {
		listener, err := net.Listen("tcp", port[0])
		if err == nil {
			err = listener.Close()
		}
		if err != nil {
			fmt.Fprintf(env.Err, "warning: the site cannot listen at %s (%v). Stop the program that listens there, or "+
				"change %s\n", port[0], err, port[1])
		}
	}
}

// printStart prints how to start the site after its files have changed. was is the site before the change.
func printStart(env *program.Env, dir enrol.Dir, was enrol.Site) {
	printStartHere(env, dir, was)
	if c, err := dir.Cluster(); err == nil && c.IsManaged() { // the start reports an error
		fmt.Fprintf(env.Out, "The other machines need this change too. Write their files with:\n  %s\n",
			sitedir.Command("machines set "+strings.Join(c.Hosts, " ")))
	}
}

func printStartHere(env *program.Env, dir enrol.Dir, was enrol.Site) {
	switch service := sitedir.HasService(dir); {
	case was.ID == "" && service:
		fmt.Fprintln(env.Out, "Start it with:\n  sudo systemctl enable --now auroramesh")
	case service:
		fmt.Fprintln(env.Out, "Restart it with:\n  sudo systemctl restart auroramesh")
	case was.ID == "":
		fmt.Fprintf(env.Out, "Start it with:\n  %s\n", sitedir.Command("serve"))
	default:
		fmt.Fprintf(env.Out, "Stop it if it runs, and start it with:\n  %s\n", sitedir.Command("serve"))
	}
}

// exists reports whether a file exists.
func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
