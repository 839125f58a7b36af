package federation

import (
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"time"
)

// Returned returns the message with which a peer returns an alert to its origin. It equals the message in which the
// origin shared this version of the alert. Only the message for a retracted alert is different, because it contains the
// last content that the peer received.
func Returned(a Alert) SharedAlert {
	s := SharedAlert{
		Version: SharedAlertVersion, OriginSite: a.Origin.SiteID, OriginName: a.Origin.SiteName,
		OriginID: a.Origin.AlertID, RaisedAt: a.Origin.RaisedAt, AlertVersion: a.Version, Status: a.Origin.Status,
		UpdatedAt: &a.Origin.UpdatedAt, Occurrences: a.Occurrences, FirstSeenAt: a.FirstSeenAt, LastSeenAt: a.LastSeenAt,
		AssetsTotal: a.AssetsTotal, Retraction: a.Retraction, OriginMAC: a.returnedMAC(), NewAlert: a.content(),
	}
	s.Source, s.Highest = a.Origin.Source, a.Tracking.Highest
	if a.Retraction != nil {
		s.LastContent = a.Tracking.LastContent
	}
	if s.LastContent != nil && a.Erased != "" && a.Tracking.MACWithoutLog != "" {
		proof := *s.LastContent
		proof.MAC, s.LastContent = a.Tracking.MACWithoutLog, &proof
	}
	return s
}

// returnedMAC returns the code that fits what is left of an alert from a peer.
func (a Alert) returnedMAC() string {
	if a.Retraction == nil && a.Erased != "" {
		return cmp.Or(a.Tracking.MACWithoutLog, a.OriginMAC)
	}
	return a.OriginMAC
}

// ContentProof has the fields of the last version before a retraction that the retraction has replaced at a peer. With
// them, the origin can verify the content that the peer still has.
type ContentProof struct {
	Version   int         `json:"version"`
	Status    AlertStatus `json:"status"`
	UpdatedAt time.Time   `json:"updated_at"`
	MAC       string      `json:"mac"`
}

// BeforeRetraction returns the version that LastContent describes, which must not be nil.
func (s SharedAlert) BeforeRetraction() SharedAlert {
	c := s.LastContent
	s.Retraction, s.AlertVersion, s.Status, s.UpdatedAt, s.OriginMAC = nil, c.Version, c.Status, &c.UpdatedAt, c.MAC
	return s
}

// Authenticated returns the data that [SharedAlert.OriginMAC] authenticates. It omits the content of a retracted alert,
// because the origin shares a retraction without content. Do not change the list of fields: a peer with another version
// of this program must be able to return the alert.
func (s SharedAlert) Authenticated() []byte {
	micros := func(t *time.Time) int64 {
		if t == nil {
			return 0
		}
		return t.UnixMicro()
	}
	fields := []any{s.OriginSite, s.OriginID, micros(&s.RaisedAt), s.AlertVersion, s.Status, micros(s.UpdatedAt)}
	if r := s.Retraction; r != nil {
		fields = append(fields, "retracted", micros(&r.At), r.Reason)
	} else {
		fields = append(fields, s.Title, s.Description, s.Severity, s.TLP, s.Source, s.AssetType, orEmpty(s.AffectedAssets),
			orEmpty(s.IOCs.Items), orEmpty(s.MitreTechniques), s.RawLog, micros(s.ObservedAt), s.ExternalID,
			s.Occurrences, micros(s.FirstSeenAt), micros(s.LastSeenAt), s.AssetsTotal)
	}
	data, err := json.Marshal(fields)
	if err != nil { // only values of other types can fail
		panic(err)
	}
	return data
}

