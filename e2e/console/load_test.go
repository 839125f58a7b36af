package console_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// envLoad enables the measurement of a console with much data: just console-load.
const envLoad = "AURORAMESH_CONSOLE_LOAD"

const (
	loadedSites   = 100
	loadedAlerts  = 100_000
	loadedUpdates = 10_000
	steady        = 4 << 20 // accepted growth of the heap of a tab, in bytes
)

func TestConsoleMemoryStaysStableWithHundredThousandAlerts(t *testing.T) {
	if os.Getenv(envLoad) == "" {
		t.Skip("SKIPPED, NOT MEASURED: set " + envLoad + "=1")
	}
	browser := browsertest.Start(t)
	site := withRows(t)
	load(t, site)
	t.Run("queue page", func(t *testing.T) { measureQueue(t, browser, site) })
	t.Run("map update", func(t *testing.T) { measureMap(t, browser, site) })
	t.Run("memory over live updates", func(t *testing.T) { measureMemory(t, browser, site) })
}

// withRows starts a single site whose peers exist only in its database.
func withRows(t *testing.T) *demo.Site {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	d, err := demo.Start(ctx, demo.Options{Sites: 1, DataDir: t.TempDir(), Version: "0.0.1",
		Log: testlog.Logger(t, "sites"), Configure: func(_ int, s *settings.Settings) {
			s.Enabled, s.DegradedSeconds, s.DownSeconds, s.HTTPRate = false, 3600, 7200, 0
		}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), natstest.Limit)
		defer cancel()
		if err := d.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
	return d.Sites[0]
}

// opened opens the database of a site. closed closes it.
func opened(t *testing.T, site *demo.Site) (st *store.Store, closed func()) {
	t.Helper()
	st, err := store.Open(t.Context(), site.Settings.DatabaseURL)
	if err != nil {
		t.Fatal(err)
	}
	return st, func() {
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	}
}

// load fills the database of a site with peers and alerts.
func load(t *testing.T, site *demo.Site) {
	t.Helper()
	st, closed := opened(t, site)
	defer closed()
	now, own := time.Now(), site.ID().ID
	peer := func(i int) federation.SiteID { return federation.SiteID(fmt.Sprintf("peer-%02d", i)) }
	median := 12.3
	for i := range loadedSites - 1 {
		g := federation.Gossip{Version: federation.GossipVersion, SiteID: peer(i), SiteName: fmt.Sprintf("Peer %d", i),
			Tier: federation.Secondary, SentAt: now, IntervalSeconds: 15, AgentsTotal: 120, AgentsOnline: 118,
			Reach: &federation.Reach{},
			Links: []federation.LinkView{{Peer: own, Status: federation.Healthy,
				Latency: &federation.Latency{MedianMs: &median, Echoes: 120}, At: now}}}
		if _, err := st.RecordGossips(t.Context(), own, []federation.Gossip{g}, now, site.Settings.Thresholds()); err != nil {
			t.Fatal(err)
		}
	}
	for from := 0; from < loadedAlerts; from += 500 {
		batch := make([]federation.Alert, 500)
		for i := range batch {
			n := from + i
			batch[i] = federation.SharedAlert{
				Version: federation.SharedAlertVersion, OriginSite: peer(n % (loadedSites - 1)), OriginName: "Peer",
				OriginID: fmt.Sprint(n), RaisedAt: now,
				NewAlert: federation.NewAlert{Title: fmt.Sprintf("Beacon number %d to a known host", n),
					Severity: federation.Severities()[n%5], Source: "edr", MitreTechniques: []string{"T1071.001"},
					IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP,
						Value: fmt.Sprintf("10.%d.%d.%d", n>>16, n>>8&255, n&255)}}}},
			}.Received(fmt.Sprintf("alert-%06d", n), now.Add(time.Duration(n-loadedAlerts)*time.Second))
		}
		if _, err := st.ReceiveAlerts(t.Context(), batch, nil); err != nil {
			t.Fatal(err)
		}
	}
}

// middle returns the median.
func middle(all []float64) float64 { slices.Sort(all); return all[len(all)/2] }

// untilPainted is the time from the end of the response to the first paint.
const untilPainted = `performance.getEntriesByName('first-contentful-paint')[0].startTime - performance.getEntriesByType('navigation')[0].responseEnd`

// reload loads a page again and waits until it is painted and the condition is true.
func reload(p *browsertest.Page, condition string) {
	p.Do(chromedp.Reload())
	p.Await("the page is painted", condition+` && performance.getEntriesByName('first-contentful-paint').length > 0 &&
		performance.getEntriesByType('navigation')[0].loadEventEnd > 0`)
}

