package alertsink

import (
	"testing"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/storetest"
)

// version returns a version of an alert of site-b.
func version(id string, v int, s federation.Severity) signedAlert {
	return signedAlert{Said: federation.SharedAlert{
		OriginSite: "site-b", OriginID: id, AlertVersion: v,
		NewAlert: federation.NewAlert{Severity: s, Source: "edr", TLP: federation.TLPClear},
	}}
}

// After an outage, a batch often has several versions of one alert, in any order.
func TestGateAdmitsAllVersionsIfItAdmitsOne(t *testing.T) {
	s := sink{store: tablesOf(storetest.Open(t))}
	gates := federation.Gates{Default: federation.Gate{MinSeverity: federation.Critical}}
	critical, lowered := version("one", 1, federation.Critical), version("one", 2, federation.Low)
	for name, batch := range map[string][]signedAlert{
		"in order":         {critical, lowered, version("another", 1, federation.Low)},
		"in reverse order": {lowered, critical, version("another", 2, federation.Low)},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := s.decide(t.Context(), gates, batch)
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
