package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// trusted waits until a site has pinned a key of another site, and returns the pinned key.
func trusted(t *testing.T, c *apiclient.Client, site federation.SiteID) (pinned federation.TrustedKey) {
	t.Helper()
	natstest.Eventually(t, "a key is pinned for "+string(site), func() bool {
		all, err := c.TrustedKeys(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		i := slices.IndexFunc(all.Keys, func(k federation.TrustedKey) bool { return k.Site == site })
		if i >= 0 {
			pinned = all.Keys[i]
		}
		return i >= 0
	})
	return pinned
}

// counts waits until a site has rejected n messages of a trigger for a reason.
func (m mesh) counts(t *testing.T, i int, function, trigger string, reason identity.Reason, n int) {
	t.Helper()
	line := fmt.Sprintf("aurora_function_messages_refused_total{function=%q,reason=%q,site=%q,trigger=%q} %d\n", function,
		reason, meshtest.SiteID(i), trigger, n)
	natstest.Eventually(t, "the metrics contain "+line,
		func() bool { return strings.Contains(metrics(t, m.Sites[i].API), line) })
}

// All messages between two secondaries pass through the primary, which could change or forge them.
func TestPeerRejectsMessagesForgedByPrimary(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 3})
	const b, c = 1, 2
	hub := m.Sites[0].Bus(t, "site-a", "forger").Conn()
	forger := natstest.Key(t, "site-a")
	if k := trusted(t, m.api[c], "site-b"); k.Key != m.key(t, b).Key() || k.PinnedBy != federation.FirstSeen ||
		k.Refused != nil {
		t.Errorf("site-c has pinned %+v for site-b", k)
	}

	// The primary could also respond to the pull requests of site-c for site-b.
	pulls, err := hub.SubscribeSync("$JS.site-b.API.CONSUMER.MSG.NEXT.ALERTS_site-b.site-c_critical")
	if err != nil {
		t.Fatal(err)
	}
	pull, err := pulls.NextMsg(natstest.Limit)
	if err != nil {
		t.Fatal(err)
	}
	honest, err := json.Marshal(federation.Share(alert("forged", federation.Critical).Alert("01-forged", time.Now()),
		m.identity(b)))
	if err != nil {
		t.Fatal(err)
	}
	say := func(msg *natsgo.Msg) {
		t.Helper()
		if err := hub.PublishMsg(msg); err != nil {
			t.Fatal(err)
		}
	}
	say(&natsgo.Msg{Subject: pull.Reply, Data: honest})
	say(function.SignMessage(forger, "site-b", pull.Reply, honest))
	// signed by the site for another subject
	moved := function.SignMessage(m.key(t, b), "site-b", subject.Health("site-b"), honest)
	moved.Subject = pull.Reply
	say(moved)
	for _, reason := range []identity.Reason{identity.Unsigned, identity.WrongKey, identity.BadSignature} {
		m.counts(t, c, "alertsink", "alerts", reason, 1)
	}

	gossip, err := json.Marshal(federation.Gossip{
		Version: 1, SiteID: "site-b", SiteName: "Forged", Tier: federation.Secondary, SentAt: time.Now().Add(time.Hour),
		IntervalSeconds: 1, Leaving: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	health := subject.Health("site-b")
	say(&natsgo.Msg{Subject: health, Data: gossip})
	say(function.SignMessage(forger, "site-b", health, gossip))
	changed := function.SignMessage(m.key(t, b), "site-b", health, []byte("a changed payload"))
	changed.Data = gossip
	say(changed)
	for _, i := range []int{0, c} {
		for _, reason := range []identity.Reason{identity.Unsigned, identity.WrongKey, identity.BadSignature} {
			m.counts(t, i, "healthsink", "gossip", reason, 1)
		}
	}

	m.raise(t, b, alert("honest", federation.Critical))
	m.arrives(t, c, "honest")
	m.arrives(t, 0, "honest")
	if got := m.titled(t, c, "forged"); len(got) != 0 {
		t.Errorf("the forged alert is stored: %+v", got)
	}
	for _, s := range m.topology(t, c).Sites {
		if s.ID == "site-b" && (s.Name != "Site B" || s.Status != federation.Online) {
			t.Errorf("a forged heartbeat was accepted: %+v", s)
		}
	}
	if k := trusted(t, m.api[c], "site-b"); k.Key != m.key(t, b).Key() || k.Refused == nil {
		t.Errorf("site-c shows %+v for site-b", k)
	}
	letters, err := m.api[c].DeadLetters(t.Context(), ask.Page{})
	if err != nil || letters.Total != 3 {
		t.Fatalf("site-c has %d dead letters, %v", letters.Total, err)
	}
	for _, l := range letters.Items {
		if l.Code != string(fault.Forbidden) || !strings.Contains(l.Reason, "rejected message from site-b") {
			t.Errorf("a dead letter is %+v", l)
		}
		if _, err := m.api[c].RetryDeadLetter(t.Context(), ask.DeadLetterID{ID: l.ID}); !fault.Is(err, fault.Forbidden) {
			t.Errorf("a retry of %+v: %v", l, err)
		}
	}
}

// A client with access to the NATS server of a site but without its key must not be able to share alerts.
func TestOriginShowsRejectionOfAlertSignedWithWrongKey(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{})
	data, err := json.Marshal(federation.Share(alert("forged", federation.Critical).Alert("01-forged", time.Now()),
		m.identity(1)))
	if err != nil {
		t.Fatal(err)
	}
	intruder := m.Sites[1].Bus(t, "site-b", "intruder") // signs with its own key
	if _, err := intruder.Store(t.Context(),
		[]function.Message{{Subject: subject.Alert(federation.Critical), ID: "forged", Payload: data}}); err != nil {
		t.Fatal(err)
	}
	m.raise(t, 1, alert("honest", federation.Critical))
	m.arrives(t, 0, "honest")
	natstest.Eventually(t, "the origin shows the rejected alert", func() bool {
		out, _ := deliveries(t, m.api[1])
		return equals(out.Refused, 1) && equals(out.Stored, 1) && equals(out.Acknowledged, 2)
	})
	if got := m.titled(t, 0, "forged"); len(got) != 0 {
		t.Errorf("the alert is stored: %+v", got)
	}
	if k := trusted(t, m.api[0], "site-b"); k.Refused == nil || k.Refused.Key != natstest.Key(t, "site-b").Key() ||
		k.Refused.Reason != string(identity.WrongKey) {
		t.Errorf("site-a shows %+v", k)
	}
}

