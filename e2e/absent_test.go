package e2e_test

import (
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// addToCase adds an entry to a case at site i, as soon as the site accepts it.
func (m mesh) addToCase(t *testing.T, i int, id string, in ask.CaseInput) {
	t.Helper()
	natstest.Eventually(t, "the site accepts the entry "+string(in.Kind), func() bool {
		_, err := m.api[i].AppendToCase(t.Context(), id, in)
		return err == nil
	})
}

func offerTo(i int) ask.CaseInput {
	return ask.CaseInput{Kind: federation.EntryOffered, Offer: &federation.OfferBody{
		To: meshtest.SiteID(i), Assessment: "a", LastAction: "b", NextStep: "c", Blockers: "none",
	}}
}

func (m mesh) openCase(t *testing.T, i int, n ask.NewCase) string {
	t.Helper()
	c, err := m.api[i].OpenCase(t.Context(), n)
	if err != nil {
		t.Fatal(err)
	}
	return c.ID
}

func TestCaseReachesFurtherSiteWhileItsAuthorIsAway(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 3})
	m.awaitPeers(t) // site-c can offer the case to site-b only if it knew that site before the cut
	accept := ask.CaseInput{Kind: federation.EntryAccepted}
	id := m.openCase(t, 1, ask.NewCase{Title: "Ransomware"})
	m.addToCase(t, 1, id, offerTo(0))
	m.addToCase(t, 0, id, accept)
	m.Sites[1].Line.Set(linkproxy.Cut)
	m.addToCase(t, 0, id, offerTo(2))
	m.addToCase(t, 2, id, accept)

	// Site-c offers the case to the absent site. That site may accept at any time, so a withdrawal is not enough.
	m.addToCase(t, 2, id, offerTo(1))
	m.addToCase(t, 2, id, ask.CaseInput{Kind: federation.EntryWithdrawn})
	closing := ask.CaseInput{Kind: federation.EntryChanged, Change: &federation.ChangedBody{Closed: new(true)}}
	if _, err := m.api[2].AppendToCase(t.Context(), id, closing); !fault.Is(err, fault.Conflict) {
		t.Errorf("closing before the answer: got %v, want a conflict", err)
	}
	m.Sites[1].Line.Set(linkproxy.Pass)
	m.addToCase(t, 2, id, closing)
}

// note writes a note about an alert at site i, and returns its ID.
func (m mesh) note(t *testing.T, i int, alertID, text string) string {
	t.Helper()
	e, err := m.api[i].AppendTimeline(t.Context(), alertID, ask.TimelineInput{Kind: federation.EntryNote, Text: text})
	if err != nil {
		t.Fatal(err)
	}
	return e.ID
}

// hasEntries waits until the timeline of the alert with a title has n entries at every site.
func (m mesh) hasEntries(t *testing.T, title string, n int) {
	t.Helper()
	for i := range m.Sites {
		id := m.arrives(t, i, title)[0].ID
		natstest.Eventually(t, "the timeline is complete at "+string(meshtest.SiteID(i)), func() bool {
			got, err := m.api[i].Timeline(t.Context(), id)
			return err == nil && len(got.Items) == n
		})
	}
}

func TestOriginGetsEntriesOfRetractedAlertAndSendsNone(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 3})
	a := m.raise(t, 0, alert("Beacon", federation.High))
	atPeer := m.arrives(t, 1, a.Title)[0]
	m.arrives(t, 2, a.Title)
	m.change(t, 0, a.ID, federation.AlertPatch{Retraction: "a test"})
	m.note(t, 1, atPeer.ID, "we see it too")
	m.note(t, 0, a.ID, "you are right")
	entries := func(i int) int {
		return len(must(m.api[i].Timeline(t.Context(), m.titled(t, i, a.Title)[0].ID))(t).Items)
	}
	natstest.Eventually(t, "the origin has both notes", func() bool { return entries(0) == 2 })
	m.note(t, 0, m.raise(t, 0, alert("Marker", federation.High)).ID, "later")
	m.hasEntries(t, "Marker", 1)
	if atAuthor, atThird := entries(1), entries(2); atAuthor != 1 || atThird != 0 {
		t.Errorf("the author of one note has %d entries, and the third site %d, want 1 and 0", atAuthor, atThird)
	}
}
