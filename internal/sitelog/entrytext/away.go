package entrytext

import (
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// pendingUnknown says that a timeline cannot show which sites lack its entries.
const pendingUnknown = "It is unknown which sites get the entries, because the function sitelog does not answer."

// maxNamedSites is the number of sites that a sentence names.
const maxNamedSites = 5

// Sites returns the names of some sites for a sentence, such as "A, B and C". It shortens a long list.
func Sites(ids []federation.SiteID, name func(federation.SiteID) string) string {
	var names []string
	for _, id := range ids[:min(len(ids), maxNamedSites)] {
		names = append(names, name(id))
	}
	if last := len(names) - 1; len(ids) > len(names) {
		names[last] = fmt.Sprintf("%d other sites", len(ids)-last)
	}
	return textutil.Enumerate(names, "and")
}

// Away returns sentences which say that the origin of an alert is away, and which sites still get new entries. o is nil
// if the origin is not away. isUnknown is whether those sites are not known.
func Away(o *federation.AwayOrigin, isUnknown bool, name func(federation.SiteID) string,
	stamp func(*time.Time) string) string {
	if o == nil {
		if isUnknown {
			return pendingUnknown
		}
		return ""
	}
	state, reach := "is unreachable", "New notes, files and owners reach no other site."
	switch {
	case o.Rebuilt:
		state = "was rebuilt without it"
	case o.Link == "":
		state = "is not in the mesh"
	case o.Link != federation.Down:
		state, reach = "has a degraded link", "New notes, files and owners depend on this link, and can be late."
	case o.LastHeartbeatAt != nil:
		state += " since " + stamp(o.LastHeartbeatAt)
	}
	if isUnknown {
		reach = pendingUnknown
	} else if len(o.Reached) > 0 {
		reach = "Notes, files and owners still reach " + Sites(o.Reached, name) + "."
	}
	if !isUnknown && len(o.Excluded) > 0 {
		reach += " Any work on this alert at " + Sites(o.Excluded, name) + " is not visible here, and yours is not " +
			"visible there: use a case to agree on an owner."
	}
	return fmt.Sprintf("%s, which raised the alert, %s. %s", name(o.Site), state, reach)
}
