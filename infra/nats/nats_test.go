package nats_test

import (
	"context"
	"errors"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestMain(m *testing.M) { os.Exit(plaintest.MainWide(m)) }

// options parses a configuration file.
func options(t *testing.T, file string) *server.Options {
	t.Helper()
	o := &server.Options{}
	if err := o.ProcessConfigString(file); err != nil {
		t.Fatalf("parsing the configuration: %v", err)
	}
	extendHandshake(o)
	return o
}

// extendHandshake lets a server wait for a client that connects slowly on a busy machine.
func extendHandshake(o *server.Options) {
	o.TLSTimeout, o.AuthTimeout = natstest.Limit.Seconds(), natstest.Limit.Seconds()
}

// end is a site with a connection to its server.
type end struct {
	site federation.SiteID
	nc   *natsgo.Conn
}

// mesh runs a primary and a secondary with the development files on free ports, and waits until they are connected.
func mesh(t *testing.T) (hub, leaf end) {
	t.Helper()
	hubOptions, leafOptions := options(t, nats.DevHub), options(t, nats.DevLeaf)
	hubOptions.Port, leafOptions.Port = server.RANDOM_PORT, server.RANDOM_PORT
	hubOptions.StoreDir, leafOptions.StoreDir = t.TempDir(), t.TempDir()
	hubOptions.LeafNode.Port = server.RANDOM_PORT
	hubServer := natstest.StartOptions(t, hubOptions)
	vars, err := hubServer.Varz(nil)
	if err != nil {
		t.Fatal(err)
	}
	hubAddr := net.JoinHostPort("127.0.0.1", strconv.Itoa(vars.LeafNode.Port))
	leafOptions.LeafNode.Remotes[0].URLs = []*url.URL{{Scheme: "nats-leaf", Host: hubAddr}}
	leafServer := natstest.StartOptions(t, leafOptions)
	natstest.AwaitLeaf(t, hubServer, leafServer)
	return end{"site-a", connect(t, hubServer)}, end{"site-b", connect(t, leafServer)}
}

// connect returns a connection to a server.
func connect(t *testing.T, s *server.Server) *natsgo.Conn {
	t.Helper()
	nc, err := natsgo.Connect(s.ClientURL(), natsgo.Timeout(natstest.Limit))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}

// subscribe subscribes to a subject and waits until the own server has the subscription.
func subscribe(t *testing.T, nc *natsgo.Conn, subj string) *natsgo.Subscription {
	t.Helper()
	sub, err := nc.SubscribeSync(subj)
	if err != nil {
		t.Fatal(err)
	}
	if err := nc.FlushTimeout(natstest.Limit); err != nil {
		t.Fatal(err)
	}
	return sub
}

// ownJetStream returns the JetStream of the own server. Its timeout is long, because the server waits for the disk.
func ownJetStream(t *testing.T, nc *natsgo.Conn) jetstream.JetStream {
	t.Helper()
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(natstest.Limit))
	if err != nil {
		t.Fatal(err)
	}
	return js
}

// next returns the next message of a consumer. It waits long, because a message that arrives later is lost until it is
// redelivered. If the request itself is lost, next fails after two missing heartbeats, so that the caller can retry.
func next(c jetstream.Consumer) (jetstream.Msg, error) {
	return c.Next(jetstream.FetchMaxWait(natstest.Limit), jetstream.FetchHeartbeat(natstest.Limit/8))
}

// doubleAck acknowledges a message and waits for the confirmation.
func doubleAck(t *testing.T, msg jetstream.Msg) error {
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	return msg.DoubleAck(ctx)
}

// localSubjects returns the subjects that must not be forwarded between sites.
func localSubjects(t *testing.T) []string {
	t.Helper()
	families := []string{subject.AllAlerts, "aurora.server.>", "$SRV.>"}
	for _, family := range []string{"schedule", "tick", "event", "nudge", "deadletter", "fn", "invoke"} {
		families = append(families, "aurora.site.*."+family+".>")
	}
	for _, function := range functions(t) {
		if function != "topologyquery" { // peers may send requests to it
			families = append(families, "aurora.site.*."+function+".>")
		}
	}
	// In the JetStream of a peer, a site may only use its own consumer.
	for _, api := range []string{"STREAM.>", "DIRECT.>", "CONSUMER.CREATE.>", "CONSUMER.DURABLE.>", "CONSUMER.DELETE.>"} {
		families = append(families, "$JS.*.API."+api)
	}
	families = append(families, "$JS.EVENT.>") // advisories about streams and consumers
	slices.Sort(families)
	return slices.Compact(families)
}

