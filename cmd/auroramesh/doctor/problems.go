package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/internal/mesh/health"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

// siteProblems returns the problems that the running site reports about itself, and then links and storms of peers.
func (p *probe) siteProblems(ctx context.Context) (own, others []problems.Problem) {
	if !p.passed["nats"] || !p.passed["permissions"] {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	list, err := function.Ask(ctx, p.bus, p.bus.Site().ID, problems.List, problems.Query{IsFresh: true})
	if err != nil && !fault.Is(err, fault.Unavailable) { // a stopped site has no list, and the checks suffice
		return []problems.Problem{problems.OfFailedCheck("problems", err)}, nil
	}
	site := p.bus.Site().ID
	own = problems.At(site, list.Items)
	return own, slices.DeleteFunc(list.Items, func(o problems.Problem) bool {
		return !problems.IsOfLink(o) && (o.Site == site || o.Query == "")
	})
}

// asFindings returns problems as the findings of a check, which scripts read and which also work at a stopped site.
func asFindings(all []problems.Problem) (findings []Finding) {
	lower := func(s string) string { return strings.ToLower(s[:min(len(s), 1)]) + s[min(len(s), 1):] }
	for _, p := range all {
		cause, isWhole := strings.CutPrefix(strings.TrimSuffix(problems.Cause(p), "."), health.CausePrefix)
		if !isWhole {
			cause = lower(p.Title) + ": " + lower(cause)
		}
		findings = append(findings, Finding{cause, p.NextStep})
	}
	return findings
}

func (p *probe) site() *health.Site {
	s := &health.Site{Settings: p.Settings, Store: p.store, Bus: p.bus, Now: p.Now}
	s.Functions, s.Optional = functions.Needed(p.Settings)
	return s
}

// registered runs a check of package health.
func (p *probe) registered(ctx context.Context, name string) []Finding {
	return asFindings(p.site().Run(ctx, name).Problems)
}

// functionHealth sums up a stopped site, and omits the failures that earlier checks explain.
func functionHealth(ctx context.Context, p *probe) []Finding {
	r := p.site().Run(ctx, "functions")
	if !slices.ContainsFunc(r.Components, func(c health.Component) bool { return !c.IsDown }) {
		return found(fmt.Sprintf("none of the %d functions of the site answers", len(r.Problems)),
			"Run auroramesh migrate, then start them: auroramesh run, or the services of the deployment. "+
				"If they run, check their logs.")
	}
	return asFindings(slices.DeleteFunc(r.Problems, func(o problems.Problem) bool {
		return o.Kind == problems.Failing && (!p.passed["migrations"] || !p.passed["jetstream"])
	}))
}
