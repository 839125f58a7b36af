// Package console_test tests the console in Chromium, with two sites of a demo whose link can be interrupted.
package console_test

import (
	"context"
	"slices"
	"testing"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// sites contains two sites and a browser. The tests share them, because each start takes seconds.
type sites struct {
	*demo.Demo
	browser *browsertest.Browser
	a, b    *apiclient.Client
}

func start(t *testing.T) *sites {
	t.Helper()
	return startWith(t, nil)
}

// startWith is like start, but configure changes the settings of each site.
func startWith(t *testing.T, configure func(i int, s *settings.Settings)) *sites {
	t.Helper()
	s := &sites{browser: browsertest.Start(t)}
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	var err error
	s.Demo, err = demo.Start(ctx, demo.Options{Sites: 2, DataDir: t.TempDir(), Version: "0.0.1", Lines: true,
		Log: testlog.Logger(t, "sites"), Configure: configure})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), natstest.Limit)
		defer cancel()
		if err := s.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
	for i, c := range []**apiclient.Client{&s.a, &s.b} {
		if *c, err = apiclient.New(s.Sites[i].API); err != nil {
			t.Fatal(err)
		}
	}
	// Forms and searches list only the sites that are known when they are loaded.
	for _, c := range []*apiclient.Client{s.a, s.b} {
		natstest.Eventually(t, "the sites know each other", func() bool {
			top, err := c.Topology(t.Context())
			return err == nil && len(top.Sites) == 2
		})
	}
	return s
}

// awaitFromPeer waits until site-a has stored an alert of site-b. A queue that is opened before would count the alert
// as new, and not show it.
func (s *sites) awaitFromPeer(t *testing.T, title string) {
	t.Helper()
	natstest.Eventually(t, "site-a has the alert "+title, func() bool {
		page, err := s.a.Alerts(t.Context(), ask.AlertFilter{Source: "federation:site-b"})
		return err == nil && slices.ContainsFunc(page.Items, func(a federation.Alert) bool { return a.Title == title })
	})
}

func raise(t *testing.T, at *apiclient.Client, title string, severity federation.Severity,
	iocs ...federation.IOC) federation.Alert {
	t.Helper()
	a, _, _, err := at.Raise(t.Context(), federation.NewAlert{
		Title: title, Severity: severity, Source: "suricata", IOCs: federation.IOCInput{Items: iocs},
		MitreTechniques: []string{"T1071.001"}, AffectedAssets: []string{"ws-017"},
	})
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestConsolePagesWorkInBrowser(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := start(t)
	for _, c := range []struct {
		name string
		run  func(*testing.T)
	}{ // the order matters: some use the alerts and the interruption of earlier ones
		{"queue shows a new alert of a peer", s.queueIsLive},
		{"style guide is accessible", s.styleGuideIsAccessible},
		{"queue has filters, pages and search", s.queueHasFilters},
		{"keys act on the alert at the cursor", s.keysActOnCursor},
		{"a change has a reason and can be undone", s.changesCanBeUndone},
		{"a closed alert can be reopened", s.closedAlertCanBeReopened},
		{"updates keep the forms of an alert", s.formsSurviveUpdates},
		{"a reloaded list goes on after the cursor", s.reloadedListGoesOn},
		{"new alerts do not change the row under the pointer", s.rowStaysUnderPointer},
		{"search finds every field", s.searchFindsEveryField},
		{"alerts of peers show what happened there", s.peerAlertsShowTheirOrigin},
		{"hostile texts change nothing but their own cell", s.hostileTextsStayInPlace},
		{"queue fits every screen and the printer", s.queueFitsEveryScreen},
		{"alerts of several sites are one campaign", s.campaignIsShownAsOneLine},
		{"campaign with the most sites is first", s.largestCampaignIsFirst},
		{"a file can be attached and downloaded", s.fileIsAttachedAndDownloaded},
		{"filters are in the URL", s.filtersAreInURL},
		{"a query finds, marks and changes all matches", s.queryLeadsToChangeOfAllMatches},
		{"page shows that its site is unreachable", s.outdatedPageIsMarked},
		{"page shows a bar while the next one is slow", s.slowPageShowsBar},
	} {
		t.Run(c.name, c.run)
	}
}

// layoutFaults lists the faults of the maps in the style guide: missing sites, parts that overlap, and lines that miss
// their card or their hub. It also lists names that are cut off, on a map or in a badge.
const layoutFaults = `(() => {
	const faults = [], box = (e) => e.getBoundingClientRect();
	const shown = (root, selector) => [...root.querySelectorAll(selector)].filter(e => box(e).width);
	const level = (point, e) => Math.abs(point.y - box(e).top - box(e).height / 2) < 1;
	const maps = shown(document, '.topology');
	if (maps.length < 6) faults.push('maps are missing');
	for (const map of maps) {
		const caption = map.closest('.variant').firstChild.textContent, sites = shown(map, '.node[href]').length;
		if (sites !== (parseInt(caption) || sites)) faults.push(caption + ': shows ' + sites);
		const parts = shown(map, '.node, .wire > span').filter(e => e.textContent).map(e => [e.innerText, box(e)]);
		parts.forEach(([name, a], i) => parts.slice(0, i).forEach(([other, b]) => {
			if (a.left + 1 < b.right && b.left + 1 < a.right && a.top + 1 < b.bottom && b.top + 1 < a.bottom) {
				faults.push(name + ' overlaps ' + other);
			}
		}));
		for (const way of shown(map, '.way')) {
			const path = map.querySelector('path[data-peer="' + way.dataset.peer + '"]');
			const [from, to] = [0, 1e4].map(at => path.getPointAtLength(at).matrixTransform(path.getScreenCTM()));
			const hub = shown(map, '.hubs .node').find(h => level(from, h))?.querySelector('.name').textContent;
			if (!level(to, way.previousElementSibling) || way.nextElementSibling.textContent !== 'Hub: ' + hub) {
				faults.push(caption + ': wrong line to ' + way.dataset.peer);
			}
		}
	}
	for (const e of shown(document, '.topology .name, .site, .from:has(.site)')) {
		if (e.scrollWidth > e.clientWidth + 1) faults.push(e.textContent + ' is cut off');
	}
	return faults.join('\n');
})()`

// The style guide shows a matrix of many sites, so it is wider than a phone.
func (s *sites) styleGuideIsAccessible(t *testing.T) {
	for _, size := range []browsertest.Size{browsertest.Desk, browsertest.Phone} {
		p := s.browser.Open(t, s.Sites[0].API+"/styleguide", size)
		p.Await("the style guide is open", `document.querySelectorAll('.guide .part').length > 30`)
		if faults := browsertest.Eval[string](p, layoutFaults); faults != "" {
			t.Errorf("at %d pixels:\n%s", size.Width, faults)
		}
		for _, scheme := range browsertest.Schemes {
			p.Scheme(scheme)
			p.Accessible()
		}
		p.Close()
	}
}
