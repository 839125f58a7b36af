package nats_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// reloadAccess replaces the sites.conf of the primary.
func (r realm) reloadAccess(t *testing.T, conf string) {
	t.Helper()
	write(t, filepath.Join(r.hub.dir, nats.AccessFile), conf)
	if err := r.hub.server.Reload(); err != nil {
		t.Fatal(err)
	}
}

// The standby may subscribe to the inboxes of all secondary sites, which here have the files of version 0.3.0.
func TestStandbyReadsNothingInternalThroughPrimary(t *testing.T) {
	t.Parallel()
	r, pairs := newRealm(t, "site-b", "site-c")
	r.reloadAccess(t, nats.Access{Own: "site-a", Nkeys: r.hub.nkeys, Peers: r.peers(), Standby: "site-b"}.Conf())
	standby := r.join(t, "site-b", pairs["site-b"])
	checkNothingInternalLeaks(t, r.join(t, "site-c", pairs["site-c"]).end, standby.end)
	checkNothingInternalLeaks(t, r.hub.end, standby.end)
}

func TestSiteWithNameOfConsumerReadsNoEventsOfPrimary(t *testing.T) {
	t.Parallel()
	r, pairs := newRealm(t, subject.NotifyConsumer)
	checkNothingInternalLeaks(t, r.hub.end, r.join(t, subject.NotifyConsumer, pairs[subject.NotifyConsumer]).end)
}

// A hub chooses the permissions of its leafnodes, so only the configuration of the site can limit it.
func TestHubWithoutPermissionsReadsNothingInternalOfItsSites(t *testing.T) {
	t.Parallel()
	r, pairs := newRealm(t, "site-c")
	conf := nats.Access{Own: "site-a", Nkeys: r.hub.nkeys, Peers: r.peers()}.Conf()
	r.reloadAccess(t, regexp.MustCompile(`(?s)permissions: \{.*?\n    \}`).ReplaceAllString(conf, ""))
	leaf, ok := nats.Confine(nats.Leaf, "site-c")
	if again, _ := nats.Confine(leaf, "site-c"); !ok || again != leaf {
		t.Errorf("Confine reports %t, and a second call gives:\n%s", ok, again)
	}
	site := r.start(t, nats.LeafFile, leaf, nats.Server{Site: "site-c", Hubs: []string{r.address(t)}}, pairs["site-c"], nil)
	checkNothingInternalLeaks(t, site.end, r.hub.end)
}

// checkNothingInternalLeaks lets a reader subscribe to everything, call a function of a site and pull its events.
func checkNothingInternalLeaks(t *testing.T, site, reader end) {
	t.Helper()
	const red = "a red alert"
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	js, query := ownJetStream(t, site.nc), subject.Function(site.site, "alertquery", "list")
	events, err := js.CreateStream(t.Context(), stream.Events(site.site))
	must(err)
	consumer, err := events.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: subject.NotifyConsumer})
	must(err)
	respond(t, site, query, red)
	respond(t, site, subject.Echo(site.site), "")
	roundTrip := func() {
		natstest.Eventually(t, "the site answers an echo", func() bool {
			_, err := reader.nc.Request(subject.Echo(site.site), nil, time.Second)
			return err == nil
		})
	}
	roundTrip()
	all, err := reader.nc.SubscribeSync(">")
	must(err)
	inbox := subject.Inbox(reader.site) + ".answer"
	for _, subj := range []string{inbox, subject.Inbox(site.site) + ".>", "aurora.site.>"} {
		_, err := reader.nc.SubscribeSync(subj)
		must(err)
	}
	must(reader.nc.PublishRequest(query, inbox, nil))
	must(reader.nc.PublishRequest(subject.ConsumerNext(site.site, subject.EventStream(site.site), subject.NotifyConsumer),
		inbox, nil))
	roundTrip()
	_, err = js.Publish(t.Context(), subject.Event(site.site, federation.AlertStored), []byte(red))
	must(err)
	if _, err := next(consumer); err != nil {
		t.Errorf("%s does not get its own event: %v", site.site, err)
	}
	_, err = site.nc.Request(query, nil, natstest.Limit)
	must(err)
	roundTrip()
	waiting, _, err := all.Pending()
	must(err)
	for range waiting {
		msg, err := all.NextMsg(natstest.Limit)
		if err == nil && strings.Contains(string(msg.Data), red) { // other errors are the status "no responders"
			t.Errorf("%s has read %q of %s on %s", reader.site, msg.Data, site.site, msg.Subject)
		}
	}
}
