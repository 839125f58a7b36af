// Package enrol writes the directories from which sites run, with their NATS configuration, certificates, keys and
// settings. A site gets its directory in one of two ways:
//
//   - It writes the directory itself, with [Dir.Init] at the primary and with [Dir.Join] at other sites. The authority
//     is then in the directory of the primary.
//   - The authority writes it, with [Init] and [Enrol]. The directory of the authority then contains one directory per
//     site, which a person copies to the site.
//
// A hub is a NATS server that accepts other sites as leafnodes: the server of the primary or, if there are any, the
// relays. Each hub reads the enrolled sites from its file sites.conf. [Apply] updates a running hub.
package enrol

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/conf"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Validity of certificates, in days.
const (
	DefaultDays = 365
	MaxDays     = 825
	// WarnDays is the remaining validity below which the status is "expiring".
	WarnDays = 30
)

// Layout describes where a site or relay runs. The command sets the fields from its flags, and errors use the names of
// the flags. If the directory already exists, an empty field keeps the value from the files in the directory.
type Layout struct {
	// At is the path that the directory will have at the site. Default: the path where it is created.
	At string
	// StoreDir is the directory of JetStream. Default: jetstream in the directory of the site.
	StoreDir string
	// ClientListen is the address at which the NATS server accepts clients. Default: 127.0.0.1:4222.
	ClientListen string
	// LeafnodeListen is the address at which a primary or relay accepts sites. Default: 0.0.0.0:7422.
	LeafnodeListen string
	// Hosts are the names and IP addresses of the NATS server, in addition to localhost.
	Hosts []string
	// Hubs are the addresses of the primary or of the relays, to which a site connects.
	Hubs []string
	// TLSFirst makes an invited site begin its connections with TLS.
	TLSFirst bool
	// ClusterListen is the address at which a relay accepts other relays. Default: 0.0.0.0:6222.
	ClusterListen string
	// Routes are the addresses of the other relays.
	Routes []string
	// Region is the region of a relay, or the region whose relays a site uses. It is empty if there is only one region.
	Region string
	// GatewayListen is the address at which a relay accepts the relays of other regions. Default: 0.0.0.0:7222.
	GatewayListen string
	// Gateways are the addresses of the relays of other regions.
	Gateways []nats.Gateway
	// Database is the URL of the database. Default: an SQLite file in the directory of the site.
	Database string
	// HTTPListen is the address of the API. Default: 127.0.0.1:8000.
	HTTPListen string
	// Days is the validity of the certificate in days.
	Days int
	// Valid is the validity of the certificate. If it is set, Days is ignored.
	Valid time.Duration
	// Standby makes an invited site the standby. StandbyPort is the port that the other sites dial. Default: the one at
	// which the standby listens.
	Standby     bool
	StandbyPort int
	// PolicyPublisher is the publisher that an invitation names. The invited site decides whether it applies its policy.
	PolicyPublisher federation.SiteID
	// Changes receives a list of the lines that changed in existing files. It may be nil.
	Changes io.Writer
}

// withFallback returns l after replacing its empty fields with the values in fallback. Lists do not change.
func (l Layout) withFallback(fallback Layout) Layout {
	l.At = cmp.Or(l.At, fallback.At)
	l.StoreDir = cmp.Or(l.StoreDir, fallback.StoreDir)
	l.Database = cmp.Or(l.Database, fallback.Database)
	l.ClientListen = cmp.Or(l.ClientListen, fallback.ClientListen)
	l.LeafnodeListen = cmp.Or(l.LeafnodeListen, fallback.LeafnodeListen)
	l.ClusterListen = cmp.Or(l.ClusterListen, fallback.ClusterListen)
	l.HTTPListen = cmp.Or(l.HTTPListen, fallback.HTTPListen)
	l.Region = cmp.Or(l.Region, fallback.Region)
	l.GatewayListen = cmp.Or(l.GatewayListen, fallback.GatewayListen)
	return l
}

func (l Layout) file(name string) string { return filepath.Join(l.At, name) }
func (l Layout) storeDir() string        { return cmp.Or(l.StoreDir, l.file("jetstream")) }
func (l Layout) database() string        { return cmp.Or(l.Database, "sqlite:"+l.file("auroramesh.db")) }

func (l Layout) valid() time.Duration { return cmp.Or(l.Valid, time.Duration(l.Days)*24*time.Hour) }

