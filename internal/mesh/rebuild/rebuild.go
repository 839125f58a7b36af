// Package rebuild decides which data of a peer belongs to the site that had its ID before it was rebuilt. That former
// site counts as lost: the others keep working on its alerts and cases, and the rebuilt one gets none of them.
//
// The decision uses only the signing keys and the clock of this site, because an attacker may have set the times in
// the data.
package rebuild

import (
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Site is the last rebuild of a peer.
type Site struct {
	// Key is the first key of the rebuilt site, and At the time at which this site has pinned it.
	Key string
	At  time.Time
	// FormerKeys are the keys of the former site. Statement is its last signed statement about audiences, if any.
	FormerKeys []string
	Statement  federation.Entry
}

// Sites contains the rebuilt peers.
type Sites map[federation.SiteID]Site

// IsFormerAlert reports whether an alert that this site has stored at the given time is from a former site.
func (s Sites) IsFormerAlert(origin federation.SiteID, storedAt time.Time) bool {
	return storedAt.Before(s[origin].At)
}

// IsFormerEntry reports whether a former site has written an entry.
func (s Sites) IsFormerEntry(e federation.Entry) bool {
	return slices.Contains(s[e.Site].FormerKeys, e.Key)
}

// LackingCase returns the sites that do not get a case, because their former site has written some of its entries.
func (s Sites) LackingCase(entries []federation.Entry) (sites []federation.SiteID) {
	for _, e := range entries {
		if s.IsFormerEntry(e) && !slices.Contains(sites, e.Site) {
			sites = append(sites, e.Site)
		}
	}
	return sites
}
