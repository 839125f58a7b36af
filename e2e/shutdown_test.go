package e2e_test

import (
	"encoding/json"
	"testing"

	natsgo "github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// sees reports whether site 0 shows site-b and the link with the given states.
func (m mesh) sees(t *testing.T, status federation.SiteStatus, reason federation.SiteReason, link federation.LinkStatus,
	cause federation.Cause) bool {
	t.Helper()
	top := m.topology(t, 0)
	for _, s := range top.Sites {
		if s.ID == "site-b" {
			return s.Status == status && s.Reason == reason && top.Links[0].Status == link && top.Links[0].Cause == cause
		}
	}
	return false
}

func TestStoppedSiteIsOfflineUntilItReturns(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{})
	m.bothSee(t, federation.Healthy, "")
	meshtest.StopFunctions(t, m.Sites[1].Functions())
	natstest.Eventually(t, "the peer is offline after its shutdown", func() bool {
		return m.sees(t, federation.Offline, federation.Leaving, federation.Down, federation.PeerLeaving)
	})
	h, err := m.api[0].LinkHistory(t.Context(), "link-site-a-site-b", 1)
	if err != nil {
		t.Fatal(err)
	}
	if len(h.Transitions) == 0 || h.Transitions[0].To != string(federation.Down) ||
		h.Transitions[0].Cause != federation.PeerLeaving {
		t.Errorf("the history is %v", h.Transitions)
	}
	m.Sites[1].StartFunctions()
	natstest.Eventually(t, "the peer is online again",
		func() bool { return m.sees(t, federation.Online, "", federation.Healthy, "") })
}

// A site announces its shutdown only when no other process of it runs.
func TestOnlyLastProcessAnnouncesShutdown(t *testing.T) {
	m := start(t, meshtest.Options{})
	m.bothSee(t, federation.Healthy, "")
	replica, query := m.Sites[1].StartFunctions("heartbeat"), m.Sites[1].StartFunctions("topologyquery")
	nc := m.Sites[1].Bus(t, "site-b", "listener").Conn()
	gossip, err := nc.SubscribeSync(subject.Health("site-b"))
	if err != nil {
		t.Fatal(err)
	}
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
	last := func(marker string) (leaving bool) {
		t.Helper()
		if err := nc.Publish(subject.Health("site-b"), []byte(marker)); err != nil {
			t.Fatal(err)
		}
		for {
			var msg *natsgo.Msg
			if msg, err = gossip.NextMsg(natstest.Limit); err != nil {
				t.Fatal(err)
			}
			if string(msg.Data) == marker {
				return leaving
			}
			var g federation.Gossip
			if err := json.Unmarshal(msg.Data, &g); err != nil {
				t.Fatal(err)
			}
			leaving = g.Leaving
		}
	}
	meshtest.StopFunctions(t, m.Sites[1].Functions())
	if last("one") {
		t.Error("the shutdown was announced while a replica of heartbeat runs")
	}
	meshtest.StopFunctions(t, replica)
	if last("two") {
		t.Error("the shutdown was announced while another function runs")
	}
	replica = m.Sites[1].StartFunctions("heartbeat")
	meshtest.StopFunctions(t, query)
	meshtest.StopFunctions(t, replica)
	if !last("three") {
		t.Error("the last process did not announce the shutdown")
	}
}
