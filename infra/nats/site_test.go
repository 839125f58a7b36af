package nats_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const day = 24 * time.Hour

// pair contains the paths of a certificate and its key.
type pair struct{ cert, key string }

// realm is an authority with the server of its primary site, which uses the deployed configuration.
type realm struct {
	*authority.Authority
	ca  string
	hub node
	log *logRecorder
}

// node is the server of a site with the deployed configuration, and a connection of its functions.
type node struct {
	end
	server *server.Server
	dir    string
	nkeys  []string // public keys of the functions
}

// logRecorder records the warnings and errors of a server.
type logRecorder struct {
	mu  sync.Mutex
	all []string
}

func (l *logRecorder) add(format string, v []any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, fmt.Sprintf(format, v...))
}

func (l *logRecorder) has(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.all, func(line string) bool { return strings.Contains(line, text) })
}

func (l *logRecorder) Noticef(string, ...any)         {}
func (l *logRecorder) Warnf(format string, v ...any)  { l.add(format, v) }
func (l *logRecorder) Fatalf(format string, v ...any) { l.add(format, v) }
func (l *logRecorder) Errorf(format string, v ...any) { l.add(format, v) }
func (l *logRecorder) Debugf(string, ...any)          {}
func (l *logRecorder) Tracef(string, ...any)          {}

// newRealmWithoutServer returns an authority with enrolled sites. The tests run relays in place of the primary's server.
func newRealmWithoutServer(t *testing.T, sites ...federation.SiteID) (realm, map[federation.SiteID]pair) {
	t.Helper()
	a, err := authority.Create(t.TempDir(), "site-a", nil, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := a.Close(); err != nil {
			t.Error(err)
		}
	})
	r, pairs := realm{Authority: a, ca: filepath.Join(a.Dir(), authority.CertFile)}, map[federation.SiteID]pair{}
	for _, s := range sites {
		issued, err := a.Enrol(s, nil, time.Now(), day)
		if err != nil {
			t.Fatal(err)
		}
		pairs[s] = writePair(t, issued)
	}
	return r, pairs
}

// newRealm runs the server of site-a and enrols the peers.
func newRealm(t *testing.T, peers ...federation.SiteID) (realm, map[federation.SiteID]pair) {
	t.Helper()
	r, pairs := newRealmWithoutServer(t, peers...)
	r.log = &logRecorder{}
	issued, err := r.ServerPair(time.Now(), day)
	if err != nil {
		t.Fatal(err)
	}
	r.hub = r.start(t, nats.HubFile, nats.Hub, nats.Server{Site: "site-a", LeafnodeListen: "127.0.0.1:-1"},
		writePair(t, issued), r.peers())
	r.hub.server.SetLoggerV2(r.log, false, false, false)
	return r, pairs
}

// peers returns the enrolled sites with their valid users.
func (r realm) peers() []nats.Peer {
	var peers []nats.Peer
	for site, users := range r.Users(time.Now()) {
		peers = append(peers, nats.Peer{Site: site, Users: users})
	}
	return peers
}

// writePair writes a certificate and its key to files.
func writePair(t *testing.T, p authority.Pair) pair {
	t.Helper()
	dir := t.TempDir()
	files := pair{filepath.Join(dir, "site.crt"), filepath.Join(dir, "site.key")}
	write(t, files.cert, string(p.Cert))
	write(t, files.key, string(p.Key))
	return files
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// start runs the server of a site on free ports. name and file are the name and the content of its configuration file.
func (r realm) start(t *testing.T, name, file string, s nats.Server, p pair, peers []nats.Peer) node {
	t.Helper()
	functions, err := nkeys.CreateUser()
	if err != nil {
		t.Fatal(err)
	}
	public, err := functions.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	n := node{end: end{site: s.Site}, dir: t.TempDir(), nkeys: []string{public}}
	s.Name, s.ClientListen, s.StoreDir = string(s.Site), "127.0.0.1:-1", filepath.Join(n.dir, "jetstream")
	s.CAFile, s.CertFile, s.KeyFile, s.SystemNkey = r.ca, p.cert, p.key, newKey(t)
	write(t, filepath.Join(n.dir, name), file)
	write(t, filepath.Join(n.dir, nats.SiteFile), s.Conf())
	write(t, filepath.Join(n.dir, nats.AccessFile), nats.Access{Own: s.Site, Nkeys: n.nkeys, Peers: peers}.Conf())
	o, err := server.ProcessConfigFile(filepath.Join(n.dir, name))
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	extendHandshake(o)
	n.server = natstest.StartOptions(t, o)
	n.nc, err = natsgo.Connect(n.server.ClientURL(), natsgo.RootCAs(r.ca), natsgo.Nkey(public, functions.Sign),
		natsgo.CustomInboxPrefix(subject.Inbox(s.Site)), natsgo.Timeout(natstest.Limit))
	if err != nil {
		t.Fatalf("connecting the functions of %s: %v", s.Site, err)
	}
	t.Cleanup(n.nc.Close)
	return n
}

// newKey returns a new public nkey.
func newKey(t *testing.T) string {
	t.Helper()
	k, err := nkeys.CreateUser()
	if err != nil {
		t.Fatal(err)
	}
	public, err := k.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	return public
}

// address returns the address at which the primary accepts leafnodes.
func (r realm) address(t *testing.T) string {
	t.Helper()
	vars, err := r.hub.server.Varz(nil)
	if err != nil {
		t.Fatal(err)
	}
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(vars.LeafNode.Port))
}