// functions returns the names of all functions, which are those of their folders.
func functions(t *testing.T) []string {
	t.Helper()
	entries, err := os.ReadDir("../../functions")
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		if e.IsDir() && e.Name() != "internal" {
			names = append(names, e.Name())
		}
	}
	if len(names) < 5 {
		t.Fatalf("found only the functions %v", names)
	}
	return names
}

func TestSecondaryDeniesLocalSubjects(t *testing.T) {
	t.Parallel()
	remote := options(t, nats.DevLeaf).LeafNode.Remotes[0]
	for direction, denied := range map[string][]string{"deny_exports": remote.DenyExports,
		"deny_imports": remote.DenyImports} {
		slices.Sort(denied)
		if diff := cmp.Diff(localSubjects(t), denied); diff != "" {
			t.Errorf("%s of dev-leaf.conf (-want +got):\n%s", direction, diff)
		}
	}
}

func TestDevelopmentFilesUseLoopbackAndSiteNames(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		file   string
		site   string
		client int
	}{"dev-hub.conf": {nats.DevHub, "site-a", 4222}, "dev-leaf.conf": {nats.DevLeaf, "site-b", 4223}} {
		o := options(t, c.file)
		if o.Host != "127.0.0.1" || o.Port != c.client {
			t.Errorf("%s listens at %s:%d", name, o.Host, o.Port)
		}
		if o.ServerName != c.site || o.JetStreamDomain != c.site {
			t.Errorf("%s has the server name %s and the JetStream domain %s", name, o.ServerName, o.JetStreamDomain)
		}
		if !o.JetStream || !strings.Contains(o.StoreDir, c.site) {
			t.Errorf("%s has JetStream %t and the store directory %q", name, o.JetStream, o.StoreDir)
		}
		if silence := o.PingInterval * time.Duration(o.MaxPingsOut+1); silence > 10*time.Second {
			t.Errorf("%s detects a dead connection only after %v", name, silence)
		}
		if o.SystemAccount == "" || o.NoAuthUser == "" {
			t.Errorf("%s has the system account %q and the user %q", name, o.SystemAccount, o.NoAuthUser)
		}
	}
	hub := options(t, nats.DevHub)
	if hub.LeafNode.Host != "127.0.0.1" || hub.LeafNode.Port != 7422 || !hub.LeafNode.NoAdvertise {
		t.Errorf("the primary accepts leafnodes at %s:%d, no_advertise %t", hub.LeafNode.Host, hub.LeafNode.Port,
			hub.LeafNode.NoAdvertise)
	}
	if got := options(t, nats.DevLeaf).LeafNode.Remotes[0].URLs[0].Host; got != "127.0.0.1:7422" {
		t.Errorf("the secondary connects to %s", got)
	}
}

func TestGossipIsForwardedInBothDirections(t *testing.T) {
	t.Parallel()
	hub, leaf := mesh(t)
	for _, ends := range [][2]end{{hub, leaf}, {leaf, hub}} {
		from, to := ends[0], ends[1]
		sub, err := to.nc.SubscribeSync(subject.AllHealth)
		if err != nil {
			t.Fatal(err)
		}
		natstest.Eventually(t, "gossip of "+string(from.site)+" arrives", func() bool {
			if err := from.nc.Publish(subject.Health(from.site), nil); err != nil {
				t.Fatal(err)
			}
			msg, err := sub.NextMsg(20 * time.Millisecond)
			return err == nil && msg.Subject == subject.Health(from.site)
		})
	}
}

func TestPeerReceivesReplyToReconcileRequest(t *testing.T) {
	t.Parallel()
	hub, leaf := mesh(t)
	for _, ends := range [][2]end{{hub, leaf}, {leaf, hub}} {
		peer, origin := ends[0], ends[1]
		if _, err := origin.nc.Subscribe(subject.Reconcile(origin.site, "*", "digest"), func(m *natsgo.Msg) {
			if err := m.Respond([]byte(subject.ReconcilePeer(m.Subject))); err != nil {
				t.Errorf("responding: %v", err)
			}
		}); err != nil {
			t.Fatal(err)
		}
		natstest.Eventually(t, string(origin.site)+" answers "+string(peer.site), func() bool {
			msg, err := peer.nc.Request(subject.Reconcile(origin.site, peer.site, "digest"), nil, time.Second)
			return err == nil && string(msg.Data) == string(peer.site)
		})
	}
}

