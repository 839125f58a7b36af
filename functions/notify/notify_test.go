package notify_test

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/alertrelay"
	"github.com/auroramesh/auroramesh/functions/notify"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/indicatordb"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/notifydb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// delivery is a webhook that a receiver has got.
type delivery struct {
	ID    string
	Count int
	Texts []string
	Body  string
}

// receiver records webhooks. While its status is not 200, it records none.
type receiver struct {
	*httptest.Server
	status atomic.Int64
	failed atomic.Int64 // number of failed attempts

	mu  sync.Mutex
	got []delivery
}

func newReceiver(t testing.TB) *receiver {
	t.Helper()
	return newFilteringReceiver(t, func(string) int { return http.StatusOK })
}

// newFilteringReceiver returns a receiver that records only the webhooks for which filter returns the status 200.
func newFilteringReceiver(t testing.TB, filter func(body string) (status int)) *receiver {
	t.Helper()
	r := &receiver{}
	r.status.Store(http.StatusOK)
	r.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if status := r.status.Load(); status != http.StatusOK {
			r.failed.Add(1)
			w.WriteHeader(int(status))
			return
		}
		data, err := io.ReadAll(req.Body)
		if err != nil {
			return // the sender was killed
		}
		if status := filter(string(data)); status != http.StatusOK {
			r.failed.Add(1)
			w.WriteHeader(status)
			return
		}
		var body struct {
			Data struct {
				Count int
				Items []struct{ Text string }
			}
		}
		if err := json.Unmarshal(data, &body); err != nil {
			t.Errorf("got %s: %v", data, err)
		}
		d := delivery{ID: req.Header.Get("Webhook-Id"), Count: body.Data.Count, Body: string(data)}
		for _, item := range body.Data.Items {
			d.Texts = append(d.Texts, item.Text)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.got = append(r.got, d)
	}))
	t.Cleanup(r.Close)
	return r
}

func (r *receiver) deliveries() []delivery {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.got)
}

// messages returns the deliveries without repetitions, which a timeout or an expired lease causes.
func (r *receiver) messages() []delivery {
	seen := map[string]bool{}
	return slices.DeleteFunc(r.deliveries(), func(d delivery) bool {
		repeated := seen[d.ID]
		seen[d.ID] = true
		return repeated
	})
}

// texts returns the texts of all notifications. Repeated messages count once.
func (r *receiver) texts() (all []string) {
	for _, d := range r.messages() {
		all = append(all, d.Texts...)
	}
	return all
}

// site is a site with the functions notify and alertrelay, and a clock that a test can move.
type site struct {
	server *server.Server
	store  *store.Store
	bus    *function.Bus // of alertrelay, to wake it
	file   string
	passed atomic.Int64
}

func (s *site) now() time.Time { return time.Now().Add(time.Duration(s.passed.Load())) }

func newSite(t testing.TB, targets string, receivers ...*receiver) *site {
	t.Helper()
	s := &site{server: natstest.Start(t, "site-a"), store: storetest.Open(t), file: filepath.Join(t.TempDir(), "notify.yaml")}
	for _, r := range receivers {
		targets = strings.Replace(targets, "URL", r.URL, 1)
	}
	s.write(t, targets)
	if err := os.WriteFile(filepath.Join(filepath.Dir(s.file), "key"), []byte("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.bus = natstest.Bus(t, s.server, "site-a", "alertrelay")
	natstest.Run(t, s.bus, alertrelay.New(federation.Gate{MinSeverity: federation.High}, stream.Limits{}, s.store,
		s.bus, prometheus.NewRegistry(), s.now))
	return s
}

func (s *site) write(t testing.TB, targets string) {
	t.Helper()
	if err := os.WriteFile(s.file, []byte("targets: "+targets), 0o600); err != nil {
		t.Fatal(err)
	}
}

// start starts a replica of notify and returns its connection.
func (s *site) start(t testing.TB) *function.Bus {
	t.Helper()
	bus := natstest.Bus(t, s.server, "site-a", "notify")
	natstest.Run(t, bus, notify.New(s.file, nil, s.store, bus, prometheus.NewRegistry(), slog.New(slog.DiscardHandler), s.now))
	return bus
}

// raise stores alerts in one transaction, with their event.
func (s *site) raise(t testing.TB, severity federation.Severity, titles ...string) {
	t.Helper()
	records := make([]intake.NewRecord, len(titles))
	for i, title := range titles {
		n := federation.NewAlert{Title: title, Severity: severity, Source: "edr", AffectedAssets: []string{title}}
		records[i] = intake.NewRecord{Record: federation.Record{Alert: n.Alert("id-"+title, s.now())},
			Share: func(federation.Gates, federation.Alert) ([]outboxdb.Outgoing, error) { return nil, nil }}
	}
	if _, err := s.store.RaiseAlerts(t.Context(), "site-a", federation.Gate{}, records); err != nil {
		t.Fatal(err)
	}
	s.wakeRelay(t)
}

// wakeRelay makes alertrelay publish the events that the test has stored.
func (s *site) wakeRelay(t testing.TB) {
	t.Helper()
	if err := s.bus.Wake("alertrelay"); err != nil {
		t.Fatal(err)
	}
}

func contains(texts []string, title string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, ": "+title+" on") })
}

