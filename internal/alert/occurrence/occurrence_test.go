package occurrence_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/occurrence"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var noon = time.Date(2026, 2, 1, 12, 0, 0, 0, time.UTC)

func TestSensorWithoutKeyClosesOnlyItsOwnAlertsAndThoseFromBeforeUpgrade(t *testing.T) {
	event := federation.NewAlert{Title: "Beacon", Source: "edr", Severity: federation.High, ExternalID: "1", Closed: true}
	r, err := event.Record("1", noon)
	if err != nil {
		t.Fatal(err)
	}
	stored := r.Alert
	r.Tracking.Sender = federation.KeylessSender
	for raisedBy, want := range map[string]bool{
		"": true, federation.KeylessSender: true, federation.TrustedSender: false, "a key": false,
	} {
		stored.Tracking.Sender = raisedBy
		if got := occurrence.Match(r, occurrence.Candidates{SameFinding: &stored}, noon) != nil; got != want {
			t.Errorf("the record joins an alert of the sender %q: %t, want %t", raisedBy, got, want)
		}
	}
}

func TestOtherRecordOfFindingDoesNotJoinMutedAlert(t *testing.T) {
	n := federation.NewAlert{Title: "scan", Source: "ids", Severity: federation.High, ExternalID: "1"}
	muted := n.Alert("id", noon).Mute("rule", false)
	record, err := n.Record("next", noon)
	if err != nil {
		t.Fatal(err)
	}
	joins := func(r federation.Record) bool {
		return occurrence.Match(r, occurrence.Candidates{SameFinding: &muted}, noon) == &muted
	}
	if joins(record) {
		t.Error("a record that no rule hides joins a muted alert")
	}
	closing, hidden := record, record
	closing.Closed, hidden.Alert = true, record.Mute("rule", false)
	if !joins(closing) || !joins(hidden) {
		t.Error("a muted alert misses the records that belong to it")
	}
}

func TestSeverityOfFunctionOutlastsFurtherRecords(t *testing.T) {
	n, at := federation.NewAlert{Title: "Scan", Severity: federation.High, Source: "ids"}, time.Unix(1e9, 0)
	record, err := n.Record("1", at)
	if err != nil {
		t.Fatal(err)
	}
	a, err := record.ApplyTriage(federation.FunctionResult{Severity: federation.Low}, at)
	if err != nil {
		t.Fatal(err)
	}
	a, _ = occurrence.Add(a, record, federation.Finding{}, func(string) bool { return true }, at)
	if r, skipped := (federation.FunctionResult{Severity: federation.Info}).WithoutDecided("a", a, nil); a.Severity != federation.Low ||
		r.Severity != federation.Info {
		t.Errorf("the severity is %s, and the next result skips %v", a.Severity, skipped)
	}
}