func TestPeerCannotReachFunctionSubjectsExceptTopologyquery(t *testing.T) {
	t.Parallel()
	hub, leaf := mesh(t)
	for _, ends := range [][2]end{{hub, leaf}, {leaf, hub}} {
		from, to := ends[0], ends[1]
		for _, function := range functions(t) {
			subj := subject.Function(to.site, function, "test")
			if _, err := to.nc.Subscribe(subj, func(m *natsgo.Msg) {
				if err := m.Respond([]byte(to.site)); err != nil {
					t.Errorf("responding: %v", err)
				}
			}); err != nil {
				t.Fatal(err)
			}
		}
		// The response to this one shows that the earlier subscriptions have been forwarded too, if they are allowed.
		open := subject.Function(to.site, "topologyquery", "test")
		natstest.Eventually(t, open+" answers "+string(from.site), func() bool {
			msg, err := from.nc.Request(open, nil, time.Second)
			return err == nil && string(msg.Data) == string(to.site)
		})
		for _, function := range functions(t) {
			subj := subject.Function(to.site, function, "test")
			if _, err := to.nc.Request(subj, nil, natstest.Limit); err != nil {
				t.Fatalf("%s does not respond to its own site: %v", subj, err)
			}
			// Without a subscriber, the own server reports at once that there are no responders.
			_, err := from.nc.Request(subj, nil, natstest.Limit)
			if function != "topologyquery" && !errors.Is(err, natsgo.ErrNoResponders) {
				t.Fatalf("%s responds to %s: %v", subj, from.site, err)
			}
		}
	}
}

// Wildcard subscriptions at the peer must not receive local subjects either. The connection preserves the order, so a
// later message on an allowed subject shows that the earlier ones were not forwarded.
func TestLocalSubjectsAreNotForwarded(t *testing.T) {
	t.Parallel()
	for _, reversed := range []bool{false, true} {
		// Each direction has its own servers. The server of the sender publishes advisories about the invalid JetStream
		// requests in the background, and a subscription for the other direction could receive them.
		from, to := mesh(t)
		if reversed {
			from, to = to, from
		}
		t.Run("from "+string(from.site)+" to "+string(to.site), func(t *testing.T) {
			var heard []*natsgo.Subscription
			listen := func(s string) {
				sub, err := to.nc.SubscribeSync(s)
				if err != nil {
					t.Fatal(err)
				}
				heard = append(heard, sub)
			}
			var literal []string
			for _, family := range localSubjects(t) {
				listen(family)
				for _, site := range []federation.SiteID{from.site, to.site, "site-c"} {
					literal = append(literal, strings.NewReplacer("*", string(site), ">", "test").Replace(family))
				}
			}
			for _, s := range literal {
				listen(s)
			}
			listen("aurora.>")
			everything, err := to.nc.SubscribeSync(">")
			if err != nil {
				t.Fatal(err)
			}
			marker := subject.Health(from.site)
			publish := func(s, text string) {
				if err := from.nc.Publish(s, []byte(text)); err != nil {
					t.Fatal(err)
				}
			}
			natstest.Eventually(t, "the link carries gossip", func() bool {
				publish(marker, "ready?")
				msg, err := everything.NextMsg(20 * time.Millisecond)
				return err == nil && msg.Subject == marker
			})
			for _, s := range literal {
				publish(s, "stays")
			}
			publish(marker, "last")
			for {
				msg, err := everything.NextMsg(natstest.Limit)
				if err != nil {
					t.Fatalf("the last message did not arrive: %v", err)
				}
				if isConnectionEvent(msg) {
					continue
				}
				if msg.Subject != marker && !strings.HasPrefix(msg.Subject, "$") && !strings.HasPrefix(msg.Subject, "_INBOX") {
					t.Errorf("%s was forwarded", msg.Subject)
				}
				if string(msg.Data) == "last" {
					break
				}
			}
			for _, sub := range heard {
				if sub.Subject == "aurora.>" {
					continue
				}
				for {
					msg, err := sub.NextMsg(time.Nanosecond)
					if errors.Is(err, natsgo.ErrTimeout) {
						break
					}
					if err != nil {
						t.Fatal(err)
					}
					if !isConnectionEvent(msg) {
						t.Errorf("the subscription to %s received %s", sub.Subject, msg.Subject)
					}
				}
			}
		})
	}
}

// isConnectionEvent reports whether a message is an event of the own server about a connection.
func isConnectionEvent(msg *natsgo.Msg) bool {
	return strings.HasPrefix(msg.Subject, "aurora.server.") &&
		strings.Contains(string(msg.Data), `"io.nats.server.advisory.`)
}

