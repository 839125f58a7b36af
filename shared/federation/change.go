package federation

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// MaxRetraction is the maximum length of the reason for a retraction, in characters.
const MaxRetraction = 500

// Retraction marks an alert as withdrawn by its origin. Peers keep the alert and show the retraction to their analysts.
type Retraction struct {
	At     time.Time `json:"at"` // by the origin's clock
	Reason string    `json:"reason"`
}

// AlertPatch changes an alert. Empty and nil fields keep their value.
type AlertPatch struct {
	Status          AlertStatus `json:"status,omitempty"`
	Title           *string     `json:"title,omitempty"`
	Description     *string     `json:"description,omitempty"`
	Severity        Severity    `json:"severity,omitempty"`
	TLP             TLP         `json:"tlp,omitempty"`
	AssetType       *string     `json:"asset_type,omitempty"`
	AffectedAssets  *[]string   `json:"affected_assets,omitempty"`
	IOCs            *IOCInput   `json:"iocs,omitempty"`
	MitreTechniques *[]string   `json:"mitre_techniques,omitempty"`
	// Retraction is the reason for a retraction. If it is set, the patch retracts the alert permanently.
	Retraction string `json:"retraction,omitempty"`
	// Reason is why the status changes. The timeline of the alert shows it.
	Reason string `json:"reason,omitempty"`
	// Duplicate closes the alert as a duplicate of another one. It needs the status [Resolved].
	Duplicate bool `json:"duplicate,omitempty"`
	// Seen is what the author of a closure or a retraction has seen, or nil.
	Seen *Seen `json:"seen,omitempty"`
}

// duplicateMark begins the reason of an alert that was closed as a duplicate.
const duplicateMark = "Duplicate"

// StatusReason returns the reason for the timeline of the alert: Reason, after the word "Duplicate" for a duplicate.
func (p AlertPatch) StatusReason() string {
	switch reason := strings.TrimSpace(p.Reason); {
	case !p.Duplicate:
		return p.Reason
	case reason == "":
		return duplicateMark
	default:
		return duplicateMark + ": " + reason
	}
}

// applyTo returns n after replacing the content fields that are set in the patch.
func (p AlertPatch) applyTo(n NewAlert) NewAlert {
	setIfGiven(&n.Title, p.Title)
	setIfGiven(&n.Description, p.Description)
	setIfGiven(&n.AssetType, p.AssetType)
	setIfGiven(&n.AffectedAssets, p.AffectedAssets)
	setIfGiven(&n.IOCs, p.IOCs)
	setIfGiven(&n.MitreTechniques, p.MitreTechniques)
	if p.Severity != "" {
		n.Severity = p.Severity
	}
	if p.TLP != "" {
		n.TLP = p.TLP
	}
	return n
}

func setIfGiven[T any](to, from *T) {
	if from != nil {
		*to = *from
	}
}

// Edits reports whether the patch changes more than the status. Only the origin may make such changes.
func (p AlertPatch) Edits() bool {
	p.Status, p.Reason, p.Duplicate, p.Seen = "", "", false, nil
	return !reflect.ValueOf(p).IsZero()
}

// Validate returns an error if the patch changes nothing, exceeds a limit, or contains unknown values or IOCs that
// cannot be parsed.
func (p AlertPatch) Validate() error {
	var wrong fault.Fields
	if p.Status == "" && !p.Edits() {
		wrong.Add("body", "", "at least one of status, title, description, severity, tlp, asset_type, affected_assets, iocs, mitre_techniques and retraction")
	}
	if p.Status != "" && !p.Status.Valid() {
		wrong.Add("status", string(p.Status), AlertStatusForm)
	}
	// The placeholders stand for fields that the patch does not change; those are valid already.
	p.applyTo(NewAlert{Title: "-", Severity: Info, Source: "-"}).check(&wrong)
	if p.IOCs != nil {
		for _, v := range first(p.IOCs.Unreadable, MaxIOCs) {
			wrong.Add("iocs", v, IOCAllowed(v))
		}
	}
	maxReason := MaxReason
	if p.Duplicate {
		maxReason -= len(duplicateMark + ": ")
		if p.Status != Resolved {
			wrong.Add("duplicate", "true", "only together with the status resolved")
		}
	}
	checkText(&wrong, "reason", p.Reason, 0, maxReason)
	if p.Reason != "" && p.Status == "" {
		wrong.Add("reason", p.Reason, "only together with status")
	}
	p.Seen.Check(&wrong, "seen")
	checkText(&wrong, "retraction", p.Retraction, 0, MaxRetraction)
	if p.Retraction != "" && strings.TrimSpace(p.Retraction) == "" {
		wrong.Add("retraction", p.Retraction, "at least one character that is not a space")
	}
	return wrong.Err("the change is not valid")
}

