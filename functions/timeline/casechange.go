package timeline

import (
	"cmp"
	"slices"
	"strings"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// caseChange is the request of a person at the site own to change a case.
type caseChange struct {
	own     federation.SiteID
	c       federation.Case
	in      ask.CaseInput
	alerts  []federation.Alert                    // those in the input
	links   map[federation.SiteID]federation.Link // to the known peers; only set for a takeover
	rebuilt []federation.SiteID                   // see [timeline.rebuiltIn]
}

// entries returns the new entries, or a Conflict error if the present state of the case does not permit them. There are
// none if the case would stay the same.
func (w caseChange) entries() ([]logdb.NewEntry, error) {
	one := func(body any, err error) ([]logdb.NewEntry, error) {
		if err != nil || body == nil {
			return nil, err
		}
		return []logdb.NewEntry{{Kind: w.in.Kind, Body: body}}, nil
	}
	if err := cmp.Or(w.check(), w.checkRebuilt()); err != nil {
		return nil, err
	}
	if w.in.CloseAlerts && w.c.Closed {
		if _, differs := w.difference(); differs {
			return nil, fault.New(fault.Conflict, "the case is closed already: close its alerts without a new verdict or "+
				"summary, or open the case again at %s", w.c.Owner)
		}
		return nil, nil
	}
	switch w.in.Kind {
	case federation.EntryNote:
		return w.notes()
	case federation.EntryEvidence:
		return one(*w.in.File, nil)
	case federation.EntryCaseAlert:
		return alertEntries(w.own, w.c, w.alerts)
	case federation.EntryAlertRemoved:
		return w.removals()
	case federation.EntryInvited:
		if w.c.Participates(w.in.Site) {
			return nil, fault.New(fault.Conflict, "%s already participates in the case", w.in.Site)
		}
		return one(federation.InvitedBody{Site: w.in.Site}, nil)
	case federation.EntryTask:
		return one(w.task())
	case federation.EntryOffered:
		return one(w.offer())
	case federation.EntryChanged:
		return one(w.change())
	case federation.EntryTakenOver:
		return one(w.takeOver())
	default:
		return one(w.answer())
	}
}

// check returns an error if this site cannot write to the case, or if the case is closed.
func (w caseChange) check() error {
	isReopening := w.in.Kind == federation.EntryChanged && w.in.Change.Closed != nil && !*w.in.Change.Closed
	switch {
	case !w.c.Participates(w.own):
		return fault.New(fault.Conflict,
			"the invitation to this case has not arrived: %s can write when the links to %s work", w.own,
			strings.Join(textutil.Strings(w.c.Sites), " and "))
	case w.c.IsLocal() && (w.in.Kind == federation.EntryInvited || w.in.Kind == federation.EntryOffered):
		return staysHere(w.c.TLP)
	case w.in.CloseAtOrigins:
		return w.mustOwn()
	case w.in.Kind == federation.EntryNote && len(w.in.AddValues)+len(w.in.RemoveValues) == 0:
	case w.in.Kind == federation.EntryTakenOver, isReopening, w.in.CloseAlerts:
	case w.c.Closed:
		return fault.New(fault.Conflict, "the case is closed and accepts only notes: %s can open it again", w.c.Owner)
	}
	return nil
}

// staysHere returns the error for an invitation to a case with a label that forbids sharing.
func staysHere(label federation.TLP) error {
	return fault.New(fault.Conflict,
		"a case with the label %s stays at this site: for other sites, open one without the restricted alerts", label)
}

func (w caseChange) mustOwn() error {
	if w.c.Owner != w.own {
		return fault.New(fault.Conflict, "%s owns the case: only %s can change, close or offer it", w.c.Owner, w.c.Owner)
	}
	return nil
}

// task returns the body of the entry about a new or changed task.
func (w caseChange) task() (any, error) {
	t := *w.in.Task
	t.Text, t.Person = strings.TrimSpace(t.Text), strings.TrimSpace(t.Person)
	if t.Task == "" {
		t.Task = uuid.NewV7().String()
		return t, nil
	}
	t.Task = canonical(t.Task)
	i := slices.IndexFunc(w.c.Tasks, func(known federation.Task) bool { return known.Task == t.Task })
	switch {
	case i < 0:
		return nil, fault.New(fault.NotFound, "the case has no task %q", t.Task)
	case w.c.Tasks[i].TaskBody == t:
		return nil, nil
	}
	return t, nil
}

func (w caseChange) offer() (any, error) {
	if err := w.mustOwn(); err != nil {
		return nil, err
	}
	if open := w.openOffer(); open != nil {
		return nil, fault.New(fault.Conflict, "%s has not answered the last offer: wait for its answer, or run \"auroramesh sites forget %s\" if it never returns",
			open.To, open.To)
	}
	o := *w.in.Offer
	if o.To == w.own {
		return nil, fault.New(fault.Conflict, "%s owns the case already: offer it to another site", w.own)
	}
	for _, text := range []*string{&o.Assessment, &o.LastAction, &o.NextStep, &o.Blockers} {
		*text = strings.TrimSpace(*text)
	}
	o.Term = w.c.Term
	return o, nil
}

// takeOver returns the body of the entry that makes this site the owner in place of a removed or unreachable one.
func (w caseChange) takeOver() (any, error) {
	switch link, isKnown := w.links[w.c.Owner]; {
	case w.c.Owner == w.own:
		return nil, fault.New(fault.Conflict, "%s owns the case already", w.own)
	case slices.Contains(w.rebuilt, w.c.Owner):
	case isKnown && link.Status != federation.Down:
		return nil, fault.New(fault.Conflict,
			"%s owns the case, and the link to it is %s, not down: ask it for an offer", w.c.Owner, link.Status)
	case isKnown && !w.in.Confirm:
		return nil, fault.New(fault.Conflict,
			"%s owns the case and is unreachable, but its analysts may still work on it: to take the case over, %s",
			w.c.Owner, ask.HowToConfirm)
	}
	return federation.TakeOverBody{From: w.c.Owner, Term: w.c.Term, Reason: strings.TrimSpace(w.in.Reason)}, nil
}

// openOffer returns the offer that has no answer yet, or nil.
func (w caseChange) openOffer() *federation.Offer {
	if w.c.Offer == nil || w.c.Offer.State != federation.OfferOpen {
		return nil
	}
	return w.c.Offer
}

// change returns the body of the entry that changes the fields of the case.
func (w caseChange) change() (any, error) {
	if err := w.mustOwn(); err != nil {
		return nil, err
	}
	c, differs := w.difference()
	if !differs {
		return nil, nil
	}
	if err := w.checkPrevious(c); err != nil {
		return nil, err
	}
	switch open := w.openOffer(); {
	case open == nil || c.Closed == nil || !*c.Closed:
		return c, nil
	case open.Withdrawn:
		return nil, fault.New(fault.Conflict,
			"%[1]s may have accepted the case before the offer was withdrawn: wait for its answer, or run "+
				"\"auroramesh sites forget %[1]s\" if it never returns", open.To)
	default:
		return nil, fault.New(fault.Conflict, "the case is offered to %s: withdraw the offer before you close the case",
			open.To)
	}
}

// checkPrevious returns a Conflict error if the change c depends on something that the person has not seen.
func (w caseChange) checkPrevious(c federation.ChangedBody) error {
	var names []string
	var fields []fault.Field
	check := func(name string, isOutdated bool) {
		if isOutdated {
			names = append(names, name)
			fields = append(fields, fault.Field{Name: "previous." + name, Allowed: "the present " + name + " of the case"})
		}
	}
	if seen := w.in.Previous; seen != nil {
		usesVerdict := w.in.CloseAlerts && w.in.Change.Verdict == nil
		check("title", c.Title != nil && ifOther(trimmed(seen.Title), w.c.Title) != nil)
		check("severity", c.Severity != nil && ifOther(seen.Severity, w.c.Severity) != nil)
		check("summary", c.Summary != nil && ifOther(trimmed(seen.Summary), w.c.Summary) != nil)
		check("assignee", c.Assignee != nil && ifOther(trimmed(seen.Assignee), w.c.Assignee) != nil)
		check("verdict", (c.Verdict != nil || usesVerdict) && ifOther(seen.Verdict, w.c.Verdict) != nil)
	}
	isUnseen := func(a federation.CaseAlert) bool { return !slices.Contains(w.in.PreviousAlerts, a.ID) }
	if w.in.CloseAlerts && len(w.in.PreviousAlerts) > 0 && slices.ContainsFunc(w.c.Alerts, isUnseen) {
		names = append(names, "alerts")
		fields = append(fields, fault.Field{Name: "previous_alert_ids", Allowed: "the present alerts of the case"})
	}
	if len(names) == 0 {
		return nil
	}
	conflict := fault.New(fault.Conflict, "somebody has changed the %s of the case in the meantime",
		strings.Join(names, " and the "))
	conflict.Fields = fields
	return conflict
}

// difference returns the requested change without the values that the case has already, and whether any are left.
func (w caseChange) difference() (c federation.ChangedBody, differs bool) {
	c = *w.in.Change
	c.Term, c.Reason = w.c.Term, strings.TrimSpace(c.Reason)
	c.Title, c.Severity = ifOther(trimmed(c.Title), w.c.Title), ifOther(c.Severity, w.c.Severity)
	c.Closed, c.Summary = ifOther(c.Closed, w.c.Closed), ifOther(trimmed(c.Summary), w.c.Summary)
	c.Verdict, c.Assignee = ifOther(c.Verdict, w.c.Verdict), ifOther(trimmed(c.Assignee), w.c.Assignee)
	return c, c != federation.ChangedBody{Term: c.Term, Reason: c.Reason}
}

// ifOther returns value, or nil if it is nil or equals the present one.
func ifOther[T comparable](value *T, present T) *T {
	if value == nil || *value == present {
		return nil
	}
	return value
}

// trimmed returns a text without space at its ends, and without the carriage returns that browsers add to its lines.
func trimmed(text *string) *string {
	if text == nil {
		return nil
	}
	return new(strings.TrimSpace(strings.ReplaceAll(*text, "\r\n", "\n")))
}

// answer returns the body of the entry that withdraws, accepts or rejects the open offer.
func (w caseChange) answer() (any, error) {
	open := w.openOffer()
	if w.in.Kind == federation.EntryWithdrawn {
		if err := w.mustOwn(); err != nil {
			return nil, err
		}
		switch {
		case open == nil:
			return nil, fault.New(fault.Conflict, "the case has no open offer")
		case open.Withdrawn:
			return nil, fault.New(fault.Conflict, "the offer is withdrawn already, and %s has not confirmed it yet", open.To)
		}
	} else if open == nil || open.To != w.own {
		return nil, fault.New(fault.Conflict, "the case is not offered to %s: its owner is %s", w.own, w.c.Owner)
	}
	return federation.AnswerBody{Offer: open.ID, Reason: strings.TrimSpace(w.in.Reason)}, nil
}

// alertEntries returns the entries that add alerts to a case. It skips alerts of which the case has the present
// version. It returns a Conflict error for an alert that the participating sites must not see.
func alertEntries(own federation.SiteID, c federation.Case, alerts []federation.Alert) ([]logdb.NewEntry, error) {
	var all []logdb.NewEntry
	for _, a := range alerts {
		// The entry about an alert of a peer has only its ID, so it may be retracted.
		_, d := federation.CaseAudience(c.TLP).See(a)
		switch {
		case d.Rule == federation.RuleTLP && !a.TLP.OrDefault().Shareable():
			return nil, fault.New(fault.Conflict, "the alert %s %s: add it to a case with the label %s, which stays at this site",
				a.ID, d.Reason, a.TLP)
		case !d.Admitted && (a.Origin == nil || d.Rule != federation.RuleRetracted):
			return nil, fault.New(fault.Conflict, "the alert %s %s", a.ID, d.Reason)
		}
		body, err := federation.NewCaseAlert(own, a)
		if err != nil {
			return nil, err
		}
		isPresent := func(known federation.CaseAlert) bool {
			return known.Origin == body.Origin && known.ID == body.ID &&
				(body.Copy == nil || known.Copy != nil && known.Copy.UpdatedAt.Equal(body.Copy.UpdatedAt))
		}
		if !slices.ContainsFunc(c.Alerts, isPresent) {
			all = append(all, logdb.NewEntry{Kind: federation.EntryCaseAlert, Body: body})
		}
	}
	return all, nil
}