// startHub runs the server of the primary. It returns the address at which the primary accepts leafnodes.
func startHub(t *testing.T, password string) (*server.Server, string) {
	t.Helper()
	o := options(t, nats.DevHub)
	o.Port, o.StoreDir, o.LeafNode.Port = server.RANDOM_PORT, t.TempDir(), server.RANDOM_PORT
	if password != "" {
		o.LeafNode.Username, o.LeafNode.Password = "leaf", password
	}
	s := natstest.StartOptions(t, o)
	vars, err := s.Varz(nil)
	if err != nil {
		t.Fatal(err)
	}
	return s, net.JoinHostPort("127.0.0.1", strconv.Itoa(vars.LeafNode.Port))
}

// startLeaf runs the server of a secondary that connects to addr.
func startLeaf(t *testing.T, addr string, user *url.Userinfo) *server.Server {
	t.Helper()
	o := options(t, nats.DevLeaf)
	o.Port, o.StoreDir = server.RANDOM_PORT, t.TempDir()
	o.LeafNode.Remotes[0].URLs = []*url.URL{{Scheme: "nats-leaf", Host: addr, User: user}}
	return natstest.StartOptions(t, o)
}

// awaitLeafnodeEvent waits for an event about a leafnode that contains text.
func awaitLeafnodeEvent(t *testing.T, sub *natsgo.Subscription, text string) {
	t.Helper()
	natstest.Eventually(t, sub.Subject+" reports a leafnode with "+text, func() bool {
		msg, err := sub.NextMsg(20 * time.Millisecond)
		return err == nil && strings.Contains(string(msg.Data), `"kind":"Leafnode"`) &&
			strings.Contains(string(msg.Data), text)
	})
}

func TestServersReportConnectedAndDisconnectedLeafnode(t *testing.T) {
	t.Parallel()
	hub, addr := startHub(t, "")
	proxy := natstest.LinkProxy(t, addr)
	proxy.Set(linkproxy.Cut)
	leaf := startLeaf(t, proxy.Addr(), nil)
	listen := func(s *server.Server, subj string) *natsgo.Subscription {
		return subscribe(t, connect(t, s), subj)
	}
	connected := []*natsgo.Subscription{listen(hub, subject.Connected), listen(leaf, subject.Connected)}
	disconnected := []*natsgo.Subscription{listen(hub, subject.Disconnected), listen(leaf, subject.Disconnected)}
	proxy.Set(linkproxy.Pass)
	awaitLeafnodeEvent(t, connected[0], `"name":"site-b"`)
	awaitLeafnodeEvent(t, connected[1], `"acc":"AURORA"`)
	proxy.Set(linkproxy.Cut)
	awaitLeafnodeEvent(t, disconnected[0], `"name":"site-b"`)
	awaitLeafnodeEvent(t, disconnected[1], `"acc":"AURORA"`)
}

func TestPrimaryReportsRejectedLeafnode(t *testing.T) {
	t.Parallel()
	hub, addr := startHub(t, "right")
	sub := subscribe(t, connect(t, hub), subject.Refused)
	startLeaf(t, addr, url.UserPassword("leaf", "wrong"))
	awaitLeafnodeEvent(t, sub, `"name":"site-b"`)
}

