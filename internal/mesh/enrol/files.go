package enrol

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/kit/owner"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// Files in the directory of a site. Each key is used by one program only.
const (
	functionsKey = "functions.nk" // the functions use it to connect to the site's server
	systemKey    = "system.nk"    // the command `auroramesh authority` uses it to reload the site's server
)

// EnvFile is the name of the file with the settings of a site.
const EnvFile = "site.env"

// FunctionsDir is the name of the directory with the credentials of the site's own functions.
const FunctionsDir = "functions"

// deleteKeys deletes the keys of a site that was revoked, because others may have them.
func deleteKeys(dir string) error {
	failed := []error{os.RemoveAll(filepath.Join(dir, FunctionsDir))}
	// sites.conf contains the users of the site's own functions.
	for _, name := range []string{functionsKey, systemKey, identity.File, nats.AccessFile} {
		if err := os.Remove(filepath.Join(dir, name)); !errors.Is(err, os.ErrNotExist) {
			failed = append(failed, err)
		}
	}
	return wrap(errors.Join(failed...), "deleting the keys of the revoked site")
}

// readLayout returns the layout that the files in dir describe. Its lists are always empty. If the files do not exist,
// the whole layout is empty.
func readLayout(dir string) (Layout, error) {
	conf, err := values(filepath.Join(dir, nats.SiteFile), confVariable)
	if err != nil {
		return Layout{}, err
	}
	env, err := values(filepath.Join(dir, EnvFile), envVariable)
	if err != nil {
		return Layout{}, err
	}
	l := Layout{
		ClientListen: conf["AURORA_CLIENT_LISTEN"], LeafnodeListen: conf["AURORA_LEAFNODE_LISTEN"],
		ClusterListen: conf["AURORA_CLUSTER_LISTEN"],
		GatewayListen: conf["AURORA_GATEWAY_LISTEN"], StoreDir: conf["AURORA_STORE_DIR"],
		HTTPListen: env["HTTP_LISTEN"], Database: env["DATABASE_URL"],
	}
	if ca := conf["AURORA_CA_FILE"]; ca != "" {
		l.At = filepath.Dir(ca)
	}
	if l.GatewayListen != "" {
		l.Region = conf["AURORA_REGION"]
	}
	defaults := Layout{At: l.At}
	if l.StoreDir == defaults.storeDir() { // a default path moves with the directory
		l.StoreDir = ""
	}
	if l.Database == defaults.database() {
		l.Database = ""
	}
	return l, nil
}

// member describes a site and its role in a mesh.
type member struct {
	dir         string
	id, primary federation.SiteID
	ca          []byte      // certificate of the authority in PEM
	hub         bool        // its server accepts the other sites
	accepted    nats.Access // the other users of a hub
}

// certName returns the file name of the certificate and key of the site, without extension.
func (m member) certName() string {
	if m.hub {
		return "server"
	}
	return "site"
}

// writeMember writes the directory of a site on the machine of the authority.
func writeMember(a *authority.Authority, site federation.SiteID, previous, l Layout,
	pair authority.Pair, now time.Time) error {
	ca, err := a.Cert()
	if err != nil {
		return err
	}
	m := member{dir: siteDir(a, site), id: site, primary: a.Primary(), ca: ca, hub: isHub(a, site)}
	if m.hub {
		m.accepted = accepted(a, now)
	}
	return writeSite(m, previous, l, pair)
}

// createKeys creates the directory of a site and those of its keys that are missing. It returns the public keys
// for the NATS server.
func createKeys(dir string) (functions, system string, err error) {
	if err := owner.MkdirAll(dir); err != nil {
		return "", "", fmt.Errorf("creating the directory of the site: %w", err)
	}
	if functions, err = publicKey(filepath.Join(dir, functionsKey)); err != nil {
		return "", "", err
	}
	if system, err = publicKey(filepath.Join(dir, systemKey)); err != nil {
		return "", "", err
	}
	if _, err := identity.Open(dir); err != nil { // the key that signs messages to the peers
		return "", "", err
	}
	return functions, system, owner.Inherit(filepath.Join(dir, identity.File))
}

