package federation

import "time"

// AwayOrigin describes the origin of an alert while this site has no healthy link to it.
type AwayOrigin struct {
	Site SiteID `json:"site_id"`
	// Link is degraded or down. It is empty, and LastHeartbeatAt is nil, if the origin is no known site.
	Link            LinkStatus `json:"link_status,omitempty"`
	LastHeartbeatAt *time.Time `json:"last_heartbeat_at,omitempty"`
	// Reached contains the sites that get new entries without the origin, and whose link is not down.
	Reached []SiteID `json:"reached_site_ids,omitempty"`
}
