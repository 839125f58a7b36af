package federation

import (
	"slices"
	"time"
)

// Outcome is the result of processing a sensor record.
type Outcome string

// The outcomes.
const (
	Created    Outcome = "new"        // the record created an alert
	Occurred   Outcome = "occurrence" // the record belongs to an existing alert
	KnownAgain Outcome = "known"      // the record has arrived before, so nothing changed
	Skipped    Outcome = "skipped"    // the record needs no action and belongs to no open alert, or it is no alert
	Rejected   Outcome = "rejected"   // the record is invalid
)

const (
	// falsePositivePeriod is how long an alert that was closed as a false positive still accepts further records.
	falsePositivePeriod = 30 * 24 * time.Hour
	// assetDelay is how long a version with new assets is delayed, so that it can include further assets.
	assetDelay = 10 * time.Second
	// countInterval is the shortest interval between two versions that differ only in the number of occurrences.
	countInterval = time.Minute
	// MaxShareDelay is the longest delay before a version is shared. A later time shows that the clock was set back,
	// so such a version is due at once, unless it has the [RecoveryDelay].
	MaxShareDelay = 2 * countInterval
)

// Candidates are the stored alerts to which a record may belong. Each of them is nil if no such alert exists.
type Candidates struct {
	SameFinding *Alert // the alert that has records with the same ID
	Open        *Alert // the newest open alert with the same match key
	Closed      *Alert // the newest closed alert with the same match key
	// Finding describes the earlier records with the same ID. It is the zero value if there are none.
	Finding Finding
	// HasAsset reports whether an alert already has an asset.
	HasAsset func(a *Alert, asset string) bool
}

// Match returns the alert to which a record belongs, or nil if the record creates a new alert. The caller must have
// checked that the record has not arrived before.
func (r Record) Match(c Candidates, now time.Time) *Alert {
	// The alert may leave the site if its label was relaxed. A record with a stricter label must not be added to it.
	allows := func(a *Alert) bool {
		return a != nil && !r.TLP.OrDefault().Stricter(a.TLP.OrDefault()) && r.isPermitted(*a)
	}
	isHidden := func(a *Alert) bool { return a.IsMuted() && !r.IsMuted() && !r.Closed } // the record would be hidden too
	if allows(c.SameFinding) && !c.SameFinding.IsClosed() && !isHidden(c.SameFinding) {
		return c.SameFinding
	}
	if allows(c.Open) {
		return c.Open
	}
	if !allows(c.Closed) || !r.countsAsClosed(c, now) {
		return nil
	}
	return c.Closed
}

// The values of [Tracking.Sender] that are no ID of a key.
const (
	TrustedSender = "*"     // it may change all alerts
	KeylessSender = "local" // it runs on the machine of the site, and has no key
)

// isPermitted reports whether the sender of the record may add it to an alert. A sender that may only raise alerts must
// not close or rewrite somebody else's alert, nor increase its severity, with which it could pass a sharing gate.
func (r Record) isPermitted(a Alert) bool {
	if r.isOwnSender(a) {
		return true
	}
	rewrites := r.ID != "" && r.ID == a.Tracking.Finding && !a.IsClosed()
	return !r.Closed && !rewrites && r.Severity.Rank() <= a.Severity.Rank()
}

// isOwnSender reports whether the sender of the record has raised an alert, or may change all alerts.
func (r Record) isOwnSender(a Alert) bool {
	sender, raisedBy := r.Tracking.Sender, a.Tracking.Sender
	// Up to version 0.6.0, a sensor without a key had all rights, and left no mark on its alerts.
	mayBeOwn := sender == KeylessSender && raisedBy == ""
	return sender == "" || sender == TrustedSender || sender == raisedBy || mayBeOwn
}

