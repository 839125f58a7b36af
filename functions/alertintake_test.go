package functions_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/alertintake"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// intakeSite is a site that runs alertintake. It shares high and critical alerts with site-b.
type intakeSite struct {
	*testing.T
	store   *store.Store
	bus     *function.Bus
	metrics *prometheus.Registry
}

func startIntake(t *testing.T) intakeSite {
	t.Helper()
	return startIntakeWithClock(t, time.Now)
}

func startIntakeWithClock(t *testing.T, now func() time.Time) intakeSite {
	t.Helper()
	t.Parallel()
	st, srv, metrics := storetest.Open(t), natstest.Start(t, own), prometheus.NewRegistry()
	storetest.AddPeer(t, st, own, "site-b", time.Now())
	bus := natstest.Bus(t, srv, own, "alertintake")
	gate := federation.Gate{MinSeverity: federation.High}
	natstest.Run(t, bus, alertintake.New(gate, st, bus, metrics, slog.New(slog.DiscardHandler), now))
	s := intakeSite{t, st, natstest.Bus(t, srv, own, "test"), metrics}
	storetest.ClearOutbox(s, s.store)
	return s
}

// subjects deletes the messages in the outbox and returns their number by subject.
func (s intakeSite) subjects() map[string]int {
	s.Helper()
	n := map[string]int{}
	for _, q := range storetest.ClearOutbox(s, s.store) {
		n[q.Subject]++
	}
	return n
}

func (s intakeSite) raise(alert federation.NewAlert) ask.SingleRaiseResult {
	s.Helper()
	raised, err := function.Ask(s.Context(), s.bus, own, ask.RaiseAlert, alert)
	if err != nil {
		s.Fatal(err)
	}
	return raised
}

// answer is the result for one alert of a batch, with the alert decoded.
type answer struct {
	ask.RaiseResult
	alert federation.Alert
}

func (s intakeSite) raiseAll(items ...ask.RaiseRequest) []answer {
	s.Helper()
	raised, err := function.Ask(s.Context(), s.bus, own, ask.RaiseAlerts, ask.RaiseBatch{Items: items})
	if err != nil || len(raised.Items) != len(items) {
		s.Fatalf("%d answers to %d alerts: %v", len(raised.Items), len(items), err)
	}
	answers := make([]answer, len(items))
	for i, r := range raised.Items {
		answers[i].RaiseResult = r
		if r.Alert == nil {
			continue
		}
		err := json.Unmarshal(r.Alert, &answers[i].alert)
		if a := answers[i].alert; err != nil || a.ID != r.ID {
			s.Fatalf("the answer for alert %s has %s: %v", r.ID, r.Alert, err)
		}
	}
	return answers
}

