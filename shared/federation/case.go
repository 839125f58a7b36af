package federation

import (
	"encoding/json"
	"slices"
	"strings"
	"time"
)

// The kinds of entries about cases. Notes and evidence belong to cases as well as to alerts.
const (
	EntryOpened    EntryKind = "opened"     // its body is an [OpenedBody]
	EntryChanged   EntryKind = "changed"    // its body is a [ChangedBody]
	EntryCaseAlert EntryKind = "alert"      // its body is a [CaseAlertBody]
	EntryTask      EntryKind = "task"       // its body is a [TaskBody]
	EntryInvited   EntryKind = "invited"    // its body is an [InvitedBody]
	EntryOffered   EntryKind = "offered"    // its body is an [OfferBody]
	EntryWithdrawn EntryKind = "withdrawn"  // its body is an [AnswerBody]
	EntryAccepted  EntryKind = "accepted"   // its body is an [AnswerBody]
	EntryRejected  EntryKind = "rejected"   // its body is an [AnswerBody]
	EntryEnded     EntryKind = "ended"      // its body is an [AnswerBody]
	EntryTakenOver EntryKind = "taken_over" // its body is a [TakeOverBody]

	// EntryAlertRemoved removes an alert from a case. Its body is a [CaseAlertBody] without a copy.
	EntryAlertRemoved EntryKind = "alert_removed"
)

// OpenedBody is the body of an [EntryOpened]. The ID of this entry is the ID of the case, and its label is the label of
// the case.
type OpenedBody struct {
	Title    string   `json:"title"`
	Severity Severity `json:"severity"`
	Follows  string   `json:"follows,omitempty"` // ID of the case that this one continues
}

// ChangedBody is the body of an [EntryChanged]. Nil fields keep their value. Only the owner of the case writes it.
type ChangedBody struct {
	Term     string    `json:"term,omitempty"` // see [OfferBody.Term]
	Title    *string   `json:"title,omitempty"`
	Severity *Severity `json:"severity,omitempty"`
	Closed   *bool     `json:"closed,omitempty"`
	Reason   string    `json:"reason,omitempty"`
	// An empty text clears each of the following fields.
	Summary  *string      `json:"summary,omitempty"`
	Verdict  *CaseVerdict `json:"verdict,omitempty"`
	Assignee *string      `json:"assignee,omitempty"`
}

// CaseVerdict is the conclusion about a case. It is empty until the owner has reached one.
type CaseVerdict string

// The verdicts.
const (
	CaseTruePositive  CaseVerdict = "true_positive"  // an attack or a violation
	CaseFalsePositive CaseVerdict = "false_positive" // the alerts were wrong
	CaseBenign        CaseVerdict = "benign"         // the alerts were right, but the activity was harmless
	CaseUndetermined  CaseVerdict = "undetermined"   // the evidence permits no conclusion
)

// CaseVerdictForm lists the verdicts for error messages.
const CaseVerdictForm = "true_positive, false_positive, benign or undetermined"

// CaseVerdicts returns every verdict.
func CaseVerdicts() []CaseVerdict {
	return []CaseVerdict{CaseTruePositive, CaseFalsePositive, CaseBenign, CaseUndetermined}
}

// Valid reports whether v is one of [CaseVerdicts].
func (v CaseVerdict) Valid() bool { return slices.Contains(CaseVerdicts(), v) }

// Words returns the verdict as people write it, for example "true positive".
func (v CaseVerdict) Words() string { return strings.ReplaceAll(string(v), "_", " ") }

// AlertStatus returns the status of the alerts that are closed with a case that has this verdict.
func (v CaseVerdict) AlertStatus() AlertStatus {
	if v == CaseFalsePositive {
		return FalsePositive
	}
	return Resolved
}

