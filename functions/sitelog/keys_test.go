package sitelog_test

import (
	"encoding/json"
	"testing"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// Site-a forwards entries of site-b and site-c to site-b, which has pinned new keys for both.
func TestForwardedEntryWithReplacedKeyIsNotAcceptedAsSigned(t *testing.T) {
	t.Parallel()
	s, ctx, now := start(t), t.Context(), time.Now().UTC().Truncate(time.Second)
	a, b := s.stores["site-a"], s.stores["site-b"]
	storetest.AddPeer(t, b, "site-b", "site-c", now)
	old := natstest.Key(t, "old")
	for _, site := range []federation.SiteID{"site-b", "site-c"} {
		for _, key := range []*identity.Identity{old, natstest.Key(t, site)} {
			if _, err := b.PinKey(ctx, "site-b", site, key.Key(), now); err != nil {
				t.Fatal(err)
			}
		}
	}
	id := uuid.New().String()
	_, err := a.WriteCase(ctx, "site-a", casedb.CaseRequest{Case: id, ID: id}, now,
		func(*federation.Case, []federation.Alert) ([]logdb.NewEntry, error) {
			return []logdb.NewEntry{
				{ID: id, Kind: federation.EntryOpened, TLP: federation.TLPAmber,
					Body: federation.OpenedBody{Title: "Beacon", Severity: federation.High}},
				{Kind: federation.EntryInvited, Body: federation.InvitedBody{Site: "site-b"}},
			}, nil
		})
	if err != nil {
		t.Fatal(err)
	}
	note := func(site federation.SiteID, about string, key *identity.Identity) federation.Entry {
		e := federation.Entry{ID: uuid.New().String(), Site: site, Kind: federation.EntryNote, About: about, Order: 5, At: now,
			TLP: federation.TLPAmber, Body: json.RawMessage(`{"text":"a note"}`)}
		s.clients["site-a"].SetKeys(key, nil)
		if err := s.clients["site-a"].SignEntry(&e); err != nil {
			t.Fatal(err)
		}
		return e
	}
	inCase := federation.AboutCase(id)
	entries := []federation.Entry{
		note("site-c", inCase, old), note("site-b", inCase, old),
		note("site-c", federation.AboutAlert("site-a", alertID), old), note("site-c", inCase, natstest.Key(t, "site-c")),
	}
	if _, err := a.StoreEntries(ctx, "site-a", "site-c", 0, logsync.EntriesPage{Entries: entries, Upto: 4}, now,
		func(federation.Entry, int64) error { return nil }); err != nil {
		t.Fatal(err)
	}
	s.announce("site-b", "site-a")
	var page ask.AlertTimeline
	natstest.Eventually(t, "site-b has read the log", func() bool {
		page = s.timeline("site-b", "copy")
		return len(page.Items) == 1
	})
	if page.Items[0].SignatureVerified {
		t.Error("the note about the alert is shown as verified")
	}
	stored, _, err := b.CaseEntries(ctx, id, "", 10)
	if err != nil || len(stored) != 3 || stored[2].ID != entries[3].ID {
		t.Errorf("the case has the entries %+v, %v, want only the note with the pinned key", stored, err)
	}
}

func TestSiteSignsOlderEntriesWithItsPresentKeyWhenItSendsThem(t *testing.T) {
	t.Parallel()
	s := start(t)
	if err := s.write("site-a", alertID, ask.TimelineInput{Kind: federation.EntryNote, Text: "older"}); err != nil {
		t.Fatal(err)
	}
	s.clients["site-a"].SetKeys(natstest.Key(t, "old"), nil) // site-b has never known this key
	_, err := s.stores["site-a"].EntriesFor(t.Context(), "site-a", "site-c", logsync.EntriesRequest{},
		federation.Gate{MinSeverity: federation.High}, time.Now(), 1<<20, func(e *federation.Entry) {
			if err := s.clients["site-a"].SignEntry(e); err != nil {
				t.Error(err)
			}
		})
	if err != nil {
		t.Fatal(err)
	}
	s.announce("site-b", "site-a")
	natstest.Eventually(t, "site-b has the note", func() bool { return len(s.timeline("site-b", "copy").Items) == 1 })
	if e := s.timeline("site-b", "copy").Items[0]; !e.SignatureVerified {
		t.Errorf("got %+v", e)
	}
}
