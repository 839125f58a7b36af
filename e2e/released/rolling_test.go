//go:build linux

package released_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// A primary, a standby and a secondary site are upgraded in turn. The order gives each of them a time with peers of the
// other version, and lets a released standby take over from the primary.
func TestRollingUpgradeOfWorkingMeshLosesAndDoublesNothing(t *testing.T) {
	t.Parallel()
	released, current := newest.binary(t), currentBinary(t)
	start := func(s *site) *site {
		s.env = append(s.env, "SOURCES_FILE=", "HTTP_RATE_LIMIT_PER_SECOND=0")
		return serveSite(t, released, s)
	}
	primary := start(initSite(t, newest, released))
	standby := start(joinSite(t, newest, released, primary, "site-b", asStandby...))
	secondary := start(joinSite(t, newest, released, primary, "site-c"))
	primary.waitForRoster(t, released, standby, secondary)
	sites := []*site{secondary, primary, standby}
	for _, s := range sites {
		s.waitForHealthyLinks(t, 2)
	}

	w := startWork(t, sites)
	w.waitForProgress(t, sites)
	for i, s := range sites {
		s.stop(t)
		w.waitForRounds(t, slices.Delete(slices.Clone(sites), i, i+1)) // the stopped site misses this work
		sites[i] = serveSite(t, current, s)
		w.waitForProgress(t, sites)
		if i == 0 {
			sites[0].cannotReleaseTo(t, primary)
		}
	}
	w.stop()

	for _, s := range sites {
		w.waitForAll(t, s)
	}
	for _, s := range sites {
		s.waitForHealthyLinks(t, 2)
		if letters := must(s.api.DeadLetters(t.Context(), ask.Page{}))(t); letters.Total > 0 {
			t.Errorf("%s has the dead letters %+v", s.id, letters.Items)
		}
	}
}

// roundInterval is the time between two rounds of work at a site.
const roundInterval = 500 * time.Millisecond

// work is the work of sensors and analysts at all sites. Like them, it repeats a request until its site answers.
type work struct {
	caseID string // all sites participate in it
	stop   func() // completes the present rounds

	mu       sync.Mutex
	accepted map[string]int      // the facts that a site has accepted, each with the count 1
	titles   map[string][]string // of the alerts of the completed rounds, by site
}

// startWork opens a case for all sites, and starts rounds of work at each of them.
func startWork(t *testing.T, sites []*site) *work {
	t.Helper()
	ctx := t.Context()
	w := &work{accepted: map[string]int{}, titles: map[string][]string{}}
	w.caseID = must(sites[0].api.OpenCase(ctx, ask.NewCase{Title: "During the upgrade"}))(t).ID
	for _, s := range sites[1:] {
		natstest.Within(t, sitetest.Timeout, s.id+" is invited to the case", func() bool {
			invitation := ask.CaseInput{Kind: federation.EntryInvited, Site: federation.SiteID(s.id)}
			_, err := sites[0].api.AppendToCase(ctx, w.caseID, invitation)
			return err == nil
		})
		natstest.Within(t, sitetest.Timeout, s.id+" has the case", func() bool {
			_, err := s.api.Case(ctx, w.caseID)
			return err == nil
		})
	}

	var workers sync.WaitGroup
	done := make(chan struct{})
	w.stop = sync.OnceFunc(func() {
		close(done)
		workers.Wait()
	})
	t.Cleanup(w.stop)
	for _, s := range sites {
		patient := []apiclient.Option{apiclient.Attempts(0), apiclient.Backoff(50*time.Millisecond, roundInterval)}
		api := must(apiclient.New(s.api.Base(), patient...))(t)
		workers.Go(func() {
			for n := 0; ; n++ {
				if err := w.round(ctx, api, s.id, n); err != nil {
					t.Errorf("round %d at %s: %v", n, s.id, err)
					return
				}
				select {
				case <-done:
					return
				case <-time.After(roundInterval):
				}
			}
		})
	}
	return w
}