// countsAsClosed reports whether the record is added to the closed alert instead of creating a new alert. The record
// must have been observed before the alert was closed, or soon after the alert was closed as a false positive. A
// closed inner record counts at any time. The record must not have a higher severity or a new asset, nor report another
// incident, or one that was reopened since.
func (r Record) countsAsClosed(c Candidates, now time.Time) bool {
	a := c.Closed
	closedAt := a.closedAt()
	before := r.ObservedAt != nil && r.ObservedAt.Before(closedAt)
	if a.MatchKey == "" { // stored by version 0.1.0, which named only the first host
		return before
	}
	hasNewInner := r.Inner.Incident != "" && !r.Inner.Closed && !a.Tracking.hasInnerIncident(r.Inner)
	isNewFinding := c.SameFinding == nil && r.ID != a.Tracking.Finding // the alert outlasts the stored findings
	if (r.Incident || hasNewInner) && isNewFinding {
		return false
	}
	if !c.Finding.Open && c.Finding.Precedes(r) && !r.ChangedAt.Before(closedAt) {
		return false
	}
	covered := a.Severity.Rank()
	if a.isEdited("severity") || a.Tracking.IsRated { // whoever has lowered it knew what the sensor reports
		covered = max(covered, a.Tracking.Reported.Rank())
	}
	if r.Severity.Rank() > covered {
		return false
	}
	for _, asset := range r.AffectedAssets {
		if !c.HasAsset(a, asset) && !slices.Contains(a.Tracking.Removed, asset) {
			return false
		}
	}
	isKnownNoise := a.Status == FalsePositive && a.Tracking.IsIOC && now.Sub(closedAt) < falsePositivePeriod
	return before || isKnownNoise || r.Inner.Closed
}

// closedAt returns when the alert was closed or retracted.
func (a Alert) closedAt() time.Time {
	switch {
	case a.ClosedAt != nil:
		return *a.ClosedAt
	case a.Retraction != nil:
		return a.Retraction.At
	}
	return a.UpdatedAt
}

// IsSameSubject reports whether a record describes the same subject as an alert that version 0.1.0 stored. The caller
// must have checked that both have the same title, source and IOCs.
func (a Alert) IsSameSubject(r Record) bool {
	if r.Tracking.IsIOC || len(r.AffectedAssets) == 0 || len(a.AffectedAssets) == 0 {
		return true
	}
	return slices.ContainsFunc(r.AffectedAssets, func(asset string) bool {
		return slices.Contains(a.AffectedAssets, asset)
	})
}

// AddRecord returns the alert with one more record, and the assets that the record added. The parameter finding
// describes the earlier records with the same ID, or is the zero value if there are none. The function hasAsset reports
// whether the alert already has an asset.
func (a Alert) AddRecord(r Record, finding Finding, hasAsset func(asset string) bool, at time.Time) (
	next Alert, added []string) {
	a.Tracking.Edited, a.Tracking.Removed = slices.Clone(a.Tracking.Edited), slices.Clone(a.Tracking.Removed)
	a.Occurrences = max(a.Occurrences, 1) + 1
	seen := r.CreatedAt
	if r.ObservedAt != nil {
		seen = *r.ObservedAt
	}
	if a.FirstSeenAt == nil || seen.Before(*a.FirstSeenAt) {
		a.FirstSeenAt = &seen
	}
	if a.LastSeenAt == nil || seen.After(*a.LastSeenAt) {
		a.LastSeenAt = &seen
	}
	if a.IsClosed() {
		return a, nil // it is only counted
	}
	before := a
	if a.MatchKey == "" { // stored by version 0.1.0
		a.MatchKey, a.Tracking = r.MatchKey, r.Tracking
		a.Tracking.Reported, a.Tracking.SharedOccurrences, a.Tracking.Sender = a.Severity, 1, ""
	}
	same := r.ID != "" && r.ID == a.Tracking.Finding
	if !same {
		a.Tracking.Finding = ""
	}
	belonged := r.ID != "" && finding.AlertID == a.ID
	switch {
	case belonged && finding.Open && r.Closed:
		a.Tracking.Open--
	case belonged && finding.Open, belonged && r.Closed:
	default:
		a.Tracking.Open++
	}
	if same {
		a.replaceContent(r)
	}
	a.raiseSeverity(r, same)
	added = a.addAssets(r.AffectedAssets, hasAsset)
	if !same && len(r.IOCs) > 0 && !a.isEdited("iocs") {
		a.IOCs = first(CanonicalIOCs(slices.Concat(a.IOCs, r.IOCs)), MaxIOCs)
	}
	if !same {
		a.addDescription(r)
	}
	a.Tracking.noteInnerIncident(r.Inner)
	if !a.isEdited("mitre_techniques") {
		a.MitreTechniques = union(a.MitreTechniques, r.MitreTechniques, MaxTechniques)
	}
	if a.Tracking.Open <= 0 && a.Status == New && belonged {
		// a later record of the finding opens a new alert, even if it arrives with this one
		a.Status, a.ClosedAt = Resolved, &seen
	}
	a.noteChange(before, at)
	return a, added
}

