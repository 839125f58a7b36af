package federation

import "time"

// Direction is the direction in which alerts are sent, seen from the local site.
type Direction string

// The directions: from this site to the peer, and from the peer to this site.
const (
	Outbound Direction = "outbound"
	Inbound  Direction = "inbound"
)

// Delivery is the delivery state of all alerts between the local site and one peer, in one direction. In direct mode
// the figures come from the durable consumers at the origin. In relay mode the origin has no consumer for the receiver.
// The figures then come from the last reconciliation and from the alerts that were raised after it. A figure that is
// not available is nil.
type Delivery struct {
	Peer      SiteID    `json:"peer"`
	Direction Direction `json:"direction"`
	// PassedBy is the primary that forwards the alerts, or empty in direct mode.
	PassedBy SiteID `json:"passed_by,omitempty"`
	// ProvedUntil is set in relay mode after the first reconciliation. The receiver has stored or rejected every alert
	// that was raised before this time, by the origin's clock, except the alerts that Pending counts.
	ProvedUntil *time.Time `json:"proved_until,omitempty"`
	// Reachable reports whether JetStream answered. In direct mode the origin is asked, in relay mode the primary.
	// Reachable can be false only for inbound deliveries.
	Reachable bool `json:"reachable"`
	// UnreachableSince is the time of the last heartbeat of the peer, for an inbound delivery whose link is down, or
	// degraded and not Reachable. The figures then omit the last alerts of the peer, unless a hub has forwarded them.
	UnreachableSince *time.Time `json:"unreachable_since,omitempty"`
	// Hold is set if the alerts for the peer wait at this site. Neither Pending nor Reconciliation counts them.
	Hold HoldReason `json:"hold,omitempty"`
	// Detail explains why figures are missing, or else the hold.
	Detail string `json:"detail,omitempty"`
	// Shared counts the messages in the origin's stream that the peer's gate admits. Each version of an alert is one
	// message, and so is each repetition. (Reconciliation counts alerts instead.) Expired messages are not included.
	// Shared is nil for inbound deliveries, because the local site can read its consumer at a peer but not the peer's
	// stream.
	Shared *int `json:"shared"`
	// Acknowledged is Shared minus Pending. A peer acknowledges an alert after it has committed the alert or stored it
	// as a dead letter. Acknowledged is nil for inbound deliveries.
	Acknowledged *int `json:"acknowledged"`
	// Refused counts the acknowledged alerts that the peer rejected, by its inbound gate or as a dead letter. If the
	// peer stores a rejected alert later, Refused includes it until the next reconciliation. Refused is nil for inbound
	// deliveries.
	Refused *int `json:"refused"`
	// Stored is Acknowledged minus Refused for outbound deliveries. For inbound deliveries it counts all alerts of the
	// peer in the local queue.
	Stored *int `json:"stored"`
	// Pending counts the alerts that are not acknowledged, whether they were sent or not. In relay mode it counts the
	// alerts that the last reconciliation found missing and the alerts that were raised after it.
	Pending *int `json:"pending"`
	// OldestPendingAt is the time at which the oldest unacknowledged alert entered the stream, by the origin's clock.
	// OldestPendingSeconds is the age of that alert. Both are nil if nothing is pending, and for inbound deliveries.
	//
	// In relay mode, OldestPendingAt is [Reconciliation.MissingSince] if the last reconciliation found alerts missing.
	// Otherwise it is when the first alert after that reconciliation was raised.
	OldestPendingAt      *time.Time `json:"oldest_pending_at"`
	OldestPendingSeconds *float64   `json:"oldest_pending_seconds"`
	// Redelivered counts the pending alerts that were sent more than once. It returns to 0 when they are acknowledged.
	// A metric at the receiver counts all redelivered alerts.
	Redelivered *int `json:"redelivered"`
	// Reconciliation is the result of the last reconciliation, or nil before the first.
	Reconciliation *Reconciliation `json:"reconciliation"`
	// LastDay counts alerts, while the figures above count messages. It is nil before the peer is admitted.
	LastDay *AlertCounts `json:"last_day,omitempty"`
	// Gap is set for an inbound delivery if this site has missed alerts. A gap of closed ones is shown for 30 days.
	Gap *DeliveryGap `json:"gap,omitempty"`
}

// DeliveryGap is a period of which a site lacks alerts of a peer, because they had no contact for longer than the
// backfill period, or the peer has too many old open alerts.
type DeliveryGap struct {
	From    time.Time `json:"from"`
	Until   time.Time `json:"until"`
	FoundAt time.Time `json:"found_at"`
	// Closed is the number of the missing closed alerts. Open is the number of the oldest open alerts, which the peer
	// has not offered. Both are 0 if version 0.6.0 has found the gap while the peer ran an older version. Any alert can
	// then be missing, until the upgrade of the peer.
	Closed int `json:"closed,omitempty"`
	Open   int `json:"open,omitempty"`
}

