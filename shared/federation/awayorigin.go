package federation

import "time"

// AwayOrigin describes the origin of an alert while this site has no healthy link to it.
type AwayOrigin struct {
	Site SiteID `json:"site_id"`
	// Link is degraded or down. It is empty, and LastHeartbeatAt is nil, if the origin is no known site.
	Link            LinkStatus `json:"link_status,omitempty"`
	LastHeartbeatAt *time.Time `json:"last_heartbeat_at,omitempty"`
	// Reached contains the sites that get new entries without the origin. Excluded contains the other reachable
	// sites. They may have the alert, but exchange its entries with this site only through the origin.
	Reached  []SiteID `json:"reached_site_ids,omitempty"`
	Excluded []SiteID `json:"excluded_site_ids,omitempty"`
	// Rebuilt is set if the origin has started again without the alert. Link is then empty.
	Rebuilt bool `json:"rebuilt,omitempty"`
}