const tickets = `{kind: json, url: "URL", secret_file: key, group_for: 1s, alerts: {min_severity: high}}`

// The receiver is down for ten minutes. Meanwhile the function is killed.
func TestEveryNotificationArrivesAfterOutageAndKill(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	r := newReceiver(t)
	s := newSite(t, "{tickets: "+tickets+"}", r)
	first := s.start(t)
	s.awaitConsumer(t)
	s.raise(t, federation.High, "before")
	natstest.Eventually(t, "the first notification", func() bool { return contains(r.texts(), "before") })

	r.status.Store(http.StatusServiceUnavailable)
	s.raise(t, federation.Critical, "during-1")
	natstest.Eventually(t, "a failed attempt", func() bool { return r.failed.Load() > 0 })
	id, err := first.Conn().GetClientID()
	if err != nil {
		t.Fatal(err)
	}
	first.Conn().Close() // as if the process were killed
	// An event that the server sends to the killed replica is repeated later, and so changes the order.
	natstest.Eventually(t, "the server has noticed the kill", func() bool { return s.server.GetClient(id) == nil })
	s.raise(t, federation.High, "while-dead-1", "while-dead-2")
	s.raise(t, federation.Low, "too-low")
	s.start(t)
	for minute := range 10 {
		attempts := s.state(t, "tickets").Attempts
		s.raise(t, federation.High, fmt.Sprintf("minute-%d", minute))
		s.passed.Add(int64(time.Minute))
		natstest.Eventually(t, "another attempt", func() bool { return s.state(t, "tickets").Attempts > attempts })
	}
	natstest.Eventually(t, "all are stored", func() bool { return s.state(t, "tickets").Pending >= 13 })
	r.status.Store(http.StatusOK)
	s.passed.Add(int64(time.Minute))
	want := []string{"before", "during-1", "while-dead-1", "while-dead-2"}
	for minute := range 10 {
		want = append(want, fmt.Sprintf("minute-%d", minute))
	}
	natstest.Eventually(t, "all notifications", func() bool {
		s.passed.Add(int64(time.Second)) // a failed attempt can end after the last minute, and start another pause
		return len(r.texts()) >= len(want)
	})
	texts := r.texts()
	for i, title := range want {
		if len(texts) != len(want) || !contains(texts[i:i+1], title) {
			t.Fatalf("got %q, want %q in this order", texts, want)
		}
	}
	if n := len(r.messages()); n > 4 {
		t.Errorf("the notifications of the outage arrived in %d messages", n)
	}
}

// A message was delivered, but the function was killed before it stored this.
func TestRepeatedMessageHasSameIDAndBody(t *testing.T) {
	t.Parallel()
	r := newReceiver(t)
	s := newSite(t, "{tickets: "+tickets+"}", r)
	s.start(t)
	s.raise(t, federation.High, "one")
	natstest.Eventually(t, "the notification", func() bool { return len(r.messages()) == 1 })
	first := r.deliveries()[0]
	natstest.Eventually(t, "the stored result", func() bool {
		targets, err := s.store.NotificationTargets(t.Context(), []string{"tickets"})
		return err == nil && targets[0].Sent == 1
	})
	s.raise(t, federation.High, "two")
	limits := notifydb.NotificationLimits{Before: s.now().Add(time.Hour), Most: 100, First: 100}
	var again [2]federation.NotificationMessage
	natstest.Eventually(t, "the next notification or its delivery", func() bool { return len(r.messages()) == 2 })
	for i := range again {
		if err := s.store.AddNotifications(t.Context(), []federation.Notification{{Target: "other", About: "x", Kind: "alert", At: s.now(), Body: json.RawMessage("{}")}}); err != nil {
			t.Fatal(err)
		}
		var err error
		if again[i], _, err = s.store.NextNotifications(t.Context(), "other", fmt.Sprintf("msg_%d", i), s.now(), limits); err != nil {
			t.Fatal(err)
		}
	}
	if again[0].ID != "msg_0" || again[1].ID != "msg_0" || again[1].Count != 1 || first.ID == r.messages()[1].ID {
		t.Errorf("the repeated message is %+v, the first one %+v", again[1], again[0])
	}
}

