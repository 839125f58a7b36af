package bench

import (
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestLostDuplicatedAndUnknownCopiesAreErrors(t *testing.T) {
	t.Parallel()
	sent := map[string]*written{"a": newWritten(primary), "b": newWritten(primary)}
	for want, stored := range map[string][]string{
		"<nil>": {"b", "a"},
		"2 notes were written: 1 lost, 0 duplicated, 0 unknown": {"a"},
		"2 notes were written: 0 lost, 1 duplicated, 0 unknown": {"a", "b", "a"},
		"2 notes were written: 1 lost, 1 duplicated, 0 unknown": {"a", "a"},
		"2 notes were written: 0 lost, 0 duplicated, 1 unknown": {"a", "b", "c"},
	} {
		if got := fmt.Sprint(checkOnce("notes", sent, stored)); got != want {
			t.Errorf("%v: got %s, want %s", stored, got, want)
		}
	}
}

func TestJournalCountsOneArrivalPerSite(t *testing.T) {
	t.Parallel()
	j := newJournal(2)
	observe := func(site federation.SiteID, kind federation.EventKind, wantAlerts, wantNotes int) {
		t.Helper()
		j.observe(site, federation.Event{Kind: kind, Alert: &federation.Alert{ID: string(site), Title: "a"}})
		if alerts, notes := j.since(time.Time{}); alerts.missing != wantAlerts || notes.missing != wantNotes {
			t.Errorf("%d alerts and %d notes are missing, want %d and %d", alerts.missing, notes.missing, wantAlerts, wantNotes)
		}
	}
	j.addAlert(primary, "a")
	observe(primary, federation.AlertStored, 1, 0)
	observe(primary, federation.AlertStored, 1, 0)
	observe(secondary, federation.AlertStored, 0, 0)
	if _, id, err := j.addNote(secondary); err != nil || id != string(secondary) {
		t.Fatalf("got the alert %q, %v, want the copy at the secondary", id, err)
	}
	observe(primary, federation.AlertUpdated, 0, 1)
	if alerts, _ := j.since(time.Time{}); len(alerts.delays) != 1 {
		t.Errorf("got the delays %v, want only that of the secondary", alerts.delays)
	}
}

func TestJournalExpectsNothingOfStoppedSite(t *testing.T) {
	t.Parallel()
	j := newJournal(2)
	stored := func(title string, sites ...federation.SiteID) {
		for _, site := range sites {
			j.observe(site, federation.Event{Kind: federation.AlertStored, Alert: &federation.Alert{Title: title}})
		}
	}
	j.addAlert(primary, "before")
	stored("before", primary, secondary)
	j.setStopped(primary)
	stopped := time.Now()
	if title, _, err := j.addNote(secondary); err == nil {
		t.Errorf("got the alert %q for a note, but its origin cannot forward the note", title)
	}
	j.addAlert(secondary, "during")
	stored("during", secondary)
	if alerts, _ := j.since(stopped); alerts.missing != 0 {
		t.Errorf("%d alerts are missing while the primary is stopped, want 0", alerts.missing)
	}
	j.setStopped("")
	if alerts, _ := j.since(stopped); alerts.missing != 1 {
		t.Errorf("%d alerts are missing after its start, want 1", alerts.missing)
	}
}
