package ask

import (
	"cmp"
	"slices"
	"strings"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/kit/shortid"
	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Endpoints of the function "timeline" for cases.
var (
	Cases = Endpoint[CaseQuery, List[federation.Case]]{
		Function: "timeline", Name: "cases", Doc: "list a page of the cases in which this site participates",
	}
	GetCase = Endpoint[CaseID, federation.Case]{
		Function: "timeline", Name: "case", Doc: "return a case",
	}
	CaseTimeline = Endpoint[CaseTimelineQuery, CaseTimelinePage]{
		Function: "timeline", Name: "caseentries", Doc: "return the next entries about a case, oldest first",
	}
	OpenCase = Endpoint[NewCase, federation.Case]{
		Function: "timeline", Name: "opencase", Doc: "open a case of this site",
	}
	AppendToCase = Endpoint[NewCaseEntry, federation.Case]{
		Function: "timeline", Name: "appendcase", Doc: "add an entry to a case, and return the changed case",
	}
)

// CaseQuery selects a page of cases. Open cases come first, then those with the highest severity.
type CaseQuery struct {
	Page
	Text     string              `json:"text,omitempty"`     // part of a text or value; * stands for any text
	IDEnd    string              `json:"id_end,omitempty"`   // the last 6 or more characters of the ID
	Status   CaseStatus          `json:"status,omitempty"`   // default: [CasesOpen]
	Site     federation.SiteID   `json:"site_id,omitempty"`  // a participating site; empty: any
	Owner    federation.SiteID   `json:"owner,omitempty"`    // empty: any
	Severity federation.Severity `json:"severity,omitempty"` // empty: any
	Alert    string              `json:"alert_id,omitempty"` // ID at this site of an alert in the case; empty: any
	// Person selects the cases that are assigned to this person or have an open task of this person: see
	// [federation.Case.OpenTasksOf]. Empty: any.
	Person string `json:"person,omitempty"`
	// OwnPerson says that Person works at this site. The cases then lack the assignments of namesakes at other sites,
	// and include those to NAME@SITE.
	OwnPerson bool `json:"own_person,omitempty"`
}

// CaseStatus selects cases by their state.
type CaseStatus string

// The states by which cases can be selected.
const (
	CasesOpen    CaseStatus = "open"
	CasesOffered CaseStatus = "offered" // offered to this site, without an answer
	CasesClosed  CaseStatus = "closed"
	CasesAll     CaseStatus = "all"
)

// CaseStatuses returns every state by which cases can be selected.
func CaseStatuses() []CaseStatus { return []CaseStatus{CasesOpen, CasesOffered, CasesClosed, CasesAll} }

// CaseID identifies a case.
type CaseID struct {
	ID string `json:"id"`
}

// CaseTimelineQuery selects the entries about a case that follow the entry with the ID After. Without After, the page
// starts with the first entry.
type CaseTimelineQuery struct {
	CaseID
	After string `json:"after,omitempty"`
}

// CaseTimelinePage contains entries about a case in the order of the timeline, which is the same at every site.
type CaseTimelinePage struct {
	Items []TimelineEntry `json:"items"`
	More  bool            `json:"more,omitempty"` // another page follows
}

// NewCase is a request to open a case.
type NewCase struct {
	// ID is a new UUID that the client chose, or empty. A second request with the same ID opens no second case.
	ID       string              `json:"id,omitempty"`
	Title    string              `json:"title"`
	Severity federation.Severity `json:"severity,omitempty"` // default: the highest severity of the alerts, or medium
	// TLP is the label of the case, which never changes. Default: the strictest label of the alerts, or amber. A case
	// with the label amber+strict or red stays at this site.
	TLP     federation.TLP      `json:"tlp,omitempty"`
	Follows string              `json:"follows,omitempty"`   // ID of the case that this one continues
	Alerts  []string            `json:"alert_ids,omitempty"` // IDs at this site
	Sites   []federation.SiteID `json:"site_ids,omitempty"`  // sites to invite
}

// NewCaseEntry is a request to add an entry to a case.
type NewCaseEntry struct {
	CaseID string    `json:"case_id"`
	Input  CaseInput `json:"input"`
}

// CaseInput is the content of a new entry about a case. Each kind uses only some of the fields.
type CaseInput struct {
	Kind federation.EntryKind `json:"kind"`
	// ID is a new UUID that the client chose, or empty. A second request with the same ID adds no second entry.
	ID     string                   `json:"id,omitempty"`
	Text   string                   `json:"text,omitempty"`      // of a note
	File   *federation.EvidenceBody `json:"file,omitempty"`      // of evidence
	Alerts []string                 `json:"alert_ids,omitempty"` // IDs at this site, to add or remove alerts
	Site   federation.SiteID        `json:"site_id,omitempty"`   // the invited site
	Task   *federation.TaskBody     `json:"task,omitempty"`      // without the ID of a task, a new one is added
	Offer  *federation.OfferBody    `json:"offer,omitempty"`     // without Term, which this site adds
	Change *federation.ChangedBody  `json:"change,omitempty"`    // without Term, which this site adds
	Reason string                   `json:"reason,omitempty"`    // of a withdrawal, an answer or a takeover
	// Confirm permits an invitation, offer, value or takeover that was rejected with a message that ends with
	// [HowToConfirm].
	Confirm bool `json:"confirm,omitempty"`
	// Previous has the values that the person has seen. A change fails with a Conflict error if it would replace another
	// value, or close alerts with another verdict. Fields that are nil are not checked.
	Previous *federation.ChangedBody `json:"previous,omitempty"`
	// PreviousAlerts are the IDs of the [federation.Case.Alerts] that the person has seen. If the case has a further one,
	// closing it with CloseAlerts fails with a Conflict error. Empty: the alerts are not checked.
	PreviousAlerts []string `json:"previous_alert_ids,omitempty"`
	// CloseAlerts also closes the alerts of the case at this site. It needs a change that closes the case. If the case
	// is closed already, each participating site can use it, and the case stays as it is.
	CloseAlerts bool `json:"close_alerts,omitempty"`
	// Seen has what the person has seen of the alerts that CloseAlerts closes, by their ID at this site.
	Seen map[string]federation.Seen `json:"seen,omitempty"`
	// CloseAtOrigins also asks the other sites that raised these alerts to close those on which nobody works there. It
	// needs CloseAlerts, and only the owner of the case can use it.
	CloseAtOrigins bool `json:"close_at_origins,omitempty"`
	// AddValues and RemoveValues change the own IOCs and assets of the case. They need the kind note, whose text is then
	// optional.
	AddValues    []federation.CaseValue `json:"add_values,omitempty"`
	RemoveValues []federation.CaseValue `json:"remove_values,omitempty"`
}

// HowToConfirm ends the message of a Conflict error that [CaseInput.Confirm] overrides.
const HowToConfirm = "confirm it"

// Validate returns a NotFound error for an ID that no case can have.
func (c CaseID) Validate() error {
	if !uuids.IsValid(c.ID) {
		return fault.New(fault.NotFound, "there is no case %q at this site", c.ID)
	}
	return nil
}

// Validate returns an error for values that no case has.
func (q CaseQuery) Validate() error {
	var wrong fault.Fields
	if err := q.Page.Validate(); err != nil {
		wrong = append(wrong, fault.Of(err).Fields...)
	}
	if !validText(q.Text, federation.MaxCaseTitle) {
		wrong.Add("text", q.Text, "at most "+itoa(federation.MaxCaseTitle)+" characters"+lengthOf(q.Text))
	}
	if q.IDEnd != "" && !shortid.IsEnd(q.IDEnd) {
		wrong.Add("id_end", q.IDEnd, "the last 6 or more characters of an ID")
	}
	if q.Status != "" && !slices.Contains(CaseStatuses(), q.Status) {
		wrong.Add("status", string(q.Status), "open, offered, closed or all")
	}
	for name, site := range map[string]federation.SiteID{"site": q.Site, "owner": q.Owner} {
		if site != "" && !site.Valid() {
			wrong.Add(name, string(site), federation.SiteIDForm)
		}
	}
	if q.Severity != "" && !q.Severity.Valid() {
		wrong.Add("severity", string(q.Severity), federation.SeverityForm)
	}
	if !validText(q.Person, MaxOwner) {
		wrong.Add("person", q.Person, "at most "+itoa(MaxOwner)+" characters"+lengthOf(q.Person))
	}
	return wrong.Err("the query is not valid")
}

// MaxCaseAlerts is the highest number of alerts that one request adds to a case.
const MaxCaseAlerts = 100

// Validate returns an error that names every missing and every invalid field.
func (n NewCase) Validate() error {
	var wrong fault.Fields
	checkEntryID(&wrong, n.ID)
	opened := federation.OpenedBody{Title: n.Title, Severity: cmp.Or(n.Severity, federation.Medium), Follows: n.Follows}
	if err := opened.Validate(); err != nil {
		wrong = append(wrong, fault.Of(err).Fields...)
	}
	if n.TLP != "" && !n.TLP.Valid() {
		wrong.Add("tlp", string(n.TLP), federation.TLPForm)
	} else if !n.TLP.OrDefault().Shareable() && len(n.Sites) > 0 {
		wrong.Add("tlp", string(n.TLP), "clear, green or amber, because other sites are invited")
	}
	checkCaseAlerts(&wrong, n.Alerts)
	for i, site := range n.Sites {
		if !site.Valid() {
			wrong.Add("site_ids["+itoa(i)+"]", string(site), federation.SiteIDForm)
		}
	}
	return wrong.Err("the case is not valid")
}

// Validate returns the errors of [CaseID] and [CaseInput].
func (n NewCaseEntry) Validate() error {
	if err := (CaseID{n.CaseID}).Validate(); err != nil {
		return err
	}
	return n.Input.Validate()
}

// Validate returns an error for an unknown kind, and for missing and invalid fields of the kind.
func (n CaseInput) Validate() error {
	var wrong fault.Fields
	checkEntryID(&wrong, n.ID)
	check := func(name string, isGiven bool, validate func() error) {
		if !isGiven {
			wrong.Add(name, "", "is required for the kind "+string(n.Kind))
		} else if err := validate(); err != nil {
			wrong = append(wrong, fault.Of(err).Fields...)
		}
	}
	for id, seen := range n.Seen {
		seen.Check(&wrong, "seen."+id)
	}
	hasValues := n.checkValues(&wrong)
	switch n.Kind {
	case federation.EntryNote:
		if strings.TrimSpace(n.Text) == "" && !hasValues || !validText(n.Text, federation.MaxNote) {
			wrong.Add("text", n.Text, "1 to "+itoa(federation.MaxNote)+" characters"+lengthOf(n.Text))
		}
	case federation.EntryEvidence:
		check("file", n.File != nil, func() error { return n.File.Validate() })
	case federation.EntryCaseAlert, federation.EntryAlertRemoved:
		if len(n.Alerts) == 0 {
			wrong.Add("alert_ids", "", "is required for the kind "+string(n.Kind))
		}
		checkCaseAlerts(&wrong, n.Alerts)
	case federation.EntryInvited:
		check("site_id", n.Site != "", federation.InvitedBody{Site: n.Site}.Validate)
	case federation.EntryTask:
		check("task", n.Task != nil, func() error {
			t := *n.Task
			t.Task = cmp.Or(t.Task, uuid.Nil().String())
			return t.Validate()
		})
	case federation.EntryOffered:
		check("offer", n.Offer != nil, func() error { return n.Offer.Validate() })
	case federation.EntryChanged:
		check("change", n.Change != nil, func() error { return n.Change.Validate() })
	case federation.EntryWithdrawn, federation.EntryAccepted, federation.EntryRejected, federation.EntryTakenOver:
		if !validText(n.Reason, federation.MaxReason) {
			wrong.Add("reason", n.Reason, "at most "+itoa(federation.MaxReason)+" characters"+lengthOf(n.Reason))
		}
	default:
		wrong.Add("kind", string(n.Kind),
			"note, evidence, alert, alert_removed, invited, task, offered, changed, withdrawn, accepted, rejected or "+
				"taken_over")
	}
	closes := n.Kind == federation.EntryChanged && n.Change != nil && n.Change.Closed != nil && *n.Change.Closed
	if n.CloseAlerts && !closes {
		wrong.Add("close_alerts", "true", "false, unless the entry closes the case")
	}
	if n.CloseAtOrigins && !n.CloseAlerts {
		wrong.Add("close_at_origins", "true", "false, unless the alerts are also closed at this site")
	}
	return wrong.Err("the entry is not valid")
}

func checkEntryID(wrong *fault.Fields, id string) {
	if id != "" && !uuids.IsValid(id) {
		wrong.Add("id", id, "a UUID")
	}
}

func checkCaseAlerts(wrong *fault.Fields, ids []string) {
	if len(ids) > MaxCaseAlerts {
		wrong.Add("alert_ids", itoa(len(ids))+" entries", "at most "+itoa(MaxCaseAlerts)+" entries")
	}
	for i, id := range ids {
		if id == "" || !validText(id, federation.MaxAlertID) {
			wrong.Add("alert_ids["+itoa(i)+"]", id, "the ID of an alert at this site")
		}
	}
}
