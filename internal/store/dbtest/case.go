package dbtest

import (
	"context"
	"testing"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// WriteCase adds entries to a case at the time [T0]. The parameter first is the ID of the first entry, or empty.
func WriteCase(ctx context.Context, s *store.Store, site federation.SiteID, id, first string,
	entries ...logdb.NewEntry) (federation.Case, error) {
	return s.WriteCase(ctx, site, casedb.CaseRequest{Case: id, ID: first}, T0,
		func(*federation.Case, []federation.Alert) ([]logdb.NewEntry, error) {
			entries[0].ID = first
			return entries, nil
		})
}

// OpenedAs returns the entry that opens a case.
func OpenedAs(title string, severity federation.Severity) logdb.NewEntry {
	return logdb.NewEntry{
		Kind: federation.EntryOpened, TLP: federation.TLPAmber, Body: federation.OpenedBody{Title: title, Severity: severity},
	}
}

// Invited returns the entry that invites a site to a case.
func Invited(site federation.SiteID) logdb.NewEntry {
	return logdb.NewEntry{Kind: federation.EntryInvited, Body: federation.InvitedBody{Site: site}}
}

// ClosedCase returns the entry that closes a case or opens it again.
func ClosedCase(closed bool) logdb.NewEntry {
	return logdb.NewEntry{Kind: federation.EntryChanged, Body: federation.ChangedBody{Closed: &closed}}
}

// NoteOnCase returns an entry with a note.
func NoteOnCase(text string) logdb.NewEntry {
	return logdb.NewEntry{Kind: federation.EntryNote, Body: federation.NoteBody{Text: text}}
}

// OpenCase opens a case at this site and returns its ID.
func OpenCase(t *testing.T, s *store.Store, entries ...logdb.NewEntry) string {
	t.Helper()
	id := NewID(t)
	Must(WriteCase(t.Context(), s, Own.ID, id, id, entries...))(t)
	return id
}
