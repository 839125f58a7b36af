package enrol

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// routesBlock is the part of site.conf that `auroramesh machines` writes.
const routesBlock = `cluster { # machines
  name: %q, listen: %q, advertise: %q, no_advertise: true, pool_size: 1 # machines
  routes: [%s] # machines
  tls { cert_file: %q, key_file: %q, ca_file: %q, min_version: "1.3", timeout: 5 } # machines
} # machines
`

// routesLine matches the lines of routesBlock, and the line of [nats.Server.LeafCluster].
var routesLine = regexp.MustCompile(`(?m)^(.* # machines|cluster: \{ name: "[^"]*" \}.*)\r?(\n|\z)`)

// Check returns an error that lists the invalid values of a cluster.
func (c Cluster) Check() error {
	var wrong fault.Fields
	for i, host := range c.Hosts {
		if !validHost(host) || net.ParseIP(host).IsUnspecified() {
			wrong.Add("host", host, "a host name or an IP address, without a port")
		} else if slices.Contains(c.Hosts[:i], host) {
			wrong.Add("host", host, "each machine once")
		}
	}
	if !slices.Contains([]int{1, 3, 5}, len(c.Hosts)) {
		wrong.Add("number of machines", strconv.Itoa(len(c.Hosts)), "1, 3 or 5, because a site needs a majority of them")
	}
	if c.Port < 1 || c.Port > 65535 {
		wrong.Add("--port", strconv.Itoa(c.Port), "a port from 1 to 65535")
	}
	if c.HTTPListen != "" && !validListen(c.HTTPListen, 1) {
		wrong.Add("--http-listen", c.HTTPListen, "HOST:PORT, the port from 1 to 65535")
	}
	return wrong.Err("the machines are not valid")
}

// SetCluster writes the files with which this machine is a part of a cluster. A planned one does not affect the site.
func (d Dir) SetCluster(s Site, c Cluster) error {
	c.Name = cmp.Or(c.Name, leafCluster(s.ID))
	if err := d.writeRoutesCertificate(c.Own); err != nil {
		return err
	}
	listen := c.HTTPListen
	if c.Stage == Formed {
		c.HTTPListen, c.FormerHTTPListen = "", "" // a person may change the setting from now on
	}
	text, err := json.MarshalIndent(c, "", "  ")
	if err == nil {
		err = authority.Write(d.File(ClusterFile), append(text, '\n'), 0o600)
	}
	if err != nil || c.Stage == Planned {
		return err
	}
	var routes []string
	for _, host := range c.Others() {
		routes = append(routes, strconv.Quote("tls://"+c.Address(host)))
	}
	block := fmt.Sprintf(routesBlock, c.Name, c.Listen(), c.Address(c.Own), strings.Join(routes, ", "),
		d.File(routesCrtFile), d.File(routesKeyFile), d.File(RoutesCAFile))
	env := fmt.Sprintf("JETSTREAM_REPLICAS=%d\nFEDERATION_MACHINE=%s\n", c.Size(), c.Own)
	if listen != "" {
		env += "HTTP_LISTEN=" + listen + "\n"
	}
	return errors.Join(d.setServer(machines.ServerName(s.ID, c.Own), block), d.mergeInto(EnvFile, "", env, envVariable))
}

// LeaveCluster makes this machine the only one of its site. It does not change the data of JetStream.
func (d Dir) LeaveCluster(s Site, c Cluster) error {
	if c.IsActive() {
		line := ""
		if !s.Hub {
			line = fmt.Sprintf("cluster: { name: %q }\n", c.Name)
		}
		env := ""
		if c.Stage == Copying && c.FormerHTTPListen != "" {
			env = "HTTP_LISTEN=" + c.FormerHTTPListen
		}
		if err := errors.Join(d.setServer(string(s.ID), line),
			d.mergeInto(EnvFile, "JETSTREAM_REPLICAS=\nFEDERATION_MACHINE=\n", env, envVariable)); err != nil {
			return err
		}
	}
	return d.remove(RoutesCAFile, routesKeyFile, routesCrtFile, versionsFile, ClusterFile)
}

func (d Dir) setServer(name, cluster string) error {
	return rewrite(d.File(nats.SiteFile), func(text string) string {
		text, _ = merge(text, "", "AURORA_SERVER_NAME:     "+strconv.Quote(name), confVariable)
		return strings.TrimRight(routesLine.ReplaceAllString(text, ""), "\n") + "\n" + cluster
	})
}

// mergeInto calls [merge] for a file of the directory.
func (d Dir) mergeInto(name, before, after string, form *regexp.Regexp) error {
	return rewrite(d.File(name), func(text string) string {
		text, _ = merge(text, before, after, form)
		return text
	})
}