func measureQueue(t *testing.T, browser *browsertest.Browser, site *demo.Site) {
	p := browser.Open(t, site.API+"/alerts", browsertest.Size{Width: 1440, Height: 900})
	const full = rows + `.length === 50`
	empty := browser.Open(t, site.API+"/person", browsertest.Size{Width: 1440, Height: 900})
	var answered, late, lateEmpty, loaded []float64
	for range 15 { // alternately, so that both pages are measured on an equally busy machine
		reload(p, full)
		answered = append(answered, browsertest.Eval[float64](p, `performance.getEntriesByType('navigation')[0].responseEnd`))
		late = append(late, browsertest.Eval[float64](p, untilPainted))
		loaded = append(loaded, browsertest.Eval[float64](p, `performance.getEntriesByType('navigation')[0].loadEventEnd`))
		reload(empty, `document.getElementById('name')`)
		lateEmpty = append(lateEmpty, browsertest.Eval[float64](empty, untilPainted))
	}
	empty.Close()
	bytes := browsertest.Eval[float64](p, `[...performance.getEntriesByType('navigation'), ...performance.getEntriesByType('resource').filter(e => e.name.includes('/assets/'))].reduce((n, e) => n + e.transferSize, 0)`)
	t.Logf("the queue of %d alerts: answered after %.0f ms, painted %.0f ms later (at best %.0f), loaded after %.0f ms (the median of %d); %.0f KB in all",
		loadedAlerts, middle(answered), middle(late), slices.Min(late), middle(loaded), len(loaded), bytes/1000)
	t.Logf("an almost empty page: painted %.0f ms after the response (at best %.0f)", middle(lateEmpty), slices.Min(lateEmpty))
	if best, most := slices.Min(late), max(100, slices.Min(lateEmpty)+100); best > most {
		t.Errorf("the queue is painted %.0f ms after the response, want at most %.0f ms", best, most)
	}
	p.Click("a[rel=next]")
	p.Await("the next page is full", full+` && location.search.includes('after=') &&
		performance.getEntriesByType('navigation')[0].loadEventEnd > 0`)
	t.Logf("its second page: loaded after %.0f ms",
		browsertest.Eval[float64](p, `performance.getEntriesByType('navigation')[0].loadEventEnd`))
}

func measureMap(t *testing.T, browser *browsertest.Browser, site *demo.Site) {
	p := browser.Open(t, site.API+"/mesh", browsertest.Desk)
	p.Await("the table shows all links", fmt.Sprintf(`document.querySelectorAll('.links tbody tr').length === %d &&
		document.body.classList.contains('live')`, loadedSites-1))
	browsertest.Eval[bool](p, `window.long = []; new PerformanceObserver((l) => window.long.push(...l.getEntries().map(e => e.duration))).observe({type: 'longtask'}); true`)
	const asked = `performance.getEntriesByType('resource').filter(e => e.name.includes('part=live')).length`
	before, began := p.Cost(), browsertest.Eval[int](p, asked)
	const updates = 20
	for i := range updates { // the page sends a request immediately when it becomes visible
		browsertest.Eval[bool](p, `document.dispatchEvent(new Event('visibilitychange'))`)
		p.Await("the map is updated", fmt.Sprintf(`%s > %d`, asked, began+i))
	}
	n := browsertest.Eval[int](p, asked) - began
	cost := p.Cost()
	t.Logf("the map of %d sites: %.1f ms of the main thread an update (%d updates, all that the page did meanwhile among it), longest task over 50 ms: %.0f ms of %d",
		loadedSites, (cost.Main-before.Main).Seconds()*1000/float64(n), n, browsertest.Eval[float64](p,
			`Math.max(0, ...window.long)`), browsertest.Eval[int](p, `window.long.length`))
}

// measureMemory creates alerts while a page of the queue is open and receives their events.
func measureMemory(t *testing.T, browser *browsertest.Browser, site *demo.Site) {
	p := browser.Open(t, site.API+"/alerts", browsertest.Desk)
	p.Await("the page is live", `document.body.classList.contains('live')`)
	browsertest.Eval[bool](p, `window.heard = 0; document.addEventListener('mesh', () => { window.heard++; }); true`)
	api, err := apiclient.New(site.API)
	if err != nil {
		t.Fatal(err)
	}
	raised := 0
	more := func(n int) {
		t.Helper()
		// The page stops listening for a while above 300 events per second, which a busy machine can also cause.
		pace := time.Tick(5 * time.Millisecond)
		want := browsertest.Eval[int](p, `window.heard`) + n
		natstest.Within(t, 2*time.Minute, "the page has received more events", func() bool {
			for range 100 {
				<-pace
				raised++
				raise(t, api, fmt.Sprint("Live ", raised), federation.Low)
			}
			return browsertest.Eval[int](p, `window.heard`) >= want
		})
	}
	more(loadedUpdates / 10) // until everything is loaded
	start := p.Cost()
	for range 9 {
		more(loadedUpdates / 10)
		c := p.Cost()
		t.Logf("after %d alerts the tab holds %.2f MB, %.0f nodes and %.0f listeners", raised, c.Heap/1e6, c.Nodes, c.Events)
	}
	end := p.Cost()
	if grown := end.Heap - start.Heap; grown > steady {
		t.Errorf("over %d live updates the heap grew by %.1f MB", loadedUpdates, grown/1e6)
	}
	if end.Events > start.Events+50 || end.Nodes > 2*start.Nodes {
		t.Errorf("the resources of the page grew from %+v to %+v", start, end)
	}

	// Update the live part many times, as a page does that is open for hours.
	morphs := func(n int) {
		t.Helper()
		for range n / 500 { // in steps that are shorter than the timeout of the browser
			browsertest.Eval[bool](p, `(async () => {
				const { morph } = await import('/assets/morph.js');
				const live = document.getElementById('live');
				const page = async (q) => (await fetch('/alerts?part=live' + q)).text();
				const two = [await page(''), await page('&severity=critical')];
				for (let i = 0; i < 500; i++) {
					const next = live.cloneNode(false);
					next.innerHTML = two[i % 2];
					morph(live, next);
					if (i % 100 === 0) await new Promise((r) => setTimeout(r));
				}
				return true;
			})()`)
		}
	}
	morphs(500)
	warm := p.Cost()
	morphs(loadedUpdates)
	cold := p.Cost()
	t.Logf("%d updates of the whole live part: %.2f MB before, %.2f MB after, %.1f ms of the main thread each",
		loadedUpdates, warm.Heap/1e6, cold.Heap/1e6, (cold.Main-warm.Main).Seconds()*1000/loadedUpdates)
	if cold.Heap-warm.Heap > steady {
		t.Errorf("over %d updates the heap grew from %.1f to %.1f MB", loadedUpdates, warm.Heap/1e6, cold.Heap/1e6)
	}
}
