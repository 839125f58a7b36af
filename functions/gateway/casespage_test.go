package gateway_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// entryOf returns the ID of an entry of the fake case. The first one has the ID of the case.
func entryOf(n int) string { return fmt.Sprintf("0195512a-f400-7000-8000-%012d", n+1) }

// cabinet is a fake function timeline with one case. It records what the pages add, and does not change the case.
type cabinet struct {
	sync.Mutex
	entries []federation.Entry
	added   ask.CaseInput
	opened  ask.NewCase
	refuses error
}

// write adds an entry that the site and the person have written.
func (c *cabinet) write(t *testing.T, site federation.SiteID, person string, kind federation.EntryKind, body any) {
	t.Helper()
	data, err := json.Marshal(body)
	if err != nil {
		t.Fatal(err)
	}
	c.Lock()
	defer c.Unlock()
	n := len(c.entries)
	c.entries = append(c.entries, federation.Entry{ID: entryOf(n), Site: site, Kind: kind, About: federation.AboutCase(caseID),
		Order: int64(n + 1), At: noon.Add(time.Duration(n) * time.Minute), Person: person, Verified: true, TLP: federation.TLPAmber, Body: data})
}

func (c *cabinet) merged() federation.Case {
	merged, _ := federation.MergeCase(c.entries)
	return merged
}

func newCabinet(t *testing.T, s *site) *cabinet {
	t.Helper()
	c := &cabinet{}
	c.write(t, "site-b", "Mara", federation.EntryOpened, federation.OpenedBody{Title: "Fake <updater>", Severity: federation.High})
	c.write(t, "site-b", "Mara", federation.EntryInvited, federation.InvitedBody{Site: identity.ID})
	answers(t, s, ask.CaseTimeline, func(q ask.CaseTimelineQuery) (ask.CaseTimelinePage, error) {
		c.Lock()
		defer c.Unlock()
		page := ask.CaseTimelinePage{}
		for i, e := range c.entries { // one entry per page
			if q.After == "" && i == 0 || i > 0 && c.entries[i-1].ID == q.After {
				page.Items, page.More = []ask.TimelineEntry{{Entry: e, SignatureVerified: true}}, i < len(c.entries)-1
				if e.Site == identity.ID && c.merged().Participates("site-c") {
					page.Items[0].PendingAt = []federation.SiteID{"site-c"}
				}
			}
		}
		return page, nil
	})
	answers(t, s, ask.GetCase, func(ask.CaseID) (federation.Case, error) {
		c.Lock()
		defer c.Unlock()
		return c.merged(), nil
	})
	answers(t, s, ask.Cases, func(q ask.CaseQuery) (found ask.List[federation.Case], err error) {
		c.Lock()
		defer c.Unlock()
		one := c.merged()
		isOffered := one.Offer != nil && one.Offer.To == identity.ID && one.Offer.State == federation.OfferOpen
		if q.Status == ask.CasesOffered && isOffered || q.Status == ask.CasesOpen || q.Status == "" {
			found = ask.List[federation.Case]{Items: []federation.Case{one}, Total: 1}
		}
		return found, q.Validate()
	})
	answers(t, s, admin.CheckOwner, acceptOwner)
	answers(t, s, ask.AppendToCase, func(n ask.NewCaseEntry) (federation.Case, error) {
		c.Lock()
		defer c.Unlock()
		c.added = n.Input
		return c.merged(), c.refuses
	})
	answers(t, s, ask.OpenCase, func(n ask.NewCase) (federation.Case, error) {
		c.Lock()
		defer c.Unlock()
		c.opened = n
		return c.merged(), c.refuses
	})
	answers(t, s, ask.AppendAudit, func(ask.AuditEntries) (access.Head, error) { return access.Head{Seq: 1}, nil })
	answers(t, s, ask.Topology, func(ask.None) (federation.Topology, error) {
		down := federation.NewLink(identity.ID, "site-c", noon)
		down.Status = federation.Down
		return federation.Topology{SiteID: identity.ID, Links: []federation.Link{down}, Sites: []federation.Site{
			{ID: identity.ID, Name: identity.Name, Local: true}, {ID: "site-b", Name: "Site B"}, {ID: "site-c", Name: "Site C"},
			{ID: "site-d", Name: "Site D"},
		}}, nil
	})
	return c
}

var offerToB = federation.OfferBody{To: "site-b", Assessment: "A", LastAction: "L", NextStep: "N", Blockers: "B"}