func TestMassOfAlertsIsOneChatMessage(t *testing.T) {
	t.Parallel()
	r := newReceiver(t)
	s := newSite(t, `{chat: {kind: slack, url: "URL", group_for: 30m, alerts: , links: [down]}}`, r)
	s.start(t)
	for batch := range 5 {
		titles := make([]string, 200)
		for i := range titles {
			titles[i] = fmt.Sprintf("drill-%d-%d", batch, i)
		}
		s.raise(t, federation.Medium, titles...)
	}
	s.raise(t, federation.Critical, "real")
	natstest.Eventually(t, "all notifications are pending", func() bool {
		targets, err := s.store.NotificationTargets(t.Context(), []string{"chat"})
		return err == nil && targets[0].Pending == 1001
	})
	s.passed.Add(int64(30 * time.Minute))
	natstest.Eventually(t, "all notifications", func() bool {
		targets, err := s.store.NotificationTargets(t.Context(), []string{"chat"})
		return err == nil && targets[0].Sent == 1001
	})
	got := r.messages()
	if len(got) != 1 || !strings.Contains(got[0].Body, "Critical: real on real") {
		t.Errorf("got %d messages: %+v", len(got), got)
	}
}

func TestAlertWithoutOwnerIsReportedOnce(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	r := newReceiver(t)
	s := newSite(t, `{chat: {kind: json, url: "URL", secret_file: key, group_for: 1s, unowned: {after: 15m}, silent_sources: {edr: 1h, wazuh: 1h}}}`, r)
	s.raise(t, federation.Critical, "forgotten", "owned", "closed")
	s.raise(t, federation.High, "less-severe")
	own := func([]federation.Entry) (logdb.NewEntry, error) {
		return logdb.NewEntry{Kind: federation.EntryOwner, Body: federation.OwnerBody{Owner: "ada"}}, nil
	}
	if _, err := s.store.AppendEntry(t.Context(), "site-a", "id-owned", s.now(), own); err != nil {
		t.Fatal(err)
	}
	if _, err := s.store.UpdateAlert(t.Context(), "site-a", "id-closed", federation.AlertPatch{Status: federation.Resolved}, s.now(), nil); err != nil {
		t.Fatal(err)
	}
	s.start(t)
	natstest.Eventually(t, "the source that has sent nothing", func() bool { return len(r.texts()) == 1 })
	if text := r.texts()[0]; text != "Source wazuh has never sent an alert" {
		t.Errorf("before 15 minutes: %q", text)
	}
	s.passed.Add(int64(16 * time.Minute))
	natstest.Eventually(t, "the alert without an owner", func() bool { return contains(r.texts(), "forgotten") })
	s.passed.Add(int64(time.Hour))
	natstest.Eventually(t, "the silent source", func() bool {
		return slices.ContainsFunc(r.texts(), func(text string) bool { return strings.HasPrefix(text, "Source edr has sent nothing since") })
	})
	if texts := r.texts(); len(texts) != 3 {
		t.Errorf("got %q, want three notifications", texts)
	}
}

