package problems

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// OfStorms returns a problem for each origin, which names the first of its storms.
func OfStorms(storms []alertrule.Storm) (all []Problem) {
	rules := map[federation.SiteID]int{}
	for _, s := range storms {
		rules[s.Origin]++
	}
	for _, s := range storms {
		if Has(At(s.Origin, all), Storm) {
			continue
		}
		p := Problem{
			Site: s.Origin, Kind: Storm, Title: cmp.Or(s.OriginName, string(s.Origin), "This site") + " " + Phrase(Storm),
			Detail: fmt.Sprintf("One rule has raised %d alerts in ten minutes that need work.", s.Alerts),
			NextStep: "Check whether an attack spreads. If not, mute the " + s.Shared.Noun() +
				", and close its alerts for all sites.",
			Quote: s.Shared.Value + " (" + s.Sensor + ")", Query: s.Query(),
		}
		if s.Shared.Field != query.Rule {
			p.Detail = fmt.Sprintf("One %s is in %d %s alerts of ten minutes that need work.", s.Shared.Noun(), s.Alerts,
				s.Severity)
		}
		if n := rules[s.Origin]; n > 1 {
			p.Detail += fmt.Sprintf(" It is the largest of %d storms.", n)
		}
		if s.Origin != "" {
			p.NextStep = "Check whether an attack spreads. If not, ask its team to close the alerts, or mute them here."
		}
		all = append(all, p)
	}
	return all
}

// WithoutRepeatedStorms omits a storm from the heartbeat of a peer if this site has found its rule.
func WithoutRepeatedStorms(all []Problem) []Problem {
	return slices.DeleteFunc(slices.Clone(all), func(p Problem) bool {
		return p.Kind == Storm && p.Query == "" &&
			slices.ContainsFunc(At(p.Site, all), func(o Problem) bool { return o.Kind == Storm && o.Query != "" })
	})
}

// StormLabel says what the quote of a storm is: its rule, its IOC or its asset.
func StormLabel(p Problem) string {
	switch field, _, _ := strings.Cut(p.Query, ":"); query.Field(field) { //nolint:exhaustive // a storm has no other
	case query.IOC:
		return "IOC"
	case query.Asset:
		return "Asset"
	}
	return "Rule"
}