// check returns an error that lists all invalid values. A value is invalid if the site would not run with it, or if it
// could add other settings to a file.
func (l Layout) check() error {
	var wrong fault.Fields
	if l.Valid == 0 && (l.Days < 1 || l.Days > MaxDays) {
		wrong.Add("--days", strconv.Itoa(l.Days), "a whole number from 1 to "+strconv.Itoa(MaxDays))
	}
	for flag, addr := range map[string]string{"--listen": l.ClientListen, "--leafnode-listen": l.LeafnodeListen,
		"--http-listen": l.HTTPListen, "--cluster-listen": l.ClusterListen} {
		if addr != "" && !validListen(addr, 0) {
			wrong.Add(flag, addr, "HOST:PORT, the port from 0 to 65535")
		}
	}
	for _, h := range l.Hosts {
		if !validHost(h) {
			wrong.Add("--host", h, "a host name or an IP address, without a port")
		}
	}
	for flag, hosts := range map[string][]string{"--hub": l.Hubs, "--route": l.Routes} {
		for _, h := range hosts {
			if !validAddress(h) {
				wrong.Add(flag, h, "HOST:PORT, the port from 1 to 65535")
			}
		}
	}
	if l.Standby && len(l.Hosts) > 0 && net.ParseIP(l.Hosts[0]).IsUnspecified() {
		wrong.Add("--host", l.Hosts[0], "the name or address at which the other sites reach the standby")
	}
	if l.StandbyPort < 0 || l.StandbyPort > 65535 || l.StandbyPort != 0 && !l.Standby {
		wrong.Add("--port", strconv.Itoa(l.StandbyPort), "a port from 1 to 65535, and only with --standby")
	}
	if l.Region != "" && !federation.SiteID(l.Region).Valid() {
		wrong.Add("--region", l.Region, federation.SiteIDForm)
	}
	if l.GatewayListen != "" && !validListen(l.GatewayListen, 1) { // other relays need to know the port
		wrong.Add("--gateway-listen", l.GatewayListen, "HOST:PORT, the port from 1 to 65535")
	}
	for _, g := range l.Gateways {
		for _, h := range g.Hosts {
			switch {
			case l.Region == "":
				wrong.Add("--gateway", g.Region+"="+h, "this option only with --region: the relays of a region have a gateway")
			case !federation.SiteID(g.Region).Valid() || g.Region == l.Region || !validAddress(h):
				wrong.Add("--gateway", g.Region+"="+h, "REGION=HOST:PORT, of another region, the port from 1 to 65535")
			}
		}
	}
	for flag, value := range map[string]string{"--at": l.At, "--store-dir": l.StoreDir, "--database-url": l.Database} {
		if strings.ContainsAny(value, "\"'`$\\\n\r\t") {
			wrong.Add(flag, value, "text without quotes, $, backslashes and line ends")
		}
	}
	return wrong.Err("the layout of the site is not valid")
}

// validListen reports whether a server can listen at HOST:PORT, with a port of at least minPort.
func validListen(addr string, minPort int) bool {
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	n, err := strconv.Atoi(port)
	return err == nil && n >= minPort && n <= 65535 && !strings.ContainsAny(addr, "\"\\$ \n")
}

// validAddress reports whether other machines can connect to HOST:PORT.
func validAddress(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	return err == nil && validHost(host) && validListen(addr, 1)
}

// validHost reports whether h is an IP address or a host name.
func validHost(h string) bool {
	if net.ParseIP(h) != nil {
		return true
	}
	if h == "" || len(h) > 253 {
		return false
	}
	for label := range strings.SplitSeq(strings.ToLower(h), ".") {
		if label == "" || len(label) > 63 || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" ||
			label[0] == '-' || label[len(label)-1] == '-' {
			return false
		}
	}
	return true
}

// Init creates an authority and, in it, the directory of the primary site. It returns the path of this directory.
func Init(dir string, primary federation.SiteID, l Layout, now time.Time) (site string, err error) {
	var wrong fault.Fields
	if !primary.Valid() {
		wrong.Add("--primary", string(primary), federation.SiteIDForm)
	}
	if err := errors.Join(wrong.Err("the authority cannot be created"), l.check()); err != nil {
		return "", err
	}
	a, err := authority.Create(dir, primary, l.Hosts, now)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, a.Close()) }()
	pair, err := a.ServerPair(now, l.valid())
	if err != nil {
		return "", err
	}
	site = siteDir(a, primary)
	previous, err := readLayout(site)
	if err != nil {
		return "", err
	}
	return site, writeMember(a, primary, previous, l, pair, now)
}

