package console_test

import (
	"testing"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestPagesShowUnreachableSiteAndOfferTakeover(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	ctx, s := t.Context(), startWith(t, func(_ int, s *settings.Settings) { s.ReconcileSeconds = 1 })
	raise(t, s.b, "Ransomware", federation.Critical)
	s.awaitFromPeer(t, "Ransomware")
	alerts, err := s.a.Alerts(ctx, ask.AlertFilter{})
	if err != nil {
		t.Fatal(err)
	}
	c, err := s.b.OpenCase(ctx, ask.NewCase{Title: "Beacons", Sites: []federation.SiteID{"site-a"}})
	if err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the case has arrived", func() bool {
		got, err := s.a.Case(ctx, c.ID)
		return err == nil && got.Participates("site-a")
	})
	natstest.Eventually(t, "the sites have reconciled", func() bool {
		d, err := s.a.Deliveries(ctx)
		return err == nil && d.Deliveries[0].Reconciliation != nil && d.Deliveries[1].Reconciliation != nil
	})
	if _, err := s.Lines.Set(ctx, "link-site-a-site-b", linkproxy.Setting{Mode: linkproxy.LineCut}); err != nil {
		t.Fatal(err)
	}
	id := alerts.Items[0].ID
	note := ask.TimelineInput{Kind: federation.EntryNote, Text: "Do not reboot the hosts."}
	if _, err := s.a.AppendTimeline(ctx, id, note); err != nil {
		t.Fatal(err)
	}

	const pending = `document.querySelector('.origin-away')?.textContent.includes('is unreachable since') &&
		document.querySelector('.entries').textContent.includes('pending at Site B')`
	const unknown = `document.querySelector('.unknown-alerts') && document.body.innerText.includes('later alerts unknown')`
	for _, page := range []struct{ name, path, condition string }{
		{"alert", "/alerts/" + id, pending}, {"panel", "/alerts", pending},
		{"site", "/sites/site-b", unknown}, {"deliveries", "/deliveries", unknown},
	} {
		p := s.browser.Open(t, s.Sites[0].API+page.path, browsertest.Desk)
		p.Await(page.path+" says that site-b is away", page.condition)
		p.Accessible()
		picture(t, p, "away-"+page.name)
		p.Close()
	}

	p := s.browser.Open(t, s.Sites[0].API+"/cases/"+c.ID, browsertest.Desk)
	p.Await("the page offers the takeover", `document.querySelector('body.live #owner-down')`)
	p.Click(`#owner-down summary`)
	p.Accessible()
	picture(t, p, "away-case")
	p.Click(`button[value=taken_over]`)
	p.Await("this site owns the case", `document.querySelector('.crumb').textContent.includes('Owned by this site') &&
		document.querySelector('.entries li').textContent.includes('pending at Site B')`)
}
