package federation

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// Severity is the severity of an alert.
type Severity string

// The severities, highest first.
const (
	Critical Severity = "critical"
	High     Severity = "high"
	Medium   Severity = "medium"
	Low      Severity = "low"
	Info     Severity = "info"
)

// Severities returns every severity, highest first.
func Severities() []Severity { return []Severity{Critical, High, Medium, Low, Info} }

// SeverityForm lists the severities for error messages.
const SeverityForm = "critical, high, medium, low or info"

// Valid reports whether s is one of the severities.
func (s Severity) Valid() bool { return s.Rank() > 0 }

// Rank returns 5 for critical down to 1 for info, and 0 for an unknown severity.
func (s Severity) Rank() int {
	for i, known := range Severities() {
		if s == known {
			return 5 - i
		}
	}
	return 0
}

// ParseSeverity parses a severity in upper or lower case. It returns unknown severities unchanged, so that error
// messages can quote them.
func ParseSeverity(s string) Severity {
	if known := Severity(strings.ToLower(strings.TrimSpace(s))); known.Valid() {
		return known
	}
	return Severity(s)
}

// UnmarshalText implements encoding.TextUnmarshaler with [ParseSeverity], so that each severity is stored in one
// spelling.
func (s *Severity) UnmarshalText(text []byte) error {
	*s = ParseSeverity(string(text))
	return nil
}

// AlertStatus is the triage status of an alert.
type AlertStatus string

// The triage statuses.
const (
	New           AlertStatus = "new"
	Triaged       AlertStatus = "triaged"
	Investigating AlertStatus = "investigating"
	Escalated     AlertStatus = "escalated"
	Resolved      AlertStatus = "resolved"
	FalsePositive AlertStatus = "false_positive"
)

// AlertStatuses returns every status in triage order.
func AlertStatuses() []AlertStatus {
	return []AlertStatus{New, Triaged, Investigating, Escalated, Resolved, FalsePositive}
}

// AlertStatusForm lists the statuses for error messages.
const AlertStatusForm = "new, triaged, investigating, escalated, resolved or false_positive"

// Valid reports whether s is one of the statuses.
func (s AlertStatus) Valid() bool {
	return slices.Contains(AlertStatuses(), s)
}

// FederatedSource is the prefix of the source of every alert from a peer. The origin's site ID follows it. Local alerts
// must not use it.
const FederatedSource = "federation:"

// Limits of the fields of an alert, in characters for texts and in elements for lists. They keep a complete alert below
// the maximum payload of a NATS message (1 MiB).
const (
	MaxTitle       = 300
	MaxDescription = 16_384
	MaxSource      = 128
	MaxAssetType   = 64
	MaxAssets      = 100
	MaxAsset       = 255
	MaxIOCs        = 500
	MaxIOCValue    = 1024
	MaxTechniques  = 50
	MaxRawLog      = 131_072
	MaxExternalID  = 512
)

// RawLog is the log line that caused the alert. In JSON it may be a string or any other value, which is stored as
// compact JSON.
type RawLog string

// UnmarshalJSON implements json.Unmarshaler.
func (r *RawLog) UnmarshalJSON(data []byte) error {
	data = bytes.TrimSpace(data)
	switch {
	case bytes.Equal(data, []byte("null")):
		*r = ""
		return nil
	case len(data) > 0 && data[0] == '"':
		if text, ok := unescaped(data); ok {
			*r = RawLog(text)
			return nil
		}
		return json.Unmarshal(data, (*string)(r))
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, data); err != nil {
		return err
	}
	*r = RawLog(compact.String())
	return nil
}

