package federation

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const caseID = "0195512a-f400-7000-8000-000000000001"

// caseEntry returns an entry about a case. Its ID ends with its order.
func caseEntry(t *testing.T, site SiteID, order int64, kind EntryKind, body any) Entry {
	t.Helper()
	data, err := Marshal(body)
	if err != nil {
		t.Fatal(err)
	}
	return Entry{
		ID: fmt.Sprintf("%s%02d", caseID[:34], order), Site: site, Kind: kind, About: AboutCase(caseID), Order: order,
		At: time.Unix(order, 0).UTC(), TLP: TLPAmber, Body: data,
	}
}

func TestChangesByFormerOwnerDoNotReplaceThoseOfItsSuccessor(t *testing.T) {
	offer := OfferBody{To: "site-b", Assessment: "a", LastAction: "b", NextStep: "c", Blockers: "d"}
	offered := caseEntry(t, "site-a", 2, EntryOffered, offer)
	entries := []Entry{
		caseEntry(t, "site-a", 1, EntryOpened, OpenedBody{Title: "Beacon", Severity: Low}), offered,
		caseEntry(t, "site-b", 3, EntryAccepted, AnswerBody{Offer: offered.ID}),
		caseEntry(t, "site-b", 4, EntryChanged, ChangedBody{Term: offered.ID, Title: new("by site-b")}),
		caseEntry(t, "site-a", 9, EntryChanged, ChangedBody{Title: new("by site-a"), Severity: new(High)}),
		caseEntry(t, "site-a", 10, EntryChanged, ChangedBody{Term: offered.ID, Title: new("not by the owner")}),
		caseEntry(t, "site-c", 11, EntryTask, TaskBody{Task: caseID, Text: "not by a participating site"}),
	}
	for _, e := range entries {
		if err := e.Validate(); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		c, ok := MergeCase(entries)
		if !ok || c.Title != "by site-b" || c.Severity != High || c.Owner != "site-b" || c.Term != offered.ID || len(c.Tasks) != 0 {
			t.Errorf("got %+v", c)
		}
		slices.Reverse(entries)
	}
}

func TestCopyOfLargestAlertFitsIntoEntry(t *testing.T) {
	n := NewAlert{
		Title: strings.Repeat("ü", MaxTitle), Description: strings.Repeat("\x01", MaxDescription), Severity: High, Source: "test",
		RawLog: RawLog(strings.Repeat("x", MaxRawLog)),
	}
	for range MaxAssets {
		n.AffectedAssets = append(n.AffectedAssets, strings.Repeat("東", MaxAsset))
	}
	small := NewAlert{Title: "Beacon", Description: strings.Repeat("x", MaxDescription), Severity: High, Source: "test"}
	for i := range MaxIOCs {
		ioc := IOC{Type: URL, Value: fmt.Sprintf("https://evil.example/%d/%s", i, strings.Repeat("x", 200))}
		n.IOCs.Items, small.IOCs.Items = append(n.IOCs.Items, ioc), append(small.IOCs.Items, ioc)
	}
	for _, alert := range []NewAlert{n, small} {
		body, err := NewCaseAlert("site-a", alert.Alert("1", time.Unix(1, 0)))
		if err != nil {
			t.Fatal(err)
		}
		if err := caseEntry(t, "site-a", 2, EntryCaseAlert, body).Validate(); err != nil {
			t.Error(err)
		}
		if body.OmittedIOCs != MaxIOCs || len(body.Copy.IOCs) != 0 || body.Copy.RawLog != "" || body.Copy.Title != alert.Title {
			t.Errorf("got a copy with %d omitted IOCs: %+v", body.OmittedIOCs, body.Copy)
		}
		if alert.Title == small.Title && body.Copy.Description != small.Description {
			t.Error("the description was shortened although it fits")
		}
	}
}

func TestTakeOverGivesCaseOneOwner(t *testing.T) {
	offered := caseEntry(t, "site-a", 4, EntryOffered,
		OfferBody{To: "site-d", Assessment: "a", LastAction: "b", NextStep: "c", Blockers: "d"})
	start := []Entry{
		caseEntry(t, "site-a", 1, EntryOpened, OpenedBody{Title: "Beacon", Severity: Low}),
		caseEntry(t, "site-a", 2, EntryInvited, InvitedBody{Site: "site-b"}),
		caseEntry(t, "site-a", 3, EntryInvited, InvitedBody{Site: "site-c"}), offered,
	}
	byB := caseEntry(t, "site-b", 6, EntryTakenOver, TakeOverBody{From: "site-a"})
	closedByB := caseEntry(t, "site-b", 9, EntryChanged, ChangedBody{Term: byB.ID, Closed: new(true)})
	for name, test := range map[string]struct {
		entries []Entry
		owner   SiteID
		closed  bool
		void    int
	}{
		"one takeover": {[]Entry{byB, closedByB}, "site-b", true, 0},
		"the first of two": {
			[]Entry{caseEntry(t, "site-c", 5, EntryTakenOver, TakeOverBody{From: "site-a"}), byB, closedByB}, "site-c", false, 2,
		},
		"an accepted offer": {
			[]Entry{byB, closedByB, caseEntry(t, "site-d", 7, EntryAccepted, AnswerBody{Offer: offered.ID})}, "site-d", false, 2,
		},
		"the new owner is lost too": {
			[]Entry{byB, caseEntry(t, "site-c", 7, EntryTakenOver, TakeOverBody{From: "site-b", Term: byB.ID})}, "site-c", false, 0,
		},
		"no participant": {[]Entry{caseEntry(t, "site-x", 5, EntryTakenOver, TakeOverBody{From: "site-a"})}, "site-a", false, 1},
	} {
		entries := slices.Concat(start, test.entries)
		for range 2 {
			c, _ := MergeCase(entries)
			if c.Owner != test.owner || c.Closed != test.closed || len(VoidEntries(entries)) != test.void {
				t.Errorf("%s: got %+v with the void entries %v", name, c, VoidEntries(entries))
			}
			if c.Offer != nil && c.Offer.State == OfferOpen && c.Owner != "site-a" {
				t.Errorf("%s: the offer of the lost owner is still open", name)
			}
			slices.Reverse(entries)
		}
	}
}
