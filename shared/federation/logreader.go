package federation

// LogReader is a peer that reads the site log of this site. Peers with an older version do not.
type LogReader struct {
	Site SiteID `json:"site_id"`
	// Unread contains the IDs of the entries that the peer has not read yet.
	Unread []string `json:"unread"`
	// NeedsOrigin is set if the peer gets the entries about an alert only from its origin, as version 0.4.0 does.
	NeedsOrigin bool `json:"needs_origin,omitempty"`
}
