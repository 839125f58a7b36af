package nats_test

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// rawLeafnode is a leafnode connection without a server. It sends messages even if the primary has not permitted them.
type rawLeafnode struct {
	conn net.Conn
	in   *bufio.Reader
}

// connectRaw connects to the primary with a certificate. name is the name in the CONNECT message.
func (r realm) connectRaw(t *testing.T, p pair, name string) rawLeafnode {
	t.Helper()
	plain, err := net.Dial("tcp", r.address(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { plain.Close() })
	if err := plain.SetDeadline(time.Now().Add(natstest.Limit)); err != nil {
		t.Fatal(err)
	}
	var info strings.Builder // read byte by byte, because TLS starts after this line
	for b := make([]byte, 1); !strings.HasSuffix(info.String(), "\n"); {
		if _, err := plain.Read(b); err != nil {
			t.Fatal(err)
		}
		info.Write(b)
	}
	conn := tls.Client(plain, r.config(t, p))
	w := rawLeafnode{conn, bufio.NewReader(conn)}
	connect, err := json.Marshal(map[string]any{"name": name, "tls_required": true, "headers": true, "jetstream": true,
		"domain": name, "user": name})
	if err != nil {
		t.Fatal(err)
	}
	w.send(t, "CONNECT "+string(connect), "PING")
	return w
}

// send sends lines of the protocol.
func (w rawLeafnode) send(t *testing.T, lines ...string) {
	t.Helper()
	if _, err := w.conn.Write([]byte(strings.Join(lines, "\r\n") + "\r\n")); err != nil {
		t.Fatal(err)
	}
}

// readUntil reads up to the first line that contains one of the words, and returns everything that it has read. If the
// primary closes the connection before, it returns an empty string.
func (w rawLeafnode) readUntil(words ...string) string {
	var received strings.Builder
	for {
		line, err := w.in.ReadString('\n')
		received.WriteString(line)
		for _, word := range words {
			if strings.Contains(line, word) {
				return received.String()
			}
		}
		if err != nil {
			return ""
		}
	}
}

// awaitPong waits until the primary has accepted the leafnode and handled all lines before.
func (w rawLeafnode) awaitPong(t *testing.T) rawLeafnode {
	t.Helper()
	if w.readUntil("PONG") == "" {
		t.Fatal("the primary rejected the leafnode")
	}
	return w
}

// awaitLog waits until the log of the primary contains a text. The primary responds before it writes the log.
func (r realm) awaitLog(t *testing.T, text string) {
	t.Helper()
	natstest.Eventually(t, "the log of the primary contains "+text, func() bool { return r.log.has(text) })
}

// msg formats a message of the leafnode protocol.
func msg(subj, reply, text string) string {
	if reply != "" {
		subj += " " + reply
	}
	return fmt.Sprintf("LMSG %s %d\r\n%s", subj, len(text), text)
}

// A site may only publish its own messages. The primary closes the connection after each rejected message and logs the
// reason.
func TestPrimaryRejectsPublishingOutsideOfPermissions(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	r, pairs := newRealm(t, "site-b", "site-c")
	s := createStream(t, r.hub.end, "site-b", "site-c")
	held := pull(t, r.hub.end, r.join(t, "site-b", pairs["site-b"]).end, "site-b")
	meta, err := held.Metadata()
	if err != nil {
		t.Fatal(err)
	}
	received, err := r.hub.nc.SubscribeSync(">")
	if err != nil {
		t.Fatal(err)
	}
	respond(t, r.hub.end, subject.Function("site-a", "alertquery", "list"), "the alerts of site-a")
	if err := r.hub.nc.Flush(); err != nil {
		t.Fatal(err)
	}
	sequence := fmt.Sprintf(".1.%d.%d.0.0", meta.Sequence.Stream, meta.Sequence.Consumer)
	api := "$JS.site-a.API."
	for name, subj := range map[string]string{
		"gossip of another site":                  subject.Health("site-b"),
		"gossip of the primary":                   subject.Health("site-a"),
		"pulling alerts of another site":          subject.ConsumerNext("site-a", "ALERTS_site-a", "site-b"),
		"pulling critical alerts of another site": subject.ConsumerNext("site-a", "ALERTS_site-a", "site-b_critical"),
		"reading the consumer of another site":    subject.ConsumerInfo("site-a", "ALERTS_site-a", "site-b"),
		"acknowledging for another site":          "aurora.federation.ack.ALERTS_site-a.site-b" + sequence,
		"acknowledging a local message of the primary": subject.Ack("site-a", "site-a",
			"$JS.ACK.TICKS_site-a.heartbeat_beat.1.1.1.0.0"),
		"reconciling as another site":             subject.Reconcile("site-a", "site-b", "digest"),
		"a request to add a person":               subject.Function("site-a", "access", "addperson"),
		"a request to invite a site":              subject.Function("site-a", "authority", "invite"),
		"a request to a function":                 subject.Function("site-a", "alertquery", "list"),
		"a request to a function of another site": subject.Function("site-b", "alertintake", "raise"),
		"a request for the topology of another site": subject.Function("site-a", "topologyquery",
			"topology"),
		"a shared alert":                  subject.Alert(federation.Critical),
		"an event":                        subject.Event("site-a", federation.AlertStored),
		"a tick":                          subject.Tick("site-a", "heartbeat", "beat"),
		"a schedule":                      subject.Schedule("site-a", "heartbeat", "beat"),
		"a wake-up":                       subject.Nudge("site-a", "alertrelay"),
		"a dead letter":                   subject.DeadLetter("site-a", "alertsink"),
		"a connection event":              subject.Disconnected,
		"a rejected connection of a peer": subject.RefusedSite("site-b"),
		"a rejected alert of a peer":      strings.TrimSuffix(subject.Refusals("site-a"), "*") + "site-b",
		"creating a stream":               api + "STREAM.CREATE.MINE",
		"deleting a stream":               api + "STREAM.DELETE.ALERTS_site-a",
		"purging a stream":                api + "STREAM.PURGE.ALERTS_site-a",
		"reading a message":               api + "STREAM.MSG.GET.ALERTS_site-a",
		"reading a message directly":      api + "DIRECT.GET.ALERTS_site-a.1",
		"creating a consumer":             api + "CONSUMER.CREATE.ALERTS_site-a.mine",
		"creating a durable consumer":     api + "CONSUMER.DURABLE.CREATE.ALERTS_site-a.mine",
		"deleting a consumer":             api + "CONSUMER.DELETE.ALERTS_site-a.site-b",
		"listing consumers":               api + "CONSUMER.LIST.ALERTS_site-a",
		"reading the account":             api + "INFO",
		"the JetStream of the primary without a domain": "$JS.API.STREAM.DELETE.ALERTS_site-a",
		"deleting a stream of another secondary":        "$JS.site-b.API.STREAM.DELETE.ALERTS_site-b",
		"pulling from another secondary as the primary": subject.ConsumerNext("site-b", "ALERTS_site-b", "site-a"),
		"the system account":                            "$SYS.REQ.SERVER.PING",
		"an unknown subject":                            "anything.at.all",
		"an unknown subject of the mesh":                "aurora.federation.new",
	} {
		w := r.connectRaw(t, pairs["site-c"], "site-c").awaitPong(t)
		w.send(t, msg(subj, subject.Inbox("site-c")+".x", "forged"))
		// The error contains the mapped subject.
		mapped := strings.NewReplacer("$JS.site-a.API.", "$JS.API.", "aurora.site.site-a.ack.", "$JS.ACK.",
			"aurora.federation.ack.ALERTS_site-a", "$JS.ACK.ALERTS_site-a").Replace(subj)
		if got := w.readUntil("Permissions Violation for Publish to"); !strings.Contains(got, `"`+mapped+`"`) {
			t.Errorf("%s is not rejected: %s", name, got)
		}
		r.awaitLog(t, fmt.Sprintf("Publish Violation on %q", mapped))
	}
	// A forwarded message would arrive before this one.
	if err := r.hub.nc.Publish(subject.Health("site-a"), []byte("last")); err != nil {
		t.Fatal(err)
	}
	for {
		m, err := received.NextMsg(natstest.Limit)
		if err != nil {
			t.Fatal(err)
		}
		if string(m.Data) == "forged" {
			t.Errorf("%s was forwarded", m.Subject)
		}
		if string(m.Data) == "last" {
			break
		}
	}
	if n := pending(t, s, "site-b"); n != 1 {
		t.Errorf("site-b has %d unacknowledged alerts at the primary, want 1", n)
	}
}

// The primary disconnects a site that acknowledges under $JS.ACK. Before nats-server 2.15.3, permissions do not apply to
// these subjects, so the mappings of the deployed configuration must also keep them from reaching any consumer.
func TestAcknowledgementInNameOfAnotherSiteIsIgnored(t *testing.T) {
	t.Parallel()
	r, pairs := newRealm(t, "site-b", "site-c")
	b := r.join(t, "site-b", pairs["site-b"])
	streams := map[federation.SiteID]end{"site-a": r.hub.end, "site-b": b.end}
	forged, err := r.hub.nc.SubscribeSync(subject.ForgedAck)
	if err != nil {
		t.Fatal(err)
	}
	atB, err := b.nc.SubscribeSync(subject.AllHealth)
	if err != nil {
		t.Fatal(err)
	}
	for origin, at := range streams {
		peer := map[federation.SiteID]end{"site-a": b.end, "site-b": r.hub.end}[origin]
		s := createStream(t, at, peer.site)
		held := pull(t, at, peer, string(peer.site))
		w := r.connectRaw(t, pairs["site-c"], "site-c").awaitPong(t)
		w.send(t, msg(held.Reply(), "", "+ACK"), "PING")
		if w.readUntil("PONG") != "" {
			t.Errorf("site-c stays connected after it has acknowledged an alert of %s", origin)
		}
		// No permission stops a client of the primary, so its acknowledgement meets the mappings.
		natstest.Eventually(t, "the message after the acknowledgement arrives at site-b", func() bool {
			for _, m := range [][2]string{{held.Reply(), "+ACK"}, {subject.Health("site-a"), string(origin)}} {
				if err := r.hub.nc.Publish(m[0], []byte(m[1])); err != nil {
					t.Fatal(err)
				}
			}
			m, err := atB.NextMsg(20 * time.Millisecond) // the subscription may not have reached the primary yet
			return err == nil && string(m.Data) == string(origin)
		})
		if n := pending(t, s, string(peer.site)); n != 1 {
			t.Errorf("%s has %d unacknowledged alerts for %s, want 1", origin, n, peer.site)
		}
		if err := acknowledge(peer, origin, held); err != nil {
			t.Errorf("%s cannot acknowledge its own alert: %v", peer.site, err)
		}
		if n := pending(t, s, string(peer.site)); n != 0 {
			t.Errorf("%s has %d unacknowledged alerts for %s after the acknowledgement", origin, n, peer.site)
		}
	}
	if _, err := forged.NextMsg(natstest.Limit); err != nil {
		t.Errorf("the primary did not report the ignored acknowledgement: %v", err)
	}
}

// A site must only receive messages for itself and for all sites, even with wildcard subscriptions.
func TestPrimaryRejectsSubscriptionsOutsideOfPermissions(t *testing.T) {
	t.Parallel()
	r, pairs := newRealm(t, "site-b", "site-c")
	for _, s := range []string{
		subject.Echo("site-b"), subject.Inbox("site-b") + ".x", subject.Event("site-a", federation.AlertStored),
		subject.Alert(federation.High),
		subject.Function("site-a", "alertquery", "list"), subject.ConsumerNext("site-a", "ALERTS_site-a", "site-b"),
		"$JS.API.INFO",
	} {
		w := r.connectRaw(t, pairs["site-c"], "site-c").awaitPong(t)
		w.send(t, "LS+ "+s)
		if got := w.readUntil("Permissions Violation for Subscription to"); !strings.Contains(got, s) {
			t.Errorf("site-c can subscribe to %s: %s", s, got)
		}
		r.awaitLog(t, fmt.Sprintf("Subscription Violation on %q", s))
	}

	w := r.connectRaw(t, pairs["site-c"], "site-c").awaitPong(t)
	w.send(t, "LS+ >", "LS+ *.>", "LS+ aurora.>", "LS+ _INBOX.>", "LS+ $JS.>", "PING")
	w.awaitPong(t)
	for _, s := range []string{
		subject.Alert(federation.Critical), subject.AlertTo(federation.High, "site-c"),
		subject.Event("site-a", federation.AlertStored), subject.Nudge("site-a", "alertrelay"),
		subject.DeadLetter("site-a", "alertsink"), subject.Function("site-a", "alertquery", "list"),
		subject.Function("site-c", "alertquery", "list"),
		subject.Echo("site-b"), subject.Reconcile("site-b", "site-a", "digest"), subject.Inbox("site-b") + ".x",
		subject.Inbox("site-a") + ".x", "_INBOX.x",
		"aurora.federation.ack.ALERTS_site-b.site-a.1.1.1.0.0", "$JS.site-b.API.CONSUMER.MSG.NEXT.ALERTS_site-b.site-a",
		"$SYS.REQ.SERVER.PING", "anything",
	} {
		if err := r.hub.nc.Publish(s, []byte("secret")); err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range []string{subject.Health("site-b"), subject.Echo("site-c"), subject.Inbox("site-c") + ".last"} {
		if err := r.hub.nc.Publish(s, []byte("open")); err != nil {
			t.Fatal(err)
		}
	}
	got := w.readUntil(subject.Inbox("site-c") + ".last")
	for _, s := range []string{subject.Health("site-b"), subject.Echo("site-c")} {
		if !strings.Contains(got, "LMSG "+s+" ") {
			t.Errorf("site-c does not receive %s", s)
		}
	}
	if strings.Contains(got, "secret") {
		t.Errorf("site-c receives messages for other sites:\n%s", got)
	}
}

// The permissions of the primary must also apply if the server of the secondary denies nothing.
func TestPrimaryEnforcesPermissionsWithoutDenyListsAtSecondary(t *testing.T) {
	t.Parallel()
	r, pairs := newRealm(t, "site-b", "site-c")
	createStream(t, r.hub.end, "site-b", "site-c")
	respond(t, r.hub.end, subject.Function("site-a", "alertquery", "list"), "the alerts of site-a")
	received := subscribe(t, r.hub.nc, subject.AllHealth)
	text := nats.Leaf
	for _, list := range []string{"deny_exports", "deny_imports"} {
		begin := strings.Index(text, list)
		text = text[:begin] + text[begin+strings.Index(text[begin:], "\n      ]")+len("\n      ]"):]
	}
	c := r.start(t, nats.LeafFile, text, nats.Server{Site: "site-c", Hubs: []string{r.address(t)}}, pairs["site-c"], nil)
	natstest.Eventually(t, "site-c has joined", func() bool { return r.hub.server.NumLeafNodes() == 1 })
	pull(t, r.hub.end, c.end, "site-c") // the link works
	for _, subj := range []string{
		subject.ConsumerNext("site-a", "ALERTS_site-a", "site-b"), subject.Function("site-a", "alertquery", "list"),
		"$JS.site-a.API.STREAM.CREATE.MINE", "$JS.site-a.API.CONSUMER.CREATE.ALERTS_site-a.mine",
		"$JS.site-a.API.DIRECT.GET.ALERTS_site-a.1",
	} {
		if m, err := c.nc.Request(subj, []byte("{}"), 200*time.Millisecond); err == nil {
			t.Errorf("%s responds to site-c: %s", subj, m.Data)
		}
	}
	for _, s := range []string{subject.Health("site-b"), subject.Health("site-c")} {
		if err := c.nc.Publish(s, nil); err != nil {
			t.Fatal(err)
		}
	}
	if m, err := received.NextMsg(natstest.Limit); err != nil || m.Subject != subject.Health("site-c") {
		t.Errorf("site-a received %v: %v", m, err)
	}
}

// The identity of a site must depend only on its certificate.
func TestCertificateDeterminesIdentityOfSite(t *testing.T) {
	t.Parallel()
	r, pairs := newRealm(t, "site-b", "site-c")
	rejected := subscribe(t, r.hub.nc, subject.Refused)
	t.Run("the name in CONNECT is ignored", func(t *testing.T) {
		w := r.connectRaw(t, pairs["site-c"], "site-b").awaitPong(t)
		w.send(t, msg(subject.Health("site-b"), "", "forged"))
		if got := w.readUntil("Permissions Violation for Publish to"); got == "" {
			t.Error("site-c can publish as site-b")
		}
	})
	t.Run("the server name is ignored", func(t *testing.T) {
		received, err := r.hub.nc.SubscribeSync(subject.AllHealth)
		if err != nil {
			t.Fatal(err)
		}
		n := r.join(t, "site-b", pairs["site-c"])
		natstest.Eventually(t, "gossip arrives", func() bool {
			for _, s := range []string{subject.Health("site-b"), subject.Health("site-c")} {
				if err := n.nc.Publish(s, nil); err != nil {
					t.Fatal(err)
				}
			}
			m, err := received.NextMsg(20 * time.Millisecond)
			if err == nil && m.Subject != subject.Health("site-c") {
				t.Fatalf("received %s", m.Subject)
			}
			return err == nil
		})
	})
	t.Run("an invalid certificate is rejected and reported", func(t *testing.T) {
		later, err := r.Rotate("site-b", time.Now().Add(-2*time.Hour), day, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		r.reload(t)
		if w := r.connectRaw(t, pairs["site-b"], "site-b"); w.readUntil("Authorization Violation") == "" {
			t.Error("the primary accepts the old certificate")
		}
		awaitLeafnodeEvent(t, rejected, `"name":"site-b"`)
		r.awaitLog(t, "authentication error")
		r.connectRaw(t, writePair(t, later), "site-b").awaitPong(t)
	})
	t.Run("a certificate of another authority is rejected", func(t *testing.T) {
		other, err := authority.Create(t.TempDir(), "site-a", nil, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		foreign, err := other.Enrol("site-c", nil, time.Now(), day)
		if err := errors.Join(err, other.Close()); err != nil {
			t.Fatal(err)
		}
		if w := r.connectRaw(t, writePair(t, foreign), "site-c"); w.readUntil("PONG") != "" {
			t.Error("the primary accepts it")
		}
		r.awaitLog(t, "TLS leafnode handshake error")
	})
	t.Run("the certificate of the primary's server is rejected", func(t *testing.T) {
		own, err := r.ServerPair(time.Now(), day)
		if err != nil {
			t.Fatal(err)
		}
		if w := r.connectRaw(t, writePair(t, own), "site-a"); w.readUntil("PONG") != "" {
			t.Error("the primary accepts it")
		}
	})
	t.Run("a client without a key is rejected", func(t *testing.T) {
		for user := range r.users() {
			if nc, err := natsgo.Connect(r.hub.server.ClientURL(), natsgo.RootCAs(r.ca), natsgo.UserInfo(user, "")); err == nil {
				nc.Close()
				t.Errorf("the server accepts a client as %s", user)
			}
		}
		if nc, err := natsgo.Connect(r.hub.server.ClientURL(), natsgo.RootCAs(r.ca)); err == nil {
			nc.Close()
			t.Error("the server accepts a client without a user")
		}
	})
}

// users returns all valid users of the sites.
func (r realm) users() map[string]bool {
	all := map[string]bool{}
	for _, users := range r.Users(time.Now()) {
		for _, u := range users {
			all[u] = true
		}
	}
	return all
}

func TestReloadAcceptsNewSiteAndKeepsConnections(t *testing.T) {
	t.Parallel()
	r, pairs := newRealm(t, "site-b")
	b := r.join(t, "site-b", pairs["site-b"])
	disconnected := subscribe(t, r.hub.nc, subject.Disconnected)
	id := func() uint64 {
		z, err := r.hub.server.Leafz(&server.LeafzOptions{})
		if err != nil || len(z.Leafs) == 0 {
			t.Fatalf("%d leafnodes: %v", len(z.Leafs), err)
		}
		return z.Leafs[0].ID
	}
	before := id()
	issued, err := r.Enrol("site-c", nil, time.Now(), day)
	if err != nil {
		t.Fatal(err)
	}
	r.reload(t)
	if after := id(); after != before {
		t.Errorf("the connection of site-b changed from %d to %d", before, after)
	}
	c := r.join(t, "site-c", writePair(t, issued))
	s := createStream(t, b.end, "site-c")
	if err := acknowledge(c.end, "site-b", pull(t, b.end, c.end, "site-c")); err != nil {
		t.Error(err)
	}
	if n := pending(t, s, "site-c"); n != 0 {
		t.Errorf("site-b has %d unacknowledged alerts", n)
	}
	if m, err := disconnected.NextMsg(time.Nanosecond); err == nil {
		t.Errorf("a connection was closed: %s", m.Data)
	}
}

// reload updates sites.conf of the primary and reloads the server.
func (r realm) reload(t *testing.T) {
	t.Helper()
	write(t, r.hub.dir+"/"+nats.AccessFile, nats.Access{Own: "site-a", Nkeys: r.hub.nkeys, Peers: r.peers()}.Conf())
	if err := r.hub.server.Reload(); err != nil {
		t.Fatal(err)
	}
}

// The functions of the primary learn from these events which site uses the name of another.
func TestPrimaryReportsNameAndCertificateOfLeafnode(t *testing.T) {
	t.Parallel()
	r, pairs := newRealm(t, "site-b", "site-m")
	events := map[string]*natsgo.Subscription{}
	for _, subj := range []string{subject.Connected, subject.Disconnected} {
		sub, err := r.hub.nc.SubscribeSync(subj)
		if err != nil {
			t.Fatal(err)
		}
		events[subj] = sub
	}
	if err := r.hub.nc.Flush(); err != nil {
		t.Fatal(err)
	}
	user := r.Users(time.Now())["site-m"][0]
	if got := authority.SiteOf(user); got != "site-m" {
		t.Errorf("%s is a user of %q", user, got)
	}
	w := r.connectRaw(t, pairs["site-m"], "site-b").awaitPong(t)
	await := func(subj string, texts ...string) {
		t.Helper()
		natstest.Eventually(t, subj+" reports the leafnode", func() bool {
			m, err := events[subj].NextMsg(20 * time.Millisecond)
			return err == nil && !slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(string(m.Data), s) })
		})
	}
	await(subject.Connected, `"kind":"Leafnode"`, `"name":"site-b"`, `"user":"`+user+`"`)
	w.send(t, msg(subject.Health("site-b"), "", "forged"))
	await(subject.Disconnected, `"user":"`+user+`"`, `"reason":"Protocol Violation"`)
}

func TestPrimaryAnnouncesInboxOfPullOnlyToItsOrigin(t *testing.T) {
	t.Parallel()
	r, pairs := newRealm(t, "site-b", "site-c")
	leaf := r.connectRaw(t, pairs["site-c"], "site-c").awaitPong(t)
	inbox := subject.Inbox("site-a") + ".one"
	other, own, last := subject.PullInbox(inbox, "site-b"), subject.PullInbox(inbox, "site-c"), inbox+".last"
	for _, subj := range []string{other, own, last} {
		if _, err := r.hub.nc.SubscribeSync(subj); err != nil {
			t.Fatal(err)
		}
	}
	if got := leaf.readUntil(last); strings.Contains(got, other) || !strings.Contains(got, own) {
		t.Errorf("site-c has received:\n%s", got)
	}
}