// Enrol writes the directory of a site. A site that was revoked also gets new keys, because others may have its old
// keys. Call [Apply] afterwards, so that the hubs accept the site.
func Enrol(a *authority.Authority, site federation.SiteID, l Layout, now time.Time) (dir string, err error) {
	if err := l.check(); err != nil {
		return "", err
	}
	before := a.Enrolled()[string(site)]
	previous, err := readLayout(siteDir(a, site))
	if err != nil {
		return "", err
	}
	if len(l.Hubs) == 0 && (previous.At == "" || l.Region != "" || hubsChanged(a, before.EnrolledAt)) {
		if l.Hubs, err = hubAddresses(a, l.Region); err != nil {
			return "", err
		}
	}
	pair, err := a.Enrol(site, l.Hosts, now, l.valid())
	if err != nil {
		return "", err
	}
	if before.RevokedAt != nil {
		if err := deleteKeys(siteDir(a, site)); err != nil {
			return "", err
		}
	}
	return siteDir(a, site), errors.Join(writeMember(a, site, previous, l, pair, now), writeAccess(a, now))
}

// hubsChanged reports whether a relay was created after a site was enrolled. For a new site, the time of enrolment is
// zero, and the result is true.
func hubsChanged(a *authority.Authority, enrolled time.Time) bool {
	for _, relay := range a.Relays() {
		if relay.EnrolledAt.After(enrolled) {
			return true
		}
	}
	return enrolled.IsZero()
}

// hubAddresses returns the addresses to which the sites of a region connect. If there is only one region, the parameter
// may be empty.
func hubAddresses(a *authority.Authority, region string) ([]string, error) {
	hosts := map[string][]string{}
	for name, relay := range a.Relays() {
		hosts[name] = relay.Hosts
	}
	if len(hosts) == 0 {
		hosts[string(a.Primary())] = a.Hosts()
	}
	byRegion := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(hosts)) {
		of, port, err := leafnodeListener(siteDir(a, federation.SiteID(name)))
		if err != nil {
			return nil, err
		}
		c, err := Dir(siteDir(a, federation.SiteID(name))).Cluster()
		if err != nil {
			return nil, err
		}
		for _, host := range withHosts([]string{first(hosts[name], "localhost")}, hostsAmong(c.Running(), hosts[name])) {
			byRegion[of] = append(byRegion[of], net.JoinHostPort(host, port))
		}
	}
	regions := slices.Sorted(maps.Keys(byRegion))
	if region == "" && len(regions) == 1 {
		region = regions[0]
	}
	if len(byRegion[region]) == 0 {
		return nil, badfield.Error("the site has no hub to connect to",
			"--region", region, "one that the relays have: "+cmp.Or(strings.Join(regions, ", "), "none"))
	}
	return byRegion[region], nil
}

// leafnodeListener returns the region of a hub, which may be empty, and the port for leafnodes. It reads them from the
// site.conf in dir, because people may change them there.
func leafnodeListener(dir string) (region, port string, err error) {
	path := filepath.Join(dir, nats.SiteFile)
	settings, err := conf.ParseFile(path)
	if err != nil {
		return "", "", fmt.Errorf("reading the address for leafnodes: %w", err)
	}
	region, _ = settings["AURORA_REGION"].(string)
	listen, _ := settings["AURORA_LEAFNODE_LISTEN"].(string)
	if !validListen(listen, 1) { // the port -1 means any free port
		return "", "", fault.New(fault.Invalid,
			"%s has no port for sites (AURORA_LEAFNODE_LISTEN: %q): use --hub HOST:PORT", path, listen)
	}
	_, port, _ = net.SplitHostPort(listen)
	return region, port, nil
}

// Relay writes the directory of a relay. With relays, the primary is a leafnode like every other site, so it must be
// enrolled too.
func Relay(a *authority.Authority, name string, l Layout, now time.Time) (dir string, err error) {
	dir = filepath.Join(a.Dir(), name)
	previous, err := readLayout(dir)
	if err != nil {
		return "", err
	}
	previous.Hosts = a.Relays()[name].Hosts
	l.Region = cmp.Or(l.Region, previous.Region)
	if err := l.check(); err != nil {
		return "", err
	}
	pair, err := a.RelayPair(name, l.Hosts, now, l.valid())
	if err != nil {
		return "", err
	}
	l.Hosts = a.Relays()[name].Hosts
	return dir, errors.Join(writeRelay(a, name, previous, l, pair), writeAccess(a, now))
}