// writeSite writes the directory of a site. It keeps existing keys, such as the identity that peers have pinned. In the
// other files, it keeps the changes that people have made. The parameter previous is the layout before this call.
func writeSite(m member, previous, l Layout, pair authority.Pair) error {
	env, err := values(filepath.Join(m.dir, EnvFile), envVariable)
	if err != nil {
		return err
	}
	was := m
	was.hub, was.primary = previous.LeafnodeListen != "", cmp.Or(federation.SiteID(env["FEDERATION_PRIMARY"]), m.primary)
	functions, system, err := createKeys(m.dir)
	if err != nil {
		return err
	}
	if previous, err = previous.withDefaults(m.dir); err != nil {
		return err
	}
	l = l.withFallback(previous)
	before, after := siteFiles(was, previous, ""), siteFiles(m, l, system)
	confName := nats.LeafFile
	conf, _ := nats.Confine(nats.Leaf, m.id)
	// NATS rejects a variable that its configuration does not use.
	if m.hub {
		confName, conf = nats.HubFile, nats.Hub
		before.conf += "AURORA_HUBS: []\n"
	} else if was.hub {
		before.conf += "AURORA_COMPRESSION: \"\"\n"
	}
	if _, err := writePair(m.dir, m.certName(), pair); err != nil {
		return err
	}
	m.accepted.Own, m.accepted.Nkeys = m.id, []string{functions}
	if _, err := Dir(m.dir).setAccess(m.accepted.Conf()); err != nil {
		return err
	}
	return writeFiles(m.dir, m.ca, confName, conf, before, after, l.Changes)
}

// writeRelay writes the directory of a relay. It keeps the changes that people have made in the files. The parameter
// previous is the layout before this call.
func writeRelay(a *authority.Authority, name string, previous, l Layout, pair authority.Pair) error {
	dir := filepath.Join(a.Dir(), name)
	ca, err := a.Cert()
	if err != nil {
		return err
	}
	if err := owner.MkdirAll(dir); err != nil {
		return fmt.Errorf("creating the directory of %s: %w", name, err)
	}
	system, err := publicKey(filepath.Join(dir, systemKey))
	if err != nil {
		return err
	}
	if previous, err = previous.withDefaults(dir); err != nil {
		return err
	}
	l = l.withFallback(previous)
	if _, err := writePair(dir, "server", pair); err != nil {
		return err
	}
	return writeFiles(dir, ca, nats.RelayFile, nats.Relay, relayFiles(name, previous, ""),
		relayFiles(name, l, system), l.Changes)
}

// withDefaults returns l with defaults for its empty fields. dir is the path at which the directory is created.
func (l Layout) withDefaults(dir string) (Layout, error) {
	at, err := filepath.Abs(dir)
	return l.withFallback(Layout{
		At: at, ClientListen: "127.0.0.1:4222", LeafnodeListen: defaultLeafnodeListen, HTTPListen: "127.0.0.1:8000",
		ClusterListen: "0.0.0.0:6222", GatewayListen: "0.0.0.0:7222",
	}), wrap(err, "resolving the path of the directory")
}

// files is the generated content of the two files that people may edit: site.conf and site.env.
type files struct{ conf, env string }

// siteFiles returns the generated files of a site.
func siteFiles(m member, l Layout, systemNkey string) files {
	site, cert := m.id, m.certName()
	server := nats.Server{Site: site, Name: string(site), ClientListen: natsAddress(l.ClientListen), Hubs: l.Hubs,
		StoreDir: l.storeDir(), SystemNkey: systemNkey}
	if m.hub {
		server.LeafnodeListen = natsAddress(l.LeafnodeListen)
	} else { // a file that exists keeps the name that it has
		server.LeafCluster = leafCluster(site)
	}
	server.CAFile, server.CertFile, server.KeyFile = l.file(authority.CertFile), l.file(cert+".crt"), l.file(cert+".key")
	return files{server.Conf(), environment(m, l)}
}

