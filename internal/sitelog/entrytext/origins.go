package entrytext

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// IsOpenAtOrigin reports whether an alert is of another site, which has neither closed nor retracted it.
func IsOpenAtOrigin(a federation.Alert) bool {
	return a.Origin != nil && a.Retraction == nil && !slices.Contains(federation.ClosedStatuses(), a.Origin.Status)
}

// StayOpen returns a sentence about the alerts that a case cannot close at their origins because of their status there.
// It is empty if there are none.
func StayOpen(alerts []federation.Alert) string {
	counts := map[string]int{}
	for _, a := range alerts {
		if IsOpenAtOrigin(a) && a.Origin.Status != federation.New {
			counts[a.Origin.SiteName]++
		}
	}
	var parts []string
	for _, site := range slices.Sorted(maps.Keys(counts)) {
		verb := "stay"
		if counts[site] == 1 {
			verb = "stays"
		}
		parts = append(parts, fmt.Sprintf("%d %s open at %s", counts[site], verb, site))
	}
	if len(parts) == 0 {
		return ""
	}
	return "Of the alerts, " + strings.Join(parts, " and ") + ", because work has begun there."
}
