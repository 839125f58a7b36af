package e2e_test

import (
	"fmt"
	"html"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestStormIsNamedMutedAndClosedAcrossSites(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	const alerts = 600
	m := start(t, meshtest.Options{})
	here, origin := "--api-base="+m.Sites[0].API, "--api-base="+m.Sites[1].API
	count := func(i int, text string) int {
		return must(m.api[i].QueryAlerts(t.Context(), ask.QueryRequest{Query: "source:suricata " + text, Limit: 1}))(t).Total
	}
	command(t, "simulate", origin, "--scenario=storm", fmt.Sprint("--count=", alerts+3))
	var storm federation.SiteProblem
	natstest.Eventually(t, "the peer names the storm once, with its rule and its size", func() bool {
		all := problems.At("site-b", must(m.api[0].Problems(t.Context()))(t).Items)
		if len(all) == 1 {
			storm = all[0]
		}
		return strings.Contains(storm.Detail, fmt.Sprint(alerts)) && strings.Contains(storm.Quote, "web shop")
	})

	if _, page := get(t, m.Sites[0].API+"/mesh"); !strings.Contains(page, "Show, close or mute the alerts") {
		t.Error("the map does not lead to the storm")
	}

	rule := federation.NewMuteRule{Title: "Possible exploit*", Reason: "noise", Until: time.Now().Add(time.Hour)}
	if got := must(m.api[0].AddMuteRule(t.Context(), rule))(t); !strings.Contains(got.Hint, "the origin site-b") {
		t.Errorf("a rule without an origin is %+v", got)
	}
	rule.Origin = "site-x"
	if _, err := m.api[0].AddMuteRule(t.Context(), rule); err == nil || !strings.Contains(err.Error(), "peers site-b") {
		t.Errorf("muting an unknown site: %v", err)
	}
	command(t, "mutes", "add", here, "--origin=site-b", "--source=suricata", "--reason=noise")
	natstest.Eventually(t, "the peer has muted the storm", func() bool { return count(0, "status:muted") == alerts })
	command(t, "mutes", "delete", here, must(m.api[0].MuteRules(t.Context()))(t).Items[0].ID)
	natstest.Eventually(t, "the storm is back", func() bool { return count(0, storm.Query+" -status:muted") == alerts })

	var functions []*own
	for i := range 2 {
		functions = append(functions, m.addFunction(t, i, on("tickets", federation.OnAlertChanged)).serve(t, always(`{}`)))
	}
	interrupted := ask.MatchingUpdate{Query: "source:suricata", Status: federation.Resolved, Reason: "broken rule"}
	done := must(m.api[1].UpdateMatching(t.Context(), interrupted))(t)
	out := command(t, "alerts", "set-status-all", origin, "source:suricata", "resolved", "--reason=broken rule", "--yes")
	if done.Next == "" || !strings.Contains(out, fmt.Sprint(alerts-done.Changed, " of ", alerts)) {
		t.Errorf("after %+v, the repetition prints %s", done, out)
	}
	natstest.Eventually(t, "the queue of the peer is clean", func() bool { return count(0, "status:settled") == alerts })
	last := must(m.api[0].QueryAlerts(t.Context(), ask.QueryRequest{Query: "source:suricata", Limit: 1}))(t).Items[0]
	natstest.Eventually(t, "the peer has the reason", func() bool {
		return len(must(m.api[0].Timeline(t.Context(), last.ID))(t).Items) == 1
	})
	for _, f := range functions {
		if calls := f.hasMade(t, alerts).Calls; calls != alerts {
			t.Errorf("a function has got %d changes, want %d", calls, alerts)
		}
	}
}

// follow returns the page behind the link with a text.
func follow(t *testing.T, base, page, text string) string {
	t.Helper()
	link := regexp.MustCompile(`href="([^"]+)">` + text + `<`).FindStringSubmatch(page)
	if link == nil {
		t.Fatalf("no link %q in %s", text, page)
	}
	_, next := get(t, base+html.UnescapeString(link[1]))
	return next
}

func TestLinksForClosingManyAlertsLeaveOutOthers(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 1})
	api, base := m.api[0], m.Sites[0].API
	for i, title := range []string{"Port scan, fast", "Worm", "Beacon"} {
		n := alert(title, federation.High)
		n.IOCs.Items = []federation.IOC{{Type: federation.IP, Value: fmt.Sprint("203.0.113.", i+1)}}
		must(api.RaiseRecord(t.Context(), n))(t)
	}
	must(api.AddIndicators(t.Context(), ask.NewIndicators{Reason: "advisory", Items: []ask.IndicatorInput{{Value: "203.0.113.3"}}}))(t)
	var page string
	natstest.Eventually(t, "the form counts the alert with an indicator", func() bool {
		_, page = get(t, base+"/alerts/matching?query=status:open")
		return strings.Contains(page, "With an indicator: 1.")
	})
	if page = follow(t, base, page, "Leave them out"); !strings.Contains(page, `id="total">2 alerts`) {
		t.Errorf("the form without that alert is %s", page)
	}

	ids := map[string]string{}
	for title, rule := range map[string]federation.NewMuteRule{"Port scan": {Title: "port scan, *"}, "Worm": {IOC: "203.0.113.2"}} {
		rule.Reason, rule.Until = "noise", time.Now().Add(time.Hour)
		ids[title] = must(api.AddMuteRule(t.Context(), rule))(t).ID
	}
	for title, id := range ids {
		_, page = get(t, base+"/policy?added="+id)
		page = follow(t, base, page, "these alerts")
		for other := range ids {
			if isListed := strings.Contains(page, `aria-label="Select `+other); isListed != (other == title) {
				t.Errorf("after muting %q, the alerts to close include %q: %t", title, other, isListed)
			}
		}
	}
}