func TestPeerCanReachJetStreamOfEachSite(t *testing.T) {
	t.Parallel()
	hub, leaf := mesh(t)
	for _, ends := range [][2]end{{hub, leaf}, {leaf, hub}} {
		at, peer := ends[0], ends[1]
		own := ownJetStream(t, at.nc)
		info, err := own.AccountInfo(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if info.Domain != subject.Domain(at.site) {
			t.Errorf("the JetStream of %s has the domain %q", at.site, info.Domain)
		}
		across, err := jetstream.NewWithDomain(at.nc, subject.Domain(peer.site))
		if err != nil {
			t.Fatal(err)
		}
		natstest.Eventually(t, string(at.site)+" reaches the JetStream of "+string(peer.site), func() bool {
			info, err := across.AccountInfo(t.Context())
			return err == nil && info.Domain == subject.Domain(peer.site)
		})
	}
}

func TestSharedAlertIsOnlyInStreamOfOrigin(t *testing.T) {
	t.Parallel()
	hub, leaf := mesh(t)
	streams := map[federation.SiteID]jetstream.Stream{}
	for _, e := range []end{hub, leaf} {
		s, err := ownJetStream(t, e.nc).CreateStream(t.Context(), stream.Alerts(e.site, stream.Limits{}))
		if err != nil {
			t.Fatal(err)
		}
		streams[e.site] = s
	}
	for _, ends := range [][2]end{{hub, leaf}, {leaf, hub}} {
		origin, peer := ends[0], ends[1]
		lane := subject.AlertConsumers(peer.site)[0].Consumer
		js := ownJetStream(t, origin.nc)
		if _, err := js.Publish(t.Context(), subject.Alert(federation.High), []byte(origin.site)); err != nil {
			t.Fatal(err)
		}
		if _, err := streams[origin.site].CreateConsumer(t.Context(),
			jetstream.ConsumerConfig{Durable: lane, AckPolicy: jetstream.AckExplicitPolicy}); err != nil {
			t.Fatal(err)
		}
		across, err := jetstream.NewWithDomain(peer.nc, subject.Domain(origin.site))
		if err != nil {
			t.Fatal(err)
		}
		var consumer jetstream.Consumer
		natstest.Eventually(t, string(peer.site)+" sees its consumer at "+string(origin.site), func() bool {
			consumer, err = across.Consumer(t.Context(), subject.AlertStream(origin.site), lane)
			return err == nil
		})
		msg, err := next(consumer)
		if err != nil {
			t.Fatal(err)
		}
		if string(msg.Data()) != string(origin.site) {
			t.Errorf("%s pulled %q", peer.site, msg.Data())
		}
		if err := doubleAck(t, msg); err != nil {
			t.Errorf("the acknowledgement did not reach %s: %v", origin.site, err)
		}
	}
	for site, s := range streams {
		info, err := s.Info(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if info.State.Msgs != 1 {
			t.Errorf("the stream of %s contains %d alerts, want only its own one", site, info.State.Msgs)
		}
	}
}

// If a peer rejects an alert, the server of the origin publishes an advisory with the reason. Only the origin must
// store it.
func TestRejectionByPeerIsStoredOnlyAtOrigin(t *testing.T) {
	t.Parallel()
	hub, leaf := mesh(t)
	rejections := map[federation.SiteID]jetstream.Stream{}
	for _, e := range []end{hub, leaf} {
		js := ownJetStream(t, e.nc)
		if _, err := js.CreateStream(t.Context(), stream.Alerts(e.site, stream.Limits{})); err != nil {
			t.Fatal(err)
		}
		// With this wider subject, the stream would also store an advisory of the other site.
		wide := stream.Refusals(e.site)
		wide.Subjects = []string{"$JS.EVENT.ADVISORY.CONSUMER.MSG_TERMINATED.>"}
		s, err := js.CreateStream(t.Context(), wide)
		if err != nil {
			t.Fatal(err)
		}
		rejections[e.site] = s
	}
	for i, ends := range [][2]end{{hub, leaf}, {leaf, hub}} {
		origin, peer := ends[0], ends[1]
		js := ownJetStream(t, origin.nc)
		if _, err := js.CreateConsumer(t.Context(), subject.AlertStream(origin.site),
			jetstream.ConsumerConfig{Durable: subject.AlertConsumer(peer.site),
				AckPolicy: jetstream.AckExplicitPolicy}); err != nil {
			t.Fatal(err)
		}
		if _, err := js.Publish(t.Context(), subject.Alert(federation.High), []byte("poison")); err != nil {
			t.Fatal(err)
		}
		across, err := jetstream.NewWithDomain(peer.nc, subject.Domain(origin.site))
		if err != nil {
			t.Fatal(err)
		}
		var consumer jetstream.Consumer
		natstest.Eventually(t, string(peer.site)+" sees its consumer at "+string(origin.site), func() bool {
			consumer, err = across.Consumer(t.Context(), subject.AlertStream(origin.site), subject.AlertConsumer(peer.site))
			return err == nil
		})
		msg, err := next(consumer)
		if err != nil {
			t.Fatal(err)
		}
		if err := msg.TermWithReason("invalid alert"); err != nil {
			t.Fatal(err)
		}
		var advisory *jetstream.RawStreamMsg
		natstest.Eventually(t, string(origin.site)+" has stored the rejection", func() bool {
			advisory, err = rejections[origin.site].GetMsg(t.Context(), 1)
			return err == nil
		})
		if !server.SubjectsCollide(advisory.Subject, subject.Refusals(origin.site)) ||
			!strings.Contains(string(advisory.Data), `"reason":"invalid alert"`) {
			t.Errorf("%s stored %s: %s", origin.site, advisory.Subject, advisory.Data)
		}
		// The alert of the secondary is rejected second, so its stream must still be empty after the first round.
		if info, err := rejections[peer.site].Info(t.Context()); err != nil || info.State.Msgs != uint64(i) {
			t.Errorf("%s has stored %d rejections after the one of the alert of %s: %v", peer.site, info.State.Msgs, origin.site,
				err)
		}
	}
}
