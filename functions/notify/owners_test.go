package notify_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestAlertThatIsAssignedToAnotherPersonIsReportedOnce(t *testing.T) {
	t.Parallel()
	r := newReceiver(t)
	s := newSite(t, "{team: {kind: json, url: URL, secret_file: key, group_for: 1s, assignments: true}}", r)
	s.start(t)
	s.awaitConsumer(t)
	s.raise(t, federation.High, "own", "given", "internal")
	red := federation.NewAlert{Title: "secret", Severity: federation.High, Source: "edr", TLP: federation.TLPRed}
	if _, _, err := s.store.RaiseAlert(t.Context(), red.Alert("id-red", s.now()), nil); err != nil {
		t.Fatal(err)
	}
	ctx := access.WithChangeRecord(t.Context(), access.NewChangeRecord(access.Entry{Kind: access.KindLocal, Name: "bo"}))
	write := func(id string, n logdb.NewEntry) {
		t.Helper()
		if _, err := s.store.AppendEntry(ctx, "site-a", id, s.now(),
			func([]federation.Entry) (logdb.NewEntry, error) { return n, nil }); err != nil {
			t.Fatal(err)
		}
		if err := s.bus.Wake("alertrelay"); err != nil {
			t.Fatal(err)
		}
	}
	assign := func(id, to string, thisSiteOnly bool) {
		t.Helper()
		write(id, logdb.NewEntry{Kind: federation.EntryOwner, Body: federation.OwnerBody{Owner: to}, ThisSiteOnly: thisSiteOnly})
	}
	assign("id-own", "bo", false)
	assign("id-given", "ana", false)
	natstest.Eventually(t, "the target is notified", func() bool { return len(r.texts()) > 0 })
	write("id-given", logdb.NewEntry{Kind: federation.EntryNote, Body: federation.NoteBody{Text: "thanks"}})
	assign("id-internal", "zoe", true)
	assign("id-red", "zoe", false)
	natstest.Eventually(t, "the target is notified again", func() bool { return len(r.texts()) >= 3 })
	want := []string{
		"Alert for ana: High: given on given (edr at site-a)",
		"An alert was assigned: High: Alert with the label red (site-a)",
		"An alert was assigned: High: internal on internal (edr at site-a)",
	}
	if diff := cmp.Diff(want, slices.Sorted(slices.Values(r.texts()))); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	for _, d := range r.deliveries() {
		if strings.Contains(d.Body, "zoe") || strings.Contains(d.Body, "secret") {
			t.Errorf("restricted content has left the site: %s", d.Body)
		}
	}
}
