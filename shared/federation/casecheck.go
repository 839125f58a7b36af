package federation

import (
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// Limits of the texts in a case, in characters.
const (
	MaxCaseTitle   = MaxTitle
	MaxCaseSummary = 4000
	MaxTask        = 500
	MaxHandOver    = 2000 // of each of the four texts of an offer
	MaxFileName    = 255
)

// Validate returns an error that names every missing and every invalid field.
func (b OpenedBody) Validate() error {
	var wrong fault.Fields
	checkText(&wrong, "title", strings.TrimSpace(b.Title), 1, MaxCaseTitle)
	if !b.Severity.Valid() {
		wrong.Add("severity", string(b.Severity), SeverityForm)
	}
	if b.Follows != "" && !entryIDPattern.MatchString(b.Follows) {
		wrong.Add("follows", b.Follows, "the ID of a case")
	}
	return wrong.Err("the case is not valid")
}

// Validate returns an error for invalid values and if nothing changes.
func (b ChangedBody) Validate() error {
	var wrong fault.Fields
	if b.Title == nil && b.Severity == nil && b.Closed == nil && b.Summary == nil && b.Verdict == nil &&
		b.Assignee == nil {
		wrong.Add("change", "", "at least one of title, severity, closed, summary, verdict and assignee")
	}
	if b.Title != nil {
		checkText(&wrong, "title", strings.TrimSpace(*b.Title), 1, MaxCaseTitle)
	}
	if b.Severity != nil && !b.Severity.Valid() {
		wrong.Add("severity", string(*b.Severity), SeverityForm)
	}
	if b.Summary != nil {
		checkText(&wrong, "summary", *b.Summary, 0, MaxCaseSummary)
	}
	if b.Verdict != nil && *b.Verdict != "" && !b.Verdict.Valid() {
		wrong.Add("verdict", string(*b.Verdict), CaseVerdictForm)
	}
	if b.Assignee != nil {
		checkText(&wrong, "assignee", *b.Assignee, 0, maxEntryPerson)
		if strings.ContainsFunc(*b.Assignee, unicode.IsControl) {
			wrong.Add("assignee", *b.Assignee, "text without control characters")
		}
	}
	checkText(&wrong, "reason", b.Reason, 0, MaxReason)
	return wrong.Err("the change is not valid")
}

// Validate returns an error for an alert that no site can have.
func (b CaseAlertBody) Validate() error {
	var wrong fault.Fields
	if !b.Origin.Valid() {
		wrong.Add("site_id", string(b.Origin), SiteIDForm)
	}
	checkText(&wrong, "id", b.ID, 1, MaxAlertID)
	return wrong.Err("the alert is not valid")
}

// Validate returns an error for a missing or too long text.
func (b TaskBody) Validate() error {
	var wrong fault.Fields
	if !entryIDPattern.MatchString(b.Task) {
		wrong.Add("task", b.Task, "a UUID")
	}
	checkText(&wrong, "text", strings.TrimSpace(b.Text), 1, MaxTask)
	checkText(&wrong, "person", b.Person, 0, maxEntryPerson)
	return wrong.Err("the task is not valid")
}

// Validate returns an error for an invalid site ID.
func (b InvitedBody) Validate() error {
	var wrong fault.Fields
	if !b.Site.Valid() {
		wrong.Add("site_id", string(b.Site), SiteIDForm)
	}
	return wrong.Err("the invitation is not valid")
}

// Validate returns an error that names every missing text.
func (b OfferBody) Validate() error {
	var wrong fault.Fields
	if !b.To.Valid() {
		wrong.Add("to", string(b.To), SiteIDForm)
	}
	for _, f := range []struct{ name, text string }{
		{"assessment", b.Assessment}, {"last_action", b.LastAction}, {"next_step", b.NextStep}, {"blockers", b.Blockers},
	} {
		checkText(&wrong, f.name, strings.TrimSpace(f.text), 1, MaxHandOver)
	}
	return wrong.Err("the offer is not valid")
}

// Validate returns an error for an answer to no offer.
func (b AnswerBody) Validate() error {
	var wrong fault.Fields
	if !entryIDPattern.MatchString(b.Offer) {
		wrong.Add("offer", b.Offer, "the ID of an offer")
	}
	checkText(&wrong, "reason", b.Reason, 0, MaxReason)
	return wrong.Err("the answer is not valid")
}

// Validate returns an error for a takeover from no site.
func (b TakeOverBody) Validate() error {
	var wrong fault.Fields
	if !b.From.Valid() {
		wrong.Add("from", string(b.From), SiteIDForm)
	}
	checkText(&wrong, "reason", b.Reason, 0, MaxReason)
	return wrong.Err("the takeover is not valid")
}

var sha256Pattern = regexp.MustCompile(`^[0-9a-f]{64}$`)

// ValidSHA256 reports whether s is a SHA-256 in lower-case hexadecimal digits.
func ValidSHA256(s string) bool { return sha256Pattern.MatchString(s) }

// Validate returns an error for a file that no site can have.
func (b EvidenceBody) Validate() error {
	var wrong fault.Fields
	checkText(&wrong, "name", b.Name, 1, MaxFileName)
	if strings.ContainsFunc(b.Name, unicode.IsControl) || strings.ContainsAny(b.Name, `/\`) {
		wrong.Add("name", b.Name, "the name of a file without its folder")
	}
	if !ValidSHA256(b.SHA256) {
		wrong.Add("sha256", b.SHA256, "64 lower-case hexadecimal digits")
	}
	if b.Size < 0 || b.Size > MaxFile {
		wrong.Add("size", strconv.FormatInt(b.Size, 10), "at most "+itoa(MaxFile)+" bytes")
	}
	checkText(&wrong, "text", b.Text, 0, MaxNote)
	return wrong.Err("the file is not valid")
}

// checkCase adds an invalid field for each part of an entry about a case that no site would write.
func (e Entry) checkCase(wrong *fault.Fields) {
	var body interface{ Validate() error }
	switch e.Kind {
	case EntryOpened:
		body = &OpenedBody{}
	case EntryChanged:
		body = &ChangedBody{}
	case EntryCaseAlert, EntryAlertRemoved:
		body = &CaseAlertBody{}
	case EntryTask:
		body = &TaskBody{}
	case EntryInvited:
		body = &InvitedBody{}
	case EntryOffered:
		body = &OfferBody{}
	case EntryWithdrawn, EntryAccepted, EntryRejected, EntryEnded:
		body = &AnswerBody{}
	case EntryTakenOver:
		body = &TakeOverBody{}
	case EntryEvidence:
		body = &EvidenceBody{}
	default:
		return
	}
	if id, isCase := e.Case(); e.Kind != EntryEvidence && !isCase || e.Kind == EntryOpened && id != e.ID {
		wrong.Add("about", e.About, "case/ID")
	}
	if !e.read(body) {
		wrong.Add("body", "", "the fields of the kind "+string(e.Kind))
	} else if err := body.Validate(); err != nil {
		*wrong = append(*wrong, fault.Of(err).Fields...)
	}
}