// Rename issues a new certificate for the server of the primary with other host names. It returns the paths of the
// written files and the previous host names. The certificate is also valid for all previous names until [Rotate],
// because other sites may still use them.
func Rename(a *authority.Authority, site federation.SiteID, hosts []string, days int, now time.Time) (files []string,
	previous []string, err error) {
	l := Layout{Hosts: hosts, Days: days}
	if err := l.check(); err != nil {
		return nil, nil, err
	}
	if !isHub(a, site) {
		return nil, nil, badfield.Error("the host names cannot be changed",
			"--host", strings.Join(hosts, ", "), "this option only for a primary that accepts the other sites; "+
				"for a relay, use auroramesh authority relay NAME --host")
	}
	return rename(a, l, now)
}

func rename(a *authority.Authority, l Layout, now time.Time) (files, previous []string, err error) {
	site, hosts := a.Primary(), l.Hosts
	if _, err := SignRoster(a); err != nil { // records the present address, which the sites will replace
		return nil, nil, err
	}
	older, err := Site{CertFile: filepath.Join(siteDir(a, site), certName(a, site)+".crt")}.Hosts()
	if err != nil {
		return nil, nil, err
	}
	if previous, err = a.SetServerHosts(hosts); err != nil {
		return nil, nil, err
	}
	previous = HostsWithout(withHosts(previous, older), hosts)
	pair, err := a.ServerPair(now, l.valid(), previous...)
	if err != nil {
		return nil, nil, err
	}
	files, err = writePair(siteDir(a, site), certName(a, site), pair)
	return files, previous, errors.Join(err, writeAccess(a, now))
}

// Rotate issues a new certificate for a site, a relay or the server of the primary, and returns the paths of the
// written files. The old certificate of a site stays valid for the grace period. The old certificate of a server stays
// valid until it expires.
func Rotate(a *authority.Authority, site federation.SiteID, days int, grace time.Duration,
	now time.Time) (files []string, err error) {
	if err := (Layout{Days: days}).check(); err != nil {
		return nil, err
	}
	valid := time.Duration(days) * 24 * time.Hour
	var pair authority.Pair
	switch relay, isRelay := a.Relays()[string(site)]; {
	case isRelay:
		pair, err = a.RelayPair(string(site), relay.Hosts, now, valid)
	case isHub(a, site):
		pair, err = a.ServerPair(now, valid)
	default:
		pair, err = a.Rotate(site, now, valid, grace)
	}
	if err != nil {
		return nil, err
	}
	files, err = writePair(siteDir(a, site), certName(a, site), pair)
	return files, errors.Join(err, writeAccess(a, now))
}

// Revoke revokes all certificates of a site. Call [Apply] afterwards to disconnect it.
func Revoke(a *authority.Authority, site federation.SiteID, now time.Time) error {
	if err := errors.Join(a.Revoke(site, now), writeAccess(a, now)); err != nil {
		return err
	}
	_, err := SignRoster(a) // records the revocation, in case the site is enrolled again before the hubs know of it
	return err
}

// siteDir returns the directory of a site or relay on the machine of the authority.
func siteDir(a *authority.Authority, site federation.SiteID) string {
	if site == a.Primary() {
		if dir, ok := enclosingSite(a.Dir()); ok {
			return dir
		}
	}
	return filepath.Join(a.Dir(), string(site))
}

// isHub reports whether the server of a site accepts other sites as leafnodes. This is true only for the primary, and
// only if there are no relays.
func isHub(a *authority.Authority, site federation.SiteID) bool {
	return site == a.Primary() && len(a.Relays()) == 0
}

// certName returns the file name of a site's certificate and key, without extension.
func certName(a *authority.Authority, site federation.SiteID) string {
	if _, relay := a.Relays()[string(site)]; relay || isHub(a, site) {
		return "server"
	}
	return "site"
}

func first(all []string, otherwise string) string {
	if len(all) > 0 {
		return all[0]
	}
	return otherwise
}

// peers returns the sites that may connect now.
func peers(a *authority.Authority, now time.Time) []nats.Peer {
	users := a.Users(now)
	var all []nats.Peer
	for _, site := range slices.Sorted(maps.Keys(users)) {
		all = append(all, nats.Peer{Site: site, Users: users[site]})
	}
	return all
}

// wrap adds a description to an error, and returns nil for nil.
func wrap(err error, what string) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", what, err)
}
