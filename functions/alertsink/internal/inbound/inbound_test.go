package inbound

import (
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/alertid"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// version returns a version of an alert of site-b.
func version(id string, v int, s federation.Severity) Alert {
	return Alert{Said: federation.SharedAlert{
		OriginSite: "site-b", OriginID: id, AlertVersion: v,
		NewAlert: federation.NewAlert{Severity: s, Source: "edr", TLP: federation.TLPClear},
	}}
}

// After an outage, a batch often has several versions of one alert, in any order.
func TestGateAdmitsAllVersionsIfItAdmitsOne(t *testing.T) {
	g := NewGate("site-a", storetest.Open(t))
	gates := federation.Gates{Default: federation.Gate{MinSeverity: federation.Critical}}
	critical, lowered := version("one", 1, federation.Critical), version("one", 2, federation.Low)
	for name, batch := range map[string][]Alert{
		"in order":         {critical, lowered, version("another", 1, federation.Low)},
		"in reverse order": {lowered, critical, version("another", 2, federation.Low)},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := g.decide(t.Context(), gates, batch)
			if err != nil {
				t.Fatal(err)
			}
			for i, want := range []bool{true, true, false} {
				if got[i].Admitted != want {
					t.Errorf("version %d of %s: admitted is %t, want %t", batch[i].Said.AlertVersion, batch[i].Said.OriginID,
						got[i].Admitted, want)
				}
			}
		})
	}
}

func TestLocalIDKeepsOrderAndDependsOnOrigin(t *testing.T) {
	const first, second = "0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f", "0192f3a0-7c1e-7d5b-8000-000000000000"
	id := alertid.AtPeer("site-b", first)
	if want := "0192f3a0-7c1e-8d5a-946e-6478169afe3f"; id != want { // links break if it changes
		t.Errorf("the ID is %s, want %s", id, want)
	}
	if id >= alertid.AtPeer("site-b", second) || id == alertid.AtPeer("site-c", first) || id == alertid.AtPeer("site-c", id) {
		t.Errorf("%s is out of order, or another peer can choose it", id)
	}
}

func TestAlertThatReturnsInNewVersionCountsAsChanged(t *testing.T) {
	now := time.Now()
	a := federation.Alert{ID: "a", Version: 7, Origin: &federation.Origin{RaisedAt: now.Add(-time.Hour)}}
	arrived := []intake.ReceivedAlert{{Alert: a, Arrival: intake.Stored}}
	if events := Events("site-a", now, arrived, recoverydb.Recovery{}); len(events) != 1 {
		t.Errorf("without a recovery, there are %d events, want 1", len(events))
	}
	events := Events("site-a", now, arrived, recoverydb.Recovery{NoticedAt: now})
	if len(events) != 2 || !strings.Contains(string(events[1].Payload), `"change":"v7"`) {
		t.Errorf("after a recovery, the events are %+v", events)
	}
}

func TestAlertThatArrivesAfterItsErasureCausesNoEvent(t *testing.T) {
	a := federation.Alert{ID: "a", Version: 1, Origin: &federation.Origin{}, Erased: federation.EraseAlert}
	if events := Events("site-a", time.Now(), []intake.ReceivedAlert{{Alert: a, Arrival: intake.Stored}}, recoverydb.Recovery{}); len(events) > 0 {
		t.Errorf("the events are %+v", events)
	}
}