// CaseAlertBody is the body of an [EntryCaseAlert]. It adds an alert to a case, or replaces an earlier copy of it.
type CaseAlertBody struct {
	Origin SiteID `json:"site_id"`
	ID     string `json:"id"` // at the origin
	// Copy is the alert without its raw log. Only the origin adds it, because the sharing gates of the origin do not
	// apply to cases. It is nil if another site added the alert.
	Copy *Alert `json:"copy,omitempty"`
	// OmittedIOCs is the number of IOCs of the alert if they do not fit into the entry. The copy then has none.
	OmittedIOCs int `json:"omitted_iocs,omitempty"`
}

// TaskBody is the body of an [EntryTask]. The latest entry about a task counts.
type TaskBody struct {
	Task   string `json:"task"` // a UUID, the same in all entries about the task
	Text   string `json:"text"`
	Person string `json:"person,omitempty"` // who does it, or empty
	Done   bool   `json:"done"`
}

// InvitedBody is the body of an [EntryInvited]. From then on, the site participates in the case.
type InvitedBody struct {
	Site SiteID `json:"site_id"`
}

// OfferBody is the body of an [EntryOffered]. The owner of a case offers it to another site, which then participates.
type OfferBody struct {
	To         SiteID `json:"to"`
	Assessment string `json:"assessment"`
	LastAction string `json:"last_action"`
	NextStep   string `json:"next_step"`
	Blockers   string `json:"blockers"`
	// Term is the ID of the accepted offer that made the author the owner. It is empty if the author opened the case.
	Term string `json:"term,omitempty"`
}

// AnswerBody is the body of the entries that follow an offer. The other site answers with [EntryAccepted] or
// [EntryRejected]. The owner writes [EntryWithdrawn], or [EntryEnded] if the other site will never answer.
type AnswerBody struct {
	Offer  string `json:"offer"` // ID of the [EntryOffered]
	Reason string `json:"reason,omitempty"`
}

// TakeOverBody is the body of an [EntryTakenOver]. A participating site becomes the owner of a case whose owner is
// unreachable, or was removed from the mesh.
type TakeOverBody struct {
	From   SiteID `json:"from"`           // the replaced owner
	Term   string `json:"term,omitempty"` // the term of that owner: see [Case.Term]
	Reason string `json:"reason,omitempty"`
}

// AboutCase returns the value of [Entry.About] for a case.
func AboutCase(id string) string { return "case/" + id }

// Case returns the ID of the case to which the entry belongs. ok is false if it belongs to something else.
func (e Entry) Case() (id string, ok bool) {
	id, ok = strings.CutPrefix(e.About, "case/")
	return id, ok && entryIDPattern.MatchString(id)
}

// Case is the result of merging all entries about one case.
type Case struct {
	ID       string   `json:"id"`
	Title    string   `json:"title"`
	Follows  string   `json:"follows,omitempty"` // ID of the case that this one continues
	Severity Severity `json:"severity"`
	TLP      TLP      `json:"tlp"`
	Closed   bool     `json:"closed"`
	Owner    SiteID   `json:"owner_site_id"`
	// Term is the ID of the offer or takeover that made Owner the owner, or empty if it opened the case.
	Term  string   `json:"term,omitempty"`
	Sites []SiteID `json:"site_ids"` // all participating sites, sorted, with the owner
	// Offer is the last offer of the present owner. If there is none, it is the offer that made this site the owner.
	Offer     *Offer      `json:"offer"`
	Alerts    []CaseAlert `json:"alerts"`
	Tasks     []Task      `json:"tasks"`
	OpenedAt  time.Time   `json:"opened_at"`
	UpdatedAt time.Time   `json:"updated_at"` // the time of the last entry

	Summary string      `json:"summary,omitempty"`
	Verdict CaseVerdict `json:"verdict,omitempty"`
	// Assignee is the person at the owning site who leads the work. A new owner starts without one.
	Assignee string `json:"assignee,omitempty"`
	// RemovedAlerts belonged to the case. Their copies stay in its timeline.
	RemovedAlerts []CaseAlert `json:"removed_alerts,omitempty"`
	// Values are the IOCs and assets that people have added. Two sites can add the same one during an outage.
	Values []CaseValue `json:"values,omitempty"`
	// Rebuilt contains those of Sites that have lost the case in a rebuild. It is set only in the result of a change.
	Rebuilt []SiteID `json:"rebuilt_site_ids,omitempty"`
	// Warnings say why the person in an assignment cannot act. They are set only in the result of a change.
	Warnings []string `json:"warnings,omitempty"`
}

