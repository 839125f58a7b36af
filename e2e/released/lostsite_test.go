//go:build linux

package released_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// TestReleasedSiteCatchesUpWithLostOrigin runs one released site and three current ones, of which one is lost and returns.
func TestReleasedSiteCatchesUpWithLostOrigin(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, released, exchange string }{
		{"released secondary", "site-b", "direct"},
		{"released secondary in relay mode", "site-b", "hub"},
		{"released primary", "site-a", "direct"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			m := startMixedMesh(t, tt.released, tt.exchange)
			m.loseOrigin(t)
			if tt.released != "site-a" { // the others need the primary
				m.loseReleasedOrigin(t)
			}
			m.returnOrigin(t)
		})
	}
}

// mixedMesh has the released site old, and the current sites x, y and origin.
type mixedMesh struct {
	old, x, y, origin *site
	start             func(id string) *site
	first             map[string]federation.Alert // an alert of each site, which all sites have
	last              federation.Alert            // of origin
}

// lastIndicator is the value that the origin adds before it is lost.
const lastIndicator = "attacker.example"

func (m *mixedMesh) sites() []*site { return []*site{m.old, m.x, m.y, m.origin} }

func startMixedMesh(t *testing.T, releasedID, exchange string) *mixedMesh {
	binary := func(id string) string {
		if id == releasedID {
			return newest.binary(t)
		}
		return currentBinary(t)
	}
	dir := enrol(t, newest, binary("site-a"), "site-b", "site-c", "site-d")
	m := &mixedMesh{first: map[string]federation.Alert{}, start: func(id string) *site {
		return startSite(t, binary(id), filepath.Join(dir, id), "FEDERATION_EXCHANGE="+exchange,
			"FEDERATION_HEARTBEAT_INTERVAL_SECONDS=2", "FEDERATION_RECONCILE_INTERVAL_SECONDS=5")
	}}
	m.x, m.old, m.y, m.origin = m.start("site-a"), m.start("site-b"), m.start("site-c"), m.start("site-d")
	if m.x.id == releasedID {
		m.x, m.old = m.old, m.x
	}
	for _, s := range m.sites() {
		s.waitForHealthyLinks(t, 3)
	}
	if exchange == "hub" {
		m.origin.waitForRelay(t, m.old)
		m.origin.waitForRelay(t, m.y)
	}
	for _, s := range m.sites() {
		m.first[s.id] = s.raiseFor(t, "Ransomware at "+s.id, m.sites()...)
	}
	return m
}

// loseOrigin checks that the other sites exchange notes without the origin. Unless it is the primary, the released site
// misses the last work of the origin.
func (m *mixedMesh) loseOrigin(t *testing.T) {
	alert, isAway := m.first[m.origin.id], m.old.id != "site-a"
	if isAway {
		m.old.stop(t)
	}
	m.last = m.origin.raiseFor(t, "The last alert", m.x, m.y)
	must(m.origin.api.AddIndicators(t.Context(),
		ask.NewIndicators{Items: []ask.IndicatorInput{{Value: lastIndicator}}, Reason: "an attack"}))(t)
	m.origin.writeNote(t, m.last)
	m.x.waitForNotes(t, m.last, m.origin)
	m.origin.kill(t)
	if isAway {
		m.old = m.start(m.old.id)
	}
	m.old.writeNote(t, alert)
	m.x.writeNote(t, alert)
	m.y.writeNote(t, alert)
	for _, s := range []*site{m.old, m.x, m.y} {
		s.waitForNotes(t, alert, m.old, m.x, m.y)
	}
}