// leafCluster returns a new value for [nats.Server.LeafCluster].
func leafCluster(site federation.SiteID) string {
	return string(site) + "-" + strings.ToLower(rand.Text())
}

// relayFiles returns the generated files of a relay.
func relayFiles(name string, l Layout, systemNkey string) files {
	host := first(l.Hosts, "127.0.0.1")
	server := nats.Server{
		Name: name, ClientListen: natsAddress(l.ClientListen), LeafnodeListen: natsAddress(l.LeafnodeListen),
		ClusterListen: natsAddress(l.ClusterListen), Routes: l.Routes,
		CAFile: l.file(authority.CertFile), CertFile: l.file("server.crt"), KeyFile: l.file("server.key"),
		SystemNkey: systemNkey,
	}
	if l.Region != "" {
		port := l.GatewayListen[strings.LastIndexByte(l.GatewayListen, ':')+1:]
		server.Region, server.GatewayListen, server.Gateways = l.Region, l.GatewayListen, l.Gateways
		server.GatewayAdvertise = net.JoinHostPort(host, port)
	}
	return files{server.Conf(), "NATS_URL=" + clientURL(host, l.ClientListen) + "\n"}
}

// writeFiles writes the certificate of the authority, the configuration of the NATS server and the files that people
// may edit. If existing files change, it writes a list of the changed lines to the writer changes.
func writeFiles(dir string, ca []byte, confName, conf string, before, after files, changes io.Writer) error {
	if err := authority.Write(filepath.Join(dir, authority.CertFile), ca, 0o600); err != nil {
		return err
	}
	if changes == nil {
		changes = io.Discard
	}
	for _, f := range []struct {
		name, before, after string
		form                *regexp.Regexp
	}{
		{confName, conf, conf, confVariable},
		{EnvFile, before.env, after.env, envVariable},
		{nats.SiteFile, before.conf, after.conf, confVariable}, // the last one, because readLayout finds the layout in it
	} {
		path := filepath.Join(dir, f.name)
		text, err := ReadSettings(path)
		if errors.Is(err, os.ErrNotExist) {
			if err := authority.Write(path, []byte(f.after), 0o600); err != nil {
				return err
			}
			continue
		}
		if err != nil {
			return fmt.Errorf("reading the existing file: %w", err)
		}
		if f.name == confName && string(text) != conf {
			fmt.Fprintf(changes, "%s differs from the file of this version and stays as it is.\n", path)
		}
		merged, lines := merge(string(text), f.before, f.after, f.form)
		if len(lines) == 0 {
			continue
		}
		if err := authority.Write(path, []byte(merged), 0o600); err != nil {
			return err
		}
		fmt.Fprintf(changes, "Changed in %s:\n%s\n", path, strings.Join(lines, "\n"))
	}
	return nil
}

// clientURL returns the URL for clients of a server that listens at the given address. If the server listens at all
// addresses of its machine, the URL contains the given host.
func clientURL(host, listen string) string {
	at, port, err := net.SplitHostPort(listen)
	if ip := net.ParseIP(at); err == nil && at != "" && (ip == nil || !ip.IsUnspecified()) {
		host = at
	}
	return "tls://" + net.JoinHostPort(host, port)
}

// natsAddress converts a listen address for a NATS server. For NATS, port -1 means any free port, and port 0 means the
// default port.
func natsAddress(addr string) string {
	if host, port, err := net.SplitHostPort(addr); err == nil && port == "0" {
		return net.JoinHostPort(host, "-1")
	}
	return addr
}