// IsLocal reports whether the label of the case keeps it at the site that opened it.
func (c Case) IsLocal() bool { return !c.TLP.OrDefault().Shareable() }

// Offer is an offer of a case to another site.
type Offer struct {
	ID   string `json:"id"`
	From SiteID `json:"from"`
	OfferBody
	State OfferState `json:"state"`
	// Withdrawn is set if the owner has withdrawn the offer, even if the other site had accepted it before.
	Withdrawn bool      `json:"withdrawn"`
	Reason    string    `json:"reason,omitempty"` // of the rejection
	Person    string    `json:"person,omitempty"`
	Verified  bool      `json:"verified"`
	At        time.Time `json:"at"`
}

// OfferState is the state of an offer.
type OfferState string

// The states of offers. Without an answer, the owner cannot make another offer, even if it has withdrawn this one.
const (
	OfferOpen     OfferState = "open" // the other site has not answered
	OfferAccepted OfferState = "accepted"
	OfferRejected OfferState = "rejected"
	OfferEnded    OfferState = "ended" // the other site will never answer
)

// CaseAlert is an alert that belongs to a case.
type CaseAlert struct {
	CaseAlertBody
	AddedAt time.Time `json:"added_at"`
}

// Task is a task of a case.
type Task struct {
	TaskBody
	Site      SiteID    `json:"site_id"` // the site that last changed it
	UpdatedAt time.Time `json:"updated_at"`
}

// MergeCase computes a case from all entries about it, in any order. Every site with the same entries gets the same
// result. ok is false if the entry that opened the case is missing.
func MergeCase(entries []Entry) (c Case, ok bool) {
	entries = slices.SortedFunc(slices.Values(entries), CompareEntries)
	var opened OpenedBody
	first := slices.IndexFunc(entries, func(e Entry) bool {
		id, isCase := e.Case()
		return isCase && e.ID == id && e.Kind == EntryOpened && e.read(&opened)
	})
	if first < 0 {
		return Case{}, false
	}
	e := entries[first]
	c = Case{
		ID: e.ID, Title: opened.Title, Follows: opened.Follows, Severity: opened.Severity, TLP: e.TLP, Owner: e.Site,
		Sites: []SiteID{e.Site}, Alerts: []CaseAlert{}, Tasks: []Task{}, OpenedAt: e.At, UpdatedAt: e.At,
	}
	terms := c.handOver(entries)
	var changes []change
	for _, e := range entries[first:] {
		// A site has seen its invitation before it writes, so its entries come later.
		if c.Participates(e.Site) {
			changes = append(changes, c.add(e, terms)...)
		}
	}
	// A former owner may have changed the case before it received the answer to its offer. The changes of its successor
	// count.
	slices.SortStableFunc(changes, func(a, b change) int { return a.term - b.term })
	for _, ch := range changes {
		setIfGiven(&c.Title, ch.Title)
		setIfGiven(&c.Severity, ch.Severity)
		setIfGiven(&c.Closed, ch.Closed)
		setIfGiven(&c.Summary, ch.Summary)
		setIfGiven(&c.Verdict, ch.Verdict)
		if ch.Term == c.Term {
			setIfGiven(&c.Assignee, ch.Assignee)
		}
	}
	slices.Sort(c.Sites)
	return c, true
}

// term is a period in which one site owns a case. The first one has the number 0.
type term struct {
	owner  SiteID
	number int
}

// change is a change by the site that owned the case in the term with the given number.
type change struct {
	ChangedBody
	term int
}

// read decodes the body of an entry. It returns false for a body that does not fit.
func (e Entry) read(body any) bool { return json.Unmarshal(e.Body, body) == nil }