func (s intakeSite) equal(what string, got, want any) {
	s.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		s.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

// counts returns the values of a metric by the values of its labels.
func (s intakeSite) counts(metric string) map[string]int {
	s.Helper()
	families, err := s.metrics.Gather()
	if err != nil {
		s.Fatal(err)
	}
	counts := map[string]int{}
	for _, f := range families {
		for _, series := range f.GetMetric() {
			var labels []string
			for _, l := range series.GetLabel() {
				labels = append(labels, l.GetValue())
			}
			if f.GetName() == metric {
				counts[strings.Join(labels, " ")] = int(series.GetCounter().GetValue())
			}
		}
	}
	return counts
}

func newAlert(title string, severity federation.Severity) federation.NewAlert {
	return federation.NewAlert{Title: title, Severity: severity, Source: "edr"}
}

// raiseRequest returns a new alert with the audit record of its request.
func raiseRequest(title string, severity federation.Severity) ask.RaiseRequest {
	return ask.RaiseRequest{Alert: newAlert(title, severity), Audit: &access.Entry{
		ID: uuid.New().String(), At: time.Now(), Kind: access.KindLocal, Who: "local",
		Action: "POST /api/v1/alerts", Target: "/api/v1/alerts",
	}}
}

var (
	sharedHigh  = subject.Alert(federation.High)
	storedEvent = subject.Event(own, federation.AlertStored)
	updateEvent = subject.Event(own, federation.AlertUpdated)
)

func TestGateDecidesWhichNewAlertsAreShared(t *testing.T) {
	s := startIntake(t)
	high := s.raise(newAlert("high", federation.High))
	s.equal("messages about a high alert", s.subjects(), map[string]int{sharedHigh: 1, storedEvent: 1})
	s.raise(newAlert("low", federation.Low))
	s.equal("messages about a low alert", s.subjects(), map[string]int{storedEvent: 1})
	// A gate that removes IOCs needs a copy for its peer alone.
	strips := federation.GateSetting{StripIOCs: []federation.IOCType{federation.FilePath}}
	if _, err := s.store.SetGate(t.Context(), "site-b", federation.Outbound, strips, time.Now()); err != nil {
		t.Fatal(err)
	}
	s.raise(newAlert("another high", federation.High))
	s.equal("messages with a copy for site-b", s.subjects(),
		map[string]int{sharedHigh: 1, subject.AlertTo(federation.High, "site-b"): 1, storedEvent: 1})
	if stored, err := s.store.Alert(t.Context(), high.Alert.ID); err != nil || !high.Created || stored.Title != "high" {
		t.Errorf("the high alert is %+v (created: %t), %v", stored, high.Created, err)
	}
	s.equal("outcomes", s.counts("aurora_alerts_raised_total"), map[string]int{"shared high": 2, "kept low": 1})
	s.equal("decisions", s.counts("aurora_sharing_decisions_total"),
		map[string]int{"admitted site-b admitted": 2, "kept site-b min_severity": 1})
}

func TestRaisingDuplicateReturnsExistingAlert(t *testing.T) {
	s := startIntake(t)
	first := s.raise(newAlert("same", federation.High))
	storetest.ClearOutbox(s, s.store)
	second := s.raise(newAlert("same", federation.High))
	if !first.Created || second.Created || second.Alert.ID != first.Alert.ID {
		t.Errorf("first %+v, second %+v", first, second)
	}
	s.equal("messages about a duplicate", s.subjects(), map[string]int{})
	s.equal("outcomes", s.counts("aurora_alerts_raised_total"), map[string]int{"shared high": 1, "duplicate high": 1})
}

func TestUpdateIsSharedOnlyIfItChangesTheAlert(t *testing.T) {
	now := time.Now() // the number of a version depends on the age of the alert
	s := startIntakeWithClock(t, func() time.Time { return now })
	raised := s.raise(newAlert("one", federation.High))
	storetest.ClearOutbox(s, s.store)
	update := func(patch federation.AlertPatch) {
		t.Helper()
		if _, err := function.Ask(t.Context(), s.bus, own, ask.UpdateAlert,
			ask.AlertUpdate{ID: raised.Alert.ID, Patch: patch}); err != nil {
			t.Fatal(err)
		}
	}
	update(federation.AlertPatch{Title: new("two")})
	s.equal("messages about a new title", s.subjects(), map[string]int{sharedHigh: 1, updateEvent: 1})
	update(federation.AlertPatch{Title: new("two")})
	s.equal("messages about the same title", s.subjects(), map[string]int{})
	update(federation.AlertPatch{Retraction: "a test"})
	queued := storetest.ClearOutbox(s, s.store)
	if len(queued) != 2 || !queued[0].Withdraws || queued[0].Version != 3 {
		t.Errorf("messages about a retraction: %+v", queued)
	}
}

func TestUpdateAllAppliesOtherChangesIfOneFails(t *testing.T) {
	s := startIntake(t)
	var ids []string
	for _, title := range []string{"one", "two", "three"} {
		ids = append(ids, s.raise(newAlert(title, federation.Low)).Alert.ID)
	}
	done, err := function.Ask(t.Context(), s.bus, own, ask.UpdateAlerts,
		ask.AlertsUpdate{IDs: []string{ids[0], "nowhere", ids[2]}, Status: federation.Resolved})
	if err != nil {
		t.Fatal(err)
	}
	for i, item := range done.Items {
		if unknown := i == 1; (item.Problem != "") != unknown || unknown && !strings.Contains(item.Problem, "nowhere") {
			t.Errorf("item %d: %+v", i, item)
		}
	}
	for i, want := range []federation.AlertStatus{federation.Resolved, federation.New, federation.Resolved} {
		if alert, err := s.store.Alert(t.Context(), ids[i]); err != nil || alert.Status != want {
			t.Errorf("alert %d is %s, want %s: %v", i, alert.Status, want, err)
		}
	}
}

func TestRaiseAllStoresValidAlertsAmongInvalidOnes(t *testing.T) {
	s := startIntake(t)
	large := raiseRequest("large", federation.Low)
	large.Alert.RawLog = federation.RawLog(strings.Repeat("x", federation.MaxRawLog))
	first := s.raiseAll(large)[0]

	got := s.raiseAll(raiseRequest("one", federation.High), raiseRequest("", federation.High), raiseRequest("large", federation.Low),
		raiseRequest("two", "awful"), raiseRequest("one", federation.High))
	if !got[0].Created || got[0].alert.Title != "one" || got[0].Problem != nil {
		t.Errorf("valid alert: %+v", got[0])
	}
	for n, field := range map[int]string{1: "title", 3: "severity"} {
		if p := got[n].Problem; p == nil || p.Code != fault.Invalid || p.Fields[0].Name != field {
			t.Errorf("alert with an invalid %s: %+v", field, got[n])
		}
	}
	if got[4].Created || got[4].ID != got[0].ID {
		t.Errorf("duplicate in the same request: %+v", got[4])
	}
	if got[2].Created || got[2].ID != first.ID || got[2].alert.RawLog == "" {
		t.Errorf("duplicate of the large alert: %d bytes", len(got[2].Alert))
	}
	var records []string
	page, err := s.store.Audit(t.Context(), 0, 10)
	for _, r := range page {
		records = append(records, fmt.Sprint(r.Result, " ", r.Target))
	}
	if err != nil {
		t.Fatal(err)
	}
	s.equal("audit records", records,
		[]string{"200 /api/v1/alerts", "200 /api/v1/alerts", "201 /api/v1/alerts/" + got[0].ID,
			"201 /api/v1/alerts/" + first.ID})
	none, err := function.Ask(t.Context(), s.bus, own, ask.RaiseAlerts, ask.RaiseBatch{})
	if !fault.Is(err, fault.Invalid) {
		t.Errorf("a request without alerts: %+v, %v", none, err)
	}
}

// The alert that was stored first may be much larger than its duplicate in the request.
func TestDuplicatesThatExceedResponseLimitAreReturnedAsIDs(t *testing.T) {
	s := startIntake(t)
	var duplicates []ask.RaiseRequest
	for n := range 8 {
		large := ask.RaiseRequest{Alert: newAlert(fmt.Sprint("large ", n), federation.Low)}
		large.Alert.RawLog = federation.RawLog(strings.Repeat("x", federation.MaxRawLog))
		s.raiseAll(large)
		duplicates = append(duplicates, raiseRequest(large.Alert.Title, federation.Low))
	}
	omitted := 0
	for _, r := range s.raiseAll(duplicates...) {
		if r.Alert == nil {
			omitted++
		}
		if r.Created || r.ID == "" || (r.Alert != nil) != (r.alert.RawLog != "") {
			t.Errorf("duplicate of a large alert: created %t, ID %q, %d bytes", r.Created, r.ID, len(r.Alert))
		}
	}
	if omitted == 0 || omitted == len(duplicates) {
		t.Errorf("%d of %d alerts are omitted", omitted, len(duplicates))
	}
}
