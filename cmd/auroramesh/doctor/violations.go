package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// violationAge is the time for which a violation is reported.
const violationAge = 24 * time.Hour

// violations reports enrolled sites that did something that only another site may do.
func violations(ctx context.Context, p *probe) []Finding {
	all, err := p.store.Violations(ctx, p.Now().Add(-violationAge))
	if err != nil {
		return unreadable("the violations", err)
	}
	var findings []Finding
	for _, v := range all {
		problem, mistake := describe(v)
		findings = append(findings, Finding{
			fmt.Sprintf("%s (%d times, last at %s)", problem, v.Count, v.At.UTC().Format(time.DateTime+"Z")),
			fmt.Sprintf("%s Otherwise, disconnect %s: run auroramesh authority revoke %s at the primary. "+
				"This report ends after 24 hours without another case.", mistake, v.Site, v.Site),
		})
	}
	return findings
}

// describe returns a description of the violation, and the text that says how to correct it if it was a mistake.
func describe(v federation.Violation) (problem, mistake string) {
	switch v.Kind {
	case federation.TakenServerName:
		return fmt.Sprintf("the NATS server of %s uses the name of %s, so it can disconnect that site", v.Site, v.Value),
			fmt.Sprintf("If this is a mistake, set AURORA_SERVER_NAME: %q in site.conf at %s.", v.Site, v.Site)
	case federation.ExceededPermissions:
		return fmt.Sprintf("the NATS server of %s used a subject without permission and was disconnected", v.Site),
			fmt.Sprintf("The log of the NATS server contains the subject. If this is a mistake, correct nats-leaf.conf at %s.",
				v.Site)
	case federation.TakenSiteName:
		return fmt.Sprintf("%s uses the display name of %s, so this site shows its ID instead", v.Site, v.Value),
			fmt.Sprintf("If this is a mistake, set another FEDERATION_SITE_NAME at %s and restart its functions.", v.Site)
	case federation.ClaimedPrimary:
		return fmt.Sprintf("%s claims to be the primary; this site ignores it", v.Site),
			fmt.Sprintf(
				"If this is a mistake, set FEDERATION_SITE_TIER=secondary at %s and restart its functions. If %s is the "+
					"new primary, set FEDERATION_PRIMARY=%s at every site.", v.Site, v.Site, v.Site)
	}
	return fmt.Sprintf("%s exceeded its certificate: %s %s", v.Site, v.Kind, v.Value), "Check the settings of the site."
}
