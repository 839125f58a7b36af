package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// lostAlerts looks for peers that have alerts which this site has lost, because it has restored an older database.
func lostAlerts(ctx context.Context, p *probe) []Finding {
	results, err := p.store.Reconciliations(ctx)
	if err != nil {
		return unreadable("the reconciliations", err)
	}
	var findings []Finding
	for with, r := range results {
		if with.Direction == federation.Outbound && r.Extra > 0 {
			findings = append(findings, Finding{
				fmt.Sprintf("%s has %d alerts of this site that are missing here, or older", with.Peer, r.Extra),
				"After a restore, the peer returns them within ten minutes. If it does not, see \"If the peers keep extra alerts\" in " +
					"docs/operate/restore.md.",
			})
		}
	}
	slices.SortFunc(findings, func(a, b Finding) int { return cmp.Compare(a.Problem, b.Problem) })
	return findings
}

// holds reports why this site or one of its peers sends no alerts.
func holds(ctx context.Context, p *probe) []Finding {
	own, err := p.store.Holds(ctx)
	if err != nil {
		return unreadable("the holds", err)
	}
	sites, err := p.store.Sites(ctx, federation.SiteID(p.Settings.SiteID))
	if err != nil {
		return unreadable("the sites", err)
	}
	var findings []Finding
	for _, h := range own {
		problem := fmt.Sprintf("this site has sent no alerts since %s, because %s",
			h.Since.UTC().Format(time.DateTime+"Z"), h.Reason.Cause())
		findings = append(findings, Finding{problem, h.Reason.Solution()})
	}
	for _, s := range sites {
		if s.Hold() == federation.HoldLost { // the other holds end by themselves
			findings = append(findings, Finding{
				fmt.Sprintf("%s sends no alerts, because %s", s.ID, s.Hold().Cause()), "Run auroramesh doctor there.",
			})
		}
	}
	return findings
}
