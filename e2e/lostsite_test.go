package e2e_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// awaitAudience waits until every site knows that the origin has all other sites as peers.
func (m mesh) awaitAudience(t *testing.T, origin int) {
	t.Helper()
	m.awaitPeers(t)
	for i := range m.Sites {
		st := m.database(t, i)
		natstest.Eventually(t, "the site has the statements of its peers", func() bool {
			peers := must(st.AudienceStatement(t.Context(), meshtest.SiteID(origin)))(t).Peers
			present := must(st.Presence(t.Context(), meshtest.SiteID(i)))(t).Present
			return len(peers) == len(m.Sites)-1 && len(present) == len(peers)
		})
	}
}

// awaitTimeline waits until the alert with a title has n entries at the given sites.
func (m mesh) awaitTimeline(t *testing.T, title string, n int, sites ...int) {
	t.Helper()
	for _, i := range sites {
		id := m.arrives(t, i, title)[0].ID
		natstest.Eventually(t, fmt.Sprintf("%s has %d entries about %q", meshtest.SiteID(i), n, title), func() bool {
			return len(must(m.api[i].Timeline(t.Context(), id))(t).Items) == n
		})
	}
}

// lacking returns the sites that lack an entry of site i about an alert.
func (m mesh) lacking(t *testing.T, i int, alertID string) (sites []federation.SiteID) {
	t.Helper()
	q := ask.LogReadersQuery{AlertID: alertID}
	for _, r := range must(askWithinLimit(t, m.reader(t, i), meshtest.SiteID(i), ask.LogReaders, q))(t).Items {
		if len(r.Unread) > 0 {
			sites = append(sites, r.Site)
		}
	}
	return sites
}

// fetchedTitles lets a site ask a hub for all messages of an origin, also for those that the hub would not list. It
// returns the titles of the alerts in the answer that are not retracted.
func (m mesh) fetchedTitles(t *testing.T, site, hub, origin int) (titles []string) {
	t.Helper()
	q := lostsite.Query{Origin: meshtest.SiteID(origin)}
	q.Span = federation.Span{After: federation.Mark{At: time.Now().Add(-time.Hour)}, Until: time.Now()}
	all := audiencedb.SignedQuery{Own: meshtest.SiteID(hub), Peer: meshtest.SiteID(hub), Origin: q.Origin}
	if err := m.database(t, hub).EachSigned(t.Context(), all, q.Span, func(h federation.Held) bool {
		q.Alerts = append(q.Alerts, h)
		return true
	}); err != nil {
		t.Fatal(err)
	}
	bus := m.speaker(t, site)
	bus.SetKeys(m.key(t, site), trusting{})
	var answer lostsite.Fetched
	natstest.Eventually(t, "the hub has caught up", func() bool {
		var err error
		answer, err = function.Ask(t.Context(), bus, all.Own, lostsite.Fetch(meshtest.SiteID(site)), q)
		return err == nil
	})
	for _, message := range answer.Messages {
		var a federation.SharedAlert
		if err := json.Unmarshal(message.Payload, &a); err != nil {
			t.Fatal(err)
		}
		if a.Retraction == nil {
			titles = append(titles, a.Title)
		}
	}
	slices.Sort(titles)
	return titles
}

