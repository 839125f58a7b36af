package e2e_test

import (
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// lowStorms returns the noise of some storms by their name. Each has the host shop, the address 203.0.113.50, or a rule
// in common with the attack of the test.
func lowStorms() map[string]func(i int) (title, host, address string) {
	word := func(i int) string { return string([]rune{'a' + rune(i%26), 'a' + rune(i/26)}) }
	other := func(i int) string { return fmt.Sprintf("198.18.%d.%d", i/250, i%250+1) }
	return map[string]func(int) (string, string, string){
		"logins":  func(i int) (string, string, string) { return "Login of an unknown user", "shop", other(i) },
		"probes":  func(i int) (string, string, string) { return "Web probe " + word(i%6), "shop", other(i) },
		"scanner": func(i int) (string, string, string) { return "Exploit " + word(i%150), "shop", "203.0.113.50" },
		"host":    func(i int) (string, string, string) { return "Probe of " + word(i), "shop", "" },
		"paths": func(i int) (string, string, string) {
			return "Malware in /home/" + word(i) + "/invoice.exe", fmt.Sprint("ws-", 100+i), ""
		},
	}
}

func TestNoProposalForLowStormHidesCriticalAlert(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	for name, noise := range lowStorms() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, ctx := start(t, meshtest.Options{Sites: 1}), t.Context()
			record := func(s federation.Severity, title, host, address string) federation.NewAlert {
				n := federation.NewAlert{Title: title, Source: "wazuh", Severity: s, AffectedAssets: []string{host}}
				if address != "" {
					n.IOCs.Items = []federation.IOC{{Type: federation.IP, Value: address}}
				}
				return n
			}
			var records []federation.NewAlert
			for i := range 600 {
				title, host, address := noise(i)
				records = append(records, record(federation.Low, title, host, address))
			}
			var attack []string
			attacks := func(titles ...string) {
				for _, title := range titles {
					m.raise(t, 0, record(federation.Critical, title, "shop", "203.0.113.50"))
				}
				attack = append(attack, titles...)
			}
			for some := range slices.Chunk(records, 300) {
				must(m.api[0].RaiseRecords(ctx, some))(t)
			}
			attacks("Web shell", "Escalation", "Shadow file", "Log cleared", "Upload", "Ransomware", "Malware in /home/root/invoice.exe")
			must(0, m.database(t, 0).RecordStorms(ctx, "site-a", time.Now()))(t)

			var closing string
			natstest.Eventually(t, "the site reports the storm", func() bool {
				all := must(m.api[0].Problems(ctx))(t).Items
				if i := slices.IndexFunc(all, func(p federation.SiteProblem) bool { return p.Query != "" }); i >= 0 {
					closing = all[i].Query
				}
				return closing != ""
			})
			_, queue := get(t, m.Sites[0].API+"/alerts")
			proposals := regexp.MustCompile(`class="button mute" href="/mutes/new\?([^"]*)"`).FindAllStringSubmatch(queue, -1)
			if len(proposals) == 0 {
				t.Fatal("the queue has no folded row")
			}
			for _, proposal := range proposals {
				form := must(url.ParseQuery(html.UnescapeString(proposal[1])))(t)
				form.Set("reason", "noise")
				form.Set("until", time.Now().AddDate(0, 0, 1).Format(time.DateOnly))
				status, body := exchangeHTTP(t, http.DefaultClient, http.MethodPost, m.Sites[0].API+"/mutes", form.Encode(),
					"Content-Type", "application/x-www-form-urlencoded", "Sec-Fetch-Site", "same-origin")
				if status >= http.StatusBadRequest {
					t.Fatalf("the form %v gets %d: %s", form, status, body)
				}
			}
			for u := (ask.MatchingUpdate{Query: closing, Status: federation.FalsePositive, Reason: "noise"}); ; {
				if u.After = must(m.api[0].UpdateMatching(ctx, u))(t).Next; u.After == "" {
					break
				}
			}
			attacks("Later ransomware")
			m.raise(t, 0, records[0])
			slices.Sort(attack)
			m.awaitWork(t, 0, attack...)
			if _, queue = get(t, m.Sites[0].API+"/alerts"); strings.Count(queue, `<tr id="a-`) != len(attack) {
				t.Errorf("the queue has %d single rows, want %d", strings.Count(queue, `<tr id="a-`), len(attack))
			}
		})
	}
}

func TestMuteRuleHasHighestSeverity(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 1})
	for _, source := range []string{"plain", "titled", "all", "low"} {
		m.raise(t, 0, from(source, source+" critical", federation.Critical))
		m.raise(t, 0, from(source, source+" high", federation.High))
	}
	for flags, want := range map[string]string{
		"--source plain": "hides no critical alerts", "--title titled*": "also hides critical alerts",
		"--source all --max-severity All": "Hidden open alerts: 2", "--source low --max-severity low": "max_severity=low",
	} {
		args := append([]string{"mutes", "add", "--reason", "noise", "--api-base", m.Sites[0].API}, strings.Fields(flags)...)
		if out := command(t, args...); !strings.Contains(out, want) {
			t.Errorf("%s prints no %q: %s", flags, want, out)
		}
	}
	m.awaitWork(t, 0, "low critical", "low high", "plain critical")
	muted := must(m.api[0].QueryAlerts(t.Context(), ask.QueryRequest{Query: "status:muted source:plain"}))(t).Items[0]
	m.change(t, 0, muted.ID, federation.AlertPatch{Severity: federation.Critical})
	m.awaitWork(t, 0, "low critical", "low high", "plain critical", "plain high")
}
