package entrytext_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/sitelog/entrytext"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestTimelineDescribesEachEntryWithItsHistory(t *testing.T) {
	task := func(person string, done bool) federation.TaskBody {
		return federation.TaskBody{Task: "t", Text: "Image", Person: person, Done: done}
	}
	answer := federation.AnswerBody{Offer: "id", Reason: "late"}
	timeline := entrytext.Timeline{SiteName: func(id federation.SiteID) string { return strings.ToUpper(string(id)) }}
	for _, c := range []struct {
		kind                  federation.EntryKind
		body                  any
		summary, detail, line string
	}{
		{federation.EntryNote, federation.NoteBody{Text: "a\n b"}, "", "a\n b", "note: a b"},
		{federation.EntryEvidence, federation.EvidenceBody{Name: "a.pcap", Size: 3, SHA256: "ff", Text: "a\nb"},
			"", "a\nb", "file: a.pcap (3 bytes, SHA-256 ff): a b"},
		{federation.EntryOwner, federation.OwnerBody{Owner: "ana"}, "owner: ana", "", "assigned to ana"},
		{federation.EntryOwner, federation.OwnerBody{}, "owner: nobody", "", "nobody works on it"},
		{federation.EntryStatus, federation.StatusBody{From: "new", To: "false_positive", Reason: "lab_1"},
			"status: new → false positive", "lab_1", "status: new -> false_positive. Reason: lab_1"},
		{federation.EntryOpened, federation.OpenedBody{Title: "A", Severity: "low", Follows: "c1"},
			"opened the case", "", `opened the case "A" with the severity low, which continues c1`},
		{federation.EntryChanged, federation.ChangedBody{Summary: new("One host.")},
			"changed the summary", "One host.", "changed the summary"},
		{federation.EntryChanged, federation.ChangedBody{Title: new("B"), Severity: new(federation.High)},
			"title: A → B, severity: low → high", "", `title: "B", severity: high`},
		{federation.EntryChanged, federation.ChangedBody{Title: new("B"), Closed: new(true), Reason: "done"},
			"closed the case", "done", `title: "B", closed the case. Reason: done`},
		{federation.EntryChanged, federation.ChangedBody{Closed: new(false)},
			"reopened the case", "", "opened the case again"},
		{federation.EntryCaseAlert, federation.CaseAlertBody{ID: "a1", Origin: "b"},
			"added an alert", "", "added the alert a1 of b"},
		{federation.EntryTask, task("ana", false), "added a task for ana", "Image", "task: Image (ana)"},
		{federation.EntryTask, task("ana", true), "task done", "Image", "task done: Image (ana)"},
		{federation.EntryTask, task("ana", false), "task reopened", "Image", "task reopened: Image (ana)"},
		{federation.EntryTask, task("ana", false), "changed a task", "Image", "task: Image (ana)"},
		{federation.EntryTask, task("", false), "task unassigned", "Image", "task unassigned: Image"},
		{federation.EntryTask, task("tom", false), "task assigned to tom", "Image", "task: Image (tom)"},
		{federation.EntryTask, federation.TaskBody{Task: "u", Text: "Block"}, "added a task", "Block", "task: Block"},
		{federation.EntryInvited, federation.InvitedBody{Site: "b"}, "invited B", "", "invited b"},
		{federation.EntryOffered, federation.OfferBody{To: "b", NextStep: "call\nus"},
			"offered the case to B", "", "offered the case to b. Next step: call us"},
		{federation.EntryWithdrawn, answer, "withdrew the offer to B", "late", "withdrew the offer. Reason: late"},
		{federation.EntryEnded, answer, "ended the offer to B", "late", "ended the offer. Reason: late"},
		{federation.EntryRejected, answer, "rejected the case", "late", "rejected the case. Reason: late"},
		{federation.EntryAccepted, federation.AnswerBody{}, "accepted the case", "", "accepted the case"},
		{"new_kind", nil, "entry of a newer version: new kind", "", "entry of a newer version (new_kind)"},
		{federation.EntryNote, []int{1}, "entry of a newer version: note", "", "entry of a newer version (note)"},
	} {
		body, err := json.Marshal(c.body)
		if err != nil {
			t.Fatal(err)
		}
		want := entrytext.Description{Summary: c.summary, Detail: c.detail, Line: c.line}
		if got := timeline.Next(federation.Entry{ID: "id", Kind: c.kind, Body: body}); got != want {
			t.Errorf("%s %s:\n got %q\nwant %q", c.kind, body, got, want)
		}
	}
}

func TestSummariesCountAlerts(t *testing.T) {
	got := strings.Join([]string{entrytext.OpenedWith(1), entrytext.OpenedWith(2), entrytext.AddedAlerts(3)}, "; ")
	if want := "opened the case with 1 alert; opened the case with 2 alerts; added 3 alerts"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