// Recovered converts an alert that a peer has returned to the form in which its origin would have stored the alert. The
// parameter from is the peer. The parameter admitted is a severity that the alert must have had to pass the gate for
// the peer, or is empty.
func (s SharedAlert) Recovered(from SiteID, admitted Severity) (Record, error) {
	r, err := s.Record(s.OriginID, s.RaisedAt)
	if err != nil {
		return Record{}, err
	}
	received := s.Received(s.OriginID, s.RaisedAt)
	a := &r.Alert
	a.Version, a.Status, a.UpdatedAt = received.Version, received.Origin.Status, received.Origin.UpdatedAt
	a.Occurrences, a.AssetsTotal = received.Occurrences, received.AssetsTotal
	a.FirstSeenAt, a.LastSeenAt = received.FirstSeenAt, received.LastSeenAt
	a.RecoveredFrom, a.Tracking.Finding = from, r.ID
	if c := s.LastContent; c != nil {
		a.Tracking.Recovery = WithheldRecovery{ContentVersion: c.Version, ContentAt: c.UpdatedAt, Status: a.Status}
	}
	if a.Status.closes() {
		a.ClosedAt = &received.Origin.UpdatedAt
	}
	for _, earlier := range []Severity{admitted, s.Highest} {
		if earlier.Rank() > a.SharedSeverity.Rank() { // the severity was lowered after the alert had been shared
			a.SharedSeverity = earlier
		}
	}
	if a.Retraction = received.Retraction; a.Retraction != nil && a.Retraction.Reason == labelRetraction {
		a.Retraction, a.TLP = nil, TLPRed // the peer does not know which of the two strict labels it was
	}
	a.noteStatusKnown(a.UpdatedAt)
	a.noteShared(a.UpdatedAt)
	return r, nil
}

// Recover returns a local alert after a peer has returned a version of it, and whether that changes the local alert.
// For each field, the later change counts, but the assets of both remain. So do the stricter label and a retraction. If
// the result differs from the returned version, it gets a higher version number, so that the peers get it.
//
// A retraction has no content, so peers with the same version can return different content. The newest one counts.
//
// stripped has the types of IOCs that the gate for the peer removes. The local alert keeps its IOCs of these types.
func (a Alert) Recover(returned Alert, stripped ...IOCType) (Alert, bool) {
	if returned.Version <= a.Version && !returned.hasNewerContentThan(a) {
		return a, false
	}
	if a.AwaitsEdit() && returned.hasEditFrom(a.Tracking.Recovery.EditedAt) {
		a.TLP, a.Tracking.EditedAt = a.Tracking.Recovery.LaterTLP, a.Tracking.Recovery.EditedAt
		if a.Version >= returned.Version { // the peers may have this version without content
			a.Version++
		}
	}
	recovery := a.recoveryAfter(returned)
	asReturned := a.asReturned(returned)
	asReturned.keepIOCs(a, stripped)
	next := asReturned
	next.keepLaterChanges(a, returned)
	next.reopenIfWorseThanClosed(a, returned, recovery.Status)
	if next = next.withRestrictionsOf(a); !reflect.DeepEqual(next, asReturned) {
		next.Version++
	}
	next.Version = max(next.Version, a.Version)
	if a.UpdatedAt.After(next.UpdatedAt) {
		next.UpdatedAt = a.UpdatedAt
	}
	next.MutedBy, next.Erased = a.MutedBy, a.Erased
	next.DedupHash, next.MatchKey, next.PreviousID, next.Tracking = a.DedupHash, a.MatchKey, a.PreviousID, a.Tracking
	next.Tracking.Recovery = recovery
	next.noteStatusKnown(returned.UpdatedAt)
	next.NoteSeverity(a, next.UpdatedAt)
	if a.SharedSeverity.Rank() > next.SharedSeverity.Rank() {
		next.SharedSeverity = a.SharedSeverity
	}
	next.noteShared(next.UpdatedAt)
	if hasUnsentMute := a.IsMuted() && a.ShareAt != nil; hasUnsentMute && len(stripped) == 0 {
		next = next.Postpone(next.UpdatedAt.Add(RecoveryDelay))
	}
	return next, true
}

