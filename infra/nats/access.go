package nats

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Server contains the settings of a NATS server in site.conf.
type Server struct {
	Site federation.SiteID
	// Name is the unique name of the server in the mesh. A site uses its ID, so that the functions of the hub can
	// identify a rejected leafnode.
	Name         string
	ClientListen string
	// LeafnodeListen is the address at which a hub accepts leafnodes. For a leaf it is empty, and Hubs contains the
	// addresses of the hubs as HOST:PORT.
	LeafnodeListen string
	Hubs           []string
	// LeafCluster is the cluster name that a leaf announces. The primary disconnects a leafnode if another one
	// announces the same server name and cluster name. A random cluster name therefore keeps other sites from
	// disconnecting this one by mistake. It is not secret, because peers can read it from the JetStream API.
	LeafCluster string
	// ClusterListen is the address at which a relay accepts other relays. Routes are their addresses as HOST:PORT.
	ClusterListen string
	Routes        []string
	// Region is the name of the cluster, if the relay has a gateway to other regions. GatewayListen is the address at
	// which the relay accepts relays of other regions. GatewayAdvertise is the address, as HOST:PORT, at which those
	// relays can reach it.
	Region           string
	GatewayListen    string
	GatewayAdvertise string
	Gateways         []Gateway
	StoreDir         string
	CAFile           string
	CertFile         string
	KeyFile          string
	// SystemNkey is the public key of the user that may reload the server.
	SystemNkey string
}

// Gateway lists the gateway addresses of another region as HOST:PORT.
type Gateway struct {
	Region string
	Hosts  []string
}

// Conf returns the content of site.conf.
func (s Server) Conf() string {
	var b strings.Builder
	b.WriteString("# Name and addresses of this site.\n")
	set := func(name, value, comment string) {
		fmt.Fprintf(&b, "%-23s %-32s # %s\n", name+":", strconv.Quote(value), comment)
	}
	set("AURORA_SERVER_NAME", s.Name, "also the name of the leafnode; must be the site ID")
	set("AURORA_CLIENT_LISTEN", s.ClientListen, "for the functions of this site")
	if s.LeafnodeListen != "" {
		set("AURORA_LEAFNODE_LISTEN", s.LeafnodeListen, "for the secondary sites")
	}
	list := func(name string, hosts []string, comment string) {
		fmt.Fprintf(&b, "%-23s %s # %s\n", name+":", urls(hosts), comment)
	}
	if len(s.Hubs) > 0 {
		list("AURORA_HUBS", s.Hubs, "the primary or the relays; if one fails, the next is tried")
	}
	if s.LeafCluster != "" {
		fmt.Fprintf(&b, "%-56s # unique, so that the primary does not confuse this server with another\n",
			fmt.Sprintf("cluster: { name: %q }", s.LeafCluster))
	}
	if s.ClusterListen != "" {
		set("AURORA_CLUSTER_LISTEN", s.ClusterListen, "for the other relays")
		list("AURORA_ROUTES", s.Routes, "addresses of the other relays")
		if s.Region != "" {
			set("AURORA_REGION", s.Region, "the same for all relays of a cluster")
			set("AURORA_GATEWAY_LISTEN", s.GatewayListen, "for the relays of other regions")
			set("AURORA_GATEWAY_ADVERTISE", s.GatewayAdvertise, "the address at which they reach it")
			fmt.Fprintf(&b, "AURORA_GATEWAYS: [ # addresses of the relays of other regions\n")
			for _, g := range s.Gateways {
				fmt.Fprintf(&b, "  { name: %q, urls: %s }\n", g.Region, urls(g.Hosts))
			}
			b.WriteString("]\n")
		}
	} else {
		set("AURORA_SITE", string(s.Site), "site ID and JetStream domain")
		set("AURORA_STORE_DIR", s.StoreDir, "data of JetStream")
	}
	set("AURORA_CA_FILE", s.CAFile, "certificate authority of the mesh")
	set("AURORA_CERT_FILE", s.CertFile, "certificate of this site")
	set("AURORA_KEY_FILE", s.KeyFile, "private key of this site")
	set("AURORA_SYSTEM_NKEY", s.SystemNkey, "key that may reload this server")
	if s.Region != "" {
		b.WriteString(gateway)
	}
	return b.String()
}

