package ask

import (
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// AnyPeer stands for all peers in the subject of an endpoint, so that an origin receives the requests of every peer.
const AnyPeer federation.SiteID = "*"

// OlderPeerError returns the error with which the site own rejects a request of a peer that has the hold
// [federation.HoldOlderPeer].
func OlderPeerError(own, peer federation.SiteID) error {
	return fault.New(fault.Unavailable, "%s waits for the upgrade of %s, which runs version 0.5.0 or older", own, peer)
}

// ReconcileDigest returns the endpoint for the first step of a reconciliation. The peer sends one digest per hour, and
// the origin returns the hours in which the alerts differ. In this step and the next three, the peer sends the request
// to the origin.
func ReconcileDigest(peer federation.SiteID) Endpoint[DigestQuestion, DigestAnswer] {
	return step[DigestQuestion, DigestAnswer](peer, "digest", "return the hours in which a peer's alerts differ")
}

// ReconcileCompare returns the endpoint for the second step. For each hour that differs, the peer lists its alerts in
// pages, and the origin returns the alerts that the peer lacks.
func ReconcileCompare(peer federation.SiteID) Endpoint[CompareQuestion, CompareAnswer] {
	return step[CompareQuestion, CompareAnswer](peer, "compare", "return the alerts that are missing in a peer's page")
}

// ReconcileResend returns the endpoint for the third step. The peer requests the alerts that it still lacks.
func ReconcileResend(peer federation.SiteID) Endpoint[AlertIDs, Resent] {
	return step[AlertIDs, Resent](peer, "resend", "send alerts to a peer again")
}

// ReconcileConclude returns the endpoint for the last step. The peer reports the result of the reconciliation.
func ReconcileConclude(peer federation.SiteID) Endpoint[federation.Reconciliation, None] {
	return step[federation.Reconciliation, None](peer, "conclude", "store the result of a peer's reconciliation")
}

// ReconcileReturn returns the endpoint for an additional step after the second one. It is used if the origin has lost
// alerts, or newer versions of them, because an older copy of its database was restored. The peer returns these alerts.
func ReconcileReturn(peer federation.SiteID) Endpoint[ReturnedAlerts, None] {
	return step[ReturnedAlerts, None](peer, "return", "store alerts of this site that a peer returns")
}

// ReconcileHeld returns the endpoint for requests in the opposite direction: the origin asks a peer which versions of
// the origin's alerts the peer has. Relay mode needs it, because there the peer does not acknowledge alerts to the
// origin.
func ReconcileHeld(origin federation.SiteID) Endpoint[AlertIDs, Receptions] {
	return step[AlertIDs, Receptions](origin, "held", "return which versions of the requester's alerts are stored here")
}

// ReconcileToken returns the endpoint with which a site gives a peer the token of its newest restriction, and gets back
// the token that the peer has. If the site does not know that token, it has lost restrictions in a restore.
func ReconcileToken(asker federation.SiteID) Endpoint[TokenOffer, KeptToken] {
	return step[TokenOffer, KeptToken](asker, "token", "keep the token of a peer's newest restriction")
}

// TokenOffer asks a peer to keep a token. The peer does so only if it has none, or has the one in Replaces.
type TokenOffer struct {
	Token    string `json:"token"`
	Replaces string `json:"replaces,omitempty"`
}

// maxToken is the maximum length of a token, in characters.
const maxToken = 200

// Validate returns an error for an empty or too long token.
func (o TokenOffer) Validate() error {
	var wrong fault.Fields
	if o.Token == "" || !validText(o.Token, maxToken) || !validText(o.Replaces, maxToken) {
		wrong.Add("token, replaces", o.Token, "1 to "+itoa(maxToken)+" characters")
	}
	return wrong.Err("the request is not valid")
}

// KeptToken is the token that a peer has after a [TokenOffer].
type KeptToken struct {
	Token string `json:"token"`
}

func step[Req, Res any](peer federation.SiteID, name, doc string) Endpoint[Req, Res] {
	return Endpoint[Req, Res]{
		Function: "reconcile", Name: name, Doc: doc,
		Subject: func(origin federation.SiteID) string { return subject.Reconcile(origin, peer, name) },
		Asker:   subject.ReconcilePeer,
	}
}

// DigestQuestion contains a peer's digests of an origin's alerts.
type DigestQuestion struct {
	From    time.Time          `json:"from"`
	Until   time.Time          `json:"until"`
	Digests federation.Digests `json:"digests"`
	// IsCheck is set if the peer takes no further step after an answer with Unchanged.
	IsCheck bool `json:"check,omitempty"`
	// Result is the result of a check if its digests are equal, without the number of compared alerts. With it, the peer
	// also takes no further step after an answer with IsConcluded.
	Result *federation.Reconciliation `json:"result,omitempty"`
}

// MaxHours is the highest number of hours in one reconciliation. The first hour and the last hour can be partial.
const MaxHours = federation.MaxBackfillHours + 2

// Validate returns an error if the period is too long, or if the result is invalid.
func (q DigestQuestion) Validate() error {
	if q.Result != nil {
		if err := q.Result.Validate(); err != nil {
			return err
		}
	}
	var wrong fault.Fields
	if !sound(q.From) || !sound(q.Until) || q.Until.Sub(q.From) > MaxHours*time.Hour {
		wrong.Add("from, until", q.From.String()+", "+q.Until.String(), "at most "+itoa(MaxHours)+" hours")
	}
	if len(q.Digests) > MaxHours {
		wrong.Add("digests", itoa(len(q.Digests))+" hours", "at most "+itoa(MaxHours))
	}
	return wrong.Err("the request is not valid")
}

// DigestAnswer contains the hours in which the alerts of origin and peer differ.
type DigestAnswer struct {
	From     time.Time `json:"from"`     // later than requested if the origin covers a shorter period
	Until    time.Time `json:"until"`    // earlier than requested if the requested time is in the future at the origin
	Compared int       `json:"compared"` // number of alerts that the peer should have
	Hours    []int64   `json:"hours"`    // hours that differ, numbered since 1970, oldest first
	// Unchanged is set if the result that the origin has stored still holds, so that it needs no further step.
	Unchanged bool `json:"unchanged,omitempty"`
	// IsConcluded is set if the origin has stored the result of the question, with Compared and Until of this answer.
	IsConcluded bool `json:"concluded,omitempty"`
	// ListsChanges is set if the origin also reconciles the alerts before From. Version 0.5.0 and older do not.
	ListsChanges bool `json:"lists_changes,omitempty"`
	// IsRecovering is set if the origin waits for the peer to return lost alerts. The peer then compares all alerts, also
	// the old ones, before it reports its result.
	IsRecovering bool `json:"recovering,omitempty"`
	// ListsOpen is set if the origin lists its open alerts of any age. Version 0.6.0 and older do not.
	ListsOpen bool `json:"lists_open,omitempty"`
	// WidenedAt is when the gate for the peer has last become wider, or zero.
	WidenedAt time.Time `json:"widened_at,omitzero"`
}

// MaxHeld is the highest number of alerts in one page of a reconciliation.
const MaxHeld = 1000

// CompareQuestion is a page of the alerts that a peer has from an origin.
type CompareQuestion struct {
	Span federation.Span     `json:"span"`
	Page federation.HeldPage `json:"page"`
	// Refused has the IDs of the alerts in the page that the peer has permanently rejected. Version 0.1.0 does not send
	// this field.
	Refused []string `json:"refused,omitempty"`
}

// Validate returns an error for a page that is too long or a span out of range.
func (q CompareQuestion) Validate() error {
	var wrong fault.Fields
	if !sound(q.Span.After.At) || !sound(q.Span.Until) {
		wrong.Add("span", q.Span.After.At.String()+", "+q.Span.Until.String(), "times from 1970 to 9999")
	}
	if !validText(q.Span.After.ID, federation.MaxAlertID) {
		wrong.Add("span.after.id", q.Span.After.ID, "an id of at most "+itoa(federation.MaxAlertID)+" characters")
	}
	if len(q.Page.Held) > MaxHeld {
		wrong.Add("page.held", itoa(len(q.Page.Held))+" alerts", "at most "+itoa(MaxHeld))
	}
	return wrong.Err("the request is not valid")
}

// CompareAnswer contains the alerts that a peer lacks, for one page of a reconciliation.
type CompareAnswer struct {
	// Missing contains the alerts that the peer lacks, except those that are still being delivered.
	Missing []federation.Held `json:"missing"`
	Pending int               `json:"pending"`
	// Extra counts the alerts that the peer has, but that the origin lacks or has only in an older version.
	Extra int `json:"extra"`
	// Lost contains the IDs of the alerts that Extra counts. The peer returns these alerts. While a recovery awaits the
	// peer, Lost also names withheld alerts, because its copies may have newer content. Lost can name an erased alert
	// too, if the origin has no record of sharing it. Version 0.1.0 does not send this field.
	Lost []string `json:"lost,omitempty"`
	// Excluded contains the IDs of the alerts that the peer has, and that the present gate of the origin excludes.
	Excluded []string         `json:"excluded,omitempty"`
	Upto     *federation.Mark `json:"upto,omitempty"` // start of the next page; nil: the span is complete
}

// ReturnedAlerts contains alerts that a peer returns to their origin.
type ReturnedAlerts struct {
	Items []federation.SharedAlert `json:"items"`
}

// Validate returns the error of the first invalid alert.
func (r ReturnedAlerts) Validate() error {
	for _, s := range r.Items {
		if err := s.Validate(); err != nil {
			return err
		}
	}
	return nil
}

// AlertIDs lists alerts by the IDs that they have at the site that answers.
type AlertIDs struct {
	IDs []string `json:"ids"`
	// AreBackfilled asks to send the alerts with [federation.SharedAlert.IsBackfilled].
	AreBackfilled bool `json:"backfilled,omitempty"`
}

// Validate returns an error for too many IDs and for IDs that no alert can have.
func (a AlertIDs) Validate() error {
	var wrong fault.Fields
	if len(a.IDs) > MaxHeld {
		wrong.Add("ids", itoa(len(a.IDs))+" ids", "at most "+itoa(MaxHeld))
		return wrong.Err("the request is not valid")
	}
	for i, id := range a.IDs {
		if id == "" || !validText(id, federation.MaxAlertID) {
			wrong.Add("ids["+itoa(i)+"]", id, "an id of at most "+itoa(federation.MaxAlertID)+" characters")
		}
	}
	return wrong.Err("the request is not valid")
}

// Receptions says which alerts of an origin a peer has. It omits alerts that the peer does not know.
type Receptions struct {
	Items []Reception `json:"items"`
}

// Reception says which version of one alert a peer has.
type Reception struct {
	ID      string `json:"id"` // ID at the origin
	Version int    `json:"version"`
	// Refused reports that the peer permanently rejected this version. Reason says why.
	Refused bool   `json:"refused,omitempty"`
	Reason  string `json:"reason,omitempty"`
}

// Resent is the number of alerts that were sent again. Alerts that had already been sent again shortly before do not
// count.
type Resent struct {
	Resent int `json:"resent"`
}

// sound reports whether both databases and JSON can represent the time.
func sound(t time.Time) bool { return t.Year() >= 1970 && t.UTC().Year() <= 9999 }
