package gateway

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func (g *gateway) registerProblems(api huma.API) {
	op := operation(http.MethodGet, "/api/v1/problems", "list-problems", tagState, "List the problems",
		"Returns what makes this site or a peer blind or mute, with the cause and the next step. The faults of links are "+
			"the findings in /api/v1/system/topology.")
	huma.Register(api, op, func(ctx context.Context, _ *struct{}) (*answer[federation.SiteProblems], error) {
		list, err := call(ctx, g, problems.List, problems.Query{})
		list.Items = problems.ForCaller(ctx, list.Items)
		return reply(list, err)
	})
}

// ownProblems returns the problems of the certificates. Other processes may not have their files.
func (g *gateway) ownProblems(context.Context, ask.None) ([]problems.Problem, error) {
	return problems.OfCertificates(g.Certificates, g.now()), nil
}

// holdParts returns the component of /health that names the worst hold, if there is one.
func holdParts(all []problems.Problem) []part {
	i := slices.IndexFunc(all, func(p problems.Problem) bool {
		return p.Kind == problems.Hold || p.Kind == problems.Suspended
	})
	if i < 0 {
		return nil
	}
	p := all[i]
	effect, cause := strings.Replace(p.Title, "This", "this", 1), federation.HoldReason(p.Subject).Cause()
	return []part{{"hold", degraded, effect + ", because " + cause + ". " + p.NextStep}}
}
