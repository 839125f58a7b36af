package federation

// LogReader is a peer that reads the site log of this site.
type LogReader struct {
	Site SiteID `json:"site_id"`
	// Unread contains the IDs of the entries that the peer has not read yet.
	Unread []string `json:"unread"`
	// NeedsOrigin is set if this site does not forward the entries about an alert to the peer: see [HoldOlderPeer].
	NeedsOrigin bool `json:"needs_origin,omitempty"`
}
