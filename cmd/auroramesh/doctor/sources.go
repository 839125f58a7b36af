package doctor

import (
	"context"
	"strings"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// sources reports each source and each sending key whose state is not ok, if the site has a file with sources.
func sources(ctx context.Context, p *probe) []Finding {
	if p.Settings.SourcesFile == "" {
		return nil
	}
	all, err := function.Ask(ctx, p.bus, p.bus.Site().ID, ask.ListSources, ask.SourcesQuery{})
	if err != nil {
		return found("the sources do not run: "+fault.Of(err).Message,
			"Start them: auroramesh run sources. If the function runs, check its log.")
	}
	var findings []Finding
	for _, s := range all.Items {
		if s.Note != "" {
			p.notes = append(p.notes, "The list "+s.Name+": "+s.Note)
		}
		// Requests without a key come from people too, who have seen the reason.
		if s.State != federation.SourceOK && !strings.HasPrefix(s.Name, federation.SourceHTTPPrefix) {
			findings = append(findings, Finding{
				"the source " + s.Name + " is " + string(s.State) + ": " + s.Problem, strings.ReplaceAll(s.Solution, "`", ""),
			})
		}
	}
	return findings
}
