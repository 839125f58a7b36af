package federation

import (
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// Entry is one record of a site log, for example a note about an alert. Only an erasure changes an entry. Its ID
// identifies it at every site.
type Entry struct {
	ID   string    `json:"id"` // a UUID
	Site SiteID    `json:"site_id"`
	Kind EntryKind `json:"kind"`
	// About is what the entry belongs to; see [AboutAlert], [AboutCase] and [AboutIndicators].
	About string `json:"about,omitempty"`
	// Order sorts the entries of a timeline without comparing clocks. It is higher than the order of all entries about
	// the same thing that the author had seen. An erasure that a restored site sends late keeps its first order.
	Order int64     `json:"order"`
	At    time.Time `json:"at"` // by the clock of the author
	// Person is who wrote the entry, or empty. Verified reports whether this person had signed in.
	Person   string `json:"person,omitempty"`
	Verified bool   `json:"verified,omitempty"`
	TLP      TLP    `json:"tlp"`
	// Body contains the fields of the kind as a JSON object.
	Body json.RawMessage `json:"body"`
	// Key and Signature prove who wrote the entry. They are empty until the author sends the entry for the first time.
	Key       string `json:"key,omitempty"`
	Signature string `json:"signature,omitempty"`
}

// EntryKind is the kind of an entry.
type EntryKind string

// The kinds of entries about alerts. Sites store entries of other kinds too, which newer versions write.
const (
	EntryNote   EntryKind = "note"   // its body is a [NoteBody]
	EntryOwner  EntryKind = "owner"  // its body is an [OwnerBody]
	EntryStatus EntryKind = "status" // its body is a [StatusBody]
)

// The kinds of entries about indicators.
const (
	EntryIndicator          EntryKind = "indicator"           // its body is an [IndicatorBody]
	EntryIndicatorWithdrawn EntryKind = "indicator_withdrawn" // its body is an [IndicatorBody]
	EntrySighting           EntryKind = "sighting"            // its body is a [SightingBody]
)

// Limits of entries.
const (
	MaxEntryBody   = 48 << 10 // bytes
	MaxNote        = 10_000   // characters
	MaxReason      = 500      // characters
	maxEntryPerson = 100      // characters
)

// NoteBody is the body of an [EntryNote].
type NoteBody struct {
	Text string `json:"text"`
}

// OwnerBody is the body of an [EntryOwner]. Owner is the person who works on the alert from now on; empty: nobody.
type OwnerBody struct {
	Owner string `json:"owner"`
	// Replaces contains the IDs of the entries whose owners this entry replaces.
	Replaces []string `json:"replaces,omitempty"`
	// ThisSiteOnly is set if the author has chosen this, so that it also holds if the label of the alert changes.
	ThisSiteOnly bool `json:"this_site_only,omitempty"`
}

// StatusBody is the body of an [EntryStatus]. It describes a change of the status at the site of the entry.
type StatusBody struct {
	From   AlertStatus `json:"from"`
	To     AlertStatus `json:"to"`
	Reason string      `json:"reason,omitempty"`
}

// AboutAlert returns the value of [Entry.About] for an alert. The parameter id is its ID at the origin.
func AboutAlert(origin SiteID, id string) string { return "alert/" + string(origin) + "/" + id }

// AboutOf returns the value of [Entry.About] for an alert that is stored at the site own.
func AboutOf(own SiteID, a Alert) string {
	if a.Origin != nil {
		return AboutAlert(a.Origin.SiteID, a.Origin.AlertID)
	}
	return AboutAlert(own, a.ID)
}

// Alert returns the alert to which the entry belongs: its origin and its ID there. ok is false if the entry belongs to
// something else.
func (e Entry) Alert() (origin SiteID, id string, ok bool) {
	rest, ok := strings.CutPrefix(e.About, "alert/")
	if !ok {
		return "", "", false
	}
	site, id, ok := strings.Cut(rest, "/")
	return SiteID(site), id, ok && SiteID(site).Valid() && id != ""
}

// Signed returns the text that the author signs: all fields except Key and Signature.
func (e Entry) Signed() []byte {
	parts := []string{
		e.ID, string(e.Site), string(e.Kind), e.About, strconv.FormatInt(e.Order, 10), e.At.UTC().Format(time.RFC3339Nano),
		e.Person, strconv.FormatBool(e.Verified), string(e.TLP), string(e.Body),
	}
	return []byte(strings.Join(parts, "\n")) // only the body can contain a newline
}

var entryIDPattern = regexp.MustCompile(`^[0-9a-f-]{36}$`)

// Validate returns an error for an entry that no site would write.
func (e Entry) Validate() error {
	var wrong fault.Fields
	if !entryIDPattern.MatchString(e.ID) {
		wrong.Add("id", e.ID, "a UUID")
	}
	if !e.Site.Valid() {
		wrong.Add("site_id", string(e.Site), SiteIDForm)
	}
	if !causePattern.MatchString(string(e.Kind)) {
		wrong.Add("kind", string(e.Kind), "1 to 40 of a-z and '_'")
	}
	checkText(&wrong, "about", e.About, 0, 200)
	if origin, id, isAlert := e.Alert(); strings.HasPrefix(e.About, "alert/") &&
		(!isAlert || !origin.Valid() || utf8.RuneCountInString(id) > MaxAlertID) {
		wrong.Add("about", e.About, "alert/SITE/ID")
	}
	if e.Order < 1 {
		wrong.Add("order", strconv.FormatInt(e.Order, 10), "a whole number from 1")
	}
	if !validTime(e.At) {
		wrong.Add("at", e.At.String(), timeForm)
	}
	checkText(&wrong, "person", e.Person, 0, maxEntryPerson)
	for name, text := range map[string]string{"about": e.About, "person": e.Person} {
		if strings.ContainsFunc(text, unicode.IsControl) {
			wrong.Add(name, text, "text without control characters")
		}
	}
	if !e.TLP.Valid() {
		wrong.Add("tlp", string(e.TLP), TLPForm)
	}
	var body map[string]json.RawMessage
	if len(e.Body) > MaxEntryBody || !utf8.Valid(e.Body) || json.Unmarshal(e.Body, &body) != nil {
		wrong.Add("body", strconv.Itoa(len(e.Body))+" bytes", "a JSON object of at most "+itoa(MaxEntryBody)+" bytes")
	}
	if e.Kind == EntryIndicator || e.Kind == EntryIndicatorWithdrawn || e.Kind == EntrySighting {
		e.checkIndicators(&wrong)
	}
	if !e.IsErased() {
		e.checkCase(&wrong)
	}
	e.checkPolicy(&wrong)
	e.checkRelease(&wrong)
	return wrong.Err("the entry is not valid")
}

// CompareEntries returns a negative number if a comes before b in a timeline.
func CompareEntries(a, b Entry) int {
	switch {
	case a.Order != b.Order:
		return int(min(max(a.Order-b.Order, -1), 1))
	case a.Site != b.Site:
		return strings.Compare(string(a.Site), string(b.Site))
	}
	return strings.Compare(a.ID, b.ID)
}

// Owner is a person who works on an alert.
type Owner struct {
	Person string `json:"person"`
	Site   SiteID `json:"site_id"`
	// Verified reports whether the person who made the entry had signed in.
	Verified bool      `json:"verified"`
	Since    time.Time `json:"since"`
	EntryID  string    `json:"entry_id"`
	// ClosedAtSite is the site of the person, if the alert is closed there.
	ClosedAtSite SiteID `json:"closed_at_site_id,omitempty"`
}

// noteStatus updates ClosedAtSite with a change of the status.
func (o *Owner) noteStatus(e Entry) {
	var body StatusBody
	isOwn := e.Site == o.Site && strings.EqualFold(e.Person, o.Person) ||
		strings.HasSuffix(strings.ToLower(o.Person), "@"+string(e.Site))
	switch {
	case e.Decline().Site == o.ClosedAtSite && o.ClosedAtSite != "":
		o.ClosedAtSite = ""
	case e.Kind != EntryStatus || json.Unmarshal(e.Body, &body) != nil:
	case body.To.closes() && isOwn && o.ClosedAtSite == "":
		o.ClosedAtSite = e.Site
	case !body.To.closes() && e.Site == o.ClosedAtSite:
		o.ClosedAtSite = ""
	}
}

// Owners returns the present owners of an alert from the entries about it. There is more than one if several sites
// chose an owner without knowing of each other. The site of an owner is that of the entry. But a former owner to whom
// somebody else returns the alert keeps their site.
func Owners(entries []Entry) []Owner {
	owners, replaced, siteOf := []Owner{}, map[string]bool{}, map[string]SiteID{}
	for _, e := range entries {
		if e.Kind != EntryOwner {
			continue
		}
		var body OwnerBody
		if json.Unmarshal(e.Body, &body) != nil {
			continue
		}
		for _, id := range body.Replaces {
			replaced[id] = true
		}
		if siteOf[body.Owner] == "" || body.Owner == e.Person {
			siteOf[body.Owner] = e.Site
		}
		owners = append(owners,
			Owner{Person: body.Owner, Site: siteOf[body.Owner], Verified: e.Verified, Since: e.At, EntryID: e.ID})
	}
	owners = slices.DeleteFunc(owners, func(o Owner) bool { return o.Person == "" || replaced[o.EntryID] })
	for i := range owners {
		for _, e := range entries {
			owners[i].noteStatus(e)
		}
	}
	return owners
}

// ReplacedOwners returns the IDs of all entries that a new owner entry replaces.
func ReplacedOwners(entries []Entry) []string {
	var ids []string
	replaced := map[string]bool{}
	for _, e := range entries {
		var body OwnerBody
		if e.Kind != EntryOwner || json.Unmarshal(e.Body, &body) != nil {
			continue
		}
		for _, id := range body.Replaces {
			replaced[id] = true
		}
		ids = append(ids, e.ID)
	}
	return slices.DeleteFunc(ids, func(id string) bool { return replaced[id] })
}

// MaxOrderStep limits by how much the order of an entry from a peer may exceed the highest known order, so that one
// site cannot use up the numbers.
const MaxOrderStep = 1_000_000

// MayReceive reports whether a peer may have an entry that is stored at the site own. The parameter admits reports
// whether the gate for the peer admits the alert of an entry; it is called only for alerts of the site own. The
// parameter participates reports whether the peer participates in a case.
func (e Entry) MayReceive(own, peer SiteID, admits, participates func(id string) bool) bool {
	if !e.TLP.Shareable() || e.IsErased() {
		return false
	}
	if e.Site == peer { // it gets back what it has lost
		return true
	}
	if e.isErasureResultFor(peer) {
		return e.Site == own
	}
	if e.Kind == EntryPolicy {
		return e.Site == own
	}
	if line, ok := e.ReleaseLine(); ok {
		return e.Site == own && line.Site == peer
	}
	if author, ok := e.IndicatorAuthor(); ok {
		// indicators go to every peer, sightings to the site that added the indicator
		return e.Site == own && (author == own || author == peer)
	}
	if id, isCase := e.Case(); isCase { // also the entries of other sites, which may be away
		return participates(id)
	}
	origin, id, isAlert := e.Alert()
	switch {
	case !isAlert:
		return false
	case e.Kind == EntryErasure && (e.Site == own || origin == own): // an earlier gate may have admitted the content
		return true
	case origin == own:
		return admits(id)
	}
	return origin == peer
}

// MaySend reports whether a site accepts an entry from a peer: an entry that the peer wrote, or an entry about an alert
// of the peer, which the peer forwards. After a restore, a site also accepts its own entries and those about its own
// alerts. The receiver must verify the signatures of the latter, because the peer could have changed them.
//
// A peer also forwards the entries of the other sites in a case. The receiver must verify these if it knows a key of
// the author. A site that joined after the author had left knows none.
func (e Entry) MaySend(own, peer SiteID) (ok, mustVerify bool) {
	origin, _, isAlert := e.Alert()
	switch {
	case !e.TLP.Shareable(), e.IsErased():
		return false, false
	case e.Site == own, isAlert && origin == own && e.Site != peer:
		return true, true
	case e.Site == peer, isAlert && origin == peer:
		return true, false
	}
	_, isCase := e.Case()
	return isCase, isCase
}