// loseReleasedOrigin checks that the current sites exchange notes on an alert of the released site while it is lost, and
// that it gets them after its return.
func (m *mixedMesh) loseReleasedOrigin(t *testing.T) {
	alert := m.old.raiseFor(t, "Of the released site", m.x, m.y)
	m.old.kill(t)
	m.x.waitForHealthyLinks(t, 1)
	m.y.waitForHealthyLinks(t, 1)
	m.x.writeNote(t, alert)
	m.y.writeNote(t, alert)
	m.x.waitForNotes(t, alert, m.x, m.y)
	m.y.waitForNotes(t, alert, m.x, m.y)
	m.old = m.start(m.old.id)
	for _, s := range []*site{m.old, m.x, m.y} {
		s.waitForNotes(t, alert, m.x, m.y)
	}
}

// returnOrigin checks that all sites catch up, and that none has rejected anything.
func (m *mixedMesh) returnOrigin(t *testing.T) {
	m.origin = m.start(m.origin.id)
	m.origin.raiseFor(t, "After the return", m.sites()...)
	for _, s := range m.sites() {
		s.waitForNotes(t, m.first[m.origin.id], m.old, m.x, m.y)
		s.waitForNotes(t, m.last, m.origin)
		if list := must(s.api.Indicators(t.Context(), federation.IndicatorQuery{Text: lastIndicator}))(t); list.Total != 1 {
			t.Errorf("%s has the indicators %+v, want one", s.id, list.Items)
		}
	}
	for _, s := range m.sites() {
		s.waitForCopy(t, m.last)
		if letters := must(s.api.DeadLetters(t.Context(), ask.Page{}))(t); letters.Total > 0 {
			t.Errorf("%s has the dead letters %+v", s.id, letters.Items)
		}
		// Unlike the metrics, the log covers all runs of the site.
		for line := range strings.Lines(s.functions.Log(t)) {
			if strings.Contains(line, "rejected") {
				t.Errorf("%s has logged %s", s.id, line)
			}
		}
	}
}

// kill ends the functions and the NATS server of the site without a shutdown.
func (s *site) kill(t *testing.T) {
	t.Helper()
	s.functions.Kill(t)
	s.nats.Kill(t)
}

// raiseFor raises an alert with a new title, and waits until the sites have it.
func (s *site) raiseFor(t *testing.T, title string, sites ...*site) federation.Alert {
	t.Helper()
	a, _, _, err := s.api.Raise(t.Context(), federation.NewAlert{Title: title, Severity: federation.High, Source: "edr"})
	if err != nil {
		t.Fatal(err)
	}
	for _, at := range sites {
		at.waitForCopy(t, a)
	}
	return a
}

// waitForCopy waits until the site has an alert exactly once, and returns its ID there.
func (s *site) waitForCopy(t *testing.T, a federation.Alert) string {
	t.Helper()
	var copies []federation.Alert
	natstest.Within(t, sitetest.Timeout, s.id+" has one alert "+a.Title, func() bool {
		page, err := s.api.Alerts(t.Context(), ask.AlertFilter{})
		copies = slices.DeleteFunc(page.Items, func(c federation.Alert) bool { return c.Title != a.Title })
		return err == nil && len(copies) == 1
	})
	return copies[0].ID
}

func (s *site) writeNote(t *testing.T, a federation.Alert) {
	t.Helper()
	note := ask.TimelineInput{Kind: federation.EntryNote, Text: "seen at " + s.id}
	must(s.api.AppendTimeline(t.Context(), s.waitForCopy(t, a), note))(t)
}

// waitForNotes waits until the timeline of an alert has one entry of each author, and no other.
func (s *site) waitForNotes(t *testing.T, a federation.Alert, authors ...*site) {
	t.Helper()
	var want []string
	for _, author := range authors {
		want = append(want, author.id)
	}
	slices.Sort(want)
	id, what := s.waitForCopy(t, a), s.id+" has exactly the notes of "+strings.Join(want, ", ")+" on "+a.Title
	natstest.Within(t, sitetest.Timeout, what, func() bool {
		timeline, err := s.api.Timeline(t.Context(), id)
		var got []string
		for _, e := range timeline.Items {
			got = append(got, string(e.Site))
		}
		slices.Sort(got)
		return err == nil && slices.Equal(got, want)
	})
}
