//go:build linux

package deployed_test

import (
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// incidents returns the last action by incident, for the events of PagerDuty that contain a text.
func incidents(t *testing.T, pagerDuty *receiver, text string) map[string]string {
	actions := map[string]string{}
	for _, body := range pagerDuty.with(text) {
		var event struct {
			Key    string `json:"dedup_key"`
			Action string `json:"event_action"`
		}
		if err := json.Unmarshal([]byte(body), &event); err != nil {
			t.Fatal(err)
		}
		if actions[event.Key] == "resolve" {
			t.Errorf("an incident has an event after its end: %s", body)
		}
		actions[event.Key] = event.Action
	}
	return actions
}

// startPaging starts an Alertmanager and three sites that send to it. It uses the files of the manual, with other
// addresses and shorter times.
func startPaging(t *testing.T, berlin, paris, lisbon *machine, repeat string) (pagerDuty *receiver, restart func()) {
	manual, err := os.ReadFile(root + "/docs/connect/paging.md")
	berlin.check(err)
	files := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(string(manual), 2)
	sitetest.Command(t, nil, testprogram.Find(t, "amtool"), "check-config", berlin.write("manual.yml", files[0][1]))
	pagerDuty, address := newReceiver(t), sitetest.FreeAddress(t)
	local := strings.NewReplacer("https://events.pagerduty.com", pagerDuty.URL, "group_interval: 1m", "group_interval: 1s",
		"alertmanager.example:9093", address+"\n    repeat_every: "+repeat).Replace
	config := local(files[0][1])
	if !strings.Contains(config, "url: "+pagerDuty.URL) {
		t.Fatalf("Alertmanager would not use the stand-in: %s", config)
	}
	start := func(name string) *sitetest.Process {
		return sitetest.Start(t, berlin.Home, name, nil, testprogram.Find(t, "alertmanager", "prometheus-alertmanager"),
			"--config.file="+berlin.write("alertmanager.yml", config), "--storage.path="+t.TempDir(),
			"--web.listen-address="+address, "--cluster.listen-address=")
	}
	alertmanager := start("alertmanager")
	berlin.Init()
	for _, m := range []*machine{berlin, paris, lisbon} {
		if m != berlin {
			m.Join(berlin.Site)
		}
		m.Env = append(m.Env, "NOTIFY_FILE="+m.write("notify.yaml", local(files[1][1])))
		m.Serve()
	}
	return pagerDuty, func() { alertmanager.Kill(t); start("restarted") }
}

func TestKilledSiteOpensOneIncidentUntilItsReturn(t *testing.T) {
	t.Parallel()
	berlin, paris, lisbon := newMachine(t, "berlin"), newMachine(t, "paris"), newMachine(t, "lisbon")
	pagerDuty, _ := startPaging(t, berlin, paris, lisbon, "1m")
	rome := berlin.admit(newProcess(t, "rome"))
	for _, m := range []*machine{berlin, paris, lisbon} {
		m.prints("All 4 sites are connected", "topology")
	}
	await := func(action string) {
		t.Helper()
		natstest.Within(t, time.Minute, "the only incident has the action "+action, func() bool {
			return slices.Equal(slices.Collect(maps.Values(incidents(t, pagerDuty, ""))), []string{action})
		})
	}
	rome.Kill()
	await("trigger")
	pagerDuty.gets(t, "rome is cut off")
	for _, m := range []*machine{berlin, paris, lisbon} {
		st := m.store()
		natstest.Eventually(t, m.id+" has sent the page", func() bool {
			states, err := st.NotificationTargets(t.Context(), []string{"pager"})
			return err == nil && states[0].Sent > 0
		})
	}
	await("trigger")
	rome.Serve()
	await("resolve")
}

func TestThreeSitesPageOnceUntilSomebodyTakesAlert(t *testing.T) {
	t.Parallel()
	berlin, paris, lisbon := newMachine(t, "berlin"), newMachine(t, "paris"), newProcess(t, "lisbon")
	pagerDuty, restart := startPaging(t, berlin, paris, lisbon, "5s")
	exchange("before", 3, berlin, paris, lisbon)
	const title = "Ransomware on the file server"
	for _, a := range []federation.NewAlert{
		{Title: title, Source: "edr"}, {Title: "secret title", Source: "secret-sensor", TLP: federation.TLPRed},
	} {
		a.Severity = federation.Critical
		_, _, _, err := lisbon.api[0].Raise(t.Context(), a)
		lisbon.check(err)
	}
	pagerDuty.gets(t, title)
	pagerDuty.gets(t, "Alert with the label red")
	paris.has(4)
	berlin.has(4)
	lisbon.Kill()
	isResolved := func(text string) bool {
		all := incidents(t, pagerDuty, text)
		if len(all) != 1 {
			t.Fatalf("%s has the incidents %v, want one", text, all)
		}
		return slices.Contains(slices.Collect(maps.Values(all)), "resolve")
	}
	natstest.Within(t, time.Minute, "the page that only the origin has sent ends", func() bool { return isResolved("label red") })

	events := len(pagerDuty.with(title))
	restart()
	natstest.Within(t, time.Minute, "Alertmanager has the page again", func() bool { return len(pagerDuty.with(title)) > events })
	if isResolved(title) {
		t.Fatal("the incident has ended without an owner")
	}

	var list struct{ Items []federation.Alert }
	_, text := paris.page("/api/v1/alerts?limit=1")
	paris.check(json.Unmarshal([]byte(text), &list))
	_, err := paris.api[0].AppendTimeline(t.Context(), list.Items[0].ID, ask.TimelineInput{Kind: federation.EntryOwner, Owner: new("on-call")})
	paris.check(err)
	paris.write("notify.yaml", "targets: [")
	natstest.Within(t, time.Minute, "the incident ends", func() bool { return isResolved(title) })
	pagerDuty.gets(t, "The file NOTIFY_FILE is not valid (paris)")
	berlin.Run("notify", "test", "pager")
	pagerDuty.gets(t, "AuroraTest")
	if leaked := pagerDuty.with("secret"); len(leaked) > 0 {
		t.Errorf("PagerDuty has got %q", leaked)
	}
}

func TestStormOfManyRulesOpensElevenIncidents(t *testing.T) {
	t.Parallel()
	berlin, paris, lisbon := newMachine(t, "berlin"), newMachine(t, "paris"), newMachine(t, "lisbon")
	pagerDuty, _ := startPaging(t, berlin, paris, lisbon, "5s")
	exchange("before", 3, berlin, paris, lisbon)
	var storm []federation.NewAlert
	for i := range 600 {
		title := "Probe of tool " + string([]rune{'a' + rune(i%26), 'a' + rune(i/26)})
		storm = append(storm, federation.NewAlert{Title: title, Source: "ids", Severity: federation.Critical, AffectedAssets: []string{"api"}})
	}
	for some := range slices.Chunk(storm, 20) {
		_, err := lisbon.api[0].RaiseRecords(t.Context(), some)
		lisbon.check(err)
	}
	for _, m := range []*machine{berlin, paris, lisbon} {
		m.has(603)
		st, since := m.store(), time.Now()
		natstest.Eventually(t, m.id+" has paged for the whole storm", func() bool {
			states, err := st.NotificationTargets(t.Context(), []string{"pager"})
			return err == nil && states[0].LastSentAt != nil && states[0].LastSentAt.After(since.Add(5*time.Second))
		})
	}
	pagerDuty.gets(t, "Alerts with the asset api")
	all := slices.Collect(maps.Values(incidents(t, pagerDuty, "(ids at lisbon)")))
	if !slices.Equal(all, slices.Repeat([]string{"trigger"}, 11)) {
		t.Errorf("the incidents have the last actions %q, want 11 that are open", all)
	}
}