// String returns a phrase such as "lacks 3 closed alerts of 2027-01-02 to 2027-01-05".
func (g DeliveryGap) String() string {
	days := g.From.UTC().Format(time.DateOnly)
	if last := g.Until.UTC().Format(time.DateOnly); last != days {
		days += " to " + last
	}
	count := func(n int, state string) string {
		if n == 1 {
			return "1 " + state + " alert"
		}
		return itoa(n) + " " + state + " alerts"
	}
	switch {
	case g.Open > 0 && g.Closed > 0:
		return "lacks " + count(g.Closed, "closed") + " and up to " + count(g.Open, "open") + " of " + days
	case g.Open > 0:
		return "lacks up to " + count(g.Open, "open") + " of " + days
	case g.Closed > 0:
		return "lacks " + count(g.Closed, "closed") + " of " + days
	}
	return "may lack open and closed alerts of " + days
}

// AlertCounts counts the alerts of a delivery that the origin raised in the last 24 hours. Each alert counts once,
// however often it has changed, so both sites of a delivery report the same numbers.
type AlertCounts struct {
	// Since is the start of the period, a full hour.
	Since time.Time `json:"since"`
	// Shared counts the alerts that the outbound gate of the origin admits. It is nil if only the origin knows it.
	Shared   *int `json:"shared"`
	Stored   int  `json:"stored"`
	Rejected int  `json:"refused"`
	// NotShared says which alerts the origin does not share with the peer. It is empty for inbound deliveries, because
	// a site does not report this.
	NotShared []NotShared `json:"not_shared,omitempty"`
}

// NotShared counts the alerts that one rule of the outbound gate rejects.
type NotShared struct {
	Rule SharingRule `json:"rule"`
	// Source is set for [RuleSource].
	Source string `json:"source,omitempty"`
	Alerts int    `json:"alerts"`
}

// Deliveries is the delivery ledger of a site. It contains two deliveries per peer, one for each direction.
type Deliveries struct {
	SiteID      SiteID     `json:"site_id"`
	GeneratedAt time.Time  `json:"generated_at"`
	Deliveries  []Delivery `json:"deliveries"`
	Backlog     Backlog    `json:"backlog"`
	// Received counts the stored alerts of the last day by their origin. Only a ledger without inbound deliveries has it,
	// so the HTTP API does not.
	Received map[SiteID]int `json:"received,omitzero" hidden:"true"`
}

// DeliveryState is the delivery state of one alert to one peer.
type DeliveryState string

// The delivery states.
const (
	// DeliveryNotShared means that the outbound gate does not admit the alert, so the alert stays at its site.
	DeliveryNotShared DeliveryState = "kept"
	// DeliveryQueued means that the alert is in the outbox, or in the stream above the peer's acknowledgement floor.
	// Single acknowledgements above the floor are not visible, so an alert stays queued until all earlier alerts are
	// acknowledged.
	DeliveryQueued DeliveryState = "queued"
	// DeliveryStored means that the peer has committed the alert. In direct mode the peer's acknowledgement floor
	// proves it. In relay mode the peer's answer or a reconciliation proves it.
	DeliveryStored DeliveryState = "stored"
	// DeliveryRejected means that the peer rejected the alert, by its inbound gate or as a dead letter.
	DeliveryRejected DeliveryState = "refused"
	// DeliveryUnknown means that the state cannot be determined, for example because the alert has expired from the
	// stream.
	DeliveryUnknown DeliveryState = "unknown"
)

// Further names of two states. The API client returns their type, so other programs may use them.
const (
	// Deprecated: use [DeliveryNotShared].
	DeliveryKept = DeliveryNotShared
	// Deprecated: use [DeliveryRejected].
	DeliveryRefused = DeliveryRejected
)

// DeliveryStates returns every state.
func DeliveryStates() []DeliveryState {
	return []DeliveryState{DeliveryNotShared, DeliveryQueued, DeliveryStored, DeliveryRejected, DeliveryUnknown}
}

// AlertDelivery is the delivery state of one alert to one peer, with the reason.
type AlertDelivery struct {
	Peer   SiteID        `json:"peer"`
	State  DeliveryState `json:"state"`
	Detail string        `json:"detail,omitempty"` // why the delivery is in this state
}

// AlertDeliveries holds the delivery states of one alert for all peers.
type AlertDeliveries struct {
	AlertID  string   `json:"alert_id"`
	Severity Severity `json:"severity"`
	// OriginSite is the site that raised the alert. Deliveries is empty at every other site.
	OriginSite SiteID          `json:"origin_site"`
	Deliveries []AlertDelivery `json:"deliveries"`
}
