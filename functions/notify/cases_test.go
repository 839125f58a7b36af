package notify_test

import (
	"fmt"
	"strings"
	"testing"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestOfferAndAssignedTaskNotifyTargetsThatAskForThem(t *testing.T) {
	t.Parallel()
	offers, tasks := newReceiver(t), newReceiver(t)
	const hook = "kind: json, url: URL, secret_file: key, group_for: 1s"
	s := newSite(t, "{offers: {"+hook+", offers: true}, tasks: {"+hook+", assignments: true}}", offers, tasks)
	s.start(t)
	s.awaitConsumer(t)
	id := uuid.NewV7().String()
	write := func(entries ...logdb.NewEntry) {
		t.Helper()
		if _, err := s.store.WriteCase(t.Context(), "site-a", casedb.CaseRequest{Case: id}, s.now(),
			func(*federation.Case, []federation.Alert) ([]logdb.NewEntry, error) { return entries, nil }); err != nil {
			t.Fatal(err)
		}
		if err := s.bus.Wake("alertrelay"); err != nil {
			t.Fatal(err)
		}
	}
	write(logdb.NewEntry{ID: id, Kind: federation.EntryOpened, TLP: federation.TLPAmber,
		Body: federation.OpenedBody{Title: "Beacons", Severity: federation.High}},
		logdb.NewEntry{Kind: federation.EntryTask,
			Body: federation.TaskBody{Task: uuid.New().String(), Text: "examine the image", Person: "ana"}})
	write(logdb.NewEntry{Kind: federation.EntryOffered, Body: federation.OfferBody{
		To: "site-b", Assessment: "infected", LastAction: "isolated", NextStep: "clean", Blockers: "none"}})
	natstest.Eventually(t, "both targets are notified", func() bool {
		return len(offers.texts()) > 0 && len(tasks.texts()) > 0
	})
	want := `["site-a offered a case to site-b: Beacons"] ["Task for ana: examine the image (case: Beacons)"]`
	if got := fmt.Sprintf("%q %q", offers.texts(), tasks.texts()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if body := offers.deliveries()[0].Body; !strings.Contains(body, "Hand-overs: 1 offered") {
		t.Errorf("the summary is missing in %s", body)
	}
}