// urls formats addresses as a list of URLs.
func urls(hosts []string) string {
	all := make([]string, len(hosts))
	for i, h := range hosts {
		all[i] = strconv.Quote("tls://" + h)
	}
	return "[" + strings.Join(all, ", ") + "]"
}

// Peer is a site that may join as a leafnode. Users contains one user per valid certificate, so that each certificate
// can be revoked separately.
type Peer struct {
	Site  federation.SiteID
	Users []string
}

// Access contains the users that a server accepts, with their permissions. [Access.Conf] formats them as sites.conf.
type Access struct {
	// Own is the ID of the site to which the server belongs. It is empty for a relay.
	Own federation.SiteID
	// Nkeys are the public keys of the site's own functions.
	Nkeys []string
	Peers []Peer
	// Invitations are the users that may only ask for the first certificate of a site.
	Invitations []Invitation
	// Standby is the site that also accepts the other peers, or empty.
	Standby federation.SiteID
}

// Invitation is the user of an invitation. It may send requests to one subject and receive the answers.
type Invitation struct {
	User    string
	Subject string
	Inbox   string // prefix of the subjects of the answers
}

// Conf returns the content of sites.conf, which is included in the account.
func (a Access) Conf() string {
	return "# Generated by `auroramesh authority`: do not edit, changes are overwritten.\n" + a.users() + "\n" + a.Mappings()
}

// Mappings returns the subject mappings of sites.conf, which rename the subjects of acknowledgements.
func (a Access) Mappings() string {
	var b strings.Builder
	b.WriteString(
		"# NATS permissions do not apply to acknowledgements from a leafnode under $JS.ACK. This account therefore\n" +
			"# accepts them only under other subjects, to which permissions apply.\n" +
			"# `auroramesh authority` reads the last line to check whether the server has loaded this file.\nmappings: {\n")
	for _, m := range append(mappings(a.Own), [2]string{subject.Access, a.Mark()}) {
		fmt.Fprintf(&b, "  %q: %q\n", m[0], m[1])
	}
	b.WriteString("}\n")
	return b.String()
}

// Mark returns the subject to which the server maps [subject.Access] while it uses this sites.conf. The subject
// contains a hash of the users.
func (a Access) Mark() string {
	sum := sha256.Sum256([]byte(a.users()))
	return subject.Access + "." + hex.EncodeToString(sum[:])
}

// users returns the users of sites.conf and their permissions. A change of this text, even of a comment, changes
// [Access.Mark].
func (a Access) users() string {
	var b strings.Builder
	b.WriteString(usersStart)
	for _, key := range a.Nkeys {
		fmt.Fprintf(&b, "  # The functions of this site.\n  { nkey: %s, allowed_connection_types: %s }\n", key, ownTypes)
	}
	leafnode := func(user, denied string, publish, subscribe []string) {
		fmt.Fprintf(&b, "  {\n    user: %q, allowed_connection_types: [LEAFNODE]\n    permissions: {\n      publish: { %sallow: [\n%s      ] }\n      subscribe: { allow: [\n%s      ] }\n    }\n  }\n",
			user, denied, quoted(publish), quoted(subscribe))
	}
	for _, p := range a.Peers {
		publish, subscribe := a.permissions(p.Site)
		denied := ""
		if subjects := a.denied(p.Site); len(subjects) > 0 {
			denied = `deny: ["` + strings.Join(subjects, `", "`) + `"], `
		}
		for _, user := range p.Users {
			leafnode(user, denied, publish, subscribe)
		}
	}
	for _, i := range a.Invitations {
		leafnode(i.User, "", []string{i.Subject}, []string{i.Inbox + ".>"})
	}
	b.WriteString("]\n")
	return b.String()
}

