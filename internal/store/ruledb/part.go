package ruledb

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store/stormdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// part has the differences by which the alerts of one rule or storm get different rows. It is zero for plain alerts.
type part struct {
	storm               string
	owners              string // in lower case, as queries compare them; each ends with a newline
	verdict             federation.AlertStatus
	hasEnded, isWatched bool
}

func (f *folder) partOf(m *member) part {
	p := part{verdict: m.Verdict, hasEnded: m.hasEnded, isWatched: m.isWatched && !f.isMixed}
	if len(m.storms) > 0 {
		p.storm = m.storms[0]
	}
	names := make([]string, len(m.owners))
	for i, name := range m.owners {
		names[i] = strings.ToLower(name) + "\n"
	}
	slices.Sort(names)
	p.owners = strings.Join(slices.Compact(names), "")
	return p
}

// terms returns the terms of a query that hold for the alerts of the part, but not for plain ones.
func (p part) terms() (all []string) {
	add := func(holds bool, field query.Field, value string) {
		if holds {
			all = append(all, query.Is(field, value))
		}
	}
	for name := range strings.Lines(p.owners) {
		add(true, query.Owner, strings.TrimSuffix(name, "\n"))
	}
	add(p.storm != "", query.Storm, p.storm)
	add(p.verdict != "", query.State, string(p.verdict)+query.AtPeer)
	add(p.hasEnded, query.Status, string(federation.WorkClosedAtOrigin))
	add(p.isWatched, query.State, query.Watched)
	return all
}

// isSelectable reports whether a query can name the owners.
func (p part) isSelectable() bool {
	for name := range strings.Lines(p.owners) {
		if name = strings.TrimSpace(name); name == "" || name == query.Me || name == query.Nobody {
			return false
		}
	}
	return true
}

// family has the alerts of one rule or one storm, with one severity.
type family struct {
	key   ruleKey     // without a rule for a storm
	storm stormdb.Row // zero for a rule
	parts map[part][]*member
}

func (f *folder) newFamily(key ruleKey, storm stormdb.Row, members []*member) family {
	fam := family{key, storm, map[part][]*member{}}
	for _, m := range members {
		p := f.partOf(m)
		fam.parts[p] = append(fam.parts[p], m)
	}
	return fam
}

// rowsOf returns the rows for the parts of a family, except those that belong to another storm.
func (f *folder) rowsOf(fam family) (rows []row) {
	for p, members := range fam.parts {
		if p.storm != fam.storm.ID || p.owners != "" && f.omitsOwned {
			continue
		}
		sortMembers(members)
		repeated := f.repeated(members)
		if p.isWatched && len(members) <= alertrule.MaxWatched || len(members)-len(repeated) <= alertrule.MaxUnfolded ||
			!p.isSelectable() || fam.key.Rule == 0 && p.storm == "" {
			rows = append(rows, singles(members)...)
			continue
		}
		r, ids := newFold(members), idsOf(repeated)
		r.ids = append(slices.DeleteFunc(r.ids, func(id string) bool { return slices.Contains(ids, id) }), ids...)
		rows = append(append(rows, f.place(r, fam, p)), singles(repeated)...)
	}
	return rows
}

// repeated returns some of the members with an indicator that are in a mixed fold. They have their own rows too.
func (f *folder) repeated(members []*member) (some []*member) {
	for _, m := range members {
		if f.isMixed && m.isWatched && len(some) < alertrule.MaxWatched {
			some = append(some, m)
		}
	}
	return some
}

// place gives the fold of a part its position, and terms that exclude the other parts of its family.
func (f *folder) place(r row, fam family, p part) row {
	own, rule := p.terms(), fam.key.rule()
	key := alertrule.KeyOf(rule.Origin, rule.Sensor, fam.key.Rule, fam.key.Severity)
	if len(own) > 0 {
		key = shortHash(fmt.Sprint(key, own))
	}
	// The prefix sorts a fold after the alerts of the same time, so a first page without folds never ends after it.
	r.position = federation.Cursor{At: r.fold.Newest, ID: "-" + key, Severity: fam.key.Severity}
	r.fold.IsWatched, r.fold.IsMixed = p.isWatched, f.isMixed
	if p.storm != "" {
		r.fold.Shared = alertrule.Shared{Field: fam.storm.Field, Value: fam.storm.Value}
		r.fold.Query = query.Is(query.Storm, p.storm)
	}
	terms := map[string]bool{}
	for other := range fam.parts {
		if p.owners == "" || !strings.Contains(other.owners, p.owners[:strings.IndexByte(p.owners, '\n')]) ||
			!other.isSelectable() {
			other.owners = "" // the own terms exclude it
		}
		for _, term := range other.terms() {
			terms["-"+term] = true
		}
	}
	for _, term := range own {
		delete(terms, "-"+term)
		terms[term] = true
	}
	delete(terms, r.fold.Query)
	if p.owners == "" {
		terms[query.Is(query.Owner, query.Nobody)] = true
	}
	for _, t := range f.of.Query.Of(query.Received, query.Owner) {
		terms[t.Text] = true
	}
	r.terms = strings.Join(slices.Concat([]string{rule.SensorTerms()}, slices.Sorted(maps.Keys(terms)),
		[]string{alertrule.NeedsWork, query.Is(query.Severity, string(fam.key.Severity))}), " ")
	return r
}