func TestChangedKeyIsRejectedUntilItIsPinned(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{})
	m.raise(t, 1, alert("before", federation.Critical))
	m.arrives(t, 0, "before")
	old := m.key(t, 1).Key()
	meshtest.StopFunctions(t, m.Sites[1].Functions())
	if err := os.Remove(filepath.Join(m.Sites[1].Settings().IdentityDir, identity.File)); err != nil {
		t.Fatal(err)
	}
	m.api[1] = client(t, "http://"+m.Sites[1].StartFunctions().Addr())
	changed := m.key(t, 1).Key()
	if changed == old {
		t.Fatal("the site still has the old key")
	}
	m.raise(t, 1, alert("after", federation.Critical))
	var letters ask.List[ask.DeadLetter]
	natstest.Eventually(t, "the alert with the new key is rejected", func() bool {
		var err error
		letters, err = m.api[0].DeadLetters(t.Context(), ask.Page{})
		return err == nil && letters.Total > 0
	})
	natstest.Eventually(t, "the new key is shown as rejected", func() bool {
		k := trusted(t, m.api[0], "site-b")
		return k.Key == old && k.Refused != nil && k.Refused.Key == changed && k.Refused.Reason == string(identity.WrongKey)
	})
	if _, err := m.api[0].PinKey(t.Context(), "site-b", changed); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the site is online again",
		func() bool { return m.status(t, 0, "site-b") == federation.Online })
	if _, err := m.api[0].RetryDeadLetter(t.Context(), ask.DeadLetterID{ID: letters.Items[0].ID}); err != nil {
		t.Errorf("retrying the rejected messages: %v", err)
	}
	m.arrives(t, 0, "after")
	if k := trusted(t, m.api[0], "site-b"); k.Key != changed || k.PinnedBy != federation.Administrator ||
		k.Refused != nil {
		t.Errorf("site-a shows %+v", k)
	}
	// The site has pinned its own old key too, and shows this until the new one is pinned.
	if k := trusted(t, m.api[1], "site-b"); !k.Local || k.Key != old {
		t.Errorf("site-b shows %+v for itself", k)
	}
}

// The cause of a late heartbeat must show whether the peer is silent or its signature is rejected.
func TestLinkShowsRejectedSignatureAsCause(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	// A heartbeat with a rejected signature counts as missing.
	m := start(t, meshtest.Options{Settings: []string{"FEDERATION_DEGRADED_AFTER_SECONDS=4"}})
	m.raise(t, 1, alert("known", federation.Critical))
	m.arrives(t, 0, "known")
	if _, err := m.api[0].PinKey(t.Context(), "site-b", natstest.Key(t, "site-x").Key()); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the link shows the rejected signature as its cause", func() bool {
		for _, l := range m.topology(t, 0).Links {
			return l.Status != federation.Healthy && l.Cause == federation.AuthRefused
		}
		return false
	})
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	if was, err := m.api[0].UnpinKey(ctx, "site-b"); err != nil || was.Key != natstest.Key(t, "site-x").Key() {
		t.Errorf("unpinning: %+v, %v", was, err)
	}
	natstest.Eventually(t, "the next key of the peer is pinned",
		func() bool { return m.link(t, 0, "link-site-a-site-b") == federation.Healthy })
	if k := trusted(t, m.api[0], "site-b"); k.Key != m.key(t, 1).Key() || k.PinnedBy != federation.FirstSeen {
		t.Errorf("site-a has pinned %+v", k)
	}
}
