package e2e_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestValuesOfCasesAreSharedFoundWatchedAndErased(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m, ctx := start(t, meshtest.Options{}), t.Context()
	m.awaitPeers(t)
	a, b := "--api-base="+m.Sites[0].API, "--api-base="+m.Sites[1].API
	n := alert("Beacon", federation.High)
	n.IOCs = federation.IOCInput{Items: []federation.IOC{
		{Type: federation.IP, Value: "10.0.0.17"}, {Type: federation.IP, Value: "198.51.100.9"},
	}}
	m.raise(t, 1, n)
	m.setGate(t, 0, "site-b", federation.Outbound, federation.GateSetting{StripIOCs: []federation.IOCType{federation.Domain}})
	id := m.openCase(t, 0, ask.NewCase{
		Title: "Shared case", Alerts: []string{m.arrives(t, 0, "Beacon")[0].ID}, Sites: []federation.SiteID{"site-b"},
	})
	command(t, "cases", "add-value", id[28:], "drop[.]evil.com", "drop.evil.com", "secret-host", "wrong-host", a)
	c := parsed[federation.Case](t, "cases", "remove-value", id[28:], "wrong-host", a)
	if len(c.Values) != 2 {
		t.Fatalf("got the values %+v", c.Values)
	}
	natstest.Eventually(t, "site-b finds the case, because gates do not apply to it", func() bool {
		return strings.Contains(command(t, "search", "evil.com", "--site=site-b", b), "Shared case")
	})

	red := m.openCase(t, 0, ask.NewCase{Title: "Insider", TLP: federation.TLPRed})
	command(t, "cases", "add-value", red, "insider.com", a)
	_, searchErr := m.api[0].Search(ctx, ask.SearchQuery{Value: "insider.com", Site: ask.AllSites})
	_, watchErr := m.api[0].AddIndicators(ctx, ask.NewIndicators{Reason: "r", Items: []ask.IndicatorInput{{Value: "insider.com"}}})
	_, addErr := m.api[0].AppendToCase(ctx, id,
		ask.CaseInput{Kind: federation.EntryNote, AddValues: []federation.CaseValue{{Value: "http://insider.com/a"}}})
	for name, err := range map[string]error{"search": searchErr, "indicator": watchErr, "shared case": addErr} {
		if !fault.Is(err, fault.Conflict) {
			t.Errorf("%s with the value of a red case: got %v, want a conflict", name, err)
		}
	}
	command(t, "cases", "watch", id, a)
	command(t, "cases", "add-value", red, "198.51.100.9", a)
	command(t, "cases", "watch", red, a)
	labels := map[string]federation.TLP{}
	for _, i := range parsed[ask.List[federation.Indicator]](t, "indicators", a).Items {
		labels[i.Value] = i.TLP
	}
	if !maps.Equal(labels, map[string]federation.TLP{"drop.evil.com": "amber", "198.51.100.9": "amber", "insider.com": "red"}) {
		t.Errorf("got the indicators %v", labels)
	}
	if out := command(t, "cases", "values", red, a); !strings.Contains(out, "Shared case") {
		t.Errorf("the case with the same IOC is missing: %s", out)
	}

	command(t, "erase", "entry", c.Values[1].EntryID, "--reason=personal", "--yes", a)
	natstest.Eventually(t, "no site has the erased value", func() bool {
		return len(m.tablesWith(t, 0, "secret-host"))+len(m.tablesWith(t, 1, "secret-host")) == 0
	})
	if found := m.tablesWith(t, 1, "insider.com"); len(found) > 0 {
		t.Errorf("site-b has the value of the red case in %v", found)
	}
	export := t.TempDir() + "/case.zip"
	command(t, "cases", "export", id[28:], export, b)
	command(t, "cases", "verify", export, b)
}
