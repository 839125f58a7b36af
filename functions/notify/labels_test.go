package notify_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/indicatordb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestWaitingNotificationOmitsContentThatHasBecomeRestricted(t *testing.T) {
	t.Parallel()
	chat, trusted, former := newReceiver(t), newReceiver(t), newReceiver(t)
	receivers := map[string]*receiver{"chat": chat, "trusted": trusted, "former": former}
	targets := func(formerIsRestricted string) string {
		const hook = "kind: json, secret_file: key, group_for: 1s, alerts: {min_severity: high}, sightings: true, assignments: true"
		return "{chat: {" + hook + ", url: '" + chat.URL + "'}, trusted: {" + hook + ", url: '" + trusted.URL +
			"', restricted: true}, former: {" + hook + ", url: '" + former.URL + "', restricted: " + formerIsRestricted + "}}"
	}
	for _, r := range receivers {
		r.status.Store(http.StatusServiceUnavailable)
	}
	s := newSite(t, targets("true"))
	first := s.start(t)
	s.awaitConsumer(t)
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	indicator := func(value string, label federation.TLP) federation.Indicator {
		i := federation.Indicator{Type: "domain", Value: value, Site: "site-a", TLP: label, Until: s.now().Add(48 * time.Hour)}
		check(s.store.AddIndicators(t.Context(), "site-a", []federation.Indicator{i}, s.now()))
		return i
	}
	for _, value := range []string{"secret-indicator.example", "secret-alert.example", "open.example"} {
		check(nil, s.store.StoreSightings(t.Context(), "site-a", []indicatordb.SearchedIndicator{{
			Indicator: indicator(value, federation.TLPAmber),
			Found:     federation.Sighting{Site: "site-a", State: federation.SearchComplete, Alerts: 1},
		}}, s.now()))
	}
	id := uuid.NewV7().String()
	check(s.store.WriteCase(t.Context(), "site-a", casedb.CaseRequest{Case: id}, s.now(),
		func(*federation.Case, []federation.Alert) ([]logdb.NewEntry, error) {
			return []logdb.NewEntry{
				{ID: id, Kind: federation.EntryOpened, TLP: federation.TLPRed,
					Body: federation.OpenedBody{Title: "secret case", Severity: federation.High}},
				{Kind: federation.EntryTask, TLP: federation.TLPRed,
					Body: federation.TaskBody{Task: uuid.New().String(), Text: "secret task", Person: "secret person"}},
			}, nil
		}))
	s.raise(t, federation.High, "secret-alert.example", "secret-retracted", "open")
	const notifications = 7
	for name := range receivers {
		natstest.Eventually(t, "all notifications wait", func() bool { return s.state(t, name).Pending == notifications })
	}
	first.Conn().Close()

	noMessages := func(_, _ federation.Alert) ([]outboxdb.Outgoing, error) { return nil, nil }
	for title, patch := range map[string]federation.AlertPatch{
		"secret-alert.example": {TLP: federation.TLPRed}, "secret-retracted": {Retraction: "wrong"},
	} {
		check(s.store.UpdateAlert(t.Context(), "site-a", "id-"+title, patch, s.now(), noMessages))
	}
	indicator("secret-indicator.example", federation.TLPRed)
	s.write(t, targets("false"))
	s.start(t)
	for _, r := range receivers {
		r.status.Store(http.StatusOK)
	}
	for name, r := range receivers {
		natstest.Eventually(t, "all notifications have arrived", func() bool {
			s.passed.Add(int64(time.Second))
			return len(r.texts()) == notifications
		})
		var bodies string
		for _, d := range r.deliveries() {
			bodies += strings.ReplaceAll(d.Body, "id-secret", "")
		}
		if strings.Contains(bodies, "secret") != (r == trusted) || strings.Count(bodies, `"tlp":"red"`) < 2 ||
			!contains(r.texts(), "open") || !strings.Contains(bodies, "open.example") {
			t.Errorf("%s got %s", name, bodies)
		}
	}
	for _, want := range []string{"High: Alert with the label red (site-a)", "High: Retracted alert (site-a)"} {
		if !slices.Contains(chat.texts(), want) {
			t.Errorf("%q is missing in %q", want, chat.texts())
		}
	}
}
