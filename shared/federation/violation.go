package federation

import "time"

// Violation reports that an enrolled site did something that only another site may do. Sites do not exchange
// violations.
type Violation struct {
	Site SiteID // ID from the certificate or the signature of the site
	Kind ViolationKind
	// Value is what the site used, such as the name of another site. It may be empty.
	Value string
	// Count is how often the site did this. At is when it last did it.
	Count int
	At    time.Time
}

// ViolationKind is the kind of a [Violation]. It is a label value of a metric.
type ViolationKind string

const (
	// TakenServerName means that the NATS server of a site uses the server name of another site. If nats-server cannot
	// distinguish the two servers, it closes the connection of the violating site.
	TakenServerName ViolationKind = "server_name"
	// ExceededPermissions means that the NATS server of a site sent something that its permissions do not allow.
	ExceededPermissions ViolationKind = "permissions"
	// ClaimedPrimary means that a site claims to be the primary, although the settings name another site as the
	// primary.
	ClaimedPrimary ViolationKind = "primary"
	// TakenSiteName means that a site uses the display name of another site.
	TakenSiteName ViolationKind = "site_name"
)