// asReturned returns the version that a peer has returned. If it is withheld, the local alert supplies what the peer
// does not know: the content unless the peer has a newer one, and which of the two strict labels it has.
func (a Alert) asReturned(returned Alert) Alert {
	if !returned.Withheld() {
		return returned
	}
	hasStrictLabel := !a.TLP.OrDefault().Shareable()
	if returned.hasNewerContentThan(a) {
		if hasStrictLabel {
			returned.TLP = a.TLP
		}
		returned.keepLaterRecords(a)
		return returned
	}
	a.Version, a.Status, a.ClosedAt = returned.Version, returned.Status, returned.ClosedAt
	a.UpdatedAt, a.Retraction, a.Attention = returned.UpdatedAt, returned.Retraction, nil
	a.RecoveredFrom = returned.RecoveredFrom
	if returned.Retraction == nil && !hasStrictLabel {
		a.TLP = returned.TLP
	}
	return a
}

// keepIOCs adds the IOCs of some types from the local alert to a returned version.
func (a *Alert) keepIOCs(local Alert, types []IOCType) {
	for _, ioc := range local.IOCs {
		if slices.Contains(types, ioc.Type) && !slices.Contains(a.IOCs, ioc) && len(a.IOCs) < MaxIOCs {
			a.IOCs = append(slices.Clip(a.IOCs), ioc)
		}
	}
}

// keepLaterRecords keeps the count, the last time and the attention mark of the local alert if it has a later sensor
// record. Records create no version of a withheld alert, so a peer can return its content long after them.
func (a *Alert) keepLaterRecords(local Alert) {
	if local.LastSeenAt != nil && (a.LastSeenAt == nil || local.LastSeenAt.After(*a.LastSeenAt)) {
		a.Occurrences, a.LastSeenAt, a.Attention = max(a.Occurrences, local.Occurrences), local.LastSeenAt, local.Attention
	}
}

// keepLaterChanges gives a returned version the fields that the local alert has changed after it.
func (a *Alert) keepLaterChanges(local, returned Alert) {
	for _, f := range mergedFields {
		returnedAt := returned.UpdatedAt
		if f.name != "status" && returned.MayLackContent() { // a retraction has only the status
			returnedAt = returned.Tracking.Recovery.ContentAt
		}
		if local.Tracking.ChangedAt[f.name].After(returnedAt) {
			f.set(a, local)
		}
	}
	if local.Tracking.Recovery.HasLastSeverity {
		a.Severity = local.Severity
	}
}

// reopenIfWorseThanClosed undoes the closure of a merged alert if its closer has not seen the severity or the assets.
// atPeers is the status of the highest version that a peer has returned.
func (a *Alert) reopenIfWorseThanClosed(local, returned Alert, atPeers AlertStatus) {
	isClosedBeforeRestore := a.Status.closes() && !local.Status.closes()
	if isClosedBeforeRestore && local.mayBeWorseSince(returned.UpdatedAt) {
		a.Status, a.ClosedAt = local.Status, nil
	}
	isClosedAfterRestore := local.Status.closes() && !atPeers.closes()
	isWorse := a.Severity.Rank() > local.Severity.Rank() || a.AssetsTotal > local.AssetsTotal
	if isClosedAfterRestore && isWorse {
		a.Status, a.ClosedAt = atPeers, nil
	}
}

// withRestrictionsOf returns a returned version with the stricter label, and with the retraction and the erasure of the
// local alert.
func (a Alert) withRestrictionsOf(local Alert) Alert {
	if local.TLP.OrDefault().Stricter(a.TLP.OrDefault()) {
		a.TLP = local.TLP
	}
	a.Retraction = cmp.Or(a.Retraction, local.Retraction)
	return a.without(local.Erased)
}