// leaf runs the server of a site that connects to the primary with a certificate.
func (r realm) leaf(t *testing.T, site federation.SiteID, p pair) node {
	t.Helper()
	return r.start(t, nats.LeafFile, nats.Leaf, nats.Server{Site: site, Hubs: []string{r.address(t)}}, p, nil)
}

// join is [realm.leaf], but waits until the primary has accepted the leafnode.
func (r realm) join(t *testing.T, site federation.SiteID, p pair) node {
	t.Helper()
	seen := r.leafnodes(t) // a closed connection may still be listed
	n := r.leaf(t, site, p)
	natstest.Eventually(t, string(site)+" is connected", func() bool {
		return n.server.NumLeafNodes() == 1 && slices.ContainsFunc(r.leafnodes(t),
			func(id uint64) bool { return !slices.Contains(seen, id) })
	})
	return n
}

// leafnodes returns the connection IDs of the leafnodes at the primary.
func (r realm) leafnodes(t *testing.T) []uint64 {
	t.Helper()
	z, err := r.hub.server.Leafz(&server.LeafzOptions{})
	if err != nil {
		t.Fatal(err)
	}
	var ids []uint64
	for _, l := range z.Leafs {
		ids = append(ids, l.ID)
	}
	return ids
}

// config returns a TLS configuration with a client certificate.
func (r realm) config(t *testing.T, p pair) *tls.Config {
	t.Helper()
	pem, err := os.ReadFile(r.ca)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	cert, err := tls.LoadX509KeyPair(p.cert, p.key)
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Config{
		RootCAs: roots, Certificates: []tls.Certificate{cert}, ServerName: "127.0.0.1", MinVersion: tls.VersionTLS13,
	}
}

// createStream creates the alert stream of an origin with one alert, and all consumers of the peers.
func createStream(t *testing.T, origin end, peers ...federation.SiteID) jetstream.Stream {
	t.Helper()
	js := ownJetStream(t, origin.nc)
	s, err := js.CreateStream(t.Context(), stream.Alerts(origin.site, stream.Limits{}))
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range peers {
		for _, lane := range subject.AlertConsumers(p) {
			if _, err := s.CreateConsumer(t.Context(),
				jetstream.ConsumerConfig{Durable: lane.Consumer, AckPolicy: jetstream.AckExplicitPolicy,
					AckWait: time.Hour}); err != nil {
				t.Fatal(err)
			}
		}
	}
	publishAlert(t, origin)
	return s
}

// publishAlert publishes an alert of an origin.
func publishAlert(t *testing.T, origin end) {
	t.Helper()
	js := ownJetStream(t, origin.nc)
	if _, err := js.Publish(t.Context(), subject.Alert(federation.High), []byte("of "+origin.site)); err != nil {
		t.Fatal(err)
	}
}

// pull returns the next alert of an origin from a consumer of the peer.
func pull(t *testing.T, origin, peer end, lane string) jetstream.Msg {
	t.Helper()
	across, err := jetstream.NewWithDomain(peer.nc, subject.Domain(origin.site))
	if err != nil {
		t.Fatal(err)
	}
	var msg jetstream.Msg
	natstest.Eventually(t, string(peer.site)+" pulls from "+string(origin.site), func() bool {
		c, err := across.Consumer(t.Context(), subject.AlertStream(origin.site), lane)
		if err != nil {
			return false
		}
		msg, err = next(c)
		return err == nil
	})
	if got, want := string(msg.Data()), "of "+string(origin.site); got != want {
		t.Errorf("%s pulled %q, want %q", peer.site, got, want)
	}
	return msg
}

// acknowledge acknowledges a message as the functions do, and waits for the confirmation of the origin.
func acknowledge(peer end, origin federation.SiteID, msg jetstream.Msg) error {
	_, err := peer.nc.Request(subject.Ack(peer.site, origin, msg.Reply()), []byte("+ACK"), natstest.Limit)
	return err
}

