package enrol

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/shared/authority"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// Files in the directory of a site. Each key is used by one program only.
const (
	functionsKey = "functions.nk" // the functions use it to connect to the site's server
	systemKey    = "system.nk"    // the command `auroramesh site` uses it to reload the site's server
	envFile      = "site.env"
)

// deleteKeys deletes the keys of a site that was revoked, because others may have them.
func deleteKeys(dir string) error {
	var failed []error
	for _, name := range []string{functionsKey, systemKey, identity.File} {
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
	env, err := values(filepath.Join(dir, envFile), envVariable)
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

// writeSite writes the directory of a site. It keeps existing keys, such as the identity that peers have pinned. In the
// other files, it keeps the changes that people have made. The parameter previous is the layout before this call.
func writeSite(a *authority.Authority, site federation.SiteID, previous, l Layout,
	pair authority.Pair, now time.Time) error {
	dir, hub, wasHub := siteDir(a, site), isHub(a, site), previous.LeafnodeListen != ""
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("creating the directory of %s: %w", site, err)
	}
	functions, err := publicKey(filepath.Join(dir, functionsKey))
	if err != nil {
		return err
	}
	system, err := publicKey(filepath.Join(dir, systemKey))
	if err != nil {
		return err
	}
	if _, err := identity.Open(dir); err != nil { // the key that signs messages to the peers
		return err
	}
	if previous, err = previous.withDefaults(dir); err != nil {
		return err
	}
	l = l.withFallback(previous)
	before, after := siteFiles(a, site, wasHub, previous, ""), siteFiles(a, site, hub, l, system)
	confName, conf, users := nats.LeafFile, nats.Leaf, nats.Access{Own: site, Nkeys: []string{functions}}
	if hub {
		confName, conf, users.Peers = nats.HubFile, nats.Hub, peers(a, now)
	} else if wasHub {
		before.conf += "AURORA_COMPRESSION: \"\"\n" // nats-leaf.conf does not use it, so NATS would reject it
	}
	if _, err := writePair(dir, certName(a, site), pair); err != nil {
		return err
	}
	if err := authority.Write(filepath.Join(dir, nats.AccessFile), []byte(users.Conf()), 0o600); err != nil {
		return err
	}
	return writeFiles(a, dir, confName, conf, before, after, l.Changes)
}

// writeRelay writes the directory of a relay. It keeps the changes that people have made in the files. The parameter
// previous is the layout before this call.
func writeRelay(a *authority.Authority, name string, previous, l Layout, pair authority.Pair) error {
	dir := filepath.Join(a.Dir(), name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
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
	return writeFiles(a, dir, nats.RelayFile, nats.Relay, relayFiles(name, previous, ""),
		relayFiles(name, l, system), l.Changes)
}

// withDefaults returns l with defaults for its empty fields. dir is the path at which the directory is created.
func (l Layout) withDefaults(dir string) (Layout, error) {
	at, err := filepath.Abs(dir)
	return l.withFallback(Layout{
		At: at, ClientListen: "127.0.0.1:4222", LeafnodeListen: "0.0.0.0:7422", HTTPListen: "127.0.0.1:8000",
		ClusterListen: "0.0.0.0:6222", GatewayListen: "0.0.0.0:7222",
	}), wrap(err, "resolving the path of the directory")
}

// files is the generated content of the two files that people may edit: site.conf and site.env.
type files struct{ conf, env string }

// siteFiles returns the generated files of a site.
func siteFiles(a *authority.Authority, site federation.SiteID, hub bool, l Layout, systemNkey string) files {
	cert := "site"
	server := nats.Server{Site: site, Name: string(site), ClientListen: natsAddress(l.ClientListen), Hubs: l.Hubs,
		StoreDir: l.storeDir(), SystemNkey: systemNkey}
	if hub {
		cert, server.LeafnodeListen = "server", natsAddress(l.LeafnodeListen)
	} else { // a file that exists keeps the name that it has
		server.LeafCluster = string(site) + "-" + strings.ToLower(rand.Text())
	}
	server.CAFile, server.CertFile, server.KeyFile = l.file(authority.CertFile), l.file(cert+".crt"), l.file(cert+".key")
	return files{server.Conf(), environment(a, site, cert, l)}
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
func writeFiles(a *authority.Authority, dir, confName, conf string, before, after files, changes io.Writer) error {
	ca, err := a.Cert()
	if err != nil {
		return err
	}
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
		{envFile, before.env, after.env, envVariable},
		{nats.SiteFile, before.conf, after.conf, confVariable}, // the last one, because readPlace finds the layout in it
	} {
		path := filepath.Join(dir, f.name)
		text, err := os.ReadFile(path)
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
func environment(a *authority.Authority, site federation.SiteID, cert string, l Layout) string {
	var b strings.Builder
	tier := federation.Secondary
	if site == a.Primary() {
		tier = federation.Primary
	}
	fmt.Fprintf(&b, "# Settings of %s. The command auroramesh config reference lists all settings.\n", site)
	for _, v := range [][2]string{
		{"FEDERATION_SITE_ID", string(site)}, {"FEDERATION_SITE_TIER", string(tier)},
		{"FEDERATION_PRIMARY", string(a.Primary())},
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
	cert, private := filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key")
	return []string{cert, private}, errors.Join(authority.Write(private, pair.Key, 0o600),
		authority.Write(cert, pair.Cert, 0o600))
}

// accessRules returns the users that a hub accepts, with their permissions.
func accessRules(a *authority.Authority, hub string, now time.Time) (nats.Access, error) {
	acc := nats.Access{Peers: peers(a, now)}
	if _, relay := a.Relays()[hub]; relay {
		return acc, nil
	}
	functions, err := publicKey(filepath.Join(a.Dir(), hub, functionsKey))
	acc.Own, acc.Nkeys = federation.SiteID(hub), []string{functions}
	return acc, err
}

// writeAccess writes the sites.conf of each hub.
func writeAccess(a *authority.Authority, now time.Time) error {
	var failed []error
	for _, hub := range Hubs(a) {
		acc, err := accessRules(a, hub, now)
		if err == nil {
			err = authority.Write(filepath.Join(a.Dir(), hub, nats.AccessFile), []byte(acc.Conf()), 0o600)
		}
		failed = append(failed, err)
	}
	return errors.Join(failed...)
}

// publicKey returns the public key of the nkey in a file. If the file does not exist, publicKey creates it with a new
// nkey.
func publicKey(path string) (public string, err error) {
	seed, err := os.ReadFile(path)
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
