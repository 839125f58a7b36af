// Package occurrence decides whether a record of a sensor belongs to a stored alert, and adds it to that alert.
package occurrence

import (
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// falsePositivePeriod is how long an alert that was closed as a false positive still accepts further records.
const falsePositivePeriod = 30 * 24 * time.Hour

// Candidates are the stored alerts to which a record may belong. Each of them is nil if no such alert exists.
type Candidates struct {
	SameFinding *federation.Alert // the alert that has records with the same ID
	Open        *federation.Alert // the newest open alert with the same match key
	Closed      *federation.Alert // the newest closed alert with the same match key
	// Finding describes the earlier records with the same ID. It is the zero value if there are none.
	Finding federation.Finding
	// HasAsset reports whether an alert already has an asset.
	HasAsset func(a *federation.Alert, asset string) bool
}

// Match returns the alert to which a record belongs, or nil if the record creates a new alert. The caller must have
// checked that the record has not arrived before.
func Match(r federation.Record, c Candidates, now time.Time) *federation.Alert {
	// The alert may leave the site if its label was relaxed. A record with a stricter label must not be added to it.
	allows := func(a *federation.Alert) bool {
		return a != nil && !r.TLP.OrDefault().Stricter(a.TLP.OrDefault()) && isPermitted(r, *a)
	}
	// The record would be hidden too.
	isHidden := func(a *federation.Alert) bool { return a.IsMuted() && !r.IsMuted() && !r.Closed }
	if allows(c.SameFinding) && !c.SameFinding.IsClosed() && !isHidden(c.SameFinding) {
		return c.SameFinding
	}
	if allows(c.Open) {
		return c.Open
	}
	if !allows(c.Closed) || !countsAsClosed(r, c, now) {
		return nil
	}
	return c.Closed
}

// isPermitted reports whether the sender of the record may add it to an alert. A sender that may only raise alerts must
// not close or rewrite somebody else's alert, nor increase its severity, with which it could pass a sharing gate.
func isPermitted(r federation.Record, a federation.Alert) bool {
	if r.IsOwnSender(a) {
		return true
	}
	rewrites := r.ID != "" && r.ID == a.Tracking.Finding && !a.IsClosed()
	return !r.Closed && !rewrites && r.Severity.Rank() <= a.Severity.Rank()
}

// countsAsClosed reports whether the record is added to the closed alert instead of creating a new alert. The record
// must have been observed before the alert was closed, or soon after the alert was closed as a false positive. A
// closed inner record counts at any time. The record must not have a higher severity or a new asset, nor report another
// incident, or one that was reopened since.
func countsAsClosed(r federation.Record, c Candidates, now time.Time) bool {
	a := c.Closed
	closedAt := timeOfClosing(*a)
	before := r.ObservedAt != nil && r.ObservedAt.Before(closedAt)
	if a.MatchKey == "" { // stored by version 0.1.0, which named only the first host
		return before
	}
	hasNewInner := r.Inner.Incident != "" && !r.Inner.Closed && !a.Tracking.HasInnerIncident(r.Inner)
	isNewFinding := c.SameFinding == nil && r.ID != a.Tracking.Finding // the alert outlasts the stored findings
	if (r.Incident || hasNewInner) && isNewFinding {
		return false
	}
	if !c.Finding.Open && c.Finding.Precedes(r) && !r.ChangedAt.Before(closedAt) {
		return false
	}
	covered := a.Severity.Rank()
	if a.IsEdited("severity") || a.Tracking.IsRated { // whoever has lowered it knew what the sensor reports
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
	isKnownNoise := a.Status == federation.FalsePositive && a.Tracking.IsIOC && now.Sub(closedAt) < falsePositivePeriod
	return before || isKnownNoise || r.Inner.Closed
}

// timeOfClosing returns when the alert was closed or retracted.
func timeOfClosing(a federation.Alert) time.Time {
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
func IsSameSubject(a federation.Alert, r federation.Record) bool {
	if r.Tracking.IsIOC || len(r.AffectedAssets) == 0 || len(a.AffectedAssets) == 0 {
		return true
	}
	return slices.ContainsFunc(r.AffectedAssets, func(asset string) bool {
		return slices.Contains(a.AffectedAssets, asset)
	})
}
