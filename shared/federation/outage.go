package federation

import "time"

// Role is the part that a site has in connecting the mesh.
type Role string

// The roles.
const (
	RolePrimary   Role = "primary"
	RoleStandby   Role = "standby"
	RoleSecondary Role = "secondary"
)

// MeshFindingKind says what has failed. Later versions may add kinds.
type MeshFindingKind string

// The kinds of findings.
const (
	// FindingNoHub means that the local site has no connection to its hub, which is the subject. It cannot tell whether
	// the hub or its own line has failed.
	FindingNoHub     MeshFindingKind = "no_hub"
	FindingCutOff    MeshFindingKind = "cut_off" // the subject has no connection to the mesh
	FindingStopped   MeshFindingKind = "stopped" // it has announced its shutdown
	FindingExpired   MeshFindingKind = "certificate_expired"
	FindingRevoked   MeshFindingKind = "revoked"
	FindingRejected  MeshFindingKind = "rejected"  // its certificate or its signing key is not accepted
	FindingDuplicate MeshFindingKind = "duplicate" // two machines run it
	FindingSilent    MeshFindingKind = "silent"    // it is connected, but answers no echo
	FindingLossy     MeshFindingKind = "lossy"     // its line loses echoes again and again
	FindingLate      MeshFindingKind = "heartbeat_late"
	FindingStalled   MeshFindingKind = "delivery_stalled"
	FindingClock     MeshFindingKind = "clock_skew"
)

// MeshFinding is one cause for which links of a site do not work well.
type MeshFinding struct {
	Kind MeshFindingKind `json:"kind"`
	// Subject is the ID of the site, or the name of the relay, that has failed. It may be the local site.
	Subject SiteID `json:"subject"`
	// LinkID names the link that shows the failure. The links to the sites in Affected follow it.
	LinkID   string   `json:"link_id"`
	Affected []SiteID `json:"affected"`
	// Status is down or degraded.
	Status LinkStatus `json:"status"`
	// Since is the time of the failure. It is zero if unknown.
	Since time.Time `json:"since,omitzero"`
	// Alone is set if the failure leaves the local site without any peer, so that it does not know their state.
	Alone bool `json:"alone,omitempty"`
	// Title says what has failed, without a full stop. Detail and NextStep are whole sentences.
	Title    string `json:"title"`
	Detail   string `json:"detail"`
	NextStep string `json:"next_step"`
}
