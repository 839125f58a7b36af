package occurrence

import (
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// assetDelay is how long a version with new assets is delayed, so that it can include further assets.
const assetDelay = 10 * time.Second

// Add returns the alert with one more record, and the assets that the record added. The parameter finding
// describes the earlier records with the same ID, or is the zero value if there are none. The function hasAsset reports
// whether the alert already has an asset.
func Add(a federation.Alert, r federation.Record, finding federation.Finding, hasAsset func(asset string) bool,
	at time.Time) (next federation.Alert, added []string) {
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
		replaceContent(&a, r)
	}
	raiseSeverity(&a, r, same)
	added = a.AddAssets(r.AffectedAssets, hasAsset)
	if !same && len(r.IOCs) > 0 && !a.IsEdited("iocs") {
		all := federation.CanonicalIOCs(slices.Concat(a.IOCs, r.IOCs))
		a.IOCs = all[:min(len(all), federation.MaxIOCs)]
	}
	if !same {
		addDescription(&a, r)
	}
	a.Tracking.NoteInnerIncident(r.Inner)
	if !a.IsEdited("mitre_techniques") {
		a.MitreTechniques = union(a.MitreTechniques, r.MitreTechniques, federation.MaxTechniques)
	}
	if a.Tracking.Open <= 0 && a.Status == federation.New && belonged {
		// a later record of the finding opens a new alert, even if it arrives with this one
		a.Status, a.ClosedAt = federation.Resolved, &seen
	}
	noteChange(&a, before, at)
	return a, added
}

// replaceContent replaces the content of the alert with that of a newer record of the same finding. It keeps the fields
// that a person has set.
func replaceContent(a *federation.Alert, r federation.Record) {
	for _, f := range []struct {
		name string
		set  func()
	}{
		{"title", func() { a.Title, a.Tracking.FormerTitle = r.Title, r.Tracking.FormerTitle }},
		{"description", func() { a.Description = r.Description }},
		{"asset_type", func() { a.AssetType = r.AssetType }},
		{"iocs", func() { a.IOCs, a.Tracking.FormerIOCs = r.IOCs, r.Tracking.FormerIOCs }},
	} {
		if !a.IsEdited(f.name) {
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
func raiseSeverity(a *federation.Alert, r federation.Record, same bool) {
	exceeds := r.Severity.Rank() > a.Tracking.Reported.Rank()
	higher := r.Severity.Rank() > a.Severity.Rank()
	switch {
	case a.IsEdited("severity") || a.Tracking.IsRated:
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

// noteChange compares the alert with its state before a new record was added. As needed, it sets the update time, marks
// the alert for attention, and schedules the next version.
func noteChange(a *federation.Alert, before federation.Alert, at time.Time) {
	more := a.AssetsTotal > before.AssetsTotal
	higher := a.Severity.Rank() > before.Severity.Rank()
	isChanged := more || a.Severity != before.Severity || a.Status != before.Status || a.Title != before.Title ||
		a.Description != before.Description || a.AssetType != before.AssetType || !slices.Equal(a.IOCs, before.IOCs) ||
		!slices.Equal(a.MitreTechniques, before.MitreTechniques)
	if isChanged {
		a.UpdatedAt = at
		a.NoteSeverity(before, at)
		a.NoteChangedFields(&before, at)
	}
	if before.Status != federation.New && !a.IsMuted() {
		switch {
		case higher:
			a.Attention = &federation.Attention{At: at, Reason: federation.AttentionSeverity}
		case more && before.Attention == nil:
			a.Attention = &federation.Attention{At: at, Reason: federation.AttentionAsset}
		}
	}
	if a.Withheld() {
		return
	}
	switch {
	case a.Severity != before.Severity || a.Status != before.Status:
		a.ScheduleShare(at)
	case a.IsMuted(): // the peers that have the alert do not learn of further records
	case isChanged:
		a.ScheduleShare(at.Add(assetDelay))
	case a.Occurrences >= 2*max(a.Tracking.SharedOccurrences, 1):
		next := a.Tracking.SharedAt.Add(federation.CountInterval)
		if next.Before(at) {
			next = at
		}
		a.ScheduleShare(next)
	}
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
