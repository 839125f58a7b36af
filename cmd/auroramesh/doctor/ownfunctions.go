package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/app/fncreds"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// expiredFor is the time for which expired events are reported.
const expiredFor = 24 * time.Hour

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
		findings = append(findings, ownFunctionFindings(f, p.Now())...)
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

func ownFunctionFindings(f federation.FunctionStatus, now time.Time) (findings []Finding) {
	findings = asFindings(problems.OfFunction(f))
	if at := f.LastExpiredAt; at != nil && now.Sub(*at) < expiredFor {
		findings = append(findings, Finding{
			fmt.Sprintf("the own function %s has missed events that expired, the last one at %s; expired events: %d", f.Name,
				at.UTC().Format(time.RFC3339), f.Expired),
			"Run it over the alerts that it has missed: auroramesh functions replay " + f.Name + " --query 'received:>3d'. " +
				"This finding ends a day after the last event has expired.",
		})
	}
	return findings
}