// Apply returns the alert with the change. The version of the alert increases if peers need to know about the change.
// They do not need to if the content of the alert was withheld from them before and still is.
//
// The error is Conflict if the patch edits an alert from a peer or a retracted alert. Only the status of such alerts
// can change.
func (a Alert) Apply(p AlertPatch, at time.Time) (Alert, error) {
	switch {
	case !p.Edits():
	case a.Origin != nil:
		return a, fault.New(fault.Conflict,
			"the alert was raised at %s: only there can it be edited or retracted; here only its status can change",
			a.Origin.SiteID)
	case a.Retraction != nil:
		return a, fault.New(fault.Conflict, "the alert was retracted: only its status can change")
	}
	at = at.UTC().Truncate(time.Microsecond)
	was := a
	if p.Status != "" {
		a.setStatus(p.Status, at)
	}
	if p.Edits() {
		n := p.applyTo(a.content())
		a.Title, a.Description, a.AssetType = strings.TrimSpace(n.Title), n.Description, n.AssetType
		a.Severity, a.TLP = n.Severity, n.TLP
		a.AffectedAssets, a.MitreTechniques = orEmpty(n.AffectedAssets), orEmpty(n.MitreTechniques)
		a.IOCs = orEmpty(CanonicalIOCs(slices.Clone(n.IOCs.Items)))
		if p.Retraction != "" {
			a.Retraction, a.Attention = &Retraction{At: at, Reason: strings.TrimSpace(p.Retraction)}, nil
		}
		a.noteEdit(p, was)
		hasNewText := !a.hasTextsOf(was)
		if hasNewText && (was.Withheld() || a.Withheld()) {
			a.Tracking.EditedAt = at
		}
		if isDecided := p.TLP != "" || p.Retraction != ""; isDecided && a.AwaitsEdit() {
			a.stopAwaitingEdit(at)
		} else if hasNewText && a.AwaitsEdit() {
			a.awaitLabel(at)
		}
	}
	if reflect.DeepEqual(a, was) {
		return was, nil
	}
	a.UpdatedAt = at
	if p.Edits() {
		a.NoteSeverity(was, at)
	}
	if p.Edits() && p.TLP == "" { // the editor has seen the alert, but a label can come from a sensor
		a.Tracking.RoseAt = time.Time{}
	}
	if a.Origin == nil {
		a.NoteChangedFields(&was, at)
	}
	if a.Origin == nil && (!was.Withheld() || !a.Withheld()) {
		a.Version = a.nextVersion(at)
		a.updateSharedSeverity()
		a.noteShared(at)
	}
	return a, nil
}

// hasTextsOf reports whether two states of an alert agree in the editable fields that can contain a secret.
func (a Alert) hasTextsOf(b Alert) bool {
	hasSameLists := slices.Equal(a.AffectedAssets, b.AffectedAssets) && slices.Equal(a.IOCs, b.IOCs)
	return hasSameLists && a.Title == b.Title && a.Description == b.Description && a.AssetType == b.AssetType
}

// nextVersion returns the number of a version that is created now: the age of the alert in tenths of a second, or the
// current version plus 1 if that is higher. A site that has restored an older database therefore continues above the
// versions that its peers have.
func (a Alert) nextVersion(now time.Time) int {
	age := now.Sub(a.CreatedAt) / (time.Second / 10)
	return max(a.Version+1, int(min(age, MaxVersion/2))) // a wrong clock must not use up the numbers
}

