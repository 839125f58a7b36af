package e2e_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func labelled(title string, l federation.TLP) federation.NewAlert {
	n := alert(title, federation.Critical)
	n.TLP = l
	return n
}

func TestTLPRedAndAmberStrictAlertsAreNotShared(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{})
	natstest.Eventually(t, "the link is healthy",
		func() bool { return m.link(t, 1, "link-site-a-site-b") == federation.Healthy })

	preview, err := m.api[1].PreviewSharing(t.Context(), labelled("one in red", federation.TLPRed))
	if err != nil || len(preview.Peers) != 1 || preview.Peers[0].Peer != "site-a" || preview.Peers[0].Admitted ||
		preview.Peers[0].Rule != federation.RuleTLP ||
		!preview.Gate.Federation || preview.Gate.MinSeverity != federation.High {
		t.Errorf("the preview of red is %+v, %v", preview, err)
	}
	preview, err = m.api[1].PreviewSharing(t.Context(), alert("the marker", federation.Critical))
	if err != nil || len(preview.Peers) != 1 || !preview.Peers[0].Admitted || preview.TLP != federation.TLPAmber {
		t.Errorf("the preview of the marker is %+v, %v", preview, err)
	}
	if n := m.total(t, 1, ""); n != 0 {
		t.Errorf("the previews stored %d alerts", n)
	}

	kept := map[string]federation.TLP{"one in red": federation.TLPRed, "one in strict amber": federation.TLPAmberStrict}
	for title, l := range kept {
		m.published(t, 1, m.raise(t, 1, labelled(title, l)))
	}
	m.raise(t, 1, alert("the marker", federation.Critical))
	if got := m.arrives(t, 0, "the marker")[0].TLP; got != federation.TLPAmber {
		t.Errorf("the marker is %q at the peer", got)
	}
	wire := m.wire(t, 1)
	if len(wire) != 1 || !strings.Contains(wire[0], "the marker") {
		t.Errorf("the stream of the peers holds %q", wire)
	}
	for title, l := range kept {
		if got := m.titled(t, 1, title); len(got) != 1 || got[0].TLP != l {
			t.Errorf("%q is stored at its site as %+v", title, got)
		}
		if got := m.titled(t, 0, title); len(got) != 0 {
			t.Errorf("%q is at the peer", title)
		}
		for _, payload := range wire {
			if strings.Contains(payload, title) {
				t.Errorf("%q is in the stream of the peers", title)
			}
		}
	}
	text := metrics(t, m.Sites[1].API)
	for _, line := range []string{
		`aurora_sharing_decisions_total{decision="kept",peer="site-a",rule="tlp",site="site-b"} 2`,
		`aurora_sharing_decisions_total{decision="admitted",peer="site-a",rule="admitted",site="site-b"} 1`,
	} {
		if !strings.Contains(text, line+"\n") {
			t.Errorf("the metrics contain %[2]s, want %[1]s", line, lines(text, "sharing_decisions"))
		}
	}
}

// wire returns all payloads in the stream for the peers of site i. It fails the test if messages have been deleted.
func (m mesh) wire(t *testing.T, i int) []string {
	t.Helper()
	payloads, gone := m.remaining(t, i)
	if gone > 0 {
		t.Fatalf("%d messages were deleted from the stream of site %d", gone, i)
	}
	return payloads
}

// remaining returns the payloads in the stream for the peers of site i, and the number of deleted messages.
func (m mesh) remaining(t *testing.T, i int) (payloads []string, gone int) {
	t.Helper()
	site := m.Sites[i].ID
	s, err := m.reader(t, i).JetStream().Stream(t.Context(), subject.AlertStream(site))
	if err != nil {
		t.Fatal(err)
	}
	for state, seq := s.CachedInfo().State, uint64(1); seq <= state.LastSeq; seq++ {
		switch msg, err := s.GetMsg(t.Context(), seq); {
		case errors.Is(err, jetstream.ErrMsgNotFound):
			gone++
		case err != nil:
			t.Fatal(err)
		default:
			payloads = append(payloads, string(msg.Data))
		}
	}
	return payloads, gone
}

func TestPeerCannotReadEventStreamOrDeleteAlertStream(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{})
	m.published(t, 1, m.raise(t, 1, labelled("for nobody else", federation.TLPRed)))
	read := func(i int, request string) error {
		nc := m.Sites[i].Bus(t, m.Sites[i].ID, "reader").Conn()
		_, err := nc.Request(request, []byte(`{"last_by_subj":"aurora.site.site-b.event.>"}`), natstest.Limit)
		return err
	}
	for _, request := range []string{"STREAM.MSG.GET.EVENTS_site-b", "STREAM.INFO.EVENTS_site-b",
		"STREAM.DELETE.ALERTS_site-b", "CONSUMER.CREATE.EVENTS_site-b", "DIRECT.GET.EVENTS_site-b"} {
		if err := read(0, "$JS.site-b.API."+request); !errors.Is(err, nats.ErrNoResponders) {
			t.Errorf("the peer received a response to %s: %v", request, err)
		}
	}
	if err := read(1, "$JS.site-b.API.STREAM.MSG.GET.EVENTS_site-b"); err != nil {
		t.Errorf("the site cannot read its own stream: %v", err)
	}
	// The same applies in the other direction.
	if err := read(1, "$JS.site-a.API.STREAM.INFO.EVENTS_site-a"); !errors.Is(err, nats.ErrNoResponders) {
		t.Errorf("a leaf can read the streams of the hub: %v", err)
	}
}

func TestAlertThatBecameRedDuringCutIsNotShownAsStored(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m, proxy := proxied(t, meshtest.Options{})
	m.raise(t, 1, alert("first", federation.Critical))
	m.arrives(t, 0, "first")
	proxy.Set(linkproxy.Cut)
	id := m.raise(t, 1, alert("secret", federation.Critical)).ID
	m.change(t, 1, id, federation.AlertPatch{TLP: federation.TLPRed})
	m.published(t, 1, m.raise(t, 1, alert("marker", federation.Critical)))
	proxy.Set(linkproxy.Pass)
	m.arrives(t, 0, "marker")
	natstest.Eventually(t, "the alert counts as not shared", func() bool {
		return must(m.api[1].AlertDeliveries(t.Context(), id))(t).Deliveries[0].State == federation.DeliveryNotShared
	})
}
