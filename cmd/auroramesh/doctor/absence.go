package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// absence notes the alerts that this site has missed. If open ones may be missing, it is a finding for a day.
func absence(ctx context.Context, p *probe) (findings []Finding) {
	gaps, err := p.store.DeliveryGaps(ctx)
	if err != nil {
		return unreadable("the gaps of deliveries", err)
	}
	for _, peer := range slices.Sorted(maps.Keys(gaps)) {
		if g := gaps[peer]; g.Closed+g.Open > 0 || p.Now().Sub(g.FoundAt) > droppedRecently {
			p.notes = append(p.notes, fmt.Sprintf("After a long time without %s, this site %s.", peer, g))
		} else {
			findings = append(findings, Finding{
				fmt.Sprintf("after a long time without %s, this site %s", peer, g),
				fmt.Sprintf("Upgrade %s, which then sends the open ones.", peer),
			})
		}
	}
	return findings
}