func TestSitesWorkOnLastAlertsOfAbsentOrigin(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	const hub, origin, late = 0, 1, 2
	m := start(t, meshtest.Options{Sites: 3, Settings: comparing})
	m.setGate(t, origin, "site-c", federation.Outbound, federation.GateSetting{ExceptSources: []string{"hr"}})
	m.setGate(t, late, "site-b", federation.Inbound, federation.GateSetting{ExceptSources: []string{"noise"}})
	m.awaitAudience(t, origin)
	m.Sites[late].Line.Set(linkproxy.Cut)

	gated := m.raise(t, origin, from("hr", "gated", federation.Critical))
	m.note(t, origin, gated.ID, "gated note")
	m.raise(t, origin, from("noise", "unwanted", federation.Critical))
	red := m.raise(t, origin, from("edr", "turns red", federation.Critical))
	m.arrives(t, hub, red.Title)
	m.change(t, origin, red.ID, federation.AlertPatch{TLP: federation.TLPRed})
	attack := from("edr", "ransomware", federation.Critical)
	attack.RawLog = "<script> & \u2028 \u00e4" // encoders differ in these characters, and the signature covers the bytes
	m.note(t, origin, m.raise(t, origin, attack).ID, "last note")
	m.awaitTimeline(t, attack.Title, 1, hub)
	m.arrives(t, hub, gated.Title) // alerts can arrive in any order
	m.arrives(t, hub, "unwanted")
	m.Sites[origin].Line.Set(linkproxy.Cut)

	atHub := m.arrives(t, hub, attack.Title)[0].ID
	m.note(t, hub, m.arrives(t, hub, gated.Title)[0].ID, "gated note")
	_, sum := m.attachText(t, hub, atHub, "memory dump", false)
	if got, want := m.lacking(t, hub, atHub), []federation.SiteID{"site-b", "site-c"}; !slices.Equal(got, want) {
		t.Errorf("the file is pending at %v, want %v", got, want)
	}
	m.Sites[late].Line.Set(linkproxy.Pass)
	m.awaitTimeline(t, attack.Title, 2, late)
	m.note(t, late, m.arrives(t, late, attack.Title)[0].ID, "do not reboot")
	m.awaitTimeline(t, attack.Title, 3, hub)
	chunk := must(askWithinLimit(t, m.reader(t, late), "site-c", ask.FetchFileChunk, ask.FileChunkQuery{SHA256: sum}))(t)
	if !strings.Contains(string(chunk.Data), "memory dump") {
		t.Errorf("site-c has the file %q", chunk.Data)
	}
	if got, want := m.lacking(t, hub, atHub), []federation.SiteID{"site-b"}; !slices.Equal(got, want) {
		t.Errorf("the file is pending at %v, want %v", got, want)
	}
	natstest.Eventually(t, "the gated alert names site-c as excluded", func() bool {
		away := must(m.api[hub].Timeline(t.Context(), m.arrives(t, hub, gated.Title)[0].ID))(t).OriginAway
		return away != nil && len(away.Reached) == 0 && slices.Equal(away.Excluded, []federation.SiteID{"site-c"})
	})
	for _, text := range []string{"gated", "unwanted", "turns red"} {
		if tables := m.tablesWith(t, late, text); len(tables) > 0 {
			t.Errorf("site-c has %q in %v", text, tables)
		}
	}

	if got := m.fetchedTitles(t, late, hub, origin); !slices.Equal(got, []string{"ransomware", "unwanted"}) {
		t.Errorf("site-c asks the hub for each stored alert, and gets %q", got)
	}

	m.Sites[origin].Line.Set(linkproxy.Pass)
	m.note(t, origin, m.arrives(t, origin, attack.Title)[0].ID, "back")
	m.awaitTimeline(t, attack.Title, 4, hub, origin, late)
	m.arrives(t, late, m.raise(t, origin, from("edr", "marker", federation.Critical)).Title)
	if n := m.total(t, late, ""); n != 2 {
		t.Errorf("site-c has %d alerts, want the attack and the marker", n)
	}
}

func TestHubCatchesUpBeforeItForwards(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	const hub, origin, late, witness = 0, 1, 2, 3
	m := start(t, meshtest.Options{Sites: 4, Settings: comparing})
	m.awaitAudience(t, origin)
	m.Sites[late].Line.Set(linkproxy.Cut)
	var ids []string
	for _, title := range []string{"erased " + password, "retracted " + password, "valid"} {
		ids = append(ids, m.raise(t, origin, from("edr", title, federation.Critical)).ID)
		m.arrives(t, hub, title)
	}
	meshtest.StopFunctions(t, m.Sites[hub].Functions()) // its NATS server keeps running, so only site-d learns the following
	m.change(t, origin, ids[1], federation.AlertPatch{Retraction: "a mistake"})
	erasure := must(m.api[origin].Erase(t.Context(), ask.NewErasure{Target: federation.EraseAlert, ID: ids[0], Reason: "a secret"}))(t)
	natstest.Eventually(t, "site-d has the erasure and the retraction", func() bool {
		return m.isConfirmed(t, origin, erasure.ID, "site-b", "site-d") && len(m.tablesWith(t, witness, "a mistake")) > 0
	})
	m.Sites[origin].Line.Set(linkproxy.Cut)
	m.Sites[late].Line.Set(linkproxy.Pass)
	m.Sites[hub].StartFunctions(functions.Names()...)

	m.arrives(t, late, "valid")
	if tables := m.tablesWith(t, late, password); len(tables) > 0 {
		t.Errorf("site-c has erased or retracted content in %v", tables)
	}
	if tables := m.tablesWith(t, hub, "erased "+password); len(tables) > 0 {
		t.Errorf("the hub has erased content in %v", tables)
	}
}
