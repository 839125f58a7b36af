package gateway

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	checks "github.com/auroramesh/auroramesh/internal/mesh/health"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func (g *gateway) registerProblems(api huma.API) {
	op := operation(http.MethodGet, "/api/v1/problems", "list-problems", tagState, "List the problems",
		"Returns what makes this site or a peer blind or mute, with the cause and the next step. This includes the "+
			"findings in /api/v1/system/topology.")
	huma.Register(api, op, func(ctx context.Context, _ *struct{}) (*answer[federation.SiteProblems], error) {
		list, err := call(ctx, g, problems.List, problems.Query{})
		list.Items = problems.ForCaller(ctx, list.Items)
		return reply(list, err)
	})

	const path = "/api/v1/problems/{id}/known"
	input := bindings[problems.Marking](func(m *problems.Marking) []binding {
		return []binding{bind(&m.ID, inPath("id", "ID of the problem", textOf(1000)))}
	})
	op = operation(http.MethodPut, path, "mark-problem", tagState,
		"Mark a problem as known", "The problem stays in the list, but leaves the header and the pager of this site until "+
			"it ends. The mark on a problem that a peer reports covers its whole kind.", http.StatusNotFound)
	op.Parameters = input.params()
	registerBody(api, op, func(ctx context.Context, in *body[federation.ProblemMark]) (*answer[problems.Problem], error) {
		return reply(call(ctx, g, problems.Mark, problems.Marking{ID: input.read(in.params).ID, Mark: in.Value}))
	}, map[string]*huma.Example{
		"maintenance": {Summary: "Planned work", Value: federation.ProblemMark{Reason: "The sensor is being replaced"}},
	})
	op = operation(http.MethodDelete, path, "unmark-problem", tagState, "Remove the mark of a known problem",
		"The problem returns to the header and the pager.", http.StatusNotFound)
	registerTyped(api, op, input, func(ctx context.Context, m problems.Marking) (*answer[problems.Problem], error) {
		return reply(call(ctx, g, problems.Unmark, m))
	})
}

func (g *gateway) ownProblems(context.Context, ask.None) ([]problems.Problem, error) {
	return append(g.files().Problems, g.keylessClients.problems(g.now())...), nil
}

// files checks the certificates and the mappings. Other processes may not have these files.
func (g *gateway) files() (r checks.Result) {
	add := func(name string, wrong []string) {
		r.Components = append(r.Components, checks.Component{Name: name, Detail: strings.Join(wrong, "; ")})
	}
	if r.Problems = problems.OfCertificates(g.Certificates, g.now()); len(g.Certificates) > 0 {
		add("certificates", g.Certificates.Warnings(g.now()))
	}
	if g.Mappings != "" {
		_, invalid := g.mappings.Read()
		if add("mappings", invalid); len(invalid) > 0 {
			r.Problems = append(r.Problems, problems.Problem{
				Kind: problems.Mappings, Detail: "A file in INGEST_MAPPINGS_DIR is not in force.",
				Quote: strings.Join(invalid, "; "), NextStep: "Correct or remove the file.",
			})
		}
	}
	return r
}

// holdComponents returns the component of /health that names the worst hold, if there is one.
func holdComponents(all []problems.Problem) []checks.Component {
	i := slices.IndexFunc(all, func(p problems.Problem) bool {
		return p.Kind == problems.Hold || p.Kind == problems.Suspended
	})
	if i < 0 {
		return nil
	}
	p := all[i]
	effect, cause := strings.Replace(p.Title, "This", "this", 1), federation.HoldReason(p.Subject).Cause()
	return []checks.Component{{Name: "hold", Detail: effect + ", because " + cause + ". " + p.NextStep}}
}