// replaceContent replaces the content of the alert with that of a newer record of the same finding. It keeps the fields
// that a person has set.
func (a *Alert) replaceContent(r Record) {
	for _, f := range []struct {
		name string
		set  func()
	}{
		{"title", func() { a.Title, a.Tracking.FormerTitle = r.Title, r.Tracking.FormerTitle }},
		{"description", func() { a.Description = r.Description }},
		{"asset_type", func() { a.AssetType = r.AssetType }},
		{"iocs", func() { a.IOCs, a.Tracking.FormerIOCs = r.IOCs, r.Tracking.FormerIOCs }},
	} {
		if !a.isEdited(f.name) {
			f.set()
		}
	}
	if r.ObservedAt != nil {
		a.ObservedAt = r.ObservedAt
	}
}

// raiseSeverity updates the severity of the alert after a new record. If same is set, the record belongs to the finding
// of the alert, and its severity replaces the alert's severity. Otherwise the record can only raise the severity. A
// severity that a person has set changes only if the record is more severe than all earlier records.
func (a *Alert) raiseSeverity(r Record, same bool) {
	exceeds := r.Severity.Rank() > a.Tracking.Reported.Rank()
	higher := r.Severity.Rank() > a.Severity.Rank()
	switch {
	case a.isEdited("severity") || a.Tracking.IsRated:
		if exceeds && higher {
			a.Severity = r.Severity
		}
	case same, higher:
		a.Severity = r.Severity
	}
	if exceeds {
		a.Tracking.Reported = r.Severity
	}
}

// addAssets adds those of the given assets that the alert does not have yet, and returns them.
func (a *Alert) addAssets(assets []string, hasAsset func(string) bool) (added []string) {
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

func (a *Alert) isEdited(field string) bool { return slices.Contains(a.Tracking.Edited, field) }

// noteChange compares the alert with its state before a new record was added. As needed, it sets the update time, marks
// the alert for attention, and schedules the next version.
func (a *Alert) noteChange(before Alert, at time.Time) {
	more := a.AssetsTotal > before.AssetsTotal
	higher := a.Severity.Rank() > before.Severity.Rank()
	isChanged := more || a.Severity != before.Severity || a.Status != before.Status || a.Title != before.Title ||
		a.Description != before.Description || a.AssetType != before.AssetType || !slices.Equal(a.IOCs, before.IOCs) ||
		!slices.Equal(a.MitreTechniques, before.MitreTechniques)
	if isChanged {
		a.UpdatedAt = at
		a.noteSeverity(before, at)
		a.noteChangedFields(&before, at)
	}
	if before.Status != New && !a.IsMuted() {
		switch {
		case higher:
			a.Attention = &Attention{At: at, Reason: AttentionSeverity}
		case more && before.Attention == nil:
			a.Attention = &Attention{At: at, Reason: AttentionAsset}
		}
	}
	if a.Withheld() {
		return
	}
	switch {
	case a.Severity != before.Severity || a.Status != before.Status:
		a.scheduleShare(at)
	case a.IsMuted(): // the peers that have the alert do not learn of further records
	case isChanged:
		a.scheduleShare(at.Add(assetDelay))
	case a.Occurrences >= 2*max(a.Tracking.SharedOccurrences, 1):
		next := a.Tracking.SharedAt.Add(countInterval)
		if next.Before(at) {
			next = at
		}
		a.scheduleShare(next)
	}
}

// scheduleShare schedules the next version for the given time, unless it is already scheduled for an earlier time.
func (a *Alert) scheduleShare(at time.Time) {
	if a.ShareAt == nil || at.Before(*a.ShareAt) {
		a.ShareAt = &at
	}
}

// NextVersion returns the alert with a new version number if a new version is due.
func (a Alert) NextVersion(at time.Time) (next Alert, due bool) {
	if a.ShareAt == nil || a.ShareAt.After(at) {
		return a, false
	}
	a.Version = a.nextVersion(at)
	a.updateSharedSeverity()
	a.noteShared(at)
	return a, true
}

// noteShared stores the time of the current version and the number of records that it reports, and clears ShareAt.
func (a *Alert) noteShared(at time.Time) {
	a.ShareAt = nil
	a.Tracking.SharedOccurrences, a.Tracking.SharedAt = a.Occurrences, at
}

// union returns a with those values of b that are not in a. It adds values only until the result has the given length.
func union(a, b []string, limit int) []string {
	for _, v := range b {
		if len(a) < limit && !slices.Contains(a, v) {
			a = append(slices.Clip(a), v)
		}
	}
	return a
}
