package query

import (
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// FitsEvents reports whether [Query.MatchesEvent] can decide all terms.
func (q Query) FitsEvents() bool { return len(q.Of(Severity, Status, Source, Origin, TLP)) == len(q) }

// MatchesEvent reports whether the alert in an event of the site own matches. It is for readers of events that cannot
// ask the database, because they are clients, or because the database has lost the alert.
func (q Query) MatchesEvent(own federation.SiteID, a federation.Alert) bool {
	return q.FitsEvents() && !slices.ContainsFunc(q, func(t Term) bool { return t.holds(own, a) == t.Not })
}

func (t Term) holds(own federation.SiteID, a federation.Alert) bool {
	switch t.Field { //nolint:exhaustive // see FitsEvents
	case Severity:
		return t.HasName(string(a.Severity))
	case TLP:
		return t.HasName(string(a.TLP.OrDefault()))
	case Source:
		return t.HasName(a.Source) || !t.Exact && t.HasName(a.Sensor())
	case Origin:
		site, group := own, federation.OriginLocal
		if a.Origin != nil {
			site, group = a.Origin.SiteID, federation.OriginPeers
		}
		return t.HasName(group) || t.HasName(string(site)) || t.HasName(federation.OriginSitePrefix+string(site))
	}
	return slices.ContainsFunc(t.Values, func(v string) bool {
		status, evenMuted := strings.CutPrefix(v, EvenMuted)
		if !federation.AlertStatus(status).Valid() {
			return federation.WorkState(v).Matches(a)
		}
		return status == string(a.Status) && (evenMuted || !federation.WorkMuted.Matches(a))
	})
}

// AtLeast returns the term severity:>=lowest.
func AtLeast(lowest federation.Severity) Term {
	return Term{Field: Severity, Values: severities(">=", lowest)}
}

// OfSensors returns the query for alerts from a severity on, of some sensors and origins. An empty list selects all.
func OfSensors(lowest federation.Severity, sensors, origins []string) Query {
	return slices.DeleteFunc(Query{AtLeast(lowest), {Field: Source, Values: sensors}, {Field: Origin, Values: origins}},
		func(t Term) bool { return len(t.Values) == 0 })
}