// round raises and edits an alert, and adds an indicator, a note to the case and a note to the newest alert of a peer.
func (w *work) round(ctx context.Context, api *apiclient.Client, site string, n int) error {
	name := fmt.Sprintf("%s-%d", site, n)
	title, domain := "Beacon "+name, name+".rolling.example"
	record := federation.NewAlert{Title: title, Severity: federation.High, Source: "edr", ExternalID: name}
	raised, err := api.RaiseRecord(ctx, record)
	if err != nil {
		return err
	}
	if _, err := api.Update(ctx, raised.ID, federation.AlertPatch{Severity: federation.Critical}); err != nil {
		return err
	}
	watched := ask.NewIndicators{Items: []ask.IndicatorInput{{Value: domain}}, Reason: "a beacon"}
	if _, err := api.AddIndicators(ctx, watched); err != nil {
		return err
	}
	if _, err := api.AppendToCase(ctx, w.caseID, ask.CaseInput{Kind: federation.EntryNote, Text: name}); err != nil {
		return err
	}
	facts := []string{alertFact(title, federation.Critical, 1), "indicator " + domain, noteFact("the case", name)}

	latest, err := api.Alerts(ctx, ask.AlertFilter{Page: ask.Page{Limit: 10}})
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(latest.Items, func(a federation.Alert) bool { return a.Origin != nil }); i >= 0 {
		note := ask.TimelineInput{Kind: federation.EntryNote, Text: name}
		if _, err := api.AppendTimeline(ctx, latest.Items[i].ID, note); err != nil {
			return err
		}
		facts = append(facts, noteFact(latest.Items[i].Title, name))
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range facts {
		w.accepted[f] = 1
	}
	w.titles[site] = append(w.titles[site], title)
	return nil
}

func alertFact(title string, severity federation.Severity, records int) string {
	return fmt.Sprintf("alert %s, %s, %d records", title, severity, records)
}

func noteFact(subject, text string) string { return "note on " + subject + ": " + text }

// waitForRounds waits until each site has completed three further rounds, and returns the title of its last alert.
func (w *work) waitForRounds(t *testing.T, sites []*site) (last []string) {
	t.Helper()
	titles := func() map[string][]string {
		w.mu.Lock()
		defer w.mu.Unlock()
		return maps.Clone(w.titles)
	}
	before := titles()
	for _, s := range sites {
		want := len(before[s.id]) + 3
		natstest.Within(t, sitetest.Timeout, s.id+" keeps working", func() bool { return len(titles()[s.id]) >= want })
		last = append(last, titles()[s.id][want-1])
	}
	return last
}

// waitForProgress waits until new alerts have crossed between all sites.
func (w *work) waitForProgress(t *testing.T, sites []*site) {
	t.Helper()
	for _, title := range w.waitForRounds(t, sites) {
		for _, s := range sites {
			natstest.Within(t, sitetest.Timeout, s.id+" has the alert "+title, func() bool {
				found, err := s.api.QueryAlerts(t.Context(), ask.QueryRequest{Query: fmt.Sprintf("title:%q", title)})
				return err == nil && len(found.Items) > 0
			})
		}
	}
}

// waitForAll waits until a site has each accepted fact exactly once, and no other. The work must have stopped.
func (w *work) waitForAll(t *testing.T, s *site) {
	t.Helper()
	var diff string
	defer func() {
		if diff != "" {
			t.Logf("%s (-accepted +stored):\n%s", s.id, diff)
		}
	}()
	natstest.Within(t, sitetest.Timeout, s.id+" has all work once", func() bool {
		diff = cmp.Diff(w.accepted, w.factsAt(t, s))
		return diff == ""
	})
}

// factsAt counts the alerts, notes and indicators that a site has.
func (w *work) factsAt(t *testing.T, s *site) map[string]int {
	t.Helper()
	ctx, facts := t.Context(), map[string]int{}
	addNotes := func(subject string, entries []ask.TimelineEntry) {
		for _, e := range entries {
			if e.Kind != federation.EntryNote {
				continue
			}
			var note federation.NoteBody
			if err := json.Unmarshal(e.Body, &note); err != nil {
				t.Fatal(err)
			}
			facts[noteFact(subject, note.Text)]++
		}
	}
	alerts := must(apiclient.All(ctx, func(ctx context.Context, p ask.Page) (ask.List[federation.Alert], error) {
		return s.api.Alerts(ctx, ask.AlertFilter{Page: p})
	}))(t)
	for _, a := range alerts.Items {
		facts[alertFact(a.Title, a.Severity, a.Occurrences)]++
		addNotes(a.Title, must(s.api.Timeline(ctx, a.ID))(t).Items)
	}
	addNotes("the case", must(s.api.Case(ctx, w.caseID))(t).Entries)
	indicators := must(apiclient.All(ctx, func(ctx context.Context, p ask.Page) (ask.List[federation.Indicator], error) {
		return s.api.Indicators(ctx, federation.IndicatorQuery{Page: p})
	}))(t)
	for _, i := range indicators.Items {
		facts["indicator "+i.Value]++
	}
	return facts
}

// cannotReleaseTo checks that a release for a site with the newest released version is rejected, and changes nothing.
func (s *site) cannotReleaseTo(t *testing.T, old *site) {
	t.Helper()
	file := s.upload(t, federation.ReleaseProgram, "#!/bin/sh\n")
	_, err := s.api.ReleaseFunction(t.Context(), ask.NewRelease{
		Name: "triage", To: []federation.SiteID{federation.SiteID(s.id), federation.SiteID(old.id)},
		Files: []federation.PolicyFile{{Path: file.Name, SHA256: file.SHA256, Size: file.Size}},
	})
	if err == nil || !strings.Contains(err.Error(), "take no releases: upgrade "+old.id) {
		t.Errorf("a release for %s returns %v", old.id, err)
	}
	if sites, err := s.api.ReleaseStatus(t.Context(), "triage"); err == nil {
		t.Errorf("the rejected release was published: %+v", sites)
	}
}
