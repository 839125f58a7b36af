package enrol

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/conf"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The files of a site on several machines.
const (
	ClusterFile   = "machines.json"
	RoutesCAFile  = "routes-ca.crt"
	routesKeyFile = "routes.key"
	routesCrtFile = "routes.crt"
)

// Stage is the progress of a machine towards its cluster.
type Stage string

// The stages of a machine.
const (
	Planned Stage = "planned" // the first machine runs alone until the others wait
	Copying Stage = "copying" // the first machine copies its streams to the cluster
	Waiting Stage = "waiting" // a further machine waits for the others, and for the streams
	Formed  Stage = ""
)

// Cluster describes the machines of a site. It is the zero value for a site on one machine.
type Cluster struct {
	Hosts []string `json:"hosts"`
	// Own is the host of this machine. It is empty in a cluster that was set up by hand.
	Own string `json:"own"`
	// Name is the name of the cluster in NATS, and Port the port of its routes.
	Name  string `json:"name"`
	Port  int    `json:"port"`
	Stage Stage  `json:"stage,omitempty"`
	// SetAt is the time of the `auroramesh machines set` from which this machine has its settings.
	SetAt time.Time `json:"set_at"`
	// HTTPListen replaces FormerHTTPListen as the address of the API when the cluster forms. Both may be empty.
	FormerHTTPListen string `json:"former_http_listen,omitempty"`
	HTTPListen       string `json:"http_listen,omitempty"`

	routes int // in a cluster that was set up by hand
}

// IsManaged reports whether `auroramesh machines` has set up the cluster.
func (c Cluster) IsManaged() bool { return c.Own != "" }

// IsReplaced reports whether this machine has learnt that it is no longer one of its site.
func (c Cluster) IsReplaced() bool { return c.IsManaged() && !slices.Contains(c.Hosts, c.Own) }

// IsActive reports whether the NATS server has routes.
func (c Cluster) IsActive() bool { return len(c.Hosts) > 0 && c.Stage != Planned }

// Size returns the number of machines. Routes that were written by hand may omit the own server.
func (c Cluster) Size() int {
	if c.routes > 0 {
		return max(c.routes|1, 3)
	}
	return max(len(c.Hosts), 1)
}

// Running returns the hosts of the machines once they have formed their cluster. The result is never nil.
func (c Cluster) Running() []string {
	if c.Stage != Formed {
		return []string{}
	}
	return append([]string{}, c.Hosts...)
}

// Others returns the hosts of the other machines.
func (c Cluster) Others() []string { return HostsWithout(c.Hosts, []string{c.Own}) }

// Address returns the address at which a machine accepts routes.
func (c Cluster) Address(host string) string { return net.JoinHostPort(host, strconv.Itoa(c.Port)) }

// Listen returns the address at which this machine listens for routes. Its own name may resolve to loopback.
func (c Cluster) Listen() string {
	if net.ParseIP(c.Own) != nil {
		return c.Address(c.Own)
	}
	return c.Address("0.0.0.0")
}

// Missing returns the machines whose servers are not among the given names. For a cluster that was set up by hand, it
// returns only a text with their number.
func (c Cluster) Missing(site federation.SiteID, servers []string) []string {
	if c.IsManaged() {
		return slices.DeleteFunc(slices.Clone(c.Hosts), func(host string) bool {
			return slices.Contains(servers, machines.ServerName(site, host))
		})
	}
	if len(servers) >= c.Size() {
		return nil
	}
	return []string{fmt.Sprintf("%d of the %d servers", c.Size()-len(servers), c.Size())}
}

// Cluster returns the machines of the site.
func (d Dir) Cluster() (c Cluster, err error) {
	if d == "" {
		return c, nil
	}
	text, err := os.ReadFile(d.File(ClusterFile))
	if errors.Is(err, fs.ErrNotExist) {
		return d.manualCluster()
	}
	if err == nil {
		err = json.Unmarshal(text, &c)
	}
	return c, wrap(err, "reading "+d.File(ClusterFile))
}

// Servers returns the names of the NATS servers of the site, if `auroramesh machines` has set them.
func (d Dir) Servers(site federation.SiteID) (names []string, _ error) {
	c, err := d.Cluster()
	if c.IsManaged() {
		for _, host := range c.Hosts {
			names = append(names, machines.ServerName(site, host))
		}
	}
	return names, err
}

// manualCluster returns the machines in the routes that a person has written to site.conf.
func (d Dir) manualCluster() (c Cluster, _ error) {
	text, err := os.ReadFile(d.File(nats.SiteFile))
	if errors.Is(err, fs.ErrNotExist) || err == nil && !strings.Contains(string(text), "routes") {
		return c, nil
	}
	settings, err := conf.ParseFile(d.File(nats.SiteFile))
	block, _ := settings["cluster"].(map[string]any)
	routes, _ := block["routes"].([]any)
	for _, route := range routes {
		if u, err := url.Parse(fmt.Sprint(route)); err == nil {
			c.Hosts, c.routes = withHosts(c.Hosts, []string{u.Hostname()}), c.routes+1
		}
	}
	return c, wrap(err, "reading the routes of the NATS server")
}

// RoutesTLS returns the configuration with which this machine opens and accepts routes.
func (d Dir) RoutesTLS() (*tls.Config, error) {
	own, errOwn := tls.LoadX509KeyPair(d.File(routesCrtFile), d.File(routesKeyFile))
	ca, err := ReadCertificate(d.File(RoutesCAFile))
	if err := errors.Join(errOwn, err); err != nil {
		return nil, fmt.Errorf("reading the certificate of the routes: %w", err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(ca)
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{own}, RootCAs: roots, ClientCAs: roots,
		ClientAuth: tls.RequireAndVerifyClientCert,
	}, nil
}

// ProbeMachine calls [machines.Probe] for a machine of the cluster.
func (d Dir) ProbeMachine(ctx context.Context, c Cluster, host string) error {
	routes, err := d.RoutesTLS()
	if err != nil {
		return err
	}
	return machines.Probe(ctx, c.Address(host), routes)
}
