// Package problems decides what makes a site blind or mute, and words it. Package findings does the same for links.
//
// Package health has the checks. The function topologyquery collects their results in one list. The console, the
// commands, /health, the metric, the notifications and the heartbeats all report the result of [Read].
//
// To add a kind, add its constant, its place in [Kinds] and its phrase in kinds.go, and its row in
// docs/reference/problems.md.
package problems

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// Problem is a problem of a site.
type Problem = federation.SiteProblem

// List returns the problems of a site and of its peers.
var List = ask.Endpoint[Query, federation.SiteProblems]{
	Function: ask.Topology.Function, Name: "problems", Doc: "list what makes this site or a peer blind or mute",
}

// Query says how old the list may be. By default, it is a few seconds old, and slow checks do not delay it.
type Query struct {
	// IsRoutine accepts the list of the last scheduled round.
	IsRoutine bool `json:"routine,omitempty"`
	// IsFresh runs all checks, and waits for them.
	IsFresh bool `json:"fresh,omitempty"`
	// HasAll includes the pending problems that people do not see yet.
	HasAll bool `json:"all,omitempty"`
}

// KnownTo returns the endpoint for the problems that only one function can see, such as those with its files.
func KnownTo(name string) ask.Endpoint[ask.None, []Problem] {
	return ask.Endpoint[ask.None, []Problem]{
		Function: name, Name: "problems", Doc: "list the problems that only this function can see",
	}
}

// readTimeout is longer than the checks can take.
const readTimeout = 4 * time.Second

// Read requests the list. If it gets no answer, it returns that as a problem.
func Read(ctx context.Context, bus *function.Bus, q Query) []Problem {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	list, err := function.Ask(ctx, bus, bus.Site().ID, List, q)
	if err == nil {
		return list.Items
	}
	all := []Problem{OfFailedCheck(List.Name, err)}
	if fault.Is(err, fault.Unavailable) && bus.Conn().IsConnected() {
		all[0] = OfStopped(List.Function)
		_, err = function.Ask(ctx, bus, bus.Site().ID, function.HealthEndpoint("notify"), struct{}{})
		if fault.Is(err, fault.Unavailable) { // so the peers must page
			all = append(all, OfStopped("notify"))
		}
	}
	for i := range all {
		all[i] = Identify(bus.Site().ID, all[i])
		all[i].Check = List.Name
	}
	return all
}

// IsUnanswered reports whether [Read] has got no answer.
func IsUnanswered(all []Problem) bool { return len(all) > 0 && all[0].Check == List.Name }

var notInID = strings.NewReplacer("/", "-", `\`, "-", " ", "-")

// Identify sets the ID of a problem. One without a site is of the site own.
func Identify(own federation.SiteID, p Problem) Problem {
	p.Site = cmp.Or(p.Site, own)
	p.ID = strings.TrimSuffix(string(p.Site)+"."+string(p.Kind)+"."+notInID.Replace(p.Subject), ".")
	return p
}

// Find returns the problem that has the site, kind and subject of p.
func Find(all []Problem, p Problem) (_ Problem, ok bool) {
	for _, o := range all {
		if o.Site == p.Site && o.Kind == p.Kind && o.Subject == p.Subject {
			return o, true
		}
	}
	return Problem{}, false
}

// At returns the problems of one site, without those of links.
func At(site federation.SiteID, all []Problem) []Problem {
	return slices.DeleteFunc(slices.Clone(all), func(p Problem) bool { return p.Site != site || IsOfLink(p) })
}

// Has reports whether a problem has the kind.
func Has(all []Problem, kind federation.ProblemKind) bool {
	return slices.ContainsFunc(all, func(p Problem) bool { return p.Kind == kind })
}

// WithoutQuotes returns the problems for a reader who may not see the content of alerts.
func WithoutQuotes(all []Problem) []Problem {
	all = slices.Clone(all)
	for i := range all {
		all[i].Quote, all[i].Query = "", ""
	}
	return all
}

// AskAdministrator is the next step for a person who may not see the state of the site.
const AskAdministrator = "Ask an administrator."

// ForCaller returns those parts of the problems that the principal of a request may see. Everybody who works with
// alerts must know that some may be missing, so the titles always stay.
func ForCaller(ctx context.Context, all []Problem) []Problem {
	p, _ := access.PrincipalOf(ctx)
	if p.May(access.SitesRead) && p.May(access.AlertsRead) {
		return all
	}
	all = WithoutQuotes(all)
	if !p.May(access.SitesRead) {
		for i := range all {
			p := &all[i]
			if p.ID, p.Detail, p.NextStep = "", "", AskAdministrator; !IsOfLink(*p) {
				p.Subject = ""
			}
			if p.Known != nil {
				p.Known = &federation.KnownProblem{ProblemMark: federation.ProblemMark{Until: p.Known.Until}, At: p.Known.At}
			}
		}
	}
	return all
}

// Cause returns the detail of a problem with its quote.
func Cause(p Problem) string {
	switch {
	case p.Quote == "":
		return p.Detail
	case p.Kind == Storm:
		return p.Detail + " " + StormLabel(p) + ": " + p.Quote
	case p.Kind == KeyNeeded:
		return p.Detail + " Program: " + p.Quote
	}
	return p.Detail + " Error: " + p.Quote
}