// writeRoutesCertificate issues the certificate of this machine, and first creates its authority if none exists.
func (d Dir) writeRoutesCertificate(host string) error {
	if _, err := os.Stat(d.File(RoutesCAFile)); errors.Is(err, fs.ErrNotExist) {
		cert, key, err := machines.NewAuthority()
		if err == nil {
			err = authority.Write(d.File(routesKeyFile), key, 0o600)
		}
		if err == nil {
			err = authority.Write(d.File(RoutesCAFile), cert, 0o600)
		}
		if err != nil {
			return err
		}
	}
	ca, err := tls.LoadX509KeyPair(d.File(RoutesCAFile), d.File(routesKeyFile))
	if err != nil {
		return fmt.Errorf("reading the authority of the routes: %w", err)
	}
	cert, err := machines.Issue(ca, host)
	if err != nil {
		return fmt.Errorf("issuing the certificate of the routes: %w", err)
	}
	return authority.Write(d.File(routesCrtFile), cert, 0o600)
}

// Streams returns the directory in which the NATS server stores its streams.
func (s Site) Streams() string { return filepath.Join(s.StoreDir, server.JetStreamStoreDir) }

// Listeners returns the addresses at which the site in the directory listens. It has only these fields of a layout.
func (d Dir) Listeners() (Layout, error) {
	l, err := readLayout(string(d))
	standby, errStandby := d.StandbyListen()
	return Layout{
		ClientListen: l.ClientListen, LeafnodeListen: cmp.Or(l.LeafnodeListen, standby), HTTPListen: l.HTTPListen,
	}, errors.Join(err, errStandby)
}

// CheckListeners returns an error if a value for [Dir.SetListeners] is invalid.
func (l Layout) CheckListeners() error {
	l.Days = DefaultDays
	return l.check()
}

// SetListeners changes those addresses of the site that are set in l, and its database.
func (d Dir) SetListeners(s Site, l Layout) error {
	previous, err := readLayout(string(d))
	standby, errStandby := d.StandbyListen()
	if err = errors.Join(err, errStandby); err == nil && !s.Hub && standby != "" && l.LeafnodeListen != "" {
		err = rewrite(s.NATSFile, func(text string) string { return withListener(text, l.LeafnodeListen) })
	}
	if err != nil {
		return err
	}
	m := member{id: s.ID, hub: s.Hub}
	before, after := siteFiles(m, previous, ""), siteFiles(m, l.withFallback(previous), "")
	return errors.Join(d.mergeInto(nats.SiteFile, before.conf, after.conf, confVariable),
		d.mergeInto(EnvFile, before.env, after.env, envVariable))
}

// CertifyMachines makes the certificate of a hub valid for all its machines, because the other sites dial each of them.
// former are the hosts of replaced machines. Other sites need no change.
func (d Dir) CertifyMachines(s Site, hosts, former []string, now time.Time) error {
	cert, errCert := ReadCertificate(s.CertFile)
	has, errHosts := s.Hosts()
	standby, err := d.StandbyListen()
	if err := errors.Join(errCert, errHosts, err); err != nil || !s.Hub && standby == "" {
		return err
	}
	if s.Hub && d.Authority() != "" {
		return WithAuthority(d.Authority(), func(a *authority.Authority) error {
			wanted := withHosts(HostsWithout(a.Hosts(), former), hosts)
			if slices.Equal(wanted, a.Hosts()) && len(unnamed(cert.VerifyHostname, hosts)) == 0 {
				return nil
			}
			_, _, err := rename(a, Layout{Hosts: wanted, Valid: authority.Lifetime(cert)}, now)
			return err
		})
	}
	switch missing := strings.Join(unnamed(cert.VerifyHostname, hosts), ", "); {
	case missing == "":
		return nil
	case s.Hub:
		return fault.New(fault.Conflict, "the certificate of %s lacks %s, and %v", s.ID, missing, ErrOtherMachine)
	default:
		return fault.New(fault.Conflict, "the other sites dial each machine of the standby, but its certificate lacks %s. "+
			"First run this at the primary, and join with its token here:\n  auroramesh invite %s --again --host %s",
			missing, s.ID, strings.Join(withHosts(HostsWithout(has, former), hosts), " --host "))
	}
}

func unnamed(verify func(host string) error, hosts []string) []string {
	return slices.DeleteFunc(slices.Clone(hosts), func(host string) bool { return verify(host) == nil })
}

// ErrOtherMachine is the error of a command that needs the authority, on a further machine of the primary.
var ErrOtherMachine = fault.New(fault.NotFound, "another machine of this site has the authority: run the command there. "+
	"`auroramesh machines` shows which. If it is lost, run `auroramesh restore --keep-database BACKUP` here first")

// LacksAuthority reports whether this is a machine of the primary whose authority is on another one.
func (d Dir) LacksAuthority() bool {
	s, errSite := d.Read()
	c, err := d.Cluster()
	return errors.Join(errSite, err) == nil && s.Hub && c.IsActive() && d.Authority() == ""
}
