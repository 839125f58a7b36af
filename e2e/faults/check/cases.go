package main

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// state contains the columns of a case that the check reads.
type state struct {
	ID, Owner string
	Closed    bool
}

// worked is the result of the check of the cases. The lists contain cases as SITE:ID, with the site that has the
// problem.
type worked struct {
	Cases     int      `json:"cases"`     // different cases at all sites together
	Different []string `json:"different"` // a participating site has other entries than the site that opened the case
	// a participating site shows another owner, or only one of the two shows the case as closed
	Disputed  []string `json:"disputed"`
	Forbidden []string `json:"forbidden"` // a site has entries although it does not participate
}

func (w worked) right() bool { return len(w.Different)+len(w.Disputed)+len(w.Forbidden) == 0 }

// compareCases checks that all participating sites have the same entries about each case and agree on its owner, and
// that no other site has any of these entries, unless a restore has undone its invitation.
func compareCases(queues []queue) worked {
	w := worked{Different: []string{}, Disputed: []string{}, Forbidden: []string{}}
	entries := map[string]map[string][]string{} // sorted IDs of the entries, by case and site
	participates := map[string]map[string]bool{}
	opened := map[string]string{} // the site that opened each case
	for _, q := range queues {
		for _, e := range q.Entries {
			id, isCase := strings.CutPrefix(e.About, "case/")
			if !isCase {
				continue
			}
			if entries[id] == nil {
				entries[id], participates[id] = map[string][]string{}, map[string]bool{}
			}
			entries[id][q.Site] = append(entries[id][q.Site], e.ID)
			if e.ID == id {
				opened[id], participates[id][e.Site] = e.Site, true
			}
			if site := e.invited(); site != "" {
				participates[id][site] = true
			}
		}
	}
	states := map[string]map[string]state{} // by case and site
	for _, q := range queues {
		for _, s := range q.Cases {
			if states[s.ID] == nil {
				states[s.ID] = map[string]state{}
			}
			states[s.ID][q.Site] = s
		}
		for _, sorted := range entries {
			slices.Sort(sorted[q.Site])
		}
	}
	w.Cases = len(entries)
	for _, id := range slices.Sorted(maps.Keys(entries)) {
		first := opened[id]
		for _, q := range queues {
			place, has := q.Site+":"+id, entries[id][q.Site]
			switch {
			case !participates[id][q.Site] && len(has) > 0 && !slices.Contains(q.Invited, id):
				w.Forbidden = append(w.Forbidden, place)
			case !participates[id][q.Site]:
			case !slices.Equal(has, entries[id][first]):
				w.Different = append(w.Different, place)
			case states[id][q.Site] != states[id][first] || states[id][q.Site].Owner == "":
				w.Disputed = append(w.Disputed, place)
			}
		}
	}
	return w
}

// invited returns the site that participates in a case because of the entry, or "".
func (e entry) invited() string {
	var body struct {
		Site string `json:"site_id"`
		To   string `json:"to"`
	}
	if e.Kind != "invited" && e.Kind != "offered" || json.Unmarshal([]byte(e.Body), &body) != nil {
		return ""
	}
	return body.Site + body.To
}