// environment returns the content of site.env, which contains the settings for the functions of a site.
func environment(m member, l Layout) string {
	site, cert := m.id, m.certName()
	var b strings.Builder
	tier := federation.Secondary
	if site == m.primary {
		tier = federation.Primary
	}
	fmt.Fprintf(&b, "# Settings of %s. The command auroramesh config reference lists all settings.\n", site)
	for _, v := range [][2]string{
		{"FEDERATION_SITE_ID", string(site)}, {"FEDERATION_SITE_TIER", string(tier)},
		{"FEDERATION_PRIMARY", string(m.primary)},
		{"FEDERATION_IDENTITY_DIR", l.file("")},
		{"NATS_URL", clientURL("127.0.0.1", l.ClientListen)},
		{"NATS_CA", l.file(authority.CertFile)}, {"NATS_NKEY", l.file(functionsKey)},
		{"CERTIFICATE_FILES", l.file(cert+".crt") + "," + l.file(authority.CertFile)},
		{"DATABASE_URL", l.database()},
		{"HTTP_LISTEN", l.HTTPListen},
	} {
		value := v[1]
		if strings.ContainsAny(value, " &;<>()|#~") { // check rejects quotes
			value = "'" + value + "'" // a shell, systemd and compose remove these quotes
		}
		fmt.Fprintf(&b, "%s=%s\n", v[0], value)
	}
	return b.String()
}

// writePair writes a certificate and its key, and returns their paths.
func writePair(dir, name string, pair authority.Pair) ([]string, error) {
	if err := owner.MkdirAll(dir); err != nil { // the primary does not have to keep the directory of another site
		return nil, fmt.Errorf("creating the directory for the certificate: %w", err)
	}
	cert, private := filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key")
	return []string{cert, private}, errors.Join(authority.Write(private, pair.Key, 0o600),
		authority.Write(cert, pair.Cert, 0o600))
}

// accepted returns the sites and invitations that may connect now.
func accepted(a *authority.Authority, now time.Time) nats.Access {
	acc := nats.Access{Peers: peers(a, now), Standby: a.Standby().Site}
	invitations := a.Invitations(now)
	for _, site := range slices.Sorted(maps.Keys(invitations)) {
		i := invitations[site]
		acc.Invitations = append(acc.Invitations, nats.Invitation{
			User: i.User, Subject: JoinEndpoint(site).Subject(a.Primary()), Inbox: joinInbox(site, i.Serial),
		})
	}
	return acc
}

// accessRules returns the users that a hub accepts, with their permissions.
func accessRules(a *authority.Authority, hub string, now time.Time) (nats.Access, error) {
	acc := accepted(a, now)
	if _, relay := a.Relays()[hub]; relay {
		return acc, nil
	}
	functions, err := publicKey(filepath.Join(siteDir(a, federation.SiteID(hub)), functionsKey))
	acc.Own, acc.Nkeys = federation.SiteID(hub), []string{functions}
	return acc, err
}

// writeAccess writes the sites.conf of each hub.
func writeAccess(a *authority.Authority, now time.Time) error {
	var failed []error
	for _, hub := range Hubs(a) {
		acc, err := accessRules(a, hub, now)
		if err == nil {
			_, err = Dir(siteDir(a, federation.SiteID(hub))).setAccess(acc.Conf())
		}
		failed = append(failed, err)
	}
	return errors.Join(failed...)
}

// publicKey returns the public key of the nkey in a file. If the file does not exist, publicKey creates it with a new
// nkey.
func publicKey(path string) (public string, err error) {
	seed, err := os.ReadFile(path) //nolint:gosec // a file in the directory that the operator names
	if errors.Is(err, os.ErrNotExist) {
		pair, err := nkeys.CreateUser()
		if err != nil {
			return "", fmt.Errorf("creating an nkey: %w", err)
		}
		if seed, err = pair.Seed(); err != nil {
			return "", fmt.Errorf("creating an nkey: %w", err)
		}
		if err := authority.Write(path, append(seed, '\n'), 0o600); err != nil {
			return "", err
		}
	} else if err != nil {
		return "", fmt.Errorf("reading an nkey: %w", err)
	}
	pair, err := nkeys.ParseDecoratedUserNKey(seed)
	if err != nil {
		return "", fmt.Errorf("%s does not contain the seed of an nkey: %w", path, err)
	}
	defer pair.Wipe()
	return pair.PublicKey()
}
