// Package lostsite declares the requests with which a site gets the last alerts of an origin that is away. They are not
// in package ask, because other programs must not depend on them.
package lostsite

import (
	"cmp"

	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Digests returns the endpoint for the first step. The peer learns which hours have alerts that it may get.
func Digests(peer federation.SiteID) ask.Endpoint[Query, federation.Digests] {
	return step[federation.Digests](peer, "signed-digests", "return digests of the alerts of an origin that is away")
}

// List returns the endpoint for the second step. The peer reads the IDs and versions in the hours that differ.
func List(peer federation.SiteID) ask.Endpoint[Query, federation.HeldPage] {
	return step[federation.HeldPage](peer, "signed-list", "list the alerts of an origin that is away")
}

// Fetch returns the endpoint for the last step. The peer gets the messages that it lacks.
func Fetch(peer federation.SiteID) ask.Endpoint[Query, Fetched] {
	return step[Fetched](peer, "signed-fetch", "return the signed alerts of an origin that is away")
}

func step[Res any](peer federation.SiteID, name, doc string) ask.Endpoint[Query, Res] {
	return ask.Endpoint[Query, Res]{
		Function: ask.Reconcile, Name: name, Doc: doc, Asker: subject.ReconcilePeer,
		Subject: func(asked federation.SiteID) string { return subject.Reconcile(asked, peer, name) },
	}
}

// Query selects alerts of an origin.
type Query struct {
	Origin          federation.SiteID `json:"origin"`
	Span            federation.Span   `json:"span"`
	OnlyRetractions bool              `json:"only_retractions,omitempty"`
	// Alerts are those for [Fetch].
	Alerts []federation.Held `json:"alerts,omitempty"`
}

// Validate returns an error for values that no site sends.
func (q Query) Validate() error {
	var wrong fault.Fields
	if !q.Origin.Valid() {
		wrong.Add("origin", string(q.Origin), federation.SiteIDForm)
	}
	var all ask.AlertIDs
	for _, h := range q.Alerts {
		all.IDs = append(all.IDs, h.ID)
	}
	return cmp.Or(wrong.Err("the request is not valid"), ask.CompareQuestion{Span: q.Span}.Validate(), all.Validate())
}

// Fetched contains the messages about the first Handled alerts of a [Query] that the peer may have.
type Fetched struct {
	Messages []audience.Message `json:"messages"`
	Handled  int                `json:"handled"`
}

// Receive verifies and stores fetched messages. It returns a Forbidden error if it has rejected any of them.
var Receive = ask.Endpoint[Delivery, ask.None]{
	Function: "alertsink", Name: "receive", Doc: "store the signed alerts of an origin that is away",
}

// Delivery contains the messages of an origin that a site has got from another one.
type Delivery struct {
	Origin   federation.SiteID  `json:"origin"`
	From     federation.SiteID  `json:"from"`
	Messages []audience.Message `json:"messages"`
}

// CatchUp succeeds when the site has the erasures and statements of all reachable peers.
var CatchUp = ask.Endpoint[ask.None, ask.None]{
	Function: ask.SiteLog, Name: "catch-up", Doc: "read the site logs of all peers before alerts are forwarded",
}

// IsHub reports whether a site stores the signed alerts of its peers.
func IsHub(s federation.Site) bool { return s.Tier == federation.Primary || s.Standby }
