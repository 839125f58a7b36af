package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

// functionHealth checks that every function of the site answers and is ready.
func functionHealth(ctx context.Context, p *probe) []Finding {
	entries, err := functions.Choose(p.Settings)
	if err != nil {
		return found(err.Error(), "Correct this setting.")
	}
	var findings []Finding
	add := func(solution, problem string, args ...any) {
		findings = append(findings, Finding{fmt.Sprintf(problem, args...), solution})
	}
	silent := 0
	for _, e := range entries {
		askCtx, cancel := context.WithTimeout(ctx, 2*time.Second)
		h, err := function.Ask(askCtx, p.bus, p.bus.Site().ID, function.HealthEndpoint(e.Name), struct{}{})
		cancel()
		if err != nil {
			silent++
			if e.NeedsDirectory {
				continue // a site also works without it, and other checks report the results
			}
			if e.Optional {
				continue // the checks of own functions and of sources report it if the site needs it
			}
			add("Start it: auroramesh run "+e.Name+". If it runs, check its log.",
				"the function %s does not answer: %s", e.Name, fault.Of(err).Message)
			continue
		}
		for _, c := range h.Checks {
			if c.Error != "" && !p.reported(c.Part) {
				add("Correct this problem. The function then continues without a restart.",
					"the function %s has a problem with its %s: %s", e.Name, c.Part, c.Error)
			}
		}
		for _, t := range h.Triggers {
			if t.Trouble != "" && p.passed["jetstream"] {
				add("Check the log of the function and the other findings.",
					"the trigger %s of the function %s does not run: %s", t.Name, e.Name, t.Trouble)
			}
		}
	}
	if silent == len(entries) {
		return found(fmt.Sprintf("none of the %d functions of the site answers", silent),
			"Run auroramesh migrate, then start them: auroramesh run, or the services of the deployment. "+
				"If they run, check their logs.")
	}
	return findings
}

// reported reports whether an earlier check has already found the problem with a dependency of the functions.
func (p *probe) reported(dependency string) bool {
	if dependency == "database" {
		return !p.passed["database"] || !p.passed["migrations"]
	}
	passed, checked := p.passed[dependency]
	return checked && !passed
}
