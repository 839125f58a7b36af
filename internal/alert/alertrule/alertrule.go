// Package alertrule defines the rule of an alert, by which the queue folds alerts, a site finds storms, and waiting
// notifications take turns.
package alertrule

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/alert/rulename"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Rule is the origin, the sensor and the title of an alert. Titles with the same [Rule.Name] are one rule.
type Rule struct {
	Origin federation.SiteID `json:"origin,omitempty"` // empty: this site
	Sensor string            `json:"sensor"`
	Title  string            `json:"title"`
}

// Of returns the rule of an alert.
func Of(a federation.Alert) Rule {
	r := Rule{Sensor: a.Sensor(), Title: a.Title}
	if a.Origin != nil {
		r.Origin = a.Origin.SiteID
	}
	return r
}

// Name returns the title without the words that vary.
func (r Rule) Name() string { return rulename.Of(r.Title) }

// Key returns a short text that identifies the alerts of the rule with one severity.
func (r Rule) Key(s federation.Severity) string {
	return KeyOf(r.Origin, r.Sensor, rulename.Key(r.Title), s)
}

// KeyOf is [Rule.Key] for a [rulename.Key].
func KeyOf(origin federation.SiteID, sensor string, name int64, s federation.Severity) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %s %s", s, name, origin, sensor))
	return hex.EncodeToString(sum[:8])
}

// Query returns the query for those alerts of the rule that need work and have no owner.
func (r Rule) Query() string { return r.Terms() + " owner:none " + NeedsWork }

// Terms returns the terms of a query that name the rule.
func (r Rule) Terms() string { return Shared{query.Rule, r.Name()}.Term() + " " + r.SensorTerms() }

// SensorTerms returns the terms of a query that name the sensor and the origin.
func (r Rule) SensorTerms() string {
	return query.Is(query.Source, r.Sensor) + " " + OriginTerm(r.Origin)
}

// OriginTerm returns the term that selects the alerts of a site, or those of this site if it is empty.
func OriginTerm(site federation.SiteID) string {
	if site == federation.OriginLocal || site == federation.OriginPeers {
		site = federation.OriginSitePrefix + site
	}
	return query.Is(query.Origin, cmp.Or(string(site), federation.OriginLocal))
}

// Shared is the name of a rule, the IOC or the asset that some alerts have in common.
type Shared struct {
	Field query.Field `json:"field"`
	Value string      `json:"value"`
}

// Term returns the term that selects these alerts. If it can, it is one that released versions know.
func (s Shared) Term() string {
	switch {
	case s.Field != query.Rule:
		return query.Equals(s.Field, s.Value)
	case strings.Contains(s.Value, rulename.Gap):
		return query.Is(query.Rule, s.Value)
	}
	return query.Equals(query.Title, s.Value)
}

// Folded returns the value in lower case, in which equal ones are the same.
func (s Shared) Folded() Shared { return Shared{s.Field, strings.ToLower(s.Value)} }

// InBoth returns those of the first values that are among the others too.
func InBoth(first, others []Shared) (both []Shared) {
	for _, v := range first {
		isEqual := func(o Shared) bool { return o.Field == v.Field && strings.EqualFold(o.Value, v.Value) }
		if slices.ContainsFunc(others, isEqual) {
			both = append(both, v)
		}
	}
	return both
}

// Noun returns "rule", "IOC" or "asset".
func (s Shared) Noun() string {
	if s.Field == query.IOC {
		return "IOC"
	}
	return string(s.Field)
}

// Heading returns a title for all these alerts.
func (s Shared) Heading() string {
	if s.Field == query.Rule {
		return s.Value
	}
	return "Alerts with the " + s.Noun() + " " + s.Value
}

// Selected returns the rule whose alerts a query selects at the site own, if it names exactly one.
func Selected(q query.Query, own federation.SiteID) (r Rule, ok bool) {
	title, sensor, origin := q.Of(query.Title, query.Rule), q.Of(query.Source), q.Of(query.Origin)
	if !isSingle(title) || title[0].Field == query.Title && !title[0].Exact || !isSingle(sensor) || !isSingle(origin) ||
		origin[0].Values[0] == federation.OriginPeers {
		return r, false
	}
	r = Rule{Sensor: sensor[0].Values[0], Title: title[0].Values[0]}
	value := origin[0].Values[0]
	site := federation.SiteID(strings.TrimPrefix(value, federation.OriginSitePrefix))
	if value != federation.OriginLocal && site != own {
		r.Origin = site
	}
	return r, true
}

// isSingle reports whether there is one term, which asks for one value.
func isSingle(q query.Query) bool {
	return len(q) == 1 && !q[0].Not && len(q[0].Values) == 1 && len(q[0].Patterns) == 0
}

// A storm is more than StormAlerts new alerts of one sensor within StormPeriod that share a rule, or that share a
// severity and an IOC or an asset.
const (
	StormPeriod = 10 * time.Minute
	StormAlerts = 500
)

// Storm is a storm that goes on. Its rule has a title only if the alerts share it.
type Storm struct {
	Rule
	Shared     Shared
	OriginName string // empty: this site
	Alerts     int    // those since the start of the period that need work
	// Severity is the one that most of them have.
	Severity federation.Severity
}

// Query selects its alerts that have its severity and no owner, also the muted ones. The peers keep those in their
// queues until the origin closes them.
func (s Storm) Query() string {
	return s.Shared.Term() + " " + s.SensorTerms() + " " + query.Is(query.Severity, string(s.Severity)) +
		" owner:none " + NeedsWork + "," + string(federation.WorkMuted)
}

const (
	// NeedsWork selects the alerts of the queue.
	NeedsWork = "status:" + string(federation.WorkNeeded)
	// PagedParameter marks the address of the queue in the link of a page. The console then replaces the status in its
	// query by [query.Unattended]. That of version 0.6.0 ignores the parameter, and would reject this term.
	PagedParameter = "paged"
	// Untaken selects the alerts for which a person is paged. The first term lets the search start from the open work.
	Untaken = NeedsWork + " status:new -is:taken,retracted -status:closed_at_origin"
)
