package assignment_test

import (
	"fmt"
	"testing"

	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestOnlyPersonChosenByOriginChangesItsStatus(t *testing.T) {
	const open, closed = federation.New, federation.Resolved
	type entries = []federation.Entry
	owner := func(order int64, site federation.SiteID, name string) federation.Entry {
		return federation.Entry{
			ID: fmt.Sprint(order), Order: order, Site: site, Kind: federation.EntryOwner, TLP: federation.TLPAmber,
			Body: fmt.Appendf(nil, `{"owner":%q,"replaces":["%d"]}`, name, order-1),
		}
	}
	status := func(order int64, site federation.SiteID, person string, from, to federation.AlertStatus) federation.Entry {
		return federation.Entry{
			Order: order, Site: site, Person: person, Kind: federation.EntryStatus,
			Body: fmt.Appendf(nil, `{"from":%q,"to":%q}`, from, to),
		}
	}
	chosen := owner(1, "origin", "Analyst@peer")
	closure, undo := status(5, "peer", "analyst", open, closed), status(6, "peer", "analyst", closed, open)
	byKey := closure
	byKey.Body = []byte(`{"from":"new","to":"resolved","by_key":true}`)
	for name, c := range map[string]struct {
		timeline   entries // the last one is the change
		from, want federation.AlertStatus
	}{
		"chosen":                   {entries{chosen, closure}, federation.Investigating, closed},
		"chosen and taken":         {entries{chosen, owner(2, "peer", "analyst"), closure}, open, closed},
		"taken":                    {entries{owner(1, "peer", "analyst@peer"), closure}, open, ""},
		"taken from another":       {entries{owner(1, "origin", "lead"), owner(2, "peer", "analyst@peer"), closure}, open, ""},
		"chosen by a third site":   {entries{owner(1, "third", "analyst@peer"), closure}, open, ""},
		"namesake at the origin":   {entries{owner(1, "origin", "analyst"), closure}, open, ""},
		"namesake at a third site": {entries{chosen, status(5, "third", "analyst", open, closed)}, open, ""},
		"key with the same name":   {entries{chosen, byKey}, open, ""},
		"colleague":                {entries{chosen, status(5, "peer", "lead", open, closed)}, open, ""},
		"given away":               {entries{chosen, owner(2, "peer", "lead"), closure}, open, ""},
		"withdrawn and taken":      {entries{chosen, owner(2, "origin", ""), owner(3, "peer", "analyst"), closure}, open, ""},
		"triaged":                  {entries{chosen, status(5, "peer", "analyst", open, federation.Triaged)}, open, ""},
		"reopened before":          {entries{chosen, status(4, "origin", "lead", closed, open), closure}, open, closed},
		"reopened meanwhile":       {entries{chosen, status(5, "origin", "lead", closed, open), closure}, open, ""},
		"note meanwhile":           {entries{chosen, {Order: 5, Site: "origin", Kind: federation.EntryNote}, closure}, open, ""},
		"undone":                   {entries{chosen, closure, status(6, "origin", "analyst@peer", open, closed), undo}, closed, open},
		"closed by the origin":     {entries{chosen, closure, status(6, "origin", "lead", open, closed), undo}, closed, ""},
	} {
		got := statusAtOrigin("", federation.Alert{Status: c.from}, c.timeline, c.timeline[len(c.timeline)-1])
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
	a := federation.Alert{Status: open}
	byProgram, byFunction := closure, status(5, "peer", "function:triage", open, closed)
	byProgram.Body, byFunction.Verified = []byte(`{"from":"new","to":"resolved","by_program":true}`), true
	for i, e := range (entries{closure, byKey, byProgram, byFunction, status(5, "third", "analyst", open, closed)}) {
		if got := statusAtOrigin("other, peer", a, entries{e}, e); (got == closed) != (i == 0) {
			t.Errorf("with a covering peer, %s of %s at %s gives %q", e.Body, e.Person, e.Site, got)
		}
	}
	if got := statusAtOrigin("", a, entries{chosen, closure, undo}, closure); got != "" {
		t.Errorf("a closure that was undone gives %q", got)
	}
	a.Severity, a.Tracking.Lowest = federation.Critical, federation.High
	if got := statusAtOrigin("", a, entries{chosen, closure}, closure); got != "" {
		t.Errorf("an alert whose severity has risen gets %q from an entry without values", got)
	}
	a = federation.Alert{Status: federation.Investigating}
	if got := statusAtOrigin("peer", a, entries{status(1, "origin", "lead", open, a.Status), closure}, closure); got != "" {
		t.Errorf("an alert on which its origin works gets %q from an entry without values", got)
	}
}

func statusAtOrigin(cover assignment.Cover, a federation.Alert, timeline []federation.Entry,
	change federation.Entry) federation.AlertStatus {
	to, _ := assignment.Work{Origin: "origin", Alert: a, Timeline: timeline}.Status(cover, change)
	return to
}
