package federation

import (
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// SharedAlertVersion is the version of the payload in which sites send alerts to each other.
const SharedAlertVersion = 1

// SharedAlert is the message that carries one version of an alert between sites.
type SharedAlert struct {
	Version    int       `json:"version"` // version of the payload
	OriginSite SiteID    `json:"origin_site"`
	OriginName string    `json:"origin_name"`
	OriginID   string    `json:"origin_alert_id"`
	RaisedAt   time.Time `json:"raised_at"`
	// AlertVersion is the version of the alert. Sites that do not send this field share only the first version of an
	// alert.
	AlertVersion int         `json:"alert_version,omitempty"`
	Status       AlertStatus `json:"status,omitempty"` // status at the origin; empty: new
	UpdatedAt    *time.Time  `json:"updated_at,omitempty"`
	// Version 0.1.0 does not send the next four fields.
	Occurrences int        `json:"occurrences,omitempty"`
	FirstSeenAt *time.Time `json:"first_seen_at,omitempty"`
	LastSeenAt  *time.Time `json:"last_seen_at,omitempty"`
	AssetsTotal int        `json:"assets_total,omitempty"`
	// Muted is set if a mute rule has hidden the alert at its origin after it was shared.
	Muted bool `json:"muted,omitempty"`
	// IsBackfilled is set if the receiver has requested the alert only because it is still open; see
	// [Origin.IsBackfilled].
	IsBackfilled bool `json:"backfilled,omitempty"`
	// Highest is set only in an alert that a peer returns; see [Tracking.Highest].
	Highest Severity `json:"highest_severity,omitempty"`
	// Retraction is set if the content of the alert may no longer leave the site. The message then has no content.
	Retraction *Retraction `json:"retraction,omitempty"`
	// Relay permits the primary to forward the alert. If it is nil, the primary must not forward the alert.
	Relay *Relay `json:"relay,omitempty"`
	// Audience names the peers that may get this message from other sites. It is nil in a copy without some IOCs, and
	// if the origin runs version 0.4.0 or older.
	Audience *AlertAudience `json:"audience,omitempty"`
	// OriginMAC is a message authentication code of the fields in [SharedAlert.Authenticated].
	// Only the origin has the key.
	// If a peer returns the alert, the origin can verify that it had shared the alert with exactly this content.
	// Version 0.1.0 does not send this field.
	OriginMAC string `json:"origin_mac,omitempty"`
	// MACWithoutLog is the OriginMAC of [SharedAlert.WithoutLog]. With it, a peer can return the alert after the erasure
	// of its raw log, even if a gate has excluded the later versions. It is empty if the alert has no raw log.
	MACWithoutLog string `json:"mac_without_log,omitempty"`
	// LastContent is set only in a retraction that a peer returns.
	LastContent *ContentProof `json:"last_content,omitempty"`
	NewAlert
}

// WithoutLog returns the message as a peer has it after the erasure of its raw log. ok is false if that is the same.
func (s SharedAlert) WithoutLog() (_ SharedAlert, ok bool) {
	ok = hasRawLog(string(s.RawLog), s.Description)
	s.RawLog, s.Description = "", firstDescription(s.Description)
	return s, ok
}

// retractedTitle and retractedSource replace the title and source of a retracted alert. Peers never store them: a peer
// that has the alert keeps the old values, and a peer without the alert drops the retraction.
const (
	retractedTitle  = "Retracted by its origin"
	retractedSource = "retracted"
)

// Share returns the message that sends a local alert to peers.
func Share(a Alert, origin Identity) SharedAlert {
	s := SharedAlert{
		Version: SharedAlertVersion, OriginSite: origin.ID, OriginName: origin.Name, OriginID: a.ID,
		RaisedAt:     a.CreatedAt,
		AlertVersion: a.Version, Status: a.Status, UpdatedAt: &a.UpdatedAt, NewAlert: a.content(),
	}
	if s.Retraction = a.withheld(); s.Retraction != nil {
		s.NewAlert = NewAlert{Title: retractedTitle, Severity: a.SharedSeverity, Source: retractedSource}
		return s
	}
	s.Muted = a.IsMuted()
	s.Occurrences, s.FirstSeenAt, s.LastSeenAt, s.AssetsTotal = a.Occurrences, a.FirstSeenAt, a.LastSeenAt, a.AssetsTotal
	return s
}

// MaxAlertID is the longest accepted alert ID, in characters.
const MaxAlertID = 64

// maxMAC is the maximum length of [SharedAlert.OriginMAC], in characters.
const maxMAC = 64

// MaxVersion is the highest version of an alert. MaxOccurrences is the highest number of records, and of assets, that
// an alert can have.
const (
	MaxVersion     = 1_000_000_000
	MaxOccurrences = 2_000_000_000
)

// Validate returns an error for an unknown payload version (Unsupported), and for invalid fields or a TLP label that
// must not leave its site (Invalid).
func (s SharedAlert) Validate() error {
	if s.Version != SharedAlertVersion {
		return fault.New(fault.Unsupported, "unsupported shared alert version %d: this site supports version %d",
			s.Version, SharedAlertVersion)
	}
	var wrong fault.Fields
	if !s.OriginSite.Valid() {
		wrong.Add("origin_site", string(s.OriginSite), SiteIDForm)
	}
	checkText(&wrong, "origin_name", s.OriginName, 0, MaxSiteName)
	checkText(&wrong, "origin_alert_id", s.OriginID, 1, MaxAlertID)
	checkText(&wrong, "origin_mac", s.OriginMAC, 0, maxMAC)
	checkText(&wrong, "mac_without_log", s.MACWithoutLog, 0, maxMAC)
	if !validTime(s.RaisedAt) {
		wrong.Add("raised_at", s.RaisedAt.String(), timeForm)
	}
	if s.AlertVersion < 0 || s.AlertVersion > MaxVersion {
		wrong.Add("alert_version", itoa(s.AlertVersion), "a whole number from 1 to "+itoa(MaxVersion))
	}
	if s.Status != "" && !s.Status.Valid() {
		wrong.Add("status", string(s.Status), AlertStatusForm)
	}
	if s.UpdatedAt != nil && !validTime(*s.UpdatedAt) {
		wrong.Add("updated_at", s.UpdatedAt.String(), timeForm)
	}
	for _, seen := range []struct {
		field string
		at    *time.Time
	}{{"first_seen_at", s.FirstSeenAt}, {"last_seen_at", s.LastSeenAt}} {
		if seen.at != nil && !validTime(*seen.at) {
			wrong.Add(seen.field, seen.at.String(), timeForm)
		}
	}
	if s.Occurrences < 0 || s.Occurrences > MaxOccurrences {
		wrong.Add("occurrences", itoa(s.Occurrences), "a whole number from 1 to "+itoa(MaxOccurrences))
	}
	if s.AssetsTotal < 0 || s.AssetsTotal > MaxOccurrences {
		wrong.Add("assets_total", itoa(s.AssetsTotal), "a whole number up to "+itoa(MaxOccurrences))
	}
	if r := s.Retraction; r != nil {
		checkText(&wrong, "retraction.reason", r.Reason, 0, MaxRetraction)
		if !validTime(r.At) {
			wrong.Add("retraction.at", r.At.String(), timeForm)
		}
	}
	if r := s.Relay; r != nil {
		if len(r.Except) > MaxPassesFor {
			wrong.Add("relay.except", itoa(len(r.Except))+" entries", "at most "+itoa(MaxPassesFor)+" entries")
		}
		for i, id := range first(r.Except, MaxPassesFor) {
			if !id.Valid() {
				wrong.Add("relay.except["+itoa(i)+"]", string(id), SiteIDForm)
			}
		}
	}
	if s.Audience != nil {
		s.Audience.check(&wrong)
	}
	s.check(&wrong)
	if t := s.TLP.OrDefault(); t.Valid() && !t.Shareable() {
		wrong.Add("tlp", string(t), sharedTLPForm+": other labels must not leave their site")
	}
	return wrong.Err("the shared alert is not valid")
}

// Received returns the alert as it is stored in the receiver's queue. id is a UUIDv7 that the receiver has generated.
// The dedup hash depends only on the origin and the alert ID, so the unique index detects repeated messages.
func (s SharedAlert) Received(id string, at time.Time) Alert {
	a := s.row(id, at)
	a.Version = max(s.AlertVersion, 1)
	a.Occurrences, a.AssetsTotal = max(s.Occurrences, 1), max(s.AssetsTotal, len(a.AffectedAssets))
	if s.FirstSeenAt != nil {
		a.FirstSeenAt = utc(s.FirstSeenAt)
	}
	if s.LastSeenAt != nil {
		a.LastSeenAt = utc(s.LastSeenAt)
	}
	if r := s.Retraction; r != nil {
		a.Retraction = &Retraction{At: r.At.UTC().Truncate(time.Microsecond), Reason: r.Reason}
	} else {
		a.Audience = s.Audience
	}
	a.Source = FederatedSource + string(s.OriginSite)
	a.DedupHash = ReplayHash(s.OriginSite, s.OriginID)
	a.OriginMAC, a.Tracking.MACWithoutLog = s.OriginMAC, s.MACWithoutLog
	a.Origin = &Origin{
		SiteID: s.OriginSite, SiteName: s.OriginName, AlertID: s.OriginID,
		RaisedAt: s.RaisedAt.UTC().Truncate(time.Microsecond), ReceivedAt: a.CreatedAt, Status: s.Status,
		Source: s.Source, Muted: s.Muted, IsBackfilled: s.IsBackfilled,
	}
	a.Origin.UpdatedAt = a.Origin.RaisedAt
	if s.UpdatedAt != nil {
		a.Origin.UpdatedAt = s.UpdatedAt.UTC().Truncate(time.Microsecond)
	}
	if a.Origin.SiteName == "" {
		a.Origin.SiteName = string(s.OriginSite)
	}
	if a.Origin.Status == "" {
		a.Origin.Status = New
	}
	return a
}