// WithheldRecovery is the state with which the origin merges the returned copies of a withheld alert.
type WithheldRecovery struct {
	// ContentVersion is the version whose content the alert has, or 0 if that is its own version.
	ContentVersion int `json:"content_version,omitempty"`
	// ContentAt is the time of this version. Only an alert that a peer has just returned needs it.
	ContentAt time.Time `json:"-"`
	// Status is that of the highest version that a peer has returned.
	Status AlertStatus `json:"status,omitempty"`
	// HasLastSeverity is set if the severity has returned with the restriction that withholds the alert. No peer then has
	// a later one.
	HasLastSeverity bool `json:"has_last_severity,omitempty"`
	// LaterTLP is a restored label that allows sharing. It applies when a peer returns the edit from EditedAt.
	LaterTLP TLP       `json:"later_tlp,omitempty"`
	EditedAt time.Time `json:"edited_at,omitzero"`
}

// MayLackContent reports whether a withheld local alert has its content from a backup or from a peer. Both may lack the
// last changes before the alert was taken back.
func (a Alert) MayLackContent() bool { return a.Withheld() && a.Tracking.Recovery.ContentVersion > 0 }

// AwaitsEdit reports whether the label of a local alert forbids sharing only until a peer returns a lost edit, or a
// person sets a label; see [Alert.Restrict].
func (a Alert) AwaitsEdit() bool { return a.Tracking.Recovery.LaterTLP != "" }

// stopAwaitingEdit makes the present label final. The peers learn about it after the recovery.
func (a *Alert) stopAwaitingEdit(at time.Time) {
	a.Tracking.Recovery.LaterTLP, a.Tracking.Recovery.EditedAt = "", time.Time{}
	a.ScheduleShare(at.Add(RecoveryDelay))
}

// awaitLabel moves the awaited edit to a time that no returned version has, because the restored label was set for an
// older text. The present label does not become final: nobody has chosen it, and it would erase the copies in cases.
func (a *Alert) awaitLabel(at time.Time) { a.Tracking.Recovery.EditedAt = at.Add(RecoveryDelay) }

// hasEditFrom reports whether a returned version has its content, including the edit from the given time.
func (a Alert) hasEditFrom(at time.Time) bool { return !a.Withheld() && !a.UpdatedAt.Before(at) }

// contentVersion returns the version whose content a local alert has.
func (a Alert) contentVersion() int {
	if a.MayLackContent() {
		return a.Tracking.Recovery.ContentVersion
	}
	return a.Version
}

// hasNewerContentThan reports whether a returned alert has proven content of a later version than the local one.
func (a Alert) hasNewerContentThan(local Alert) bool {
	hasProvenContent := !a.Withheld() || a.MayLackContent()
	return hasProvenContent && a.contentVersion() > local.contentVersion()
}

// recoveryAfter returns the state that a local alert has after a peer has returned a version.
func (a Alert) recoveryAfter(returned Alert) WithheldRecovery {
	r := a.Tracking.Recovery
	r.ContentVersion = a.contentVersion()
	if returned.hasNewerContentThan(a) {
		r.ContentVersion = returned.contentVersion()
	}
	if returned.Version >= a.Version || r.Status == "" {
		r.Status = returned.Status
	}
	return r
}

// mergedFields are the fields that [Alert.Recover] merges by the time of their last change.
var mergedFields = []struct {
	name    string
	differs func(a, b *Alert) bool
	set     func(to *Alert, from Alert)
}{
	{"status", func(a, b *Alert) bool { return a.Status != b.Status },
		func(to *Alert, from Alert) { to.Status, to.ClosedAt = from.Status, from.ClosedAt }},
	{"title", func(a, b *Alert) bool { return a.Title != b.Title }, func(to *Alert, from Alert) { to.Title = from.Title }},
	{"description", func(a, b *Alert) bool { return a.Description != b.Description },
		func(to *Alert, from Alert) { to.Description = from.Description }},
	{"severity", func(a, b *Alert) bool { return a.Severity != b.Severity },
		func(to *Alert, from Alert) { to.Severity = from.Severity }},
	{"asset_type", func(a, b *Alert) bool { return a.AssetType != b.AssetType },
		func(to *Alert, from Alert) { to.AssetType = from.AssetType }},
	{"affected_assets", func(a, b *Alert) bool { return !slices.Equal(a.AffectedAssets, b.AffectedAssets) },
		(*Alert).mergeAssets},
	{"iocs", func(a, b *Alert) bool { return !slices.Equal(a.IOCs, b.IOCs) },
		func(to *Alert, from Alert) { to.IOCs = from.IOCs }},
	{"mitre_techniques", func(a, b *Alert) bool { return !slices.Equal(a.MitreTechniques, b.MitreTechniques) },
		func(to *Alert, from Alert) { to.MitreTechniques = from.MitreTechniques }},
}