// setStatus sets the status that a person chose. The alert then needs no attention, because the person has seen it.
func (a *Alert) setStatus(status AlertStatus, at time.Time) {
	switch {
	case !status.closes():
		a.ClosedAt = nil
	case !a.Status.closes() || a.ClosedAt == nil:
		a.ClosedAt = &at
	}
	a.Status, a.Attention = status, nil
}

// noteEdit stores which fields a person has set, and which assets a person has removed. The parameter was is the alert
// before the edit.
func (a *Alert) noteEdit(p AlertPatch, was Alert) {
	t := &a.Tracking
	t.Edited, t.Removed = slices.Clone(t.Edited), slices.Clone(t.Removed)
	for _, f := range []struct {
		name  string
		isSet bool
	}{
		{"title", p.Title != nil}, {"description", p.Description != nil}, {"severity", p.Severity != ""},
		{"asset_type", p.AssetType != nil}, {"iocs", p.IOCs != nil}, {"mitre_techniques", p.MitreTechniques != nil},
		{"tlp", a.TLP != was.TLP},
	} {
		if f.isSet && !slices.Contains(t.Edited, f.name) {
			t.Edited = append(t.Edited, f.name)
		}
	}
	if a.Title != was.Title {
		t.FormerTitle = ""
	}
	if !slices.Equal(a.IOCs, was.IOCs) {
		t.FormerIOCs = nil
	}
	if p.AffectedAssets == nil {
		return
	}
	for _, asset := range was.AffectedAssets {
		if !slices.Contains(a.AffectedAssets, asset) && !slices.Contains(t.Removed, asset) {
			t.Removed = append(t.Removed, asset)
		}
	}
	t.Removed = slices.DeleteFunc(t.Removed, func(asset string) bool { return slices.Contains(a.AffectedAssets, asset) })
	a.AssetsTotal += len(a.AffectedAssets) - len(was.AffectedAssets)
}

// content returns the fields that an analyst at the origin may edit.
func (a Alert) content() NewAlert {
	return NewAlert{
		Title: a.Title, Description: a.Description, Severity: a.Severity, TLP: a.TLP, Source: a.Source,
		AssetType:      a.AssetType,
		AffectedAssets: a.AffectedAssets, IOCs: IOCInput{Items: a.IOCs}, MitreTechniques: a.MitreTechniques,
		RawLog: RawLog(a.RawLog), ObservedAt: a.ObservedAt, ExternalID: a.ExternalID,
	}
}

// updateSharedSeverity records the highest severity with which the alert was allowed to leave its site. Gates check
// later versions with that severity. Otherwise they would reject a version with a lower severity, and peers would keep
// the old version. No further peers get an alert while it is muted.
func (a *Alert) updateSharedSeverity() {
	if a.withheld() == nil && !a.IsMuted() && a.Severity.Rank() > a.SharedSeverity.Rank() {
		a.SharedSeverity = a.Severity
	}
}

// Withheld reports whether the content of a local alert must stay at its site, because of its TLP label or a
// retraction.
func (a Alert) Withheld() bool { return a.withheld() != nil }

// labelRetraction is the reason that peers see if a shared alert later gets a label that forbids sharing.
const labelRetraction = "its label no longer lets it leave its site"

// hiddenReason is the reason that a peer sees behind a gate, or if the label of the alert forbids sharing.
const hiddenReason = "its origin does not share the reason with this site"

// WithoutReason returns a retracted alert for a peer that must learn nothing new but the retraction.
func (a Alert) WithoutReason() Alert {
	if a.Retraction != nil {
		a.Retraction = &Retraction{At: a.Retraction.At, Reason: hiddenReason}
	}
	return a
}