// pending returns the number of unacknowledged messages of a consumer.
func pending(t *testing.T, s jetstream.Stream, lane string) int {
	t.Helper()
	c, err := s.Consumer(t.Context(), lane)
	if err != nil {
		t.Fatal(err)
	}
	return c.CachedInfo().NumAckPending
}

// respond responds to requests on a subject with a text.
func respond(t *testing.T, at end, subj, text string) {
	t.Helper()
	if _, err := at.nc.Subscribe(subj, func(m *natsgo.Msg) {
		if err := m.Respond([]byte(text)); err != nil {
			t.Errorf("responding: %v", err)
		}
	}); err != nil {
		t.Fatal(err)
	}
}

// All messages between sites must work with TLS and the deployed permissions, between primary and secondary and between
// two secondaries.
func TestSitesCommunicateWithDeployedPermissions(t *testing.T) {
	t.Parallel()
	r, pairs := newRealm(t, "site-b", "site-c")
	all := []end{r.hub.end, r.join(t, "site-b", pairs["site-b"]).end, r.join(t, "site-c", pairs["site-c"]).end}
	streams := map[federation.SiteID]jetstream.Stream{}
	for _, e := range all {
		var peers []federation.SiteID
		for _, p := range all {
			if p.site != e.site {
				peers = append(peers, p.site)
			}
		}
		streams[e.site] = createStream(t, e, peers...)
		respond(t, e, subject.Echo(e.site), string(e.site))
		respond(t, e, subject.Reconcile(e.site, "*", "digest"), string(e.site))
	}
	for _, from := range all {
		for _, to := range all {
			if from.site == to.site {
				continue
			}
			for _, subj := range []string{subject.Echo(to.site), subject.Reconcile(to.site, from.site, "digest")} {
				natstest.Eventually(t, subj+" responds to "+string(from.site), func() bool {
					msg, err := from.nc.Request(subj, nil, time.Second)
					return err == nil && string(msg.Data) == string(to.site)
				})
			}
			heard, err := to.nc.SubscribeSync(subject.AllHealth)
			if err != nil {
				t.Fatal(err)
			}
			natstest.Eventually(t, "gossip of "+string(from.site)+" arrives at "+string(to.site), func() bool {
				if err := from.nc.Publish(subject.Health(from.site), nil); err != nil {
					t.Fatal(err)
				}
				msg, err := heard.NextMsg(20 * time.Millisecond)
				return err == nil && msg.Subject == subject.Health(from.site)
			})
			for _, lane := range subject.AlertConsumers(to.site) {
				msg := pull(t, from, to, lane.Consumer)
				if err := acknowledge(to, from.site, msg); err != nil {
					t.Errorf("%s received no confirmation of its acknowledgement from %s: %v", to.site, from.site, err)
				}
				if n := pending(t, streams[from.site], lane.Consumer); n != 0 {
					t.Errorf("%s has %d unacknowledged alerts for %s", from.site, n, lane.Consumer)
				}
			}
		}
	}
}

func TestReloadOfPrimaryChangesCompression(t *testing.T) {
	t.Parallel()
	r, pairs := newRealm(t, "site-b")
	r.join(t, "site-b", pairs["site-b"])
	mode := func() string {
		z, err := r.hub.server.Leafz(&server.LeafzOptions{})
		if err != nil {
			t.Fatal(err)
		}
		for _, l := range z.Leafs {
			return l.Compression
		}
		return "" // the leafnode is reconnecting
	}
	if got := mode(); !strings.HasPrefix(got, "s2") {
		t.Errorf("the default compression is %q", got)
	}
	path := filepath.Join(r.hub.dir, nats.SiteFile)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	write(t, path, string(text)+"AURORA_COMPRESSION: \"off\"\n")
	if err := r.hub.server.Reload(); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "compression is off", func() bool { return mode() == "off" })
}

// A site that is configured with the name of another one must not disconnect it.
func TestPrimaryKeepsLeafnodeIfAnotherSiteHasItsName(t *testing.T) {
	t.Parallel()
	r, pairs := newRealm(t, "site-b", "site-m")
	for site, p := range pairs {
		r.start(t, nats.LeafFile, nats.Leaf, nats.Server{Site: "site-b", Hubs: []string{r.address(t)},
			LeafCluster: "site-b-" + string(site)}, p, nil)
	}
	natstest.Eventually(t, "both are connected", func() bool { return r.hub.server.NumLeafNodes() == 2 })
	if r.log.has("Duplicate Remote LeafNode Connection") {
		t.Error("the primary has disconnected one of them")
	}
}
