package e2e_test

import (
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// takeBacks are the changes that take an alert back from the peers, by the title of their alert.
var takeBacks = map[string]federation.AlertPatch{
	"retracted": {Retraction: "newer-text"}, "red": {TLP: federation.TLPRed}, "strict": {TLP: federation.TLPAmberStrict},
}

func TestTakingBackPassesLaterGateWithoutNewerContent(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		gate federation.GateSetting
		day  int // on which the alerts are raised
	}{
		"sensor":     {gate: federation.GateSetting{ExceptSources: []string{"hr"}}},
		"severity":   {gate: federation.GateSetting{MinSeverity: federation.Critical}},
		"old alerts": {gate: federation.GateSetting{ExceptSources: []string{"hr"}}, day: -30},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sites, ids := newMesh(t, meshtest.Options{Settings: comparing}), map[string]string{}
			onDay(t, sites, c.day, 2, func(t *testing.T, m mesh) {
				for title := range takeBacks {
					ids[title] = m.raise(t, 0, from("hr", title, federation.High)).ID
					m.arrives(t, 1, title)
				}
				m.setGate(t, 0, "site-b", federation.Outbound, c.gate)
			})
			var never string
			onDay(t, sites, 0, 1, func(t *testing.T, m mesh) {
				never = m.raise(t, 0, from("hr", "never shared", federation.High)).ID
				m.change(t, 0, never, federation.AlertPatch{Retraction: "newer-text"})
				for title, patch := range takeBacks {
					m.change(t, 0, ids[title], federation.AlertPatch{Description: new("newer-text")})
					m.change(t, 0, ids[title], patch)
				}
			})
			onDay(t, sites, 0, 2, func(t *testing.T, m mesh) {
				for title := range takeBacks {
					natstest.Eventually(t, title+" is taken back", func() bool { return m.titled(t, 1, title)[0].Retraction != nil })
				}
			})
			found := filesWith(t, sites.Sites[1:], []string{"newer-text", never, ids["red"]})
			if len(found) != 1 || len(found[ids["red"]]) == 0 {
				t.Errorf("want only the ID of the shared alert in the files of the peer: %v", found)
			}
		})
	}
}

func TestPeerThatWasAwayGetsNoEntriesOfAlertThatWasTakenBack(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{})
	m.awaitPeers(t)
	m.Sites[1].Stop()
	for title, patch := range takeBacks {
		id := m.raise(t, 0, from("edr", title, federation.High)).ID
		m.note(t, 0, id, "withheld-text")
		m.attachText(t, 0, id, "withheld-text", false)
		m.change(t, 0, id, patch)
	}
	m.note(t, 0, m.raise(t, 0, from("edr", "control", federation.High)).ID, "control-text")
	m.Sites[1].Serve()
	m.hasEntries(t, "control", 1)
	m.Sites[1].Stop()
	found := filesWith(t, m.Sites[1:], []string{"withheld-text", "control-text"})
	if len(found) != 1 || len(found["control-text"]) == 0 {
		t.Errorf("want only the control in the files of the peer: %v", found)
	}
}

func TestPeerShowsOwnerWhoTookAlertWhileItWasRed(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{})
	assign := func(id, owner string) {
		in := ask.TimelineInput{Kind: federation.EntryOwner, Owner: &owner, TakeOver: true}
		succeeds(t)(m.api[0].AppendTimeline(t.Context(), id, in))
	}
	for _, last := range []string{"Cleo", ""} {
		a := m.raise(t, 0, from("edr", "owned by "+last, federation.High))
		atPeer := m.arrives(t, 1, a.Title)[0].ID
		owners := func(i int, id string) (names string) {
			for _, o := range must(m.api[i].Timeline(t.Context(), id))(t).Owners {
				names += o.Person
			}
			return names
		}
		assign(a.ID, "Ana")
		natstest.Eventually(t, "the peer has the first owner", func() bool { return owners(1, atPeer) == "Ana" })
		m.change(t, 0, a.ID, federation.AlertPatch{TLP: federation.TLPRed})
		assign(a.ID, "Ben")
		assign(a.ID, last)
		m.change(t, 0, a.ID, federation.AlertPatch{TLP: federation.TLPAmber})
		natstest.Eventually(t, "both sites have the last owner", func() bool {
			return owners(0, a.ID) == last && owners(1, atPeer) == last
		})
	}

	a := m.raise(t, 0, labelled("private", federation.TLPRed))
	in := ask.TimelineInput{Kind: federation.EntryOwner, Owner: new("Dora"), ThisSiteOnly: true}
	succeeds(t)(m.api[0].AppendTimeline(t.Context(), a.ID, in))
	m.change(t, 0, a.ID, federation.AlertPatch{TLP: federation.TLPAmber})
	if entries := must(m.api[0].Timeline(t.Context(), a.ID))(t).Items; len(entries) != 1 {
		t.Errorf("an owner for this site only was repeated: %+v", entries)
	}
}

func TestFirstStricterGateAfterRestartStopsWaitingAlerts(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{})
	m.awaitPeers(t)
	m.setGate(t, 0, "site-b", federation.Outbound, federation.GateSetting{ExceptSources: []string{"lab"}})
	m.raise(t, 0, from("edr", "first", federation.High))
	m.arrives(t, 1, "first")
	m.Sites[0].Stop()
	m.Sites[0].Serve()
	m.awaitPeers(t)
	m.Sites[1].Stop()
	for _, source := range []string{"hr", "edr"} {
		m.published(t, 0, m.raise(t, 0, from(source, "of "+source, federation.High)))
	}
	m.setGate(t, 0, "site-b", federation.Outbound, federation.GateSetting{ExceptSources: []string{"hr", "lab"}})
	m.Sites[1].Serve()
	m.arrives(t, 1, "of edr")
	if leaked := m.titled(t, 1, "of hr"); len(leaked) > 0 {
		t.Errorf("the peer has got %q", leaked[0].Title)
	}
}
