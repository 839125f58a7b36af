package federation

import (
	"slices"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// AlertAudience names the peers that may have the whole content of one version of an alert. The origin signs it with
// the alert, so that these peers can work together while it is away. See docs/design/lost-site.md.
type AlertAudience struct {
	// Rules identifies the gates from which the origin has derived the audience.
	Rules int64 `json:"rules"`
	// Only lists the peers. If it is empty, the audience has all peers of the origin but those in Except.
	Only   []SiteID `json:"only,omitempty"`
	Except []SiteID `json:"except,omitempty"`
}

func (a AlertAudience) check(wrong *fault.Fields) {
	sites := slices.Concat(a.Only, a.Except)
	if len(sites) > MaxPassesFor {
		wrong.Add("audience", itoa(len(sites))+" sites", "at most "+itoa(MaxPassesFor)+" sites")
	}
	if i := slices.IndexFunc(sites, func(id SiteID) bool { return !id.Valid() }); i >= 0 {
		wrong.Add("audience", string(sites[i]), SiteIDForm)
	}
}