// handOver follows the accepted offers and the takeovers from the site that opened the case to its present owner. It
// returns the terms by the ID of the offer or takeover. An accepted offer counts before a takeover of the same term,
// and the first takeover before later ones.
func (c *Case) handOver(entries []Entry) (terms map[string]term) {
	terms = map[string]term{c.Term: {c.Owner, 0}}
	takeOvers := takeOversOf(c.Owner, entries)
	for {
		var last, accepted *Offer
		for _, e := range entries {
			o := offerOf(e, entries)
			if o == nil || o.From != c.Owner || o.Term != c.Term {
				continue
			}
			// Two accepted offers of one term are possible only after a restore. The later one counts.
			if last = o; o.State == OfferAccepted {
				accepted = o
			}
		}
		var owner SiteID
		var id string
		switch i := slices.IndexFunc(takeOvers, func(t takeOver) bool { return t.From == c.Owner && t.Term == c.Term }); {
		case accepted != nil:
			owner, id = accepted.To, accepted.ID
		case i >= 0:
			owner, id = takeOvers[i].by, takeOvers[i].id
		default:
			if last != nil {
				c.Offer = last
			}
			return terms
		}
		if _, isKnown := terms[id]; isKnown { // only possible if a site has forged its entries
			return terms
		}
		c.Offer, c.Owner, c.Term = accepted, owner, id
		terms[c.Term] = term{c.Owner, len(terms)}
	}
}

// takeOver is an [EntryTakenOver] with its ID and its author.
type takeOver struct {
	TakeOverBody
	id string
	by SiteID
}

// takeOversOf returns the takeovers by sites that participated in the case when they wrote them. The entries are
// sorted, and opener is the site that opened the case.
func takeOversOf(opener SiteID, entries []Entry) (all []takeOver) {
	c := Case{Sites: []SiteID{opener}}
	for _, e := range entries {
		t := takeOver{id: e.ID, by: e.Site}
		switch {
		case !c.Participates(e.Site):
		case e.Kind == EntryInvited || e.Kind == EntryOffered:
			c.add(e, nil)
		case e.Kind == EntryTakenOver && e.read(&t.TakeOverBody):
			all = append(all, t)
		}
	}
	return all
}

// offerOf returns the offer that an entry makes, with its answer, or nil if the entry makes no offer.
func offerOf(e Entry, entries []Entry) *Offer {
	o := Offer{ID: e.ID, From: e.Site, State: OfferOpen, Person: e.Person, Verified: e.Verified, At: e.At}
	if e.Kind != EntryOffered || !e.read(&o.OfferBody) {
		return nil
	}
	for _, a := range entries {
		var answer AnswerBody
		if !slices.Contains([]EntryKind{EntryWithdrawn, EntryAccepted, EntryRejected, EntryEnded}, a.Kind) ||
			!a.read(&answer) || answer.Offer != o.ID {
			continue
		}
		switch {
		case a.Kind == EntryWithdrawn && a.Site == o.From:
			o.Withdrawn = true
		case a.Kind == EntryEnded && a.Site == o.From:
			o.State = OfferEnded
		case o.State == OfferEnded || a.Site != o.To: // no answer counts
		case a.Kind == EntryAccepted:
			o.State, o.Reason = OfferAccepted, ""
		case a.Kind == EntryRejected && o.State == OfferOpen:
			o.State, o.Reason = OfferRejected, answer.Reason
		}
	}
	return &o
}

