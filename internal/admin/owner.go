package admin

import (
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// CheckOwner is the endpoint that decides whether a person can act on the work that somebody wants to assign to them.
var CheckOwner = ask.Endpoint[OwnerQuestion, OwnerAnswer]{
	Function: "timeline", Name: "checkowner", Doc: "check whether a person can work on alerts or on a case",
}

// OwnerQuestion names a person, and alerts or a case.
type OwnerQuestion struct {
	Name     string   `json:"name"`
	AlertIDs []string `json:"alert_ids,omitempty"`
	CaseID   string   `json:"case_id,omitempty"`
	// ThisSiteOnly is set if the assignment stays at this site.
	ThisSiteOnly bool `json:"this_site_only,omitempty"`
	// Sender is the principal who assigns the work.
	Sender access.Principal `json:"sender"`
}

// OwnerOfAlert returns the question for a new entry about an alert. Its name is empty if the entry names no owner.
func OwnerOfAlert(n ask.NewTimelineEntry) OwnerQuestion {
	if n.Input.Kind != federation.EntryOwner || n.Input.Owner == nil {
		return OwnerQuestion{}
	}
	return OwnerQuestion{Name: *n.Input.Owner, AlertIDs: []string{n.AlertID}, ThisSiteOnly: n.Input.ThisSiteOnly}
}

// OwnerInCase is [OwnerOfAlert] for the assignee of a case, or the person of an open task.
func OwnerInCase(n ask.NewCaseEntry) OwnerQuestion {
	switch in := n.Input; {
	case in.Kind == federation.EntryChanged && in.Change != nil && in.Change.Assignee != nil:
		return OwnerQuestion{Name: *in.Change.Assignee, CaseID: n.CaseID}
	case in.Kind == federation.EntryTask && in.Task != nil && !in.Task.Done:
		return OwnerQuestion{Name: in.Task.Person, CaseID: n.CaseID}
	}
	return OwnerQuestion{}
}

// OwnerAnswer says why a person cannot act, and what to do instead. Its texts begin in lower case or with a name.
type OwnerAnswer struct {
	Name string `json:"name"` // as the site of the person spells it
	// Problem concerns all the work, and Alerts has the problems of single alerts by their IDs.
	Problem string            `json:"problem,omitempty"`
	Alerts  map[string]string `json:"alerts,omitempty"`
	// Doubt is a warning that is no reason to reject the person, for example that their site did not answer.
	Doubt string `json:"doubt,omitempty"`
	OwnerKind
}

// OwnerKind says what a site knows about a name that it accepts.
type OwnerKind struct {
	IsKnown bool `json:"is_known,omitempty"` // a person or a key has the name, so it is no free text
	IsKey   bool `json:"is_key,omitempty"`   // only an API key has it, at a site with people
}

// CheckPeerOwner returns the endpoint with which the site asker checks one name at a peer.
func CheckPeerOwner(asker federation.SiteID) ask.Endpoint[PeerOwnerQuestion, PeerOwnerAnswer] {
	return ask.Endpoint[PeerOwnerQuestion, PeerOwnerAnswer]{
		Function: "timeline", Name: "peerowner", Doc: "tell a peer whether a person of this site can work on alerts",
		Subject: func(asked federation.SiteID) string { return subject.Reconcile(asked, asker, "owner") },
		Asker:   subject.ReconcilePeer,
	}
}

// PeerOwnerQuestion names a person of the asked site, and alerts as in [federation.Entry.About].
type PeerOwnerQuestion struct {
	Name   string   `json:"name"`
	Alerts []string `json:"alerts,omitempty"`
}

// Validate returns an error for too many alerts.
func (q PeerOwnerQuestion) Validate() error {
	if len(q.Alerts) > ask.MaxUpdates {
		return fault.New(fault.Invalid, "the request has %d alerts: the limit is %d", len(q.Alerts), ask.MaxUpdates)
	}
	return nil
}

// PeerOwnerAnswer reveals no other names, and does not tell a viewer from an unknown name.
type PeerOwnerAnswer struct {
	Name    string   `json:"name"`              // empty if nobody with this name can act
	Missing []string `json:"missing,omitempty"` // the alerts of other sites that this site lacks
	Closed  []string `json:"closed,omitempty"`  // and those that it has closed
	OwnerKind
}

// AssignAll is the endpoint that sets the owner of many alerts in one transaction.
var AssignAll = ask.Endpoint[Assignments, Assigned]{
	Function: CheckOwner.Function, Name: "assignall", Doc: "set the owner of many alerts",
}

// Assignments is the request of [AssignAll].
type Assignments struct {
	AlertIDs []string `json:"alert_ids"`
	Owner    string   `json:"owner"` // empty: nobody
	// Replaces names the other people whose alerts the sender has confirmed to take away.
	Replaces []string `json:"replaces,omitempty"`
}

// Entry returns the same request for a single alert, without its ID.
func (a Assignments) Entry() ask.NewTimelineEntry {
	return ask.NewTimelineEntry{Input: ask.TimelineInput{Kind: federation.EntryOwner, Owner: &a.Owner}}
}

// Validate returns an error for an invalid name or number of alerts.
func (a Assignments) Validate() error {
	if n := len(a.AlertIDs); n == 0 || n > ask.MaxUpdates {
		return fault.New(fault.Invalid, "the request has %d alerts: the limits are 1 and %d", n, ask.MaxUpdates)
	}
	return a.Entry().Input.Validate()
}

// Assigned counts the alerts that have got the owner, and those that had it. The rest is erased, or has other owners.
type Assigned struct {
	Changed   int `json:"changed"`
	Unchanged int `json:"unchanged"`
}
