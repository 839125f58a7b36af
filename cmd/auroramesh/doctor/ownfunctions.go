package doctor

import (
	"context"

	"github.com/auroramesh/auroramesh/app/fncreds"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// ownFunctions checks that each own function does its work, and has lost no events recently.
func ownFunctions(ctx context.Context, p *probe) []Finding {
	all, err := function.Ask(ctx, p.bus, p.bus.Site().ID, ask.OwnFunctions, ask.FunctionsRequest{})
	if err != nil {
		return p.registered(ctx, "own-functions")
	}
	var findings []Finding
	for _, f := range all.Items {
		if wrong := outdatedCredentials(p, f); wrong != nil {
			findings = append(findings, wrong...)
			continue
		}
		findings = append(findings, asFindings(problems.OfFunction(f, p.Now()))...)
	}
	return findings
}

// outdatedCredentials reports a function without a replica whose credentials would let no replica start.
func outdatedCredentials(p *probe, f federation.FunctionStatus) []Finding {
	if f.State != federation.FunctionNoReplica || p.Settings.Dir == "" {
		return nil
	}
	files := fncreds.Paths(enrol.Dir(p.Settings.Dir), f.Name)
	problem := "the own function " + f.Name + " has no replica"
	switch isOutdated, err := files.IsOutdated(); {
	case err != nil:
		return found(problem+": "+err.Error(), "Correct this file, and start the function.")
	case isOutdated:
		return found(problem+", and "+files.Credentials+" contains a former authority",
			"Repeat auroramesh functions add "+f.Name+" with all its flags. Then replace each copy of the file, and start it.")
	}
	return nil
}
