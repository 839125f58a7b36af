package console_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/auroramesh/auroramesh/internal/demo/scenario"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// envScreenshots is the folder for screenshots of all pages: just screenshots.
const envScreenshots = "AURORAMESH_SCREENSHOTS"

func TestPagesAreAccessibleAndSavedAsScreenshots(t *testing.T) {
	dir := os.Getenv(envScreenshots)
	if dir == "" {
		t.Skip("SKIPPED, NO SCREENSHOTS: set " + envScreenshots + " to a folder")
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	s := start(t)
	for i, name := range []string{"c2-beacon", "ransomware", "phishing"} {
		story(t, s.b, name, uint64(i))
	}
	story(t, s.a, "lateral-movement", 7)
	for i, c := range []*apiclient.Client{s.a, s.b} {
		if _, err := c.SetAgents(t.Context(), federation.Agents{Total: 120 + i*40, Online: 118 + i*37}); err != nil {
			t.Fatal(err)
		}
	}
	mine, err := s.a.Alerts(t.Context(), ask.AlertFilter{Severity: federation.High})
	if err != nil || len(mine.Items) == 0 {
		t.Fatalf("found no alert: %v", err)
	}
	work, offered := casesInPictures(t, s, mine.Items)
	for _, size := range []browsertest.Size{{Width: 390, Height: 844}, {Width: 1440, Height: 900}, browsertest.Wall} {
		for name, path := range map[string]string{
			"map": "/mesh", "matrix": "/matrix", "queue": "/alerts", "alert": "/alerts/" + mine.Items[len(mine.Items)-1].ID,
			"link": "/links/link-site-a-site-b?hours=1", "site": "/sites/site-b", "deliveries": "/deliveries",
			"cases": "/cases", "case": "/cases/" + work, "case-offer": "/cases/" + offered + "/offer?to=site-b",
			"case-new": "/cases/new?id=" + mine.Items[0].ID,
			"query":    "/alerts?query=severity:>=high+origin:peers", "matching": "/alerts/matching?query=status:open",
			"search": "/search?sites=all&value=T1071.001", "wall": "/wall", "person": "/person", "styleguide": "/styleguide",
		} {
			p := s.browser.Open(t, s.Sites[0].API+path, size)
			switch name {
			case "styleguide", "person", "case-new", "matching": // nothing changes on these pages
			case "search":
				p.Await("all sites answered", `document.body.innerText.includes('2 of 2 sites searched')`)
			default:
				p.Await("the page is live", `document.body.classList.contains('live')`)
			}
			for _, scheme := range browsertest.Schemes {
				p.Scheme(scheme)
				p.Accessible()
				file := filepath.Join(dir, fmt.Sprintf("%s-%d-%s.png", name, size.Width, scheme))
				if err := os.WriteFile(file, p.Screenshot(), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			p.Close()
		}
	}
}

// casesInPictures opens three cases: one that site A offers to site B, one that site A can offer, and one that site B
// offers to site A. It returns the IDs of the first two.
func casesInPictures(t *testing.T, s *sites, alerts []federation.Alert) (work, offered string) {
	t.Helper()
	open := func(at *apiclient.Client, n ask.NewCase) string {
		t.Helper()
		c, err := at.OpenCase(t.Context(), n)
		if err != nil {
			t.Fatal(err)
		}
		return c.ID
	}
	add := func(at *apiclient.Client, id string, n ask.CaseInput) {
		t.Helper()
		if _, err := at.AppendToCase(t.Context(), id, n); err != nil {
			t.Fatal(err)
		}
	}
	var ids []string
	for _, a := range alerts[:min(len(alerts), 4)] {
		ids = append(ids, a.ID)
	}
	offer := func(to federation.SiteID) ask.CaseInput {
		return ask.CaseInput{Kind: federation.EntryOffered, Offer: &federation.OfferBody{
			To: to, Assessment: "A fake updater arrived by e-mail. Seven hosts at three sites contact the same address.",
			LastAction: "ws-2210 isolated at 15:11. Address blocked at Site B.", NextStep: "Isolate ws-0417, ws-0422 and srv-print-01.",
			Blockers: "The image of srv-print-01 takes an hour.",
		}}
	}
	work = open(s.a, ask.NewCase{Title: "Fake updater contacts 203.0.113.7", Alerts: ids, Sites: []federation.SiteID{"site-b"}})
	for i, text := range []string{"Block 203.0.113.7 at Site A", "Isolate ws-0417, ws-0422, srv-print-01", "Memory images of ws-4008, ws-4031"} {
		add(s.a, work, ask.CaseInput{Kind: federation.EntryTask, Task: &federation.TaskBody{Text: text, Person: []string{"Ana", "", "Sef"}[i], Done: i == 2}})
	}
	add(s.a, work, ask.CaseInput{Kind: federation.EntryNote, Text: "ws-2210 runs another build of updater.exe.\nIt arrived with the e-mail “Invoice Q4”."})
	add(s.a, work, offer("site-b"))
	offered = open(s.a, ask.NewCase{Title: "Sign-in after 312 failures on vpn-gw-01", Alerts: ids[:1]})
	add(s.b, open(s.b, ask.NewCase{Title: "Shadow copies deleted on a file server", Severity: federation.Critical}), offer("site-a"))
	return work, offered
}

// story creates all alerts of a scenario.
func story(t *testing.T, at *apiclient.Client, name string, seed uint64) {
	t.Helper()
	run, err := scenario.New(name, seed)
	if err != nil {
		t.Fatal(err)
	}
	for i := range run.Len() {
		if _, _, _, err := at.Raise(t.Context(), run.Alert(i)); err != nil {
			t.Fatal(err)
		}
	}
}