// mergeAssets gives a returned version the assets of the local alert, and keeps those that nobody has removed.
func (a *Alert) mergeAssets(local Alert) {
	local.AddAssets(a.AffectedAssets, func(asset string) bool { return slices.Contains(local.AffectedAssets, asset) })
	a.AffectedAssets, a.AssetsTotal = local.AffectedAssets, local.AssetsTotal
}

// NoteChangedFields stores the time for each field in which a local alert differs from its earlier state.
func (a *Alert) NoteChangedFields(was *Alert, at time.Time) {
	changed := map[string]time.Time{}
	maps.Copy(changed, a.Tracking.ChangedAt)
	for _, f := range mergedFields {
		if f.differs(a, was) {
			changed[f.name], a.Tracking.ChangedAt = at, changed
		}
	}
}

// noteStatusKnown stores that the status of a local alert contains all changes up to a time, so that their entries
// cannot set it back.
func (a *Alert) noteStatusKnown(upTo time.Time) {
	if a.Tracking.ChangedAt["status"].Before(upTo) {
		changed := map[string]time.Time{}
		maps.Copy(changed, a.Tracking.ChangedAt)
		changed["status"] = upTo
		a.Tracking.ChangedAt = changed
	}
}

// RestoreStatus returns a restored local alert after the entry about a change of its status has returned. The alert
// stays as it is if it has a later status, or if a closure would cover a severity or assets that came after it.
func (a Alert) RestoreStatus(to AlertStatus, changedAt, now time.Time) Alert {
	isSuperseded := !a.Tracking.ChangedAt["status"].Before(changedAt)
	if isSuperseded || a.Status == to || (to.closes() && a.mayBeWorseSince(changedAt)) {
		return a
	}
	was := a
	a.setStatus(to, changedAt)
	a.NoteChangedFields(&was, changedAt)
	if changedAt.After(a.UpdatedAt) {
		a.UpdatedAt = changedAt
	}
	return a.Postpone(now.Add(RecoveryDelay)) // a peer may still return the version with this change
}

// mayBeWorseSince reports whether the severity or the assets of a local alert have changed after a time.
func (a Alert) mayBeWorseSince(at time.Time) bool {
	return a.Tracking.ChangedAt["severity"].After(at) || a.Tracking.ChangedAt["affected_assets"].After(at)
}

// AlertRestriction contains the fields with which a person decides where a local alert may go.
type AlertRestriction struct {
	TLP        TLP         `json:"tlp"`
	Severity   Severity    `json:"severity,omitempty"` // empty unless a person has set it
	Retraction *Retraction `json:"retraction,omitempty"`
	EditedAt   time.Time   `json:"edited_at,omitzero"` // of the content that the label is for; see [Tracking.EditedAt]
}

// DecidesLike reports whether two restrictions have the same decisions.
func (r AlertRestriction) DecidesLike(other AlertRestriction) bool {
	r.EditedAt = other.EditedAt
	return reflect.DeepEqual(r, other)
}

// Restriction returns the decisions of people about a local alert.
func (a Alert) Restriction() AlertRestriction {
	r := AlertRestriction{TLP: a.TLP.OrDefault(), Retraction: a.Retraction, EditedAt: a.Tracking.EditedAt}
	if a.AwaitsEdit() {
		r.TLP, r.EditedAt = a.Tracking.Recovery.LaterTLP, a.Tracking.Recovery.EditedAt
	}
	if a.IsEdited("severity") {
		r.Severity = a.Severity
	}
	return r
}

