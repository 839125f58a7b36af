//go:build linux

package released_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
)

// policyText is a policy with a rule of each kind that has no date. It needs the file local.rules.
const policyText = `name: baseline
gate: {min_severity: high, except_sources: [lab]}
severity: [{source: wazuh, title: "sshd: brute*", set: medium}]
sensor_files: [local.rules]
`

// sensorRules is the content of local.rules.
const sensorRules = "# no rules\n"

// addTeamworkOutputs adds the JSON output of the commands for gates, timelines, cases, indicators, mute rules and
// policies.
func (o observer) addTeamworkOutputs() {
	o.change("gates set", "site-b", "--except-sources", "lab")
	o.see("gates list", "gates", "list")
	o.change("gates reset", "site-b")

	o.write("record.json", `{"title": "Beacon", "severity": "high", "source": "team", "iocs": ["198.51.100.7"]}`)
	o.write("capture.pcap", "packets")
	o.must("ingest", "record.json")
	var list struct{ Items []item }
	o.do(&list, "alerts ORIGIN", "alerts", "--source", "team", "--origin", "local")
	if len(list.Items) == 0 {
		o.Fatal("the site has no alert to work on")
	}
	alert := fmt.Sprint(list.Items[0].ID)
	o.change("alerts note", alert, "a note")
	o.change("alerts attach", alert, "capture.pcap", "--text", "a capture")
	o.change("alerts assign", alert)
	o.see("alerts timeline", "alerts", "timeline", alert)
	o.change("alerts unassign", alert)
	o.see("search", "search", "198.51.100.7")
	o.addCaseOutputs(alert)

	o.change("indicators add", "198.51.100.7", "--reason", "a test")
	o.see("indicators list", "indicators", "list")
	o.change("indicators withdraw", "198.51.100.7")

	mute := o.change("mutes add", "--source", "scanner", "--reason", "a test", "--until", "1d")
	o.see("mutes list", "mutes", "list")
	o.change("mutes delete", mute)

	o.write("policy/policy.yaml", policyText)
	o.write("policy/local.rules", sensorRules)
	o.change("policy try", "policy")
	o.change("policy publish", "policy")
	o.see("policy status", "policy", "status")
	o.change("policy fetch", "fetched")

	for _, name := range []string{"links list", "sites list", "peer-key list", "notify status", "report"} {
		o.see(name, strings.Fields(name)...)
	}
	o.see("links history", "links", "history", "link-site-a-site-b")
}

// addCaseOutputs adds the JSON output of the commands for cases. alert is the ID of a shared alert.
func (o observer) addCaseOutputs(alert string) {
	id := o.change("cases open", "Incident")
	o.change("cases add-alert", id, alert)
	o.change("cases note", id, "a note")
	o.change("cases attach", id, "capture.pcap")
	o.change("cases edit", id, "--severity", "critical")
	o.change("cases task add", id, "examine the capture")
	o.change("cases task assign", id, "examine", "--to", "ana")
	o.change("cases task done", id, "examine")
	o.change("cases task reopen", id, "examine")
	o.change("cases close", id, "--reason", "a test")
	o.change("cases reopen", id, "--reason", "a test")
	o.change("cases invite", id, "site-b")

	offer := func(id string) {
		o.change("cases offer", id, "site-b", "--assessment", "one host", "--last-action", "isolated it",
			"--next-step", "clean it", "--blockers", "none")
	}
	atPeer := "--api-base=" + o.api[1]
	for _, answer := range []string{"cases reject", "cases accept"} {
		other := o.change("cases open", "For "+answer)
		offer(other)
		natstest.Within(o, sitetest.Timeout, "site-b has the offer", func() bool {
			_, offered := request(o.T, o.api[1]+"/api/v1/cases?status=offered")
			return strings.Contains(string(offered), other)
		})
		if answer == "cases reject" {
			o.change(answer, other, atPeer, "--reason", "a test")
		} else {
			o.change(answer, other, atPeer)
		}
	}
	offer(id)
	o.see("cases list", "cases", "list")
	o.see("cases show", "cases", "show", id)
	o.must("cases", "export", id, "case.zip")
	o.write("keys.json", o.must("peer-key", "--json"))
	o.change("cases verify", "case.zip", "--keys", "keys.json")
	o.change("cases withdraw", id, "--reason", "a test")
}

// change is [observer.do] for a command that has the given name and must succeed. It returns the ID in the output.
func (o observer) change(name string, args ...string) string {
	o.Helper()
	out := o.must(slices.Concat(strings.Fields(name), args, []string{"--json"})...)
	o.found.addAll(sectionOutput, outputOf(name, out))
	var changed item
	if err := json.Unmarshal([]byte(out), &changed); err != nil {
		o.Errorf("the output of %s is no JSON object: %v: %s", name, err, out)
	}
	return fmt.Sprint(changed.ID)
}

// must runs a command that must succeed, and returns its output.
func (o observer) must(args ...string) string {
	o.Helper()
	out, message, code := o.run(o.T, args...)
	if code != 0 {
		o.Errorf("%q ended with %d: %s%s", args, code, out, message)
	}
	return out
}

// write writes a file in the working directory of the commands.
func (o observer) write(name, text string) {
	o.Helper()
	path := filepath.Join(o.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		o.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		o.Fatal(err)
	}
}