// unescaped returns the text of a JSON string without decoding it. ok is false if the string contains escapes or
// invalid UTF-8.
func unescaped(data []byte) (text []byte, ok bool) {
	if len(data) < 2 || data[len(data)-1] != '"' {
		return nil, false
	}
	text = data[1 : len(data)-1]
	return text, !bytes.ContainsAny(text, `"\`) && utf8.Valid(text)
}

// NewAlert is an alert that a client raises at its own site.
type NewAlert struct {
	Title       string   `json:"title"`
	Description string   `json:"description,omitempty"`
	Severity    Severity `json:"severity"`
	// TLP is optional; see [DefaultTLP].
	TLP             TLP      `json:"tlp,omitempty"`
	Source          string   `json:"source"`
	AssetType       string   `json:"asset_type,omitempty"`
	AffectedAssets  []string `json:"affected_assets,omitempty"`
	IOCs            IOCInput `json:"iocs,omitzero"`
	MitreTechniques []string `json:"mitre_techniques,omitempty"`
	RawLog          RawLog   `json:"raw_log,omitempty"`
	// ObservedAt is when the sensor observed the event, by the sensor's clock, or nil if unknown.
	ObservedAt *time.Time `json:"observed_at,omitempty"`
	// ExternalID is the ID that the sensor gave to the event or finding, or empty. A later record with the same source
	// and external ID updates the alert.
	ExternalID string `json:"external_id,omitempty"`
	// Closed means that nobody needs to act on the record, because it reports a passed check or a resolved finding.
	Closed bool `json:"closed,omitempty"`
	// Incident means that ExternalID names an incident that has its own status at the sensor, and not one of many events
	// in a log. An incident with a new ID never joins a closed alert.
	Incident bool `json:"incident,omitempty"`
	// ChangedAt is when the sensor last changed the finding with this ExternalID, or nil if unknown. The record with the
	// latest time has the present state, even if an earlier record had the same content.
	ChangedAt *time.Time `json:"changed_at,omitempty"`
	// Series names the condition of which the record is one event, such as the fingerprint of Alertmanager, or is empty.
	// A closed record also closes the open events of its series that were observed before EndedAt.
	Series  string     `json:"series,omitempty"`
	EndedAt *time.Time `json:"ended_at,omitempty"`
	// Inner describes the record of another product inside this one.
	Inner InnerRecord `json:"inner,omitzero"`
	// Former is the [NewAlert.Fingerprint] of the same sensor record as a released version reads it, or empty. With it, a
	// site recognises a record that it has stored before its upgrade, although the title, the ID or the assets differ.
	Former string `json:"former,omitempty"`
	// Older has the fingerprints of up to eight versions before that of Former.
	Older []string `json:"older,omitempty"`
	// FormerTitle, FormerAssets and FormerIOCs are the title and the further values that released versions find in the
	// same sensor record, if they differ. Only the severity rules of a policy use them.
	FormerTitle  string   `json:"former_title,omitempty"`
	FormerAssets []string `json:"former_assets,omitempty"`
	FormerIOCs   []string `json:"former_iocs,omitempty"`
}

var techniquePattern = regexp.MustCompile(`^T[0-9]{4}(\.[0-9]{3})?$`)

// Validate returns an error that names every field with an invalid value. IOCs that cannot be parsed do not make an
// alert invalid; see [IOCInput].
func (n NewAlert) Validate() error {
	var wrong fault.Fields
	n.check(&wrong)
	if strings.HasPrefix(n.Source, FederatedSource) {
		wrong.Add("source", n.Source, "anything that does not begin with \"federation:\", which marks alerts from peers")
	}
	return wrong.Err("the alert is not valid")
}

func (n NewAlert) check(wrong *fault.Fields) {
	checkText(wrong, "title", n.Title, 1, MaxTitle)
	if n.Title != "" && strings.TrimSpace(n.Title) == "" {
		wrong.Add("title", n.Title, "at least one character that is not a space")
	}
	checkText(wrong, "description", n.Description, 0, MaxDescription)
	switch {
	case n.Severity == "":
		wrong.Add("severity", "", "is required: "+SeverityForm)
	case !n.Severity.Valid():
		wrong.Add("severity", string(n.Severity), SeverityForm)
	}
	if n.TLP != "" && !n.TLP.Valid() {
		wrong.Add("tlp", string(n.TLP), TLPForm)
	}
	checkText(wrong, "source", n.Source, 1, MaxSource)
	checkText(wrong, "asset_type", n.AssetType, 0, MaxAssetType)
	if len(n.AffectedAssets) > MaxAssets {
		wrong.Add("affected_assets", itoa(len(n.AffectedAssets))+" entries", "at most "+itoa(MaxAssets)+" entries")
	}
	// Entries over the limit are not checked: one error for each would not fit in a message.
	for i, a := range first(n.AffectedAssets, MaxAssets) {
		checkText(wrong, "affected_assets["+itoa(i)+"]", a, 1, MaxAsset)
	}
	if n.IOCs.Malformed != "" {
		wrong.Add("iocs", n.IOCs.Malformed, IOCForm)
	}
	if got := len(n.IOCs.Items) + len(n.IOCs.Unreadable); got > MaxIOCs {
		wrong.Add("iocs", itoa(got)+" entries", "at most "+itoa(MaxIOCs)+" entries")
	}
	if len(n.MitreTechniques) > MaxTechniques {
		wrong.Add("mitre_techniques", itoa(len(n.MitreTechniques))+" entries",
			"at most "+itoa(MaxTechniques)+" entries")
	}
	for i, t := range first(n.MitreTechniques, MaxTechniques) {
		if !techniquePattern.MatchString(t) {
			wrong.Add("mitre_techniques["+itoa(i)+"]", t, "an ATT&CK technique id such as T1071 or T1071.001")
		}
	}
	checkText(wrong, "raw_log", string(n.RawLog), 0, MaxRawLog)
	checkText(wrong, "external_id", n.ExternalID, 0, MaxExternalID)
	checkText(wrong, "series", n.Series, 0, MaxExternalID)
	checkText(wrong, "inner.title", n.Inner.Title, 0, MaxInnerTitle)
	checkText(wrong, "inner.incident", n.Inner.Incident, 0, MaxExternalID)
	if n.EndedAt != nil && !validTime(*n.EndedAt) {
		wrong.Add("ended_at", n.EndedAt.String(), timeForm)
	}
	if n.Former != "" && parseFingerprint(n.Former, time.Time{}) == nil {
		wrong.Add("former", n.Former, "the value that auroramesh ingest has set, or none")
	}
	for i, text := range first(n.Older, maxOlder+1) {
		if i == maxOlder || parseFingerprint(text, time.Time{}) == nil {
			wrong.Add("older["+itoa(i)+"]", text, "at most "+itoa(maxOlder)+" values that auroramesh ingest has set")
		}
	}
	checkText(wrong, "former_title", n.FormerTitle, 0, MaxTitle)
	if len(n.FormerAssets) > MaxAssets {
		wrong.Add("former_assets", itoa(len(n.FormerAssets))+" entries", "at most "+itoa(MaxAssets)+" entries")
	}
	for i, a := range first(n.FormerAssets, MaxAssets) {
		checkText(wrong, "former_assets["+itoa(i)+"]", a, 1, MaxAsset)
	}
	if len(n.FormerIOCs) > MaxIOCs {
		wrong.Add("former_iocs", itoa(len(n.FormerIOCs))+" entries", "at most "+itoa(MaxIOCs)+" entries")
	}
	for i, value := range first(n.FormerIOCs, MaxIOCs) {
		checkText(wrong, "former_iocs["+itoa(i)+"]", value, 1, MaxIOCValue)
	}
	if n.ObservedAt != nil && !validTime(*n.ObservedAt) {
		wrong.Add("observed_at", n.ObservedAt.String(), timeForm)
	}
	if n.ChangedAt != nil && !validTime(*n.ChangedAt) {
		wrong.Add("changed_at", n.ChangedAt.String(), timeForm)
	}
}

// Alert is an alert in the queue of a site.
type Alert struct {
	ID string `json:"id"`
	// Version starts at 1 and increases with each shared change, not always by 1. The same version has the same content at
	// every site.
	Version         int         `json:"version"`
	Title           string      `json:"title"`
	Description     string      `json:"description"`
	Severity        Severity    `json:"severity"`
	TLP             TLP         `json:"tlp"`
	Status          AlertStatus `json:"status"`
	Source          string      `json:"source"`
	AssetType       string      `json:"asset_type"`
	AffectedAssets  []string    `json:"affected_assets"`
	IOCs            []IOC       `json:"iocs"`
	MitreTechniques []string    `json:"mitre_techniques"`
	RawLog          string      `json:"raw_log"`
	DedupHash       string      `json:"dedup_hash"`
	ObservedAt      *time.Time  `json:"observed_at,omitempty"`
	CreatedAt       time.Time   `json:"created_at"`
	UpdatedAt       time.Time   `json:"updated_at"`
	// ExternalID is the ID that the sensor gave to the first record of the alert.
	ExternalID string `json:"external_id,omitempty"`
	// Occurrences is the number of sensor records that belong to the alert. FirstSeenAt is the time of the earliest of
	// these records, and LastSeenAt the time of the latest.
	Occurrences int        `json:"occurrences"`
	FirstSeenAt *time.Time `json:"first_seen_at,omitempty"`
	LastSeenAt  *time.Time `json:"last_seen_at,omitempty"`
	// AssetsTotal is the number of affected assets. AffectedAssets lists at most [MaxAssets] of them.
	AssetsTotal int `json:"assets_total"`
	// ClosedAt is when the alert was resolved or became a false positive.
	ClosedAt *time.Time `json:"closed_at,omitempty"`
	// PreviousID is the ID of the closed alert that this alert continues.
	PreviousID string `json:"previous_id,omitempty"`
	// Attention is set if the alert changed after somebody had begun to work on it.
	Attention *Attention `json:"attention,omitempty"`
	// Retraction is set if the origin retracted the alert.
	Retraction *Retraction `json:"retraction,omitempty"`
	// Erased is [EraseRawLog] or [EraseAlert] if this part of the alert was erased, and empty otherwise.
	Erased ErasureTarget `json:"erased,omitempty"`
	// Owners are the people who work on the alert. There is more than one if several sites chose an owner without knowing
	// of each other. The database does not contain them; the function alertquery adds them.
	Owners []Owner `json:"owners,omitempty"`
	// Fields and Verdicts are results of own functions. They belong to this site, also in an alert from a peer, and are
	// stored apart from the alert; see [StoredResult].
	Fields   map[string]string `json:"fields,omitempty"`
	Verdicts []Verdict         `json:"verdicts,omitempty"`
	// RecoveredFrom is the peer that returned this local alert after the site had lost the alert or its newest version.
	RecoveredFrom SiteID `json:"recovered_from,omitempty"`
	// MutedBy is the ID of the mute rule that hides the alert from the queue, or empty.
	MutedBy string `json:"muted_by,omitempty"`
	// Origin is nil for a local alert.
	Origin *Origin `json:"origin,omitempty"`
	// OriginMAC is the value of [SharedAlert.OriginMAC] that an alert from a peer had on arrival.
	OriginMAC string `json:"-"`
	// Audience is the [SharedAlert.Audience] of an alert from a peer. A retracted alert has none.
	Audience *AlertAudience `json:"-"`
	// SharedSeverity is the highest severity with which a local alert was allowed to leave its site. It is empty if the
	// alert was never allowed to leave.
	SharedSeverity Severity `json:"-"`
	// MatchKey is the key by which a site finds the local alerts to which a sensor record may belong. It is empty for
	// alerts from peers, and for alerts that version 0.1.0 stored.
	MatchKey string `json:"-"`
	// Tracking contains what this site stores about the sensor records of a local alert.
	Tracking Tracking `json:"-"`
	// ShareAt is when the next version of the alert is to be shared, or nil.
	ShareAt *time.Time `json:"-"`
}

// Origin describes where and when an alert from a peer was raised.
type Origin struct {
	SiteID     SiteID    `json:"site_id"`
	SiteName   string    `json:"site_name"`
	AlertID    string    `json:"alert_id"`
	RaisedAt   time.Time `json:"raised_at"`   // by the origin's clock
	ReceivedAt time.Time `json:"received_at"` // by the local clock
	// Status is the triage status at the origin. [Alert.Status] is the triage status at this site.
	Status AlertStatus `json:"status"`
	// UpdatedAt is the time of the last change at the origin, by the origin's clock.
	UpdatedAt time.Time `json:"updated_at"`
	// Source is the sensor or rule that raised the alert. It is empty if version 0.1.0 stored the alert.
	Source string `json:"source,omitempty"`
	// Muted is set if a mute rule hides the alert at its origin, which then reports no further records.
	Muted bool `json:"muted,omitempty"`
	// ExcludedAt is when this site learned that the gate of the origin excludes the alert, or nil. From then on, it gets
	// no further versions.
	ExcludedAt *time.Time `json:"excluded_at,omitempty"`
	// IsBackfilled is set if the alert was old already when this site joined, or a wider gate admitted it. It causes no
	// notification and no page, until its severity rises.
	IsBackfilled bool `json:"backfilled,omitempty"`
}

// Alert returns the new alert as it is stored in the local queue. id is a UUIDv7.
func (n NewAlert) Alert(id string, at time.Time) Alert {
	a := n.row(id, at)
	a.DedupHash = hash("alert", a.ID)
	a.MatchKey, a.Tracking.IsIOC = matchKey(a)
	a.MatchKey += n.Inner.key()
	a.Tracking.NoteInnerIncident(n.Inner)
	a.Tracking.Open, a.Tracking.Reported = 1, a.Severity
	a.Tracking.FormerTitle, a.Tracking.FormerAssets, a.Tracking.FormerIOCs = n.FormerTitle, n.FormerAssets, n.FormerIOCs
	a.updateSharedSeverity()
	a.noteShared(a.CreatedAt)
	return a
}

// row returns the alert as it is stored in the local queue, but without dedup hash and origin.
func (n NewAlert) row(id string, at time.Time) Alert {
	at = at.UTC().Truncate(time.Microsecond)
	seen := utc(n.ObservedAt)
	if seen == nil {
		seen = &at
	}
	return Alert{
		ExternalID: n.ExternalID, Occurrences: 1, FirstSeenAt: seen, LastSeenAt: seen, AssetsTotal: len(n.AffectedAssets),
		ID: id, Version: 1, Title: strings.TrimSpace(n.Title), Description: n.Description, Severity: n.Severity,
		TLP: n.TLP.OrDefault(), Status: New,
		Source: n.Source, AssetType: n.AssetType,
		AffectedAssets:  orEmpty(n.AffectedAssets),
		IOCs:            orEmpty(CanonicalIOCs(slices.Clone(n.IOCs.Items))),
		MitreTechniques: orEmpty(n.MitreTechniques),
		RawLog:          string(n.RawLog), ObservedAt: utc(n.ObservedAt), CreatedAt: at, UpdatedAt: at,
	}
}

func first[T any](s []T, n int) []T { return s[:min(n, len(s))] }

func orEmpty[T any](s []T) []T {
	if s == nil {
		return []T{}
	}
	return s
}

func utc(t *time.Time) *time.Time {
	if t == nil {
		return nil
	}
	u := t.UTC().Truncate(time.Microsecond)
	return &u
}

// Sensor returns the source that raised the alert at its origin.
func (a Alert) Sensor() string {
	if a.Origin != nil && a.Origin.Source != "" {
		return a.Origin.Source
	}
	return a.Source
}

// Size estimates the length of the alert as JSON, in bytes.
func (a Alert) Size() int {
	n := 1000 + len(a.Title) + len(a.Description) + len(a.RawLog) + len(a.Source) + len(a.AssetType)
	if a.Retraction != nil {
		n += len(a.Retraction.Reason)
	}
	for _, v := range a.AffectedAssets {
		n += len(v) + 3
	}
	for _, v := range a.IOCs {
		n += len(v.Value) + len(v.Type) + 25
	}
	for _, v := range a.MitreTechniques {
		n += len(v) + 3
	}
	for name, v := range a.Fields {
		n += len(name) + len(v) + 6
	}
	for _, v := range a.Verdicts {
		n += len(v.Value) + len(v.Text) + len(v.Function) + 60
	}
	return n
}

// Brief returns the alert without its raw log and with a description of at most 500 characters.
func (a Alert) Brief() Alert {
	a.RawLog = ""
	if r := []rune(a.Description); len(r) > 500 {
		a.Description = string(r[:497]) + "..."
	}
	return a
}

// IsBackfilled reports whether an alert of a peer has [Origin.IsBackfilled].
func (a Alert) IsBackfilled() bool { return a.Origin != nil && a.Origin.IsBackfilled }
