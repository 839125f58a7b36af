package federation_test

import (
	"testing"

	"github.com/auroramesh/auroramesh/shared/federation"
)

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
		if got := r.Match(federation.Candidates{SameFinding: &stored}, noon) != nil; got != want {
			t.Errorf("the record joins an alert of the sender %q: %t, want %t", raisedBy, got, want)
		}
	}
}