func TestRisenSeverityIsReportedOnce(t *testing.T) {
	t.Parallel()
	r := newReceiver(t)
	s := newSite(t, "{tickets: "+tickets+"}", r)
	s.raise(t, federation.Low, "rising", "noted") // before the function runs
	s.start(t)
	s.passed.Add(int64(time.Hour))
	change := func(id string, patch federation.AlertPatch) {
		t.Helper()
		if _, err := s.store.UpdateAlert(t.Context(), "site-a", id, patch, s.now(), func(_, after federation.Alert) ([]outboxdb.Outgoing, error) {
			return []outboxdb.Outgoing{outboxdb.EventMessage("site-a", federation.Event{Kind: federation.AlertUpdated, At: s.now(), Alert: &after}, id)}, nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	change("id-rising", federation.AlertPatch{Severity: federation.High})
	change("id-rising", federation.AlertPatch{Severity: federation.Critical})
	change("id-noted", federation.AlertPatch{Severity: federation.Medium})
	s.raise(t, federation.High, "last")
	natstest.Eventually(t, "the last notification", func() bool { return contains(r.texts(), "last") })
	if texts := r.texts(); len(texts) != 2 || !contains(texts, "rising") {
		t.Errorf("got %q, want one notification about the alert whose severity has risen", texts)
	}
}

func TestUndeliverableNotificationIsDroppedAndCounted(t *testing.T) {
	t.Parallel()
	r := newReceiver(t)
	r.status.Store(http.StatusBadRequest)
	s := newSite(t, "{tickets: "+tickets+"}", r)
	bus := s.start(t)
	s.raise(t, federation.High, "rejected")
	var state federation.NotificationTarget
	natstest.Eventually(t, "the dropped notification", func() bool {
		if s.passed.Add(int64(time.Minute)); r.failed.Load() > 3 {
			s.passed.Add(int64(time.Hour))
		}
		list, err := function.Ask(t.Context(), bus, "site-a", ask.NotificationTargets, ask.None{})
		if err == nil {
			state = list.Items[0]
		}
		return state.Dropped == 1
	})
	if waited := time.Duration(s.passed.Load()); waited < 24*time.Hour {
		t.Errorf("it was dropped after %s", waited)
	}
	if state.Pending != 0 || state.FailingSince == nil || !strings.Contains(state.Error, "400 Bad Request") {
		t.Errorf("got %+v", state)
	}
	r.status.Store(http.StatusOK)
	s.raise(t, federation.High, "next")
	natstest.Eventually(t, "the next notification", func() bool {
		s.passed.Add(int64(time.Minute))
		return contains(r.texts(), "next")
	})
}

func TestEventsWaitUntilFileIsCorrect(t *testing.T) {
	t.Parallel()
	r := newReceiver(t)
	s := newSite(t, "{tickets: {kind: json}}")
	bus := natstest.Bus(t, s.server, "site-a", "notify")
	running, err := function.Start(notify.New(s.file, nil, s.store, bus, prometheus.NewRegistry(), slog.New(slog.DiscardHandler), s.now), bus,
		function.NewMetrics(prometheus.NewRegistry()), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = running.Stop(t.Context()) })
	natstest.Eventually(t, "the problem in the health of the function", func() bool {
		why := running.NotReady(t.Context())
		return why != nil && strings.Contains(why.Error(), "targets.tickets.url")
	})
	s.write(t, strings.Replace("{tickets: "+tickets+"}", "URL", r.URL, 1))
	natstest.Eventually(t, "the function to be ready", func() bool { return running.NotReady(t.Context()) == nil })
	s.raise(t, federation.High, "later")
	natstest.Eventually(t, "the notification", func() bool { return contains(r.texts(), "later") })
}

func TestQuerySelectsAlertsOfTarget(t *testing.T) {
	t.Parallel()
	r := newReceiver(t)
	s := newSite(t, "{soc: {kind: json, url: URL, secret_file: key, group_for: 1s, alerts: {query: '-scan -bea* wildcards:on -pi*'}}}", r)
	s.start(t)
	s.awaitConsumer(t)
	s.raise(t, federation.Low, "Port scan", "Ping", "Beacon")
	natstest.Eventually(t, "the alert has arrived", func() bool { return contains(r.texts(), "Beacon") })
	if texts := r.texts(); len(texts) != 1 {
		t.Errorf("got %q", texts)
	}
}

func (s *site) awaitConsumer(t testing.TB) {
	t.Helper()
	natstest.Eventually(t, "notify reads the events", func() bool {
		_, err := s.bus.JetStream().Consumer(t.Context(), subject.EventStream("site-a"), subject.NotifyConsumer)
		return err == nil
	})
}

func TestSightingInRedAlertNotifiesWithoutItsValue(t *testing.T) {
	t.Parallel()
	r := newReceiver(t)
	s := newSite(t, "{soc: {kind: json, url: URL, secret_file: key, group_for: 1s, sightings: true}}", r)
	s.start(t)
	s.awaitConsumer(t)
	for value, label := range map[string]federation.TLP{"open.example": "", "secret.example": federation.TLPRed} {
		if err := s.store.StoreSightings(t.Context(), "site-a", []indicatordb.SearchedIndicator{{
			Indicator: federation.Indicator{Site: "site-a", Type: "domain", Value: value, TLP: federation.TLPAmber},
			Found:     federation.Sighting{Site: "site-a", State: federation.SearchComplete, Alerts: 1}, Strictest: label,
		}}, s.now()); err != nil {
			t.Fatal(err)
		}
	}
	s.wakeRelay(t)
	natstest.Eventually(t, "both sightings have arrived", func() bool { return len(r.texts()) == 2 })
	if got := fmt.Sprint(r.deliveries()); !strings.Contains(got, "open[.]example") || strings.Contains(got, "secret") {
		t.Errorf("got %s", got)
	}
}

func TestAlertsAfterLossOfStreamAreNotified(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	r := newReceiver(t)
	s := newSite(t, "{tickets: "+tickets+"}", r)
	s.start(t)
	s.awaitConsumer(t)
	natstest.DeleteStream(t, s.bus.JetStream(), subject.EventStream("site-a"))
	if _, err := s.bus.JetStream().CreateOrUpdateStream(t.Context(), stream.Events("site-a")); err != nil {
		t.Fatal(err)
	}
	s.raise(t, federation.High, "after")
	natstest.Within(t, time.Minute, "the notification", func() bool { return contains(r.texts(), "after") })
}
