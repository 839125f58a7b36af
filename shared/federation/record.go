package federation

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Record is a report of a sensor or a client. It contains the alert to create if the record belongs to no stored alert,
// and the hashes by which a site recognises further records. docs/use/alerts.md describes the rules.
type Record struct {
	Alert
	// ID identifies the event or finding. It is the hash of source and external ID. If the record has no external ID,
	// ID is the hash of the whole record. If the record has no observation time either, ID is empty, and the site
	// counts the record even if it is a repetition.
	ID string
	// Hash identifies the content of the record.
	Hash string
	// Closed means that nobody needs to act on the record; see [NewAlert.Closed].
	Closed bool
	// Incident means that ID names an incident of the sensor; see [NewAlert.Incident].
	Incident bool
	// ChangedAt orders the records with the same ID; see [NewAlert.ChangedAt]. It is not part of Hash, and can be nil.
	ChangedAt *time.Time
	// Series is the hash of source and [NewAlert.Series], or empty. EndedAt can be nil.
	Series  string
	EndedAt *time.Time
	// Inner is [NewAlert.Inner].
	Inner InnerRecord
	// Former is the record as a released version has read it, or nil if that is the same. See [NewAlert.Former] and
	// [IOCInput.Repaired]. It may have only the fields by which a site recognises it. Its own Former is that of an
	// older version.
	Former *Record
}

// Record returns the new alert as a record. id is the UUIDv7 of the alert that the record may create.
func (n NewAlert) Record(id string, at time.Time) (Record, error) {
	r := Record{Alert: n.Alert(id, at), Closed: n.Closed, Incident: n.Incident && n.ExternalID != ""}
	r.Series, r.EndedAt, r.Inner = n.seriesHash(), n.EndedAt, n.Inner
	content := r.Alert.content()
	content.ExternalID, content.Closed = n.ExternalID, n.Closed
	if n.ExternalID != "" {
		content.RawLog = "" // an export of the same event can have its fields in another order
	}
	data, err := json.Marshal(content)
	if err != nil {
		return Record{}, err
	}
	r.Hash = hash("record", string(data))
	switch {
	case n.ExternalID != "":
		r.ID = n.findingID()
	case n.ObservedAt != nil:
		r.ID = r.Hash
	}
	if n.ExternalID != "" && n.ChangedAt != nil && !n.ChangedAt.After(at.Add(maxSensorLead)) {
		r.ChangedAt = new(n.ChangedAt.UTC().Truncate(time.Microsecond)) // as the database stores it
	}
	for _, text := range slices.Backward(append([]string{n.Former}, n.Older...)) {
		if former := parseFingerprint(text, r.CreatedAt); former != nil {
			former.ChangedAt, former.Former = r.ChangedAt, r.Former
			r.Former = former
		}
	}
	if r.Former != nil || len(n.IOCs.Repaired) == 0 {
		return r, nil
	}
	isRepaired := func(i IOC) bool { return slices.Contains(n.IOCs.Repaired, i) }
	n.IOCs = IOCInput{Items: slices.DeleteFunc(slices.Clone(n.IOCs.Items), isRepaired)}
	former, err := n.Record(id, at)
	r.Former = &former
	return r, err
}

// findingID returns [Record.ID] for an alert with an external ID.
func (n NewAlert) findingID() string { return hash("finding", strings.ToLower(n.Source), n.ExternalID) }

// ShareableIDs returns the values of [Record.ID] that the event has with each label that permits sharing.
func (n NewAlert) ShareableIDs() (ids []string, err error) {
	for _, n.TLP = range ShareableTLPs() {
		r, err := n.Record("", time.Time{})
		if err != nil {
			return nil, err
		}
		if ids = append(ids, r.ID); n.ExternalID != "" { // the ID then does not depend on the label
			break
		}
	}
	return ids, nil
}

// Relabels reports whether a record whose label forbids sharing gives this label to the alert of the same event. The
// label that a person has chosen stays.
func (r Record) Relabels(a Alert) bool {
	wasRaisedWithLabel := a.MatchKey == r.MatchKey || a.MatchKey == r.OuterKey()
	isChosen := a.IsEdited("tlp") || wasRaisedWithLabel
	return !a.Withheld() && !isChosen && r.IsOwnSender(a)
}

// Fingerprint returns a text with the hashes and the time by which a site recognises the record; see
// [NewAlert.Former]. It is empty if the record has neither an external ID nor an observation time.
func (n NewAlert) Fingerprint() (string, error) {
	r, err := n.Record("", time.Time{})
	if err != nil || r.ID == "" {
		return "", err
	}
	observed := ""
	if r.ObservedAt != nil {
		observed = strconv.FormatInt(r.ObservedAt.UnixMicro(), 10)
	}
	return strings.Join([]string{r.ID, r.Hash, r.OuterKey(), observed}, "."), nil
}

// maxOlder is the maximum length of [NewAlert.Older].
const maxOlder = 8

