// Package absence declares the request with which a site learns of changes that are too old for the digests of a
// reconciliation. It is not in package ask, because other programs must not depend on it.
package absence

import (
	"cmp"
	"strconv"
	"time"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Changes returns the endpoint at which an origin lists its old alerts for a peer, in the order of their last change.
func Changes(peer federation.SiteID) ask.Endpoint[Query, Page] {
	const name = "changes"
	return ask.Endpoint[Query, Page]{
		Function: ask.Reconcile, Name: name, Doc: "list the changes of alerts that are older than the backfill period",
		Asker:   subject.ReconcilePeer,
		Subject: func(origin federation.SiteID) string { return subject.Reconcile(origin, peer, name) },
	}
}

// Query selects the alerts that were raised before a time, and whose last change is in a span.
type Query struct {
	RaisedBefore time.Time       `json:"raised_before"`
	Changed      federation.Span `json:"changed"`
	// Copies selects instead those of these alerts that have another version at the origin.
	Copies []federation.Held `json:"copies,omitempty"`
}

// Validate returns an error for values that no site sends.
func (q Query) Validate() error {
	var all ask.AlertIDs
	for _, h := range q.Copies {
		all.IDs = append(all.IDs, h.ID)
	}
	return cmp.Or(all.Validate(), ask.CompareQuestion{Span: q.Changed}.Validate(),
		ask.DigestQuestion{From: q.RaisedBefore, Until: q.RaisedBefore}.Validate())
}

// Page is a part of the changes.
type Page struct {
	Changes []Change         `json:"changes"`
	Next    *federation.Mark `json:"next,omitempty"` // nil on the last page
	// LostSince is the time to which the database of the origin has recently gone back, or zero.
	LostSince time.Time `json:"lost_since,omitzero"`
	// Lost has the IDs of the copies that the peer is to return.
	Lost []string `json:"lost,omitempty"`
	// Admitted has the IDs of the copies that the gate admits.
	Admitted []string `json:"admitted,omitempty"`
	// TakenBack has the [federation.ReplayHash] of alerts that are taken back, and that a stricter gate excludes. It tells
	// only a peer with a copy which alert is meant. That peer then names its copy.
	TakenBack []string `json:"taken_back,omitempty"`
}

// Change is the newest version of an alert.
type Change struct {
	federation.Held
	// IsForAll is set if a peer gets the alert even if it has no older version: it is open, or has changed recently.
	IsForAll bool `json:"for_all,omitempty"`
	// IsPending is set if the version is on its way, and IsRetracted if it has no content.
	IsPending   bool `json:"pending,omitempty"`
	IsRetracted bool `json:"retracted,omitempty"`
	// DeletedAs is the last status of an alert that the origin does not send, because retention has deleted it, or
	// because it was closed before the peer joined.
	DeletedAs federation.AlertStatus `json:"deleted_as,omitempty"`
}

// MaxOpen is the highest number of old open alerts that an origin lists.
const MaxOpen = 10_000

// Open returns the endpoint at which an origin lists its open alerts for a peer, newest first.
func Open(peer federation.SiteID) ask.Endpoint[OpenQuery, OpenPage] {
	const name = "open"
	return ask.Endpoint[OpenQuery, OpenPage]{
		Function: ask.Reconcile, Name: name, Doc: "list the open alerts that are older than the backfill period",
		Asker:   subject.ReconcilePeer,
		Subject: func(origin federation.SiteID) string { return subject.Reconcile(origin, peer, name) },
	}
}

// OpenQuery selects the open alerts that were raised before a position.
type OpenQuery struct {
	Before federation.Mark `json:"before"`
	Listed int             `json:"listed"` // number of the alerts on the earlier pages
}

// Validate returns an error for values that no site sends.
func (q OpenQuery) Validate() error {
	var wrong fault.Fields
	if q.Listed < 0 || q.Listed > MaxOpen {
		wrong.Add("listed", strconv.Itoa(q.Listed), "a whole number up to "+strconv.Itoa(MaxOpen))
	}
	return cmp.Or(wrong.Err("the request is not valid"),
		ask.CompareQuestion{Span: federation.Span{After: q.Before, Until: q.Before.At}}.Validate())
}

// OpenPage is a part of the open alerts.
type OpenPage struct {
	Alerts []Change         `json:"alerts"`
	Next   *federation.Mark `json:"next,omitempty"` // nil on the last page
	// Omitted describes the alerts beyond [MaxOpen], on the last page.
	Omitted *federation.DeliveryGap `json:"omitted,omitempty"`
}