// withheld returns the retraction to send instead of the content, or nil if the content may leave.
func (a Alert) withheld() *Retraction {
	switch {
	case a.Retraction.HasOwnReason() && !a.TLP.OrDefault().Shareable(): // the label also covers the reason
		return a.WithoutReason().Retraction
	case a.Retraction != nil:
		return a.Retraction
	case !a.TLP.OrDefault().Shareable():
		return &Retraction{At: a.UpdatedAt, Reason: labelRetraction}
	}
	return nil
}

// Supersede returns an alert from a peer after an update by its origin, and whether the update is a newer version. An
// older version changes nothing. The local ID and status stay the same, but a higher severity opens a closed alert
// again. A retraction has no content, so the alert keeps its last known content.
func (a Alert) Supersede(next Alert) (Alert, bool) {
	if next.Version <= a.Version {
		return a, false
	}
	was := a
	if next.Retraction == nil {
		a = next
		a.Erased = was.Erased
	} else if was.Retraction == nil {
		a.Tracking.LastContent = &ContentProof{
			Version: was.Version, Status: was.Origin.Status, UpdatedAt: was.Origin.UpdatedAt, MAC: was.OriginMAC,
		}
	}
	a.ID, a.Status, a.CreatedAt, a.DedupHash = was.ID, was.Status, was.CreatedAt, was.DedupHash
	a.ClosedAt, a.Attention, a.Audience = was.ClosedAt, was.Attention, next.Audience
	a.Version, a.Retraction, a.UpdatedAt, a.OriginMAC = next.Version, next.Retraction, next.UpdatedAt, next.OriginMAC
	a = a.without(a.Erased)
	a.NoteSeverity(was, next.UpdatedAt)
	switch {
	case a.Retraction != nil, a.Erased == EraseAlert:
		a.Attention = nil
	case a.Severity.Rank() > was.Severity.Rank() && was.Status != New:
		a.Attention = &Attention{At: next.UpdatedAt, Reason: AttentionSeverity}
		if was.Status.closes() {
			a.Status, a.ClosedAt = New, nil
		}
	case a.AssetsTotal > was.AssetsTotal && was.Status != New && was.Attention == nil:
		a.Attention = &Attention{At: next.UpdatedAt, Reason: AttentionAsset}
	}
	origin := *next.Origin
	origin.ReceivedAt = was.Origin.ReceivedAt
	origin.IsBackfilled = was.Origin.IsBackfilled && a.Severity.Rank() <= was.Severity.Rank()
	if next.Retraction != nil {
		origin.Source = was.Origin.Source
	}
	a.Origin = &origin
	if was.IsMuted() && was.isAlike(a) { // its rule may have ended, or may not be the first that matches
		a.MutedBy, a.Tracking.MutedSince = was.MutedBy, was.Tracking.MutedSince
	} else if !was.IsMuted() { // a new version must not hide an alert that an analyst may have seen
		a.MutedBy, a.Tracking.MutedSince = "", time.Time{}
	}
	if a.IsMuted() {
		a.Attention = nil
	}
	return a, true
}

// isAlike reports whether two versions of an alert have the same severity, and the same fields for mute rules.
func (a Alert) isAlike(b Alert) bool {
	return a.Title == b.Title && a.Severity == b.Severity && a.AssetsTotal == b.AssetsTotal &&
		slices.Equal(a.AffectedAssets, b.AffectedAssets) && slices.Equal(a.IOCs, b.IOCs)
}

// IsEdited reports whether a person has set the field with the given JSON name.
func (a *Alert) IsEdited(field string) bool { return slices.Contains(a.Tracking.Edited, field) }

// AddAssets adds those of the given assets that the alert does not have yet, and returns them.
func (a *Alert) AddAssets(assets []string, hasAsset func(string) bool) (added []string) {
	for _, asset := range assets {
		if hasAsset(asset) || slices.Contains(added, asset) || slices.Contains(a.Tracking.Removed, asset) {
			continue
		}
		added = append(added, asset)
		a.AssetsTotal++
		if len(a.AffectedAssets) < MaxAssets {
			a.AffectedAssets = append(slices.Clip(a.AffectedAssets), asset)
		}
	}
	return added
}