// parseFingerprint returns the record with a fingerprint that arrives at the given time, or nil if the text is invalid.
func parseFingerprint(text string, at time.Time) *Record {
	if text == "" {
		return nil
	}
	parts := strings.SplitN(text, ".", 4)
	if len(parts) < 4 || slices.ContainsFunc(parts[:3], func(h string) bool {
		return len(h) != 2*sha256.Size || strings.Trim(h, "0123456789abcdef") != ""
	}) {
		return nil
	}
	r := &Record{ID: parts[0], Hash: parts[1], Alert: Alert{MatchKey: parts[2], CreatedAt: at}}
	if parts[3] != "" {
		microseconds, err := strconv.ParseInt(parts[3], 10, 64)
		if err != nil {
			return nil
		}
		r.ObservedAt = new(time.UnixMicro(microseconds).UTC())
	}
	return r
}

// Tracking contains what the origin of an alert stores about the records of the alert. Other sites do not know it.
type Tracking struct {
	// Finding is the record ID that all records of the alert have. It is empty if their IDs differ or if they have
	// none.
	Finding string `json:"finding,omitempty"`
	// Open is the number of findings that the sensor has not closed. Each record without an ID counts as one finding.
	Open int `json:"open,omitempty"`
	// InnerIncidents has hashes of the last incidents inside the records; see [InnerRecord.Incident].
	InnerIncidents []string `json:"inner_incidents,omitempty"`
	// IsIOC reports whether the subject of the alert consists of IOCs; see [matchKey].
	IsIOC bool `json:"is_ioc,omitempty"`
	// Reported is the highest severity of all records.
	Reported Severity `json:"reported,omitempty"`
	// Lowest is the lowest severity that the alert has had at this site, or empty if it has had only one. RoseAt is the
	// time of [Alert.RoseAt]. The alerts of peers have both too.
	Lowest Severity  `json:"lowest,omitempty"`
	RoseAt time.Time `json:"rose_at,omitzero"`
	// Highest is the highest severity that the alert has had before it was lowered, or empty.
	Highest Severity `json:"highest,omitempty"`
	// MACWithoutLog and LastContent are those of an alert from a peer; see [SharedAlert].
	MACWithoutLog string        `json:"mac_without_log,omitempty"`
	LastContent   *ContentProof `json:"last_content,omitempty"`
	// Recovery is empty unless a local alert has had no version with content since a recovery.
	Recovery WithheldRecovery `json:"recovery,omitzero"`
	// Sender is the ID of the key or token that sent the first record, if it may only raise alerts. The records of such
	// a sender close, rewrite and raise the severity of its own alerts only. All others are [TrustedSender].
	Sender string `json:"sender,omitempty"`
	// Edited lists the fields that a person has set. Records do not change these fields.
	Edited []string `json:"edited,omitempty"`
	// EditedAt is the time of the last edit of a text, an asset or an IOC under a label that forbids sharing.
	EditedAt time.Time `json:"edited_at,omitzero"`
	// IsRated is set if an own function has set the severity. Records treat it like a severity that a person has set.
	IsRated bool `json:"is_rated,omitempty"`
	// ChangedAt contains when a person or a record last changed each field; see [Alert.Recover].
	ChangedAt map[string]time.Time `json:"changed_at,omitempty"`
	// Removed lists the assets that a person has removed. Records do not add these assets again.
	Removed []string `json:"removed,omitempty"`
	// SharedOccurrences is the number of records that the current version of the alert reports to other sites. SharedAt
	// is when that version was created.
	SharedOccurrences int       `json:"shared_occurrences,omitempty"`
	SharedAt          time.Time `json:"shared_at,omitzero"`
	// MutedSince is the time since which mute rules have hidden the alert, or would have hidden it on arrival. Zero: the
	// time at which its rule was added.
	MutedSince time.Time `json:"muted_since,omitzero"`
	// FormerTitle, FormerAssets and FormerIOCs are those of the record; see [NewAlert.FormerTitle].
	FormerTitle  string   `json:"former_title,omitempty"`
	FormerAssets []string `json:"former_assets,omitempty"`
	FormerIOCs   []string `json:"former_iocs,omitempty"`
}

// Attention says when and why an alert changed after somebody had begun to work on it or had closed it.
type Attention struct {
	At     time.Time `json:"at"`
	Reason string    `json:"reason"` // AttentionSeverity or AttentionAsset
}

// The reasons of an [Attention].
const (
	AttentionSeverity = "severity" // the severity has risen
	AttentionAsset    = "asset"    // another asset is affected
)

