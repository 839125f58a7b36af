package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// journal records the alerts and notes that were written in a mesh, and when each site reported them in its event
// stream. An alert gets at most one note and no other change, so its title identifies both.
type journal struct {
	mu            sync.Mutex
	sites         int
	stopped       federation.SiteID   // the site that does not run, or empty
	alerts, notes map[string]*written // by the title of the alert
}

// written is an alert or a note.
type written struct {
	origin   federation.SiteID
	at       time.Time // start of the request
	arrivals map[federation.SiteID]siteArrival
}

type siteArrival struct {
	at      time.Time
	alertID string // differs from site to site
}

func newJournal(sites int) *journal {
	return &journal{sites: sites, alerts: map[string]*written{}, notes: map[string]*written{}}
}

func newWritten(origin federation.SiteID) *written {
	return &written{origin: origin, at: time.Now(), arrivals: map[federation.SiteID]siteArrival{}}
}

// setStopped records which site does not run. An empty ID means that all run.
func (j *journal) setStopped(site federation.SiteID) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.stopped = site
}

// addAlert records that a site is about to raise an alert.
func (j *journal) addAlert(site federation.SiteID, title string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.alerts[title] = newWritten(site)
}

var errNoAlertLeft = errors.New("no alert is left for a note")

// addNote records that a site is about to write a note. It chooses an alert of another site that has arrived,
// and returns its title and its ID at the site. It leaves the alerts of a stopped site to [lostSite].
func (j *journal) addNote(site federation.SiteID) (title, alertID string, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for title, a := range j.alerts {
		if a.origin != site && a.origin != j.stopped && j.missing(a) == 0 && j.notes[title] == nil {
			j.notes[title] = newWritten(site)
			return title, a.arrivals[site].alertID, nil
		}
	}
	return "", "", errNoAlertLeft
}

// missing returns the number of running sites that have not reported an alert or a note. The caller holds the lock.
func (j *journal) missing(w *written) int {
	n := j.sites - len(w.arrivals)
	if j.stopped != "" && w.arrivals[j.stopped].at.IsZero() {
		n--
	}
	return n
}

// alertID returns the ID with which a site has reported an alert of the journal, or "" if it has not.
func (j *journal) alertID(site federation.SiteID, title string) string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.alerts[title].arrivals[site].alertID
}

// observe records an event of a site.
func (j *journal) observe(site federation.SiteID, e federation.Event) {
	if e.Alert == nil {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	w := j.alerts[e.Alert.Title]
	if e.Kind == federation.AlertUpdated {
		w = j.notes[e.Alert.Title]
	}
	if w != nil && w.arrivals[site].at.IsZero() {
		w.arrivals[site] = siteArrival{time.Now(), e.Alert.ID}
	}
}

// observeEarlyNote records a note that has reached a site before its alert, because no event announces such a note.
func (j *journal) observeEarlyNote(ctx context.Context, s *servedSite, e federation.Event) error {
	j.mu.Lock()
	isPossible := e.Kind == federation.AlertStored && e.Alert != nil && j.notes[e.Alert.Title] != nil
	j.mu.Unlock()
	if !isPossible {
		return nil
	}
	timeline, err := s.api.Timeline(ctx, e.Alert.ID)
	if len(timeline.Items) > 0 {
		j.observe(s.id, federation.Event{Kind: federation.AlertUpdated, Alert: e.Alert})
	}
	return err
}

// arrivalSummary describes the arrivals of several alerts or notes.
type arrivalSummary struct {
	missing int             // number of copies that have not arrived
	delays  []time.Duration // of the copies at other sites than the origin
	last    time.Time
}

// since summarises the alerts and the notes that were written since a time.
func (j *journal) since(from time.Time) (alerts, notes arrivalSummary) {
	j.mu.Lock()
	defer j.mu.Unlock()
	summarise := func(all map[string]*written) (s arrivalSummary) {
		for _, w := range all {
			if w.at.Before(from) {
				continue
			}
			s.missing += j.missing(w)
			for site, a := range w.arrivals {
				if site != w.origin {
					s.delays = append(s.delays, a.at.Sub(w.at))
				}
				if a.at.After(s.last) {
					s.last = a.at
				}
			}
		}
		return s
	}
	return summarise(j.alerts), summarise(j.notes)
}

// verify returns an error unless a site has stored each alert and each note exactly once. Nothing may be added to the
// journal meanwhile.
func (j *journal) verify(ctx context.Context, api *apiclient.Client) error {
	stored, err := apiclient.All(ctx, func(ctx context.Context, p ask.Page) (ask.List[federation.Alert], error) {
		return api.Alerts(ctx, ask.AlertFilter{Page: p, Fields: []string{"id", "title"}})
	})
	if err != nil {
		return err
	}
	var titles, notes []string
	for _, a := range stored.Items {
		titles = append(titles, a.Title)
		if j.notes[a.Title] == nil {
			continue
		}
		timeline, err := api.Timeline(ctx, a.ID)
		if err != nil {
			return err
		}
		for _, e := range timeline.Items {
			if e.Kind == federation.EntryNote {
				notes = append(notes, a.Title)
			}
		}
	}
	return errors.Join(checkOnce("alerts", j.alerts, titles), checkOnce("notes", j.notes, notes))
}

// checkOnce returns an error unless stored contains each key of want exactly once, and nothing else.
func checkOnce(kind string, want map[string]*written, stored []string) error {
	distinct := slices.Compact(slices.Sorted(slices.Values(stored)))
	found := 0
	for _, title := range distinct {
		if want[title] != nil {
			found++
		}
	}
	if found == len(want) && found == len(stored) {
		return nil
	}
	return fmt.Errorf("%d %s were written: %d lost, %d duplicated, %d unknown",
		len(want), kind, len(want)-found, len(stored)-len(distinct), len(distinct)-found)
}
