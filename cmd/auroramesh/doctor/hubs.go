package doctor

import (
	"context"

	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/hubdial"
)

// dialHubs connects to each hub of the site as its leafnode does. The site does not have to run.
func dialHubs(ctx context.Context, p *probe) []Finding {
	dir := enrol.Dir(p.Settings.Dir)
	if dir == "" || !p.Settings.Enabled {
		return nil
	}
	const solution = "Check the files of the site, and the permission to read them."
	site, err := dir.Read()
	if err != nil {
		return found("cannot read the files of the NATS server: "+err.Error(), solution)
	}
	if !site.IsLeafnode() {
		return nil
	}
	remote, err := dir.Remote()
	if err != nil {
		return found(err.Error(), solution)
	}
	var findings []Finding
	for _, e := range hubdial.Check(ctx, remote, p.Now()) {
		if e != nil {
			findings = append(findings, Finding{e.Problem, e.Solution})
		}
	}
	return findings
}
