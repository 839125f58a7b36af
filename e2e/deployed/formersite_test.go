//go:build linux

package deployed_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// blocks waits until the block list of the site has exactly these domains below bad.example.
func (m *machine) blocks(labels ...string) {
	m.t.Helper()
	natstest.Within(m.t, sitetest.Timeout, fmt.Sprint(m.id, " blocks ", labels), func() bool {
		var got []string
		list := m.Run("indicators", "export", "--type", "domain")
		for _, match := range regexp.MustCompile(`(\w+)\.bad\.example`).FindAllStringSubmatch(list, -1) {
			got = append(got, match[1])
		}
		slices.Sort(got)
		return slices.Equal(got, labels)
	})
}

// alertID returns the ID at this site of the alert with a title.
func (m *machine) alertID(title string) string {
	m.t.Helper()
	page, err := m.api[0].Alerts(m.t.Context(), ask.AlertFilter{})
	m.check(err)
	i := slices.IndexFunc(page.Items, func(a federation.Alert) bool { return a.Title == title })
	if i < 0 {
		m.t.Fatalf("%s lacks the alert %q", m.id, title)
	}
	return page.Items[i].ID
}

// erasesNote erases a note about an alert or a case, and waits until all sites that get the erasure have confirmed it.
func (m *machine) erasesNote(about, text string) {
	m.t.Helper()
	id := regexp.MustCompile(`[0-9a-f-]{36}`).FindString
	entry := id(regexp.MustCompile(".*" + text + ".*").FindString(m.Run("erase", "list", about)))
	erasure := id(m.Run("erase", "entry", entry, "--reason", "test"))
	natstest.Within(m.t, sitetest.Timeout, "all sites confirm the erasure of "+text, func() bool {
		return !strings.Contains(m.Run("erase", "status", erasure), "waiting")
	})
}

func TestRetirementReachesEverySiteAndKeepsIndicators(t *testing.T) {
	t.Parallel()
	berlin, london, paris := meshWithStandby(t, newMachine)
	madrid := berlin.add("madrid")
	madrid.Run("indicators", "add", "a.bad.example", "--reason", "test")
	exchange("before", 4, berlin, london, paris, madrid)
	paris.blocks("a")
	paris.Stop()
	madrid.Run("indicators", "add", "b.bad.example", "--reason", "test")
	london.blocks("a", "b")
	berlin.fails("a site that has joined", "authority", "retire", "madird")
	berlin.fails("is not the primary", "authority", "retire", "berlin")
	berlin.says([]string{"authority", "retire", "madrid"}, "Confirmed by: berlin, london.", "Not confirmed yet by: paris.",
		"auroramesh indicators adopt --site madrid")
	paris.Serve()
	for _, m := range []*machine{berlin, london, paris} {
		m.prints("All 3 sites are connected", "topology")
		m.isHealthy()
		m.has(4)
		m.blocks("a", "b")
	}

	paris.says([]string{"indicators", "--site", "madird"}, "does not know the site")
	paris.says([]string{"cases", "--owner", "madird"}, "does not know the site")
	paris.fails("add --site", "indicators", "withdraw", "a.bad.example")
	paris.Run("indicators", "withdraw", "a.bad.example", "--site", "madrid")
	paris.blocks("b")
	london.blocks("a", "b")
	berlin.Run("authority", "retire", "madrid", "--end-indicators")
	paris.blocks()
	london.blocks()

	madrid.Stop()
	madrid.Run("join", berlin.Invite("madrid"))
	madrid.Serve()
	exchange("after its return", 8, berlin, london, paris, madrid)
	london.blocks("a", "b")
	madrid.Run("indicators", "add", "a.bad.example", "c.bad.example", "--reason", "seen again")
	paris.blocks("b", "c")
}

func TestRebuiltSiteNeedsOneCommandAtEachPeer(t *testing.T) {
	t.Parallel()
	for _, step := range []string{"revoke", "retire"} {
		t.Run(step, func(t *testing.T) {
			t.Parallel()
			testRebuild(t, step)
		})
	}
}