func TestCasePageSaysWhatHappensWithOffer(t *testing.T) {
	s := newSite(t, "127.0.0.1:0")
	c := newCabinet(t, s)
	page := func(status int, texts ...string) string {
		t.Helper()
		r := s.do(t, http.MethodGet, "/cases/"+caseID, "")
		contains(t, r, status, texts...)
		return string(r.body)
	}
	text := page(http.StatusOK, "Fake &lt;updater&gt;", "Taking part", "Only <bdi>Site B</bdi>, the owner")
	if strings.Contains(text, "/close") || strings.Contains(text, "/offer") {
		t.Error("the page offers changes that only the owner can make")
	}

	toA := offerToB
	toA.To = identity.ID
	c.write(t, "site-b", "Mara", federation.EntryOffered, toA)
	page(http.StatusOK, "Offered by", `value="accepted"`, `value="rejected"`, "1<span class=\"hidden\"> offered to this site")
	contains(t, s.do(t, http.MethodGet, "/cases", ""), http.StatusOK, "1 case is offered to this site", `value="accepted"`)
	contains(t, s.do(t, http.MethodGet, "/cases?part=offered", ""), http.StatusOK, `</span>1<span class="hidden"> offered to this site`)
	c.write(t, identity.ID, "Ana", federation.EntryAccepted, federation.AnswerBody{Offer: entryOf(2)})
	page(http.StatusOK, "Accepted from", "Owned by this site", caseID+"/offer")

	toC := offerToB
	toC.To, toC.Term = "site-c", entryOf(2)
	c.write(t, identity.ID, "Ana", federation.EntryOffered, toC)
	page(http.StatusOK, "Site C is unreachable since", `value="withdrawn"`, "pending at <bdi>Site C</bdi>")
	c.write(t, identity.ID, "Ana", federation.EntryWithdrawn, federation.AnswerBody{Offer: entryOf(4)})
	page(http.StatusOK, "has not answered", "auroramesh sites forget site-c")
	contains(t, s.do(t, http.MethodGet, "/cases/"+caseID+"/offer", ""), http.StatusOK, "has not answered the last offer")
	contains(t, s.do(t, http.MethodGet, "/cases/"+caseID+"/close", ""), http.StatusOK, "has not answered the last offer")
	c.write(t, "site-c", "Jon", federation.EntryAccepted, federation.AnswerBody{Offer: entryOf(4)})
	page(http.StatusOK, "Withdrawn too late", "Site C owns the case, this site takes part")
	contains(t, s.do(t, http.MethodGet, "/cases/"+caseID+"/close", ""), http.StatusOK, "Only Site C, which owns the case, can do this")
	contains(t, s.do(t, http.MethodGet, "/cases/"+caseID+"/unknown", ""), http.StatusNotFound)
	contains(t, s.do(t, http.MethodGet, "/cases/unknown", ""), http.StatusNotFound)
}

func TestOfferFormKeepsInputAfterError(t *testing.T) {
	s := newSite(t, "127.0.0.1:0")
	c := newCabinet(t, s)
	c.entries = nil
	c.write(t, identity.ID, "Ana", federation.EntryOpened, federation.OpenedBody{Title: "Fake updater", Severity: federation.High})
	path := "/cases/" + caseID + "/offer"
	contains(t, s.do(t, http.MethodGet, path+"?to=site-c", ""), http.StatusOK, `<option value="site-c" selected>Site C (unreachable)`,
		`<option value="site-d">Site D<`, "Site C</bdi> will see 0 alerts")
	fields := []string{"to", "site-b", "last_action", "Isolated <1>", "next_step", "Image"}
	contains(t, s.submit(t, path, fields...), http.StatusUnprocessableEntity, "Isolated <1></textarea>", `<option value="site-b" selected`,
		"Required.")
	c.refuses = fault.New(fault.Conflict, "site-b has not answered")
	fields = append(fields, "assessment", "One host")
	contains(t, s.submit(t, path, fields...), http.StatusConflict, "Site-b has not answered.", "One host</textarea>")
	c.refuses = nil
	r := s.submit(t, path, fields...)
	if contains(t, r, http.StatusSeeOther); c.added.Offer == nil || c.added.Offer.NextStep != "Image" || c.added.Offer.Blockers != "–" {
		t.Errorf("the function got %+v", c.added)
	}
	contains(t, s.do(t, http.MethodGet, r.header.Get("Location"), ""), http.StatusOK, "The case is offered.")
}

