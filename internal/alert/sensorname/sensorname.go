// Package sensorname warns of names of sensors that match nothing, and finds the name that was probably meant.
//
// A sensor is the product that has raised an alert, such as suricata. It is in the field source of the alert. People
// confuse it with a source, which is a way in which records reach the site and has a name of their choice, such as ids.
// An unknown name is never an error, because a rule should be in force before the first alert of its sensor.
package sensorname

import (
	"fmt"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxListed is the number of known names in a warning.
const maxListed = 8

// Known contains the names of the sensors that a site knows.
type Known struct {
	// Own are the sensors of this site, including its own functions. All also contains those of the stored alerts of
	// peers. Both are sorted.
	Own []string `json:"own"`
	All []string `json:"all"`
	// BySource contains the sensor of the last alert of each source, or an empty text if it is not known.
	BySource map[string]string `json:"by_source"`
}

// Check returns warnings about the names in rules.
type Check struct {
	Known Known
	// HideOthers omits the list of known names, for readers who may have no access to alerts.
	HideOthers bool
}

// OfDirection returns the names that a gate can match. An inbound gate keeps its excluded sensors out of the database,
// so the names of this site count too.
func OfDirection(k Known, d federation.Direction) []string {
	if d == federation.Inbound {
		return k.All
	}
	return k.Own
}

// OfOrigin returns the names that a mute rule with this origin can match.
func OfOrigin(k Known, origin federation.SiteID) []string {
	if origin != "" {
		return k.All
	}
	return k.Own
}

// Gate returns the warnings about the gate of a peer.
func (c Check) Gate(d federation.Direction, g federation.GateSetting) []string {
	return c.Exact("", OfDirection(c.Known, d), slices.Concat(g.Sources, g.ExceptSources))
}

// Mute returns the warning about a mute rule, or an empty text.
func (c Check) Mute(r federation.NewMuteRule) string {
	return strings.Join(c.pattern("", OfOrigin(c.Known, r.Origin), r.Source), "")
}

// Policy returns the warnings about the rules of a policy.
func (c Check) Policy(p federation.Policy) []string {
	all := slices.Concat(c.Exact("gate.sources", c.Known.All, p.Gate.Sources),
		c.Exact("gate.except_sources", c.Known.All, p.Gate.ExceptSources))
	for i, r := range p.Severity {
		all = append(all, c.pattern(fmt.Sprintf("severity[%d].source", i), c.Known.All, r.Source)...)
	}
	for i, r := range p.Mute {
		all = append(all, c.pattern(fmt.Sprintf("mute[%d].source", i), c.Known.All, r.Source)...)
	}
	return all
}

// Query returns the warnings about the sensors that a query selects or excludes. The query is in the given field.
func (c Check) Query(field string, q query.Query) (all []string) {
	for _, t := range q.Of(query.Source) {
		patterns := slices.Clone(t.Patterns)
		for _, name := range t.Values {
			patterns = append(patterns, query.Pattern{name})
		}
		for _, p := range patterns {
			isSite := t.Text != "" && strings.HasPrefix(p[0], federation.FederatedSource) // only in a typed query
			if !isSite && !slices.ContainsFunc(c.Known.All, p.Matches) {
				all = append(all, c.warning(field, c.Known.All, strings.Join(p, "*")))
			}
		}
	}
	return all
}

// Exact returns a warning for each typed name that is not among the known ones. Case counts. field may be empty.
func (c Check) Exact(field string, known, typed []string) (all []string) {
	for _, name := range typed {
		if !slices.Contains(known, name) {
			all = append(all, c.warning(field, known, name))
		}
	}
	return all
}

// pattern is like [Check.Exact] for one optional name in which * stands for any text, and case is ignored.
func (c Check) pattern(field string, known []string, typed string) []string {
	if strings.Trim(typed, "*") == "" || slices.ContainsFunc(known, query.Pattern(strings.Split(typed, "*")).Matches) {
		return nil
	}
	return []string{c.warning(field, known, typed)}
}

func (c Check) warning(field string, known []string, typed string) string {
	if field != "" {
		field = " in " + field
	}
	text := fmt.Sprintf("%q%s matches no sensor that this site knows.", typed, field)
	probable, isSource := c.sensorOfSource(typed)
	if isSource {
		text = fmt.Sprintf("%q%s is the name of a source, and matches no sensor.", typed, field)
	} else if slices.Contains(c.Known.All, typed) {
		text = fmt.Sprintf("%q%s matches only a sensor of other sites.", typed, field)
	}
	if probable == "" {
		probable = mostSimilar(known, typed)
	}
	switch {
	case probable != "":
		return fmt.Sprintf("%s Did you mean %q?", text, probable)
	case c.HideOthers || len(known) == 0:
		return text
	case len(known) > maxListed:
		return fmt.Sprintf("%s Known sensors: %s and %d more.", text, strings.Join(known[:maxListed], ", "),
			len(known)-maxListed)
	}
	return text + " Known sensors: " + strings.Join(known, ", ") + "."
}

// sensorOfSource returns the last sensor of the source or API key with the given name.
func (c Check) sensorOfSource(name string) (sensor string, isSource bool) {
	for _, source := range []string{name, strings.ToLower(name), federation.SourceKeyPrefix + name} {
		if sensor, isSource = c.Known.BySource[source]; isSource {
			break
		}
	}
	return sensor, isSource
}

// mostSimilar returns the known name that differs least from the typed one. It must differ in at most a third of the
// letters, or one must contain the other. Otherwise the result is empty.
func mostSimilar(known []string, typed string) (best string) {
	const shortestPart = 4
	typed = strings.ToLower(strings.Trim(typed, "* "))
	least := 0
	for _, name := range known {
		lower := strings.ToLower(name)
		d := textutil.Distance(typed, lower)
		isPart := min(len(typed), len(lower)) >= shortestPart &&
			(strings.Contains(typed, lower) || strings.Contains(lower, typed))
		if (isPart || d <= (len(typed)+1)/3) && (best == "" || d < least) {
			best, least = name, d
		}
	}
	return best
}
