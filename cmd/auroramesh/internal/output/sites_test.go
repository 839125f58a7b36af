package output

import (
	"bytes"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestSitesTableShowsReasonForOffline(t *testing.T) {
	var out bytes.Buffer
	if err := WriteSites(&out, []federation.Site{{ID: "site-b", Status: federation.Offline,
		Reason: federation.Leaving}}); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "offline (leaving)") {
		t.Error(out.String())
	}
}

func TestSitesTableShowsExchangeModeIfAnySiteUsesRelayMode(t *testing.T) {
	shown := func(sites ...federation.Site) string {
		t.Helper()
		var out bytes.Buffer
		if err := WriteSites(&out, sites); err != nil {
			t.Fatal(err)
		}
		return strings.Join(strings.Fields(out.String()), " ")
	}
	hub, direct, older := federation.Site{ID: "site-a", Exchange: federation.ExchangeHub, Name: "A"},
		federation.Site{ID: "site-b", Exchange: federation.ExchangeDirect, Name: "B"},
		federation.Site{ID: "site-c", Name: "C"}
	if got := shown(hub, direct, older); !strings.Contains(got, "EXCHANGE NAME") || !strings.Contains(got, "hub A") ||
		!strings.Contains(got, "direct B") || !strings.Contains(got, "direct C") {
		t.Error(got)
	}
	if got := shown(direct, older); strings.Contains(got, "EXCHANGE") || strings.Contains(got, "direct") {
		t.Error(got)
	}
}