// denied returns the exceptions from the subjects to which a peer may publish.
func (a Access) denied(peer federation.SiteID) (subjects []string) {
	if a.Standby != "" { // for the sites whose own configuration lacks Confine
		subjects = append(subjects, ownAnswers(peer))
	}
	// A site may use each consumer with its name, and two consumers of the events have names that a site can have.
	for _, name := range []string{subject.NotifyConsumer, subject.InvokeConsumer} {
		if a.Own != "" && (subject.AlertConsumer(peer) == name || peer == a.Standby) {
			events := subject.EventStream(a.Own)
			subjects = append(subjects, subject.ConsumerInfo(a.Own, events, name), subject.ConsumerNext(a.Own, events, name))
		}
	}
	return subjects
}

// ownTypes are the connection types of the functions: over TCP, or in the process of an embedded server.
const ownTypes = "[STANDARD, IN_PROCESS]"

// AllowInProcess returns the content of a sites.conf of version 0.2.0 or older with the permission for the functions to
// run in the process of the server.
func AllowInProcess(conf string) string {
	return strings.ReplaceAll(conf, "allowed_connection_types: [STANDARD]", "allowed_connection_types: "+ownTypes)
}

// quoted returns one line with a quoted string for each subject.
func quoted(subjects []string) string {
	var b strings.Builder
	for _, s := range subjects {
		fmt.Fprintf(&b, "        %q\n", s)
	}
	return b.String()
}

const anySite = federation.SiteID("*")

// Permissions returns the subjects to which the leafnode of a site may publish and subscribe. They do not depend on the
// other sites, so that they stay the same when another site joins. They must not include $LDS.>: a site that changes
// its hub would meet its own old subscription there, which NATS takes for a loop.
func Permissions(site federation.SiteID) (publish, subscribe []string) {
	own, pulls := subject.AlertStream(site), subject.PullInbox(subject.Inbox(anySite)+".*", site)
	publish = []string{
		subject.Health(site), subject.Echo(anySite), openEnded(subject.Reconcile(anySite, site, "*")),
		discovery, pulls, pullable,
	}
	for other := subject.Inbox(anySite) + ".*"; strings.Count(other, ".") < strings.Count(pulls, "."); other += ".*" {
		publish = append(publish, other)
	}
	for _, lane := range subject.AlertConsumers(site) { // [Access.denied] excludes equal names in other streams
		publish = append(publish,
			subject.ConsumerInfo(anySite, "*", lane.Consumer), subject.ConsumerNext(anySite, "*", lane.Consumer),
			subject.PeerAcksOf("*", lane.Consumer))
	}
	subscribe = []string{
		subject.AllHealth, subject.AllRefused, subject.Echo(site), openEnded(subject.Reconcile(site, anySite, "*")),
		discovery, subject.Inbox(site) + ".>",
		subject.ConsumerInfo(site, own, "*"), subject.ConsumerNext(site, own, "*"), subject.PeerAcksOf(own, "*"),
	}
	return publish, subscribe
}

// openEnded replaces trailing "*" wildcards by ">". If a permission ends with "*", a server does not recognise that it
// overlaps with a subscription that is wider in another token. The server would then report to the leafnode that there
// is no subscriber.
func openEnded(subj string) string {
	short := subj
	for strings.HasSuffix(short, ".*") {
		short = strings.TrimSuffix(short, ".*")
	}
	if short == subj {
		return subj
	}
	return short + ".>"
}

// pullable is an unused subject of the JetStream API. If a leafnode has a permission for it, the server recognises that
// the permissions overlap with the JetStream subscriptions of another site. Permissions with a "*" in the middle are
// not enough for this.
const pullable = "$JS.*.API.CONSUMER.NONE"

// mappings returns pairs of source and target subjects for the account at the server of a site. site is empty for a
// relay.
func mappings(site federation.SiteID) [][2]string {
	forged := [2]string{subject.RawAcks, subject.ForgedAck}
	if site == "" {
		return [][2]string{forged}
	}
	home, homeTo := subject.OwnAcks(site)
	peers, peersTo := subject.PeerAcks(site)
	return [][2]string{
		{home, homeTo}, {peers, peersTo}, forged,
		{subject.AckProbe(site), "$SYS.REQ.USER.INFO"}, // every server responds to it
	}
}
