package console_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// offerIsNoticed continues on a page of site-a that shows browser notifications.
func (s *sites) offerIsNoticed(t *testing.T, p *browsertest.Page) {
	t.Helper()
	c, err := s.b.OpenCase(t.Context(), ask.NewCase{Title: "Ransomware at the branch"})
	if err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "site-b offers the case", func() bool {
		_, err := s.b.AppendToCase(t.Context(), c.ID, ask.CaseInput{Kind: federation.EntryOffered,
			Offer: &federation.OfferBody{To: "site-a", Assessment: "a", LastAction: "b", NextStep: "c", Blockers: "none"}})
		return err == nil
	})
	const offers = `shown.filter(n => n.includes('Case offered by site-b: Ransomware at the branch')).length`
	p.Await("the browser shows the offer", offers+` === 1`)
	if _, err := s.a.AppendToCase(t.Context(), c.ID, ask.CaseInput{Kind: federation.EntryNote, Text: "seen"}); err != nil {
		t.Fatal(err)
	}
	raise(t, s.a, "After the note", federation.Critical)
	p.Await("the browser shows a later alert, and the offer once",
		`shown.some(n => n.endsWith(': After the note')) && `+offers+` === 1`)

	for i, want := range []string{"Case offered by Site B", "Case offered to Site A"} {
		wall := s.browser.Open(t, s.Sites[i].API+"/wall", browsertest.Desk)
		wall.Await("the wall shows the offer", fmt.Sprintf(`document.querySelector('#offer-%s b')?.textContent === %q`, c.ID, want))
		wall.Accessible()
		picture(t, wall, fmt.Sprint("wall-offer-", i))
		wall.Close()
	}
	report := s.browser.Open(t, s.Sites[0].API+"/report", browsertest.Phone)
	if text := report.Text(); !strings.Contains(text, c.Title) || !strings.Contains(text, "Site B, offered to Site A") {
		t.Errorf("the report lacks the case:\n%s", text)
	}
	report.Accessible()
	report.Close()
}
