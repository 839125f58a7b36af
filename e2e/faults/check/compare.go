package main

import (
	"maps"
	"slices"
)

// row contains the columns of an alert that the check reads.
type row struct {
	ID, Severity, TLP, Source, Title, DedupHash string
	OriginSite, OriginID                        string // empty for a local alert
}

// queue contains the alerts of a site.
type queue struct {
	Site string
	Rows []row
	// Answered contains the IDs of the alerts that the site has accepted, if they are known.
	Answered []string
	// Entries is the site log. Noted contains the IDs of the entries that the site has accepted, if they are known.
	Entries []entry
	Noted   []string
	Cases   []state
	// Invited contains the IDs of the cases to which the site has an invitation or an offer that a restore may have
	// undone. It may have got their first entries before that.
	Invited []string
	// Excluded contains the sources whose alerts must not reach the site, because of a gate.
	Excluded []string
}

// gate determines which alerts should be shared. The values come from the flags of the check and not from the sites.
type gate struct{ Severities, TLPs []string }

func (g gate) admits(r row, to queue) bool {
	return slices.Contains(g.Severities, r.Severity) && slices.Contains(g.TLPs, r.TLP) &&
		!slices.Contains(to.Excluded, r.Source)
}

// report is the result of the check.
type report struct {
	Right bool   `json:"right"`
	Sites []own  `json:"sites"`
	Pairs []pair `json:"pairs"`
	Log   logged `json:"log"`
	Cases worked `json:"cases"`
}

// own describes the local alerts of a site. The lists contain alert IDs.
type own struct {
	Site      string   `json:"site"`
	Accepted  int      `json:"accepted"`
	Forgotten []string `json:"forgotten"` // accepted but not stored
	Doubled   []string `json:"doubled"`   // stored more than once
	Echoed    []string `json:"echoed"`    // received back as alerts of a peer
}

// pair compares the alerts of the site From with their copies at the site To. The lists contain the IDs of the alerts
// at From.
type pair struct {
	From       string   `json:"from"`
	To         string   `json:"to"`
	Accepted   int      `json:"accepted"`
	Admitted   int      `json:"admitted"`
	Present    int      `json:"present"`
	Lost       []string `json:"lost"`
	Duplicated []string `json:"duplicated"`
	Forbidden  []string `json:"forbidden"`
	Changed    []string `json:"changed"` // title, severity, label or source differ from the origin
	Unknown    []string `json:"unknown"` // missing at the origin
}

// compare checks the local alerts of every site and their copies at every other site.
func compare(g gate, queues []queue) report {
	r := report{Right: true}
	for _, q := range queues {
		o := q.own()
		r.Right = r.Right && len(o.Forgotten)+len(o.Doubled)+len(o.Echoed) == 0
		r.Sites = append(r.Sites, o)
	}
	for _, from := range queues {
		for _, to := range queues {
			if from.Site == to.Site {
				continue
			}
			p := between(g, from, to)
			r.Right = r.Right && len(p.Lost)+len(p.Duplicated)+len(p.Forbidden)+len(p.Changed)+len(p.Unknown) == 0
			r.Pairs = append(r.Pairs, p)
		}
	}
	r.Log, r.Cases = compareEntries(g, queues), compareCases(queues)
	r.Right = r.Right && r.Log.right() && r.Cases.right()
	return r
}

// local returns the local alerts of the site by ID.
func (q queue) local() map[string]row {
	rows := map[string]row{}
	for _, r := range q.Rows {
		if r.OriginSite == "" {
			rows[r.ID] = r
		}
	}
	return rows
}

// own checks the local alerts of the site.
func (q queue) own() own {
	o := own{Site: q.Site, Forgotten: []string{}, Doubled: []string{}, Echoed: []string{}}
	local := q.local()
	o.Accepted = len(local)
	for _, id := range q.Answered {
		if _, stored := local[id]; !stored && !slices.Contains(o.Forgotten, id) {
			o.Forgotten = append(o.Forgotten, id)
		}
	}
	identities := map[string]bool{}
	for _, r := range q.Rows {
		switch {
		case r.OriginSite == q.Site:
			o.Echoed = append(o.Echoed, r.OriginID)
		case r.OriginSite == "" && identities[r.DedupHash]:
			o.Doubled = append(o.Doubled, r.ID)
		case r.OriginSite == "":
			identities[r.DedupHash] = true
		}
	}
	return o
}

// between compares the alerts of one site with their copies at another.
func between(g gate, from, to queue) pair {
	p := pair{
		From: from.Site, To: to.Site, Lost: []string{}, Duplicated: []string{}, Forbidden: []string{}, Changed: []string{},
		Unknown: []string{},
	}
	local, arrived := from.local(), map[string][]row{}
	for _, r := range to.Rows {
		if r.OriginSite == from.Site {
			arrived[r.OriginID] = append(arrived[r.OriginID], r)
		}
	}
	p.Accepted = len(local)
	for _, id := range slices.Sorted(maps.Keys(local)) {
		sent, got := local[id], arrived[id]
		if len(got) > 1 {
			p.Duplicated = append(p.Duplicated, id)
		}
		if slices.ContainsFunc(got, func(r row) bool { return !same(sent, r, from.Site) }) {
			p.Changed = append(p.Changed, id)
		}
		switch admitted := g.admits(sent, to); {
		case admitted && len(got) == 0:
			p.Admitted++
			p.Lost = append(p.Lost, id)
		case admitted:
			p.Admitted++
			p.Present++
		case len(got) > 0:
			p.Forbidden = append(p.Forbidden, id)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(arrived)) {
		if _, known := local[id]; !known {
			p.Unknown = append(p.Unknown, id)
		}
	}
	return p
}

// same reports whether the copy at a peer is equal to the alert at its origin.
func same(sent, got row, from string) bool {
	return got.Title == sent.Title && got.Severity == sent.Severity && got.TLP == sent.TLP &&
		got.Source == "federation:"+from
}