func testRebuild(t *testing.T, step string) {
	berlin, paris := newMachine(t, "berlin"), newMachine(t, "paris")
	berlin.Init("--database-url", sitetest.Database(t))
	berlin.Serve()
	paris.Join(berlin.Site)
	paris.Env = append(paris.Env, "FEDERATION_POLICY_PUBLISHER=madrid")
	paris.Serve()
	old := berlin.admit(newProcess(t, "madrid"))
	exchange("before", 3, berlin, paris, old)
	for _, value := range []string{"a", "b", "c"} {
		old.Run("indicators", "add", value+".bad.example", "--reason", "test")
	}
	opened, err := old.api[0].OpenCase(t.Context(), ask.NewCase{Title: "Ransomware", Sites: []federation.SiteID{"paris"}})
	old.check(err)
	paris.prints("Ransomware", "cases")
	paris.Run("cases", "note", opened.ID, "checked")
	berlin.blocks("a", "b", "c")
	old.destroy()
	berlin.Run("authority", step, "madrid")
	paris.prints("has no policy publisher .* Set FEDERATION_POLICY_PUBLISHER", "doctor")

	madrid := newMachine(t, "madrid")
	join := append([]string{"join", berlin.Invite("madrid")}, madrid.AddressFlags()...)
	madrid.fails("reading the database", append(slices.Clone(join), "--database-url", "sqlite:"+t.TempDir())...)
	out := madrid.Run(join...)
	pin := regexp.MustCompile(`peer-key pin madrid \w+`).FindString(out)
	madrid.Serve()
	madrid.Run("sharing", "resume", "--yes")
	berlin.gets("of the rebuilt site", madrid)
	madrid.prints("This site is rejected by paris", "doctor")
	paris.prints("madrid was rebuilt.* run auroramesh "+pin, "doctor")
	paris.has(3)
	paris.says([]string{"peer-key", "pin", "madird", strings.Fields(pin)[3]}, "reports that madrid was rebuilt")
	paris.Run(strings.Fields(pin)...)
	paris.has(4)
	madrid.has(3)
	paris.prints("All 3 sites are connected", "topology")

	if _, page := paris.page("/cases/" + opened.ID); !strings.Contains(page, "was rebuilt without this case") {
		t.Errorf("the page of the case offers no takeover:\n%s", page)
	}
	paris.Run("cases", "take-over", opened.ID)
	paris.fails("madrid was rebuilt", "cases", "invite", opened.ID, "madrid")
	paris.says([]string{"cases", "note", opened.ID, "continued"}, "Sites that see it: paris.")
	paris.Run("cases", "close", opened.ID)
	paris.Run("alerts", "note", paris.alertID("before at madrid"), "entry point found")
	berlin.says([]string{"alerts", "timeline", berlin.alertID("before at madrid")}, "was rebuilt without it")
	berlin.prints("entry point found", "alerts", "timeline", berlin.alertID("before at madrid"))
	paris.erasesNote(paris.alertID("before at madrid"), "entry point found")
	paris.erasesNote(opened.ID, "continued")
	paris.blocks("a", "b", "c")
	madrid.Run("indicators", "add", "c.bad.example", "--reason", "test")
	madrid.Run("indicators", "withdraw", "c.bad.example")
	paris.blocks("a", "b")
	madrid.blocks()
	berlin.blocks("a", "b")
	berlin.Run("indicators", "adopt", "--site", "madrid", "--yes")
	madrid.blocks("a", "b")

	st, since := madrid.store(), time.Now()
	for _, peer := range []federation.SiteID{"berlin", "paris"} {
		var last federation.Reconciliation
		madrid.raise("for " + string(peer)) // an unchanged result would keep its period
		natstest.Within(t, sitetest.Timeout, string(peer)+" has reconciled the period of the old alert", func() bool {
			last, err = st.LastReconciliation(t.Context(), peer, federation.Outbound)
			return err == nil && last.Until.After(since)
		})
		if last.Extra != 0 {
			t.Errorf("%s wants to return %d alerts", peer, last.Extra)
		}
	}
	for _, m := range []*machine{berlin, paris, madrid} {
		m.isHealthy()
	}
	if log := madrid.Log(); regexp.MustCompile(`(alert|site log) rejected`).MatchString(log) {
		t.Errorf("the rebuilt site has got data of the former one:\n%s", log)
	}
}

func TestRebuiltSiteHoldsAlertsUntilResumedAndAppliesPolicy(t *testing.T) {
	t.Parallel()
	berlin, old, madrid := newMachine(t, "berlin"), newProcess(t, "madrid"), newMachine(t, "madrid")
	berlin.Init()
	berlin.Env = append(berlin.Env, "FEDERATION_POLICY_PUBLISHER=berlin")
	berlin.Serve()
	policy := berlin.write("policy.yaml", "name: baseline\ngate: {except_sources: [hr]}\n")
	berlin.Run("policy", "publish", filepath.Dir(policy), "--yes")

	old.says(append([]string{"join", berlin.Invite("madrid")}, old.AddressFlags()...), "berlin publishes the policy")
	old.says([]string{"sharing", "resume"}, "does not hold")
	old.Serve()
	old.says([]string{"policy", "status"}, "applies no policy")
	old.prints("FEDERATION_POLICY_PUBLISHER=berlin", "doctor")
	old.destroy()
	berlin.Run("authority", "retire", "madrid")

	join := append([]string{"join", berlin.Invite("madrid")}, madrid.AddressFlags()...)
	madrid.fails("invalid --policy-publisher", append(slices.Clone(join), "--policy-publisher", "Berlin!")...)
	madrid.says(append(join, "--policy-publisher", "berlin"), "applies the policies of berlin", "sharing resume")
	berlin.Stop()
	madrid.Serve()
	_, _, _, err := madrid.api[0].Raise(t.Context(),
		federation.NewAlert{Title: "hr", Severity: federation.High, Source: "hr"})
	madrid.check(err)
	madrid.raise("during the hold")
	madrid.prints("was rebuilt without the sharing rules", "doctor")
	holds, err := madrid.store().Holds(t.Context())
	if err != nil || !people.SuspendedSince(holds).IsZero() {
		t.Errorf("the holds %v suspend access: %v", holds, err)
	}
	madrid.says([]string{"sharing", "resume", "--yes"}, "as soon as it has the policy of berlin")
	berlin.Serve()
	berlin.prints("during the hold", "alerts", "--json")
	berlin.gets("after the hold", madrid)
	berlin.has(2)

	madrid.Stop()
	madrid.says([]string{"join", berlin.Invite("madrid", "--again")}, "applies the policies of berlin")
	madrid.says([]string{"sharing", "resume"}, "does not hold")
}

func TestOfflineSiteEndsDistrustedIndicatorsAfterRebuild(t *testing.T) {
	t.Parallel()
	berlin, lisbon := pairWith(t, func(*machine) []string { return nil })
	old := berlin.admit(newProcess(t, "rome"))
	old.Run("indicators", "add", "planted.bad.example", "--reason", "test")
	lisbon.blocks("planted")
	lisbon.Stop()
	old.destroy()
	berlin.Run("authority", "retire", "rome", "--end-indicators")
	berlin.listsAs("current", berlin.add("rome"))
	lisbon.Serve()
	lisbon.blocks()
}
