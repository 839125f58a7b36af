package doctor

import (
	"context"
	"fmt"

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
	if due := dueChangeOver(ctx, p, dir, site); due != nil {
		return due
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

// dueChangeOver reports a prepared site whose next primary has taken over.
func dueChangeOver(ctx context.Context, p *probe, dir enrol.Dir, site enrol.Site) []Finding {
	next, err := dir.Successor()
	isDue := false
	if next != nil {
		isDue, err = dir.IsChangeOverDue(ctx, site, *next)
	}
	switch {
	case err != nil:
		return found("the next primary cannot be checked: "+err.Error(), "Correct this file.")
	case isDue:
		return found(fmt.Sprintf("%s has become the primary, but this site has not changed over", next.Site),
			fmt.Sprintf("serve does this within seconds. Otherwise, run auroramesh join --follow %s %s, and restart all "+
				"processes of the site, including its NATS server.", next.Site, next.Fingerprint))
	case next != nil:
		p.notes = append(p.notes, fmt.Sprintf("This site waits for %s to become the primary, and uses no other hub", next.Site),
			"  To undo this: auroramesh promote --cancel")
	}
	return nil
}