// matchKey returns the key that identifies the local alerts to which a record may belong. The key is the hash of
// source, title, TLP label and subject. The subject consists of the addresses, domains, hashes and e-mail addresses
// among the IOCs, and the hosts of the URLs. If there are none of these, the subject is the list of assets. Without
// assets, it is the description.
func matchKey(a Alert) (key string, isIOC bool) {
	var subject []string
	for _, i := range a.IOCs {
		if value := subjectOf(i); value != "" {
			subject = append(subject, value)
		}
	}
	kind := "iocs"
	switch {
	case len(subject) > 0:
		isIOC = true
	case len(a.AffectedAssets) > 0:
		kind = "assets"
		for _, asset := range a.AffectedAssets {
			subject = append(subject, strings.ToLower(strings.TrimSpace(asset))) // host names have no letter case
		}
	default:
		kind, subject = "description", []string{a.Description}
	}
	slices.Sort(subject)
	parts := append([]string{"match", strings.ToLower(a.Source), a.Title, string(a.TLP.OrDefault()), kind},
		slices.Compact(subject)...)
	return hash(parts...), isIOC
}

// subjectOf returns the part of an IOC that identifies the subject of an alert, or an empty string.
func subjectOf(i IOC) string {
	switch i.Type {
	case IP, Domain, MD5, SHA1, SHA256, Email:
		return i.Value
	case URL:
		if u, err := url.Parse(i.Value); err == nil {
			host := u.Hostname()
			if ip, err := netip.ParseAddr(host); err == nil {
				return ip.Unmap().String()
			}
			return strings.ToLower(host)
		}
		return i.Value
	case CVE, FilePath, RegistryKey, Mutex, UserAgent:
	}
	return ""
}

// IsClosed reports whether an alert needs no work: it was resolved, was a false positive or was retracted.
func (a Alert) IsClosed() bool {
	return a.Status.closes() || a.Retraction != nil
}

func (s AlertStatus) closes() bool { return s == Resolved || s == FalsePositive }

// Finding describes all records that have the same ID.
type Finding struct {
	ID         string
	AlertID    string     // alert to which the records belong, or empty
	ObservedAt *time.Time // the latest observation time
	ChangedAt  *time.Time // the latest time of change, or nil if the last record had none
	Hashes     []string   // hashes of the last records
	Open       bool       // whether the last record needs action
	SeenAt     time.Time
	Series     string // see [Record.Series]
}

// maxFindingHashes is the highest number of record hashes that a site stores per finding. Records that are older than
// the latest observation time need no hash.
const maxFindingHashes = 50

// maxSensorLead is how far a time of a sensor can be in the future and still order records.
const maxSensorLead = 24 * time.Hour

// Has reports whether the site has already received this record, or a later record of the same finding. The time of
// change decides which is later. If it is missing or equal, the observation time decides.
func (f Finding) Has(r Record) bool {
	switch {
	case f.Precedes(r): // the finding may have returned to an earlier state
		return f.Hashes[len(f.Hashes)-1] == shortHash(r.Hash)
	case r.ChangedAt != nil && f.ChangedAt != nil && r.ChangedAt.Before(*f.ChangedAt):
		return true
	}
	if at := r.orderedAt(); at != nil && f.ObservedAt != nil && at.Before(*f.ObservedAt) {
		return true
	}
	return slices.Contains(f.Hashes, shortHash(r.Hash))
}

// Precedes reports whether the sensor has changed the finding after its last record, as r shows. If that record had no
// time of change, its arrival counts, so that the records of an old log are not newer.
func (f Finding) Precedes(r Record) bool {
	return r.ChangedAt != nil && len(f.Hashes) > 0 && r.ChangedAt.After(*cmp.Or(f.ChangedAt, &f.SeenAt))
}

// orderedAt returns the time by which the records of a finding are ordered. An observation time far in the future comes
// from a wrong clock and would hide later records, so orderedAt returns the time of arrival instead.
func (r Record) orderedAt() *time.Time {
	if r.ObservedAt != nil && r.ObservedAt.After(r.CreatedAt.Add(maxSensorLead)) {
		return &r.CreatedAt
	}
	return r.ObservedAt
}

// With returns the finding after one more record. alertID is the ID of the alert to which the record belongs, or empty.
func (f Finding) With(r Record, alertID string, at time.Time) Finding {
	f.Hashes = append(slices.Clone(f.Hashes), shortHash(r.Hash))
	f.Hashes = f.Hashes[max(0, len(f.Hashes)-maxFindingHashes):]
	if at := r.orderedAt(); at != nil {
		f.ObservedAt = at
	}
	f.ID, f.AlertID, f.Open, f.ChangedAt, f.SeenAt = r.ID, alertID, !r.Closed, r.ChangedAt, at
	f.Series = r.Series
	return f
}

// shortHash returns the first 16 characters of a hash, which distinguish the records of one finding.
func shortHash(h string) string { return h[:16] }

// Occurrence is a record that belongs to an alert.
type Occurrence struct {
	Number         int       `json:"number"` // 1 is the first record
	At             time.Time `json:"at"`     // time of observation, or of arrival if unknown
	AffectedAssets []string  `json:"affected_assets"`
	RawLog         string    `json:"raw_log"`
}

// AffectedAsset is an asset of an alert, with the times of the first and last record that name the asset.
type AffectedAsset struct {
	Asset       string    `json:"asset"`
	FirstSeenAt time.Time `json:"first_seen_at"`
	LastSeenAt  time.Time `json:"last_seen_at"`
}