// ReturnTime is the time within which the peers return the versions that a restored site has lost.
const ReturnTime = 15 * time.Minute

// RecoveryDelay is the delay of a version that waits for the end of a recovery, and is due at once afterwards. Until
// then the content of the alert may be old, and a new version would replace the newer content at the peers.
const RecoveryDelay = 100 * 365 * 24 * time.Hour

// Restrict returns a local alert with decisions that a restore had undone. It keeps its version, so that the peers
// still return the newer one. If none does, they get the decisions after the recovery.
//
// A person may have removed a secret before allowing the sharing. So an alert that lacks this edit keeps a label that
// forbids sharing, until a peer returns the edit. An alert with a later edit keeps it until a person sets a label.
func (a Alert) Restrict(r AlertRestriction, now time.Time) Alert {
	a.Retraction = cmp.Or(r.Retraction, a.Retraction)
	recovery := &a.Tracking.Recovery
	allowsSharing := r.TLP.Shareable() && a.Retraction == nil && !a.TLP.OrDefault().Shareable()
	switch {
	case allowsSharing && a.Tracking.EditedAt.Before(r.EditedAt):
		recovery.LaterTLP, recovery.EditedAt = r.TLP, r.EditedAt
	case allowsSharing && a.Tracking.EditedAt.After(r.EditedAt):
		recovery.LaterTLP = r.TLP
		a.awaitLabel(now)
	default:
		a.TLP, recovery.LaterTLP, recovery.EditedAt = r.TLP, "", time.Time{}
	}
	if a.Retraction != nil && a.Retraction.At.After(a.UpdatedAt) { // retention counts from this change
		a.UpdatedAt = a.Retraction.At
	}
	a = a.without(a.Erased)
	if r.Severity != "" {
		a.Severity = r.Severity
		a.noteEdit(AlertPatch{Severity: r.Severity}, a)
	}
	recovery.ContentVersion = a.contentVersion() // a next version without content must not hide that of a peer
	recovery.HasLastSeverity = r.Severity != "" && a.Withheld() && !a.AwaitsEdit()
	a.ShareAt = new(now.UTC().Truncate(time.Microsecond).Add(RecoveryDelay))
	if a.AwaitsEdit() { // a version would retract the alert at a peer that is away with the edit
		a.ShareAt = nil
	}
	return a
}

// RestrictReturned is [Alert.Restrict] for an alert that a peer has returned to a site that no longer had it. The
// stricter label remains. If the alert already has all decisions, no further version becomes due.
func (a Alert) RestrictReturned(r AlertRestriction, now time.Time) Alert {
	if a.TLP.OrDefault().Stricter(r.TLP) {
		r.TLP = a.TLP.OrDefault()
	}
	if a.hasEditFrom(r.EditedAt) {
		a.Tracking.EditedAt = r.EditedAt
	} else if !a.Withheld() && r.TLP.Shareable() { // the peer has missed the strict label under which it was edited
		a.TLP = TLPRed
	}
	next := a.Restrict(r, now)
	if next.TLP == a.TLP.OrDefault() && next.Severity == a.Severity && (r.Retraction == nil || a.Retraction != nil) {
		next.ShareAt = a.ShareAt
	}
	return next
}

// RecoveredFinding returns the finding of a recovered alert. The site needs it to recognise the records of the alert if
// a sensor sends them again.
func (r Record) RecoveredFinding(at time.Time) Finding {
	f := Finding{}.With(r, r.Alert.ID, at)
	if f.ObservedAt != nil && r.IsClosed() {
		// The content may have been edited, which changes the hash. Has must recognise the last record by its time.
		later := f.ObservedAt.Add(time.Microsecond)
		f.ObservedAt = &later
	}
	return f
}
