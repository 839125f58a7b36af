package federation_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// The primary must not forward an alert that the gate of a peer rejects.
func TestPrimaryMayForwardOnlyToPeersWithDefaultGate(t *testing.T) {
	t.Parallel()
	plain := federation.Gate{MinSeverity: federation.High}
	gates := federation.Gates{Default: plain, Peers: map[federation.SiteID]federation.Gate{"site-a": plain, "site-c": plain}}
	high := federation.NewAlert{Title: "x", Severity: federation.High, Source: "edr", TLP: federation.TLPClear}.Alert("1", noon)
	low := federation.NewAlert{Title: "x", Severity: federation.Low, Source: "edr", TLP: federation.TLPClear}.Alert("1", noon)
	if r := gates.Relay(high); !r.Admits("site-a", "site-c") || r.Except != nil {
		t.Errorf("with the same gate for all: %+v", r)
	}
	gates.Peers["site-d"] = federation.Gate{MinSeverity: federation.Low}
	gates.Peers["site-0"] = federation.Gate{MinSeverity: federation.Critical}
	r := gates.Relay(high)
	if diff := cmp.Diff(&federation.Relay{Except: []federation.SiteID{"site-0", "site-d"}}, r); diff != "" {
		t.Errorf("peers with a gate of their own (-want +got):\n%s", diff)
	}
	if !r.Admits("site-a", "site-c") || r.Admits("site-a", "site-d") {
		t.Errorf("the alert is forwarded to %v", r)
	}
	if got := gates.Relay(low); got != nil || got.Admits("site-a", "site-c") {
		t.Errorf("an alert that the default gate rejects may be forwarded: %+v", got)
	}
	gates.Peers["site-a"] = federation.Gate{MinSeverity: federation.Info}
	if r := gates.Relay(high); r.Admits("site-a", "site-c") {
		t.Errorf("an alert from a gate specific to the primary may be forwarded: %+v", r)
	}
}
