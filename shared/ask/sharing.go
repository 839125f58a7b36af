package ask

import (
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Endpoints of the functions "sharing" and "peeradmit".
var (
	PreviewSharing = Endpoint[federation.NewAlert, SharingPreview]{
		Function: "sharing", Name: "preview", Doc: "return which peers would receive an alert, and why, without storing it",
	}
	SharingGates = Endpoint[None, SharingOverview]{
		Function: "sharing", Name: "gates", Doc: "list the gates of all peers in both directions",
	}
	SetGate = Endpoint[GateChange, PeerGate]{
		Function: "sharing", Name: "set", Doc: "replace the gate of a peer in one direction",
	}
	UpdateGate = Endpoint[GateUpdate, PeerGate]{
		Function: "sharing", Name: "update", Doc: "change single fields of a peer's gate in one direction",
	}
	ResetGate = Endpoint[GateOf, PeerGate]{
		Function: "sharing", Name: "reset", Doc: "reset a peer to the default gate in one direction",
	}
	SharingHolds = Endpoint[None, List[federation.Hold]]{
		Function: "sharing", Name: "holds", Doc: "list the reasons for which this site holds its alerts",
	}
	AdmitPeers = Endpoint[None, None]{
		Function: "peeradmit", Name: "admit", Doc: "update the consumers of all peers immediately",
	}
)

// SharingPreview says for each peer whether it would receive an alert, and why.
type SharingPreview struct {
	SiteID   federation.SiteID   `json:"site_id"`
	Severity federation.Severity `json:"severity"`
	// TLP is the label of the alert, or the default label.
	TLP   federation.TLP `json:"tlp"`
	Gate  SharingGate    `json:"gate"`
	Peers []PeerDecision `json:"peers"`
	// Warnings say that the alert has the name of a source instead of a sensor.
	Warnings []string `json:"warnings,omitempty"`
}

// SharingGate is the default gate of a site. It applies to every peer that has no gate of its own.
type SharingGate struct {
	Federation  bool                `json:"federation"`
	MinSeverity federation.Severity `json:"min_severity"`
	TLPs        []federation.TLP    `json:"tlps"`
	// Policy is the gate of the policy in force, or nil. It restricts the outbound gates of all peers.
	Policy *PolicyGate `json:"policy,omitempty"`
}

// PolicyGate is the gate of a policy. An alert leaves the site only if the gate of the peer admits it too.
type PolicyGate struct {
	Number int64 `json:"number"` // of the policy
	federation.GateSetting
}

// PeerDecision is the decision of one peer's gate.
type PeerDecision struct {
	Peer federation.SiteID `json:"peer"`
	federation.Decision
	// StrippedIOCs lists the IOC types that would be removed from the alert.
	StrippedIOCs []federation.IOCType `json:"stripped_iocs"`
}

// SharingOverview lists all gates of a site.
type SharingOverview struct {
	SiteID  federation.SiteID `json:"site_id"`
	Default SharingGate       `json:"default"`
	Gates   []PeerGate        `json:"gates"`
}

// PeerGate is the effective gate of a peer in one direction. Fields that are not set for the peer have the value of the
// default gate.
type PeerGate struct {
	Peer      federation.SiteID    `json:"peer"`
	Direction federation.Direction `json:"direction"`
	// Known is false if this site has never received a message from the peer.
	Known         bool                 `json:"known"`
	MinSeverity   federation.Severity  `json:"min_severity"`
	Sources       []string             `json:"sources"`
	ExceptSources []string             `json:"except_sources"`
	StripIOCs     []federation.IOCType `json:"strip_iocs"`
	// Set names the fields that are set for this peer.
	Set []string `json:"set"`
	// UpdatedAt is the time of the last change, or nil if the peer uses the default gate.
	UpdatedAt *time.Time `json:"updated_at"`
	// Warnings name the entries of Sources and ExceptSources that match no known sensor.
	Warnings []string `json:"warnings,omitempty"`
}

// GateOf identifies the gate of a peer in one direction.
type GateOf struct {
	Peer      federation.SiteID    `json:"peer"`
	Direction federation.Direction `json:"direction"`
}

// Validate returns an error for an invalid site ID or direction.
func (g GateOf) Validate() error {
	var wrong fault.Fields
	g.check(&wrong)
	return wrong.Err("the gate is not valid")
}

func (g GateOf) check(wrong *fault.Fields) {
	if !g.Peer.Valid() {
		wrong.Add("peer", string(g.Peer), federation.SiteIDForm)
	}
	if g.Direction != federation.Outbound && g.Direction != federation.Inbound {
		wrong.Add("direction", string(g.Direction), "outbound or inbound")
	}
}

// GateChange is a request to replace the gate of a peer in one direction.
type GateChange struct {
	GateOf
	Gate federation.GateSetting `json:"gate"`
}

// Validate returns the errors of [GateOf] and [federation.GateSetting].
func (c GateChange) Validate() error {
	var wrong fault.Fields
	c.check(&wrong)
	if err := c.Gate.Validate(); err != nil {
		wrong = append(wrong, fault.Of(err).Fields...)
	}
	return wrong.Err("the gate is not valid")
}

// GateUpdate is a request to change single fields of the gate of a peer in one direction.
type GateUpdate struct {
	GateOf
	Patch federation.GatePatch `json:"patch"`
}

// Validate returns the errors of [GateOf] and [federation.GatePatch].
func (u GateUpdate) Validate() error {
	var wrong fault.Fields
	u.check(&wrong)
	if err := u.Patch.Validate(); err != nil {
		wrong = append(wrong, fault.Of(err).Fields...)
	}
	return wrong.Err("the gate is not valid")
}
