package main

import (
	"maps"
	"slices"
	"strings"
)

// entry contains the columns of an entry of the site log that the check reads.
type entry struct{ ID, Site, About, TLP, Kind, Body string }

// logged is the result of the check of the site logs. The lists contain entries as SITE:ID, with the site at which they
// are missing or forbidden.
type logged struct {
	Entries   int      `json:"entries"`   // different entries at all sites together
	Forgotten []string `json:"forgotten"` // accepted, but at no site
	Lost      []string `json:"lost"`
	Forbidden []string `json:"forbidden"`
	Changed   []string `json:"changed"` // notes whose text differs from that at their author
}

func (l logged) right() bool {
	return len(l.Forgotten)+len(l.Lost)+len(l.Forbidden)+len(l.Changed) == 0
}

// compareEntries checks that each entry is at its author, at the origin of its alert and at each peer that may have the
// alert, and that no other site has an entry whose label forbids sharing, or whose alert it must not have.
func compareEntries(g gate, queues []queue) logged {
	l := logged{Forgotten: []string{}, Lost: []string{}, Forbidden: []string{}, Changed: changedNotes(queues)}
	all, at := map[string]entry{}, map[string]map[string]bool{} // entries by ID, and the sites that have them
	alerts := map[string]map[string]row{}
	for _, q := range queues {
		alerts[q.Site] = q.local()
		for _, e := range q.Entries {
			if all[e.ID] = e; at[e.ID] == nil {
				at[e.ID] = map[string]bool{}
			}
			at[e.ID][q.Site] = true
		}
	}
	l.Entries = len(all)
	for _, q := range queues {
		for _, id := range q.Noted {
			if _, found := all[id]; !found {
				l.Forgotten = append(l.Forgotten, q.Site+":"+id)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		e := all[id]
		parts := strings.SplitN(e.About, "/", 3) // alert/SITE/ID
		if len(parts) != 3 {                     // see compareCases
			continue
		}
		origin := parts[1]
		alert, known := alerts[origin][parts[2]]
		isShared := slices.Contains(g.TLPs, e.TLP)
		for _, q := range queues {
			should := q.Site == e.Site || isShared && (q.Site == origin || known && g.admits(alert, q))
			switch has := at[id][q.Site]; {
			case should && !has:
				l.Lost = append(l.Lost, q.Site+":"+id)
			case has && !should && (!isShared || known):
				l.Forbidden = append(l.Forbidden, q.Site+":"+id)
			}
		}
	}
	return l
}

// changedNotes returns the notes whose text differs from that at their author, as SITE:ID.
func changedNotes(queues []queue) []string {
	written := map[string]string{}
	for _, q := range queues {
		for _, e := range q.Entries {
			if e.Kind == "note" && e.Site == q.Site {
				written[e.ID] = e.Body
			}
		}
	}
	changed := []string{}
	for _, q := range queues {
		for _, e := range q.Entries {
			if text, found := written[e.ID]; found && text != e.Body {
				changed = append(changed, q.Site+":"+e.ID)
			}
		}
	}
	return changed
}
