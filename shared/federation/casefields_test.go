package federation

import "testing"

func TestNewOwnerKeepsSummaryButNotAssignee(t *testing.T) {
	offered := caseEntry(t, "site-a", 3, EntryOffered, OfferBody{To: "site-b"})
	entries := []Entry{
		caseEntry(t, "site-a", 1, EntryOpened, OpenedBody{Title: "Beacon", Severity: Low}),
		caseEntry(t, "site-a", 2, EntryChanged, ChangedBody{Summary: new("One host"), Assignee: new("Ana")}), offered,
		caseEntry(t, "site-a", 9, EntryChanged, ChangedBody{Assignee: new("Lea")}), // before the answer has arrived
		caseEntry(t, "site-b", 4, EntryAccepted, AnswerBody{Offer: offered.ID}),
		caseEntry(t, "site-b", 5, EntryChanged, ChangedBody{Term: offered.ID, Assignee: new("Mara")}),
	}
	for n, want := range map[int]string{3: "Ana", 4: "Lea", 5: "", 6: "Mara"} {
		if c, _ := MergeCase(entries[:n]); c.Assignee != want || c.Summary != "One host" {
			t.Errorf("%d entries: got the assignee %q and the summary %q, want %q", n, c.Assignee, c.Summary, want)
		}
	}
}