func TestFormsOfCaseAddTheirEntries(t *testing.T) {
	s := newSite(t, "127.0.0.1:0")
	c := newCabinet(t, s)
	const task = "0199aa55-0000-7000-8000-0000000000aa"
	c.write(t, "site-b", "Mara", federation.EntryTask, federation.TaskBody{Task: task, Text: "Isolate", Person: "Mara"})
	for name, test := range map[string]struct {
		path   string
		fields []string
		want   string
	}{
		"note":     {"", []string{"kind", "note", "text", " Hello "}, `{"kind":"note","text":"Hello"}`},
		"new task": {"", []string{"kind", "task", "text", "Block it"}, `{"kind":"task","task":{"task":"","text":"Block it","done":false}}`},
		"task done": {"", []string{"kind", "task", "task", task, "do", "done"},
			`{"kind":"task","task":{"task":"` + task + `","text":"Isolate","person":"Mara","done":true}}`},
		"task assigned": {"", []string{"kind", "task", "task", task, "do", "assign", "person", "Sef"},
			`{"kind":"task","task":{"task":"` + task + `","text":"Isolate","person":"Sef","done":false}}`},
		"accepted": {"", []string{"kind", "accepted"}, `{"kind":"accepted"}`},
		"rejected": {"", []string{"kind", "rejected", "reason", "Night shift"}, `{"kind":"rejected","reason":"Night shift"}`},
		"reopened": {"", []string{"kind", "changed"}, `{"kind":"changed","change":{"closed":false}}`},
		"closed":   {"/close", []string{"reason", "Done"}, `{"kind":"changed","change":{"closed":true,"reason":"Done"}}`},
		"changed":  {"/edit", []string{"title", "New", "severity", "low"}, `{"kind":"changed","change":{"title":"New","severity":"low"}}`},
		"invited":  {"/invite", []string{"site_id", "site-c"}, `{"kind":"invited","site_id":"site-c"}`},
	} {
		r := s.submit(t, "/cases/"+caseID+test.path, test.fields...)
		if got, err := json.Marshal(c.added); err != nil || string(got) != test.want || r.status != http.StatusSeeOther {
			t.Errorf("%s: %d, the function got %s, want %s", name, r.status, got, test.want)
		}
	}
	contains(t, s.submit(t, "/cases/"+caseID, "kind", "note", "text", " "), http.StatusUnprocessableEntity, "Not added")
	c.refuses = fault.New(fault.Conflict, "the case is closed")
	contains(t, s.submit(t, "/cases/"+caseID, "kind", "note", "text", "Hello"), http.StatusConflict, "Hello</textarea>", "The case is closed.")
	contains(t, s.submit(t, "/cases/"+caseID, "kind", "accepted"), http.StatusConflict, "Not changed: The case is closed.")
}

func TestNewCaseContinuesAnother(t *testing.T) {
	s := newSite(t, "127.0.0.1:0")
	c := newCabinet(t, s)
	contains(t, s.do(t, http.MethodGet, "/cases/new?follows="+caseID, ""), http.StatusOK, "It continues", `name="follows" value="`+caseID, `value="Fake &lt;updater&gt;"`)
	contains(t, s.submit(t, "/cases", "title", "Again", "follows", caseID), http.StatusSeeOther)
	if c.opened.Follows != caseID {
		t.Errorf("the function got %+v", c.opened)
	}
}

func TestCaseIsOpenedWithSelectedAlerts(t *testing.T) {
	s := newSite(t, "127.0.0.1:0")
	c := newCabinet(t, s)
	answers(t, s, ask.PageWork, func(r ask.WorkRequest) (ask.WorkPage, error) {
		return ask.WorkPage{Items: []federation.Alert{
			{ID: "alert-1", Title: "Beacon", Severity: federation.Medium, TLP: federation.TLPGreen},
			{ID: "alert-2", Title: "Encryption", Severity: federation.Critical, TLP: federation.TLPClear},
			{ID: "alert-3", Title: "Secret", Severity: federation.Critical, TLP: federation.TLPRed},
		}[:len(r.IDs)]}, nil
	})
	r := s.do(t, http.MethodGet, "/cases/new?id=alert-1@2026-01-31T12:00:00Z&id=alert-2", "")
	contains(t, r, http.StatusOK, "Add 2 alerts to a case", `value="Encryption"`, `<option value="critical" selected`, `<option value="green" selected`,
		"Or add to an open case", "Fake &lt;updater&gt;", `value="site-d">`)
	r = s.do(t, http.MethodGet, "/cases/new?id=alert-1&id=alert-2&id=alert-3", "")
	contains(t, r, http.StatusOK, "Add 3 alerts to a case", `<option value="red" selected`, `<option value="amber" disabled`,
		"the case stays at this site", "only up to TLP:AMBER")
	if strings.Contains(string(r.body), `name="site"`) {
		t.Error("the form offers to invite sites to a case with a red alert")
	}
	contains(t, s.submit(t, "/cases", "title", "", "id", "alert-1", "site", "site-b"), http.StatusUnprocessableEntity, `value="site-b" checked`, "Required.")
	contains(t, s.submit(t, "/cases", "title", "Beacons", "severity", "high", "tlp", "amber", "id", "alert-1", "site", "site-b"), http.StatusSeeOther)
	if got, err := json.Marshal(c.opened); err != nil || string(got) != `{"title":"Beacons","severity":"high","tlp":"amber","alert_ids":["alert-1"],"site_ids":["site-b"]}` {
		t.Errorf("the function got %s", got)
	}
}
