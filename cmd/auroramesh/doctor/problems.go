package doctor

import (
	"context"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

// siteProblems returns the problems that the running site reports about itself, and the storms of peers in its queue.
func (p *probe) siteProblems(ctx context.Context) (own, storms []problems.Problem) {
	if !p.passed["nats"] || !p.passed["permissions"] {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	list, err := function.Ask(ctx, p.bus, p.bus.Site().ID, problems.List, problems.Query{IsFresh: true})
	if err != nil && !fault.Is(err, fault.Unavailable) { // a stopped or older site has no list, and the checks suffice
		return []problems.Problem{problems.OfFailedCheck("problems", err)}, nil
	}
	site := p.bus.Site().ID
	own = problems.At(site, list.Items)
	return own, slices.DeleteFunc(list.Items, func(o problems.Problem) bool { return o.Site == site || o.Query == "" })
}

// asFindings returns problems as the findings of a check, which scripts read and which also work at a stopped site.
func asFindings(all []problems.Problem) (findings []Finding) {
	lower := func(s string) string { return strings.ToLower(s[:min(len(s), 1)]) + s[min(len(s), 1):] }
	for _, p := range all {
		cause := strings.TrimSuffix(problems.Cause(p), ".")
		findings = append(findings, Finding{lower(p.Title) + ": " + lower(cause), p.NextStep})
	}
	return findings
}