// add applies an entry to the alerts, the tasks and the participating sites. It returns the changes of the other fields
// that the entry contains.
func (c *Case) add(e Entry, terms map[string]term) (changes []change) {
	c.UpdatedAt = e.At
	var (
		changed ChangedBody
		alert   CaseAlertBody
		task    TaskBody
		invited InvitedBody
		offered OfferBody
		note    ValueNoteBody
	)
	switch {
	case e.Kind == EntryNote && e.read(&note):
		c.applyValue(e.ID, note)
	case e.Kind == EntryChanged && e.read(&changed) && terms[changed.Term].owner == e.Site:
		changes = append(changes, change{changed, terms[changed.Term].number})
	case e.Kind == EntryCaseAlert && e.read(&alert):
		moveAlert(&c.RemovedAlerts, &c.Alerts, alert)
		c.addAlert(e, alert)
	case e.Kind == EntryAlertRemoved && e.read(&alert):
		moveAlert(&c.Alerts, &c.RemovedAlerts, alert)
	case e.Kind == EntryTask && e.read(&task):
		t := Task{task, e.Site, e.At}
		if i := slices.IndexFunc(c.Tasks, func(known Task) bool { return known.Task == t.Task }); i >= 0 {
			c.Tasks[i] = t
		} else {
			c.Tasks = append(c.Tasks, t)
		}
	case e.Kind == EntryInvited && e.read(&invited):
		c.invite(invited.Site)
	case e.Kind == EntryOffered && e.read(&offered): // even if the offer does not count, the site has got the case
		c.invite(offered.To)
	}
	return changes
}

func (c *Case) invite(site SiteID) {
	if !c.Participates(site) {
		c.Sites = append(c.Sites, site)
	}
}

func (c *Case) addAlert(e Entry, body CaseAlertBody) {
	if body.Origin != e.Site { // only the origin may add a copy
		body.Copy, body.OmittedIOCs = nil, 0
	}
	i := slices.IndexFunc(c.Alerts, func(a CaseAlert) bool { return a.Origin == body.Origin && a.ID == body.ID })
	switch {
	case i < 0:
		c.Alerts = append(c.Alerts, CaseAlert{body, e.At})
	case body.Copy != nil:
		c.Alerts[i].CaseAlertBody = body
	}
}

// moveAlert moves an alert from one list to the end of the other, if the first list has it.
func moveAlert(from, to *[]CaseAlert, alert CaseAlertBody) {
	i := slices.IndexFunc(*from, func(a CaseAlert) bool { return a.Origin == alert.Origin && a.ID == alert.ID })
	if i >= 0 {
		*to = append(*to, (*from)[i])
		*from = slices.Delete(*from, i, i+1)
	}
}

// Participates reports whether a site participates in the case.
func (c Case) Participates(site SiteID) bool { return slices.Contains(c.Sites, site) }

// OpenTasks returns the number of tasks that are not done.
func (c Case) OpenTasks() int {
	n := 0
	for _, t := range c.Tasks {
		if !t.Done {
			n++
		}
	}
	return n
}

// OpenTasksOf returns the tasks of a person that are not done. It compares names without regard to case.
func (c Case) OpenTasksOf(person string) []Task {
	return slices.DeleteFunc(slices.Clone(c.Tasks), func(t Task) bool {
		return t.Done || !strings.EqualFold(t.Person, person)
	})
}

// VoidEntries returns the IDs of those entries about a case that do not count, because their site owned the case only
// through an offer that a later one has replaced. This happens if a site restores its database and offers a case twice.
// The same holds for a takeover that an accepted offer or an earlier takeover replaces.
func VoidEntries(entries []Entry) map[string]bool {
	entries = slices.SortedFunc(slices.Values(entries), CompareEntries)
	first := slices.IndexFunc(entries, func(e Entry) bool { return e.Kind == EntryOpened && e.About == AboutCase(e.ID) })
	if first < 0 {
		return nil
	}
	terms, void := (&Case{Owner: entries[first].Site}).handOver(entries), map[string]bool{}
	for _, e := range entries {
		var body struct {
			Term  string `json:"term"`
			Offer string `json:"offer"`
		}
		switch {
		case !e.read(&body):
		case e.Kind == EntryAccepted && terms[body.Offer].owner != e.Site,
			e.Kind == EntryTakenOver && terms[e.ID].owner != e.Site,
			(e.Kind == EntryChanged || e.Kind == EntryOffered) && terms[body.Term].owner != e.Site:
			void[e.ID] = true
		}
	}
	return void
}
