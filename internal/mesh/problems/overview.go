package problems

import (
	"slices"

	"github.com/auroramesh/auroramesh/internal/mesh/findings"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Overview returns the state of the mesh in one line, and its problems in order. Those of links come from the topology,
// which can be newer than the list.
func Overview(t federation.Topology, list []Problem) (summary string, all []Problem) {
	for _, p := range OfFindings(t, list) {
		listed, isListed := Find(list, p)
		p.Known, p.Pending = listed.Known, listed.Pending || !isListed
		all = append(all, p)
	}
	all = append(all, slices.DeleteFunc(slices.Clone(list), IsOfLink)...)
	Sort(t.SiteID, all)
	switch n := len(slices.DeleteFunc(slices.Clone(all), func(p Problem) bool { return p.Known != nil })); {
	case n > 0:
		return findings.WithMore(all[0].Title, n-1), all
	case len(all) > 0:
		return "Known: " + findings.WithMore(all[0].Title, len(all)-1), all
	}
	return t.Summary, nil
}

// WithoutSymptoms omits the problems of the site own that can follow from another one. Without the database, for
// example, sources and targets cannot store their state.
func WithoutSymptoms(own federation.SiteID, all []Problem) []Problem {
	here := At(own, all)
	withoutDatabase := []federation.ProblemKind{
		Database, JetStream, Function, Disk, Certificate, SourcesFile, TargetsFile, Mappings, Hold, Suspended,
	}
	return slices.DeleteFunc(all, func(p Problem) bool {
		if p.Site != own { // all sites see the same older peer, and an Alertmanager that they share may be down
			return (p.Kind == CannotNotify || p.Kind == OlderPeer) && Has(here, p.Kind)
		}
		_, isStopped := Find(here, Problem{Site: own, Kind: Function, Subject: p.Subject})
		return Has(here, Database) && !slices.Contains(withoutDatabase, p.Kind) ||
			p.Kind == Function && p.Subject == "authority" && Has(here, Machine) ||
			p.Kind == Failing && (isStopped || Has(here, JetStream))
	})
}

// checksOf maps each function to the check that needs its answer.
var checksOf = map[string]string{
	ask.Sources: "sources", ask.Invoke: "own-functions", "notify": "targets", "gateway": "files",
}

// HasEnded reports whether the list of the site own shows that p is over. Another problem can hide it instead.
func HasEnded(own federation.SiteID, all []Problem, p Problem) bool {
	_, isListed := Find(all, p)
	return !isListed && !IsUnanswered(all) && !slices.ContainsFunc(all, func(o Problem) bool {
		if o.Site == p.Site && o.Title == p.Title && IsUrgent(o.Kind) && !IsUrgent(p.Kind) { // it has become worse
			return true
		}
		if IsOfLink(o) || o.Site != own {
			return o.Kind == Lost && p.Site != own && (o.Site == p.Site || o.Affected > 0)
		}
		return o.Check == "database" || o.Kind == Unchecked && o.Check == p.Check ||
			o.Kind == Function && p.Check != "" && checksOf[o.Subject] == p.Check
	})
}
