package nats_test

import (
	"net"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// threeSites runs a hub and two leaves with the development files, and waits until they are connected.
func threeSites(t *testing.T) (hub, leaf, other end) {
	t.Helper()
	o := options(t, nats.DevHub)
	o.Port, o.LeafNode.Port, o.StoreDir = server.RANDOM_PORT, server.RANDOM_PORT, t.TempDir()
	hubServer := natstest.StartOptions(t, o)
	vars, err := hubServer.Varz(nil)
	if err != nil {
		t.Fatal(err)
	}
	join := func(site federation.SiteID) end {
		o := options(t, strings.ReplaceAll(nats.DevLeaf, "site-b", string(site)))
		o.Port, o.StoreDir = server.RANDOM_PORT, t.TempDir()
		hubAddr := net.JoinHostPort("127.0.0.1", strconv.Itoa(vars.LeafNode.Port))
		o.LeafNode.Remotes[0].URLs = []*url.URL{{Scheme: "nats-leaf", Host: hubAddr}}
		return end{site, connect(t, natstest.StartOptions(t, o))}
	}
	leaf, other = join("site-b"), join("site-c")
	natstest.Eventually(t, "both leaves are connected to the hub", func() bool { return hubServer.NumLeafNodes() == 2 })
	return end{"site-a", connect(t, hubServer)}, leaf, other
}

// origin is a site that has sent two alerts to a peer. Neither is acknowledged.
type origin struct {
	consumer jetstream.Consumer // of the peer, at the origin
	sent     []jetstream.Msg    // as received by the peer
}

// sendTwo publishes two alerts to a stream with the given name and pulls them at the peer.
func sendTwo(t *testing.T, from, peer end, name string) origin {
	t.Helper()
	js := ownJetStream(t, from.nc)
	c := stream.Alerts(from.site, stream.Limits{})
	c.Name = name
	s, err := js.CreateStream(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, err := js.Publish(t.Context(), subject.Alert(federation.High), []byte(from.site)); err != nil {
			t.Fatal(err)
		}
	}
	o := origin{}
	if o.consumer, err = s.CreateConsumer(t.Context(), jetstream.ConsumerConfig{
		Durable: subject.AlertConsumer(peer.site), AckPolicy: jetstream.AckExplicitPolicy, AckWait: time.Hour,
	}); err != nil {
		t.Fatal(err)
	}
	across, err := jetstream.NewWithDomain(peer.nc, subject.Domain(from.site))
	if err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, string(peer.site)+" has both alerts of "+string(from.site), func() bool {
		pulled, err := across.Consumer(t.Context(), name, subject.AlertConsumer(peer.site))
		if err != nil {
			return false
		}
		for len(o.sent) < 2 {
			msg, err := next(pulled)
			if err != nil {
				return false
			}
			if string(msg.Data()) != string(from.site) {
				t.Fatalf("the peer received %[2]q from %[1]s", from.site, msg.Data())
			}
			o.sent = append(o.sent, msg)
		}
		return true
	})
	return o
}

// unacknowledged returns the number of sent alerts without an acknowledgement.
func (o origin) unacknowledged(t *testing.T) int {
	t.Helper()
	info, err := o.consumer.Info(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return info.NumAckPending
}

// An acknowledgement contains the names of the stream and the consumer, but no domain, so it reaches every server that
// has both. The second alert is acknowledged with confirmation after the first one on the same route, so its
// confirmation shows that an acknowledgement of the first one would have arrived.
func TestAcknowledgementReachesOnlyItsOrigin(t *testing.T) {
	t.Parallel()
	for _, reversed := range []bool{false, true} {
		at, other, peer := threeSites(t)
		if reversed {
			at, other = other, at
		}
		acked := sendTwo(t, at, peer, subject.AlertStream(at.site))
		untouched := sendTwo(t, other, peer, subject.AlertStream(other.site))
		for i, msg := range []jetstream.Msg{acked.sent[0], acked.sent[1], untouched.sent[1]} {
			if err := doubleAck(t, msg); err != nil {
				t.Fatalf("acknowledgement %d: %v", i, err)
			}
		}
		if n := acked.unacknowledged(t); n != 0 {
			t.Errorf("%s has %d unacknowledged alerts, want none", at.site, n)
		}
		if n := untouched.unacknowledged(t); n != 1 {
			t.Errorf("%s has %d unacknowledged alerts, want only its first one", other.site, n)
		}
	}
}

// This shows why stream names contain the site ID: if two origins use the same name, an acknowledgement for one of them
// also acknowledges an alert of the other.
func TestAcknowledgementReachesBothOriginsWithSameStreamName(t *testing.T) {
	t.Parallel()
	hub, leaf, peer := threeSites(t)
	acked, confused := sendTwo(t, hub, peer, "ALERTS"), sendTwo(t, leaf, peer, "ALERTS")
	if err := acked.sent[0].Ack(); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the leaf has received the acknowledgement for the hub",
		func() bool { return confused.unacknowledged(t) == 1 })
	natstest.Eventually(t, "the hub has received it too", func() bool { return acked.unacknowledged(t) == 1 })
}

// Later versions of nats-server will use another format by default, which the mappings and permissions do not match.
func TestConfigurationDisablesNewAcknowledgementFormat(t *testing.T) {
	for name, conf := range map[string]string{
		"dev-hub": nats.DevHub, "dev-leaf": nats.DevLeaf, "nats-server": nats.Hub, "nats-leaf": nats.Leaf,
	} {
		if !strings.Contains(conf, "\nfeature_flags { js_ack_fc_v2: false }\n") {
			t.Errorf("%s.conf does not set js_ack_fc_v2 to false", name)
		}
	}
	o := options(t, nats.DevHub)
	if enabled, set := o.FeatureFlags[server.FeatureFlagJsAckFormatV2]; enabled || !set {
		t.Errorf("the server reads the flags %v", o.FeatureFlags)
	}
}
