package natstest

import (
	"errors"
	"net"
	"net/url"
	"strconv"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// StartHub runs a server that accepts leafnodes. conf is the text of its configuration; the ports are replaced by free
// ones. Each adjust function can change the options before the server starts.
func StartHub(t testing.TB, conf string, adjust ...func(*server.Options)) *server.Server {
	t.Helper()
	setPort := func(o *server.Options) { o.LeafNode.Port = server.RANDOM_PORT }
	return startConf(t, conf, append([]func(*server.Options){setPort}, adjust...))
}

// StartLeaf runs a server as a leafnode of hub, which replaces the first remote in the configuration. It does not wait
// for the connection, see [AwaitLeaf].
func StartLeaf(t testing.TB, conf string, hub *server.Server, adjust ...func(*server.Options)) *server.Server {
	t.Helper()
	vars, err := hub.Varz(nil)
	if err != nil {
		t.Fatal(err)
	}
	remote := &url.URL{Scheme: "nats-leaf", Host: net.JoinHostPort("127.0.0.1", strconv.Itoa(vars.LeafNode.Port))}
	setRemote := func(o *server.Options) { o.LeafNode.Remotes[0].URLs = []*url.URL{remote} }
	return startConf(t, conf, append([]func(*server.Options){setRemote}, adjust...))
}

// AwaitLeaf waits until the hub and its only leaf are connected.
func AwaitLeaf(t testing.TB, hub, leaf *server.Server) {
	t.Helper()
	Eventually(t, "the leaf is connected to the hub", func() bool {
		return hub.NumLeafNodes() == 1 && leaf.NumLeafNodes() == 1
	})
}

// startConf runs a server with a configuration and its own store directory.
func startConf(t testing.TB, conf string, adjust []func(*server.Options)) *server.Server {
	t.Helper()
	o := &server.Options{}
	if err := o.ProcessConfigString(conf); err != nil {
		t.Fatal(err)
	}
	o.Port, o.StoreDir = server.RANDOM_PORT, t.TempDir()
	for _, a := range adjust {
		a(o)
	}
	return StartOptions(t, o)
}

// Fetch returns the next n messages of a consumer without acknowledging them.
func Fetch(t testing.TB, c jetstream.Consumer, n int) []jetstream.Msg {
	t.Helper()
	var batch jetstream.MessageBatch
	var msgs []jetstream.Msg
	// In a cluster, the other servers learn of a new consumer a moment after it was created.
	Eventually(t, "the consumer answers", func() bool {
		var err error
		if batch, err = c.Fetch(n, jetstream.FetchMaxWait(Limit)); err != nil {
			t.Fatal(err)
		}
		for m := range batch.Messages() {
			msgs = append(msgs, m)
		}
		return len(msgs) > 0 || !errors.Is(batch.Error(), nats.ErrNoResponders)
	})
	if len(msgs) != n {
		t.Fatalf("got %d of %d messages: %v", len(msgs), n, batch.Error())
	}
	return msgs
}
