//go:build linux

package released_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
)

// functionResult is the result of the own functions in the tests.
const functionResult = `{"fields": {"team": "network"}, "report": "a report", ` +
	`"verdicts": [{"value": "192.0.2.7", "level": "malicious", "text": "12 reports"}], ` +
	`"links": [{"title": "Details", "url": "https://intel.example/7"}]}`

// sourceLog is the name of the file that the source of [writeSources] follows.
const sourceLog = "sensor.log"

// writeSources writes a file of sources to dir, and returns its path. The only source, "ids", has one valid and one
// invalid record.
func writeSources(t *testing.T, dir string) string {
	t.Helper()
	for name, text := range map[string]string{
		"sources.yaml": "sources: [{name: ids, file: " + sourceLog + ", silent_after: 1d}]\n",
		sourceLog: `{"title": "From a file", "severity": "low", "source": "file"}` + "\n" +
			`{"title": "Invalid", "severity": "hgh", "source": "file"}` + "\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Error(err)
		}
	}
	return filepath.Join(dir, "sources.yaml")
}

// addAutomationOutputs adds the JSON output and the exit codes of the commands for queries, own functions, sources
// and erasures.
func (o observer) addAutomationOutputs() {
	const record = `{"title": %q, "severity": "high", "source": "auto", "iocs": ["192.0.2.7"], "raw_log": "a log",` +
		`"affected_assets": ["ws-7"]}` + "\n"
	o.write("related.json", fmt.Sprintf(record, "Scan")+fmt.Sprintf(record, "Login"))
	o.must("ingest", "related.json")
	var list struct{ Items []item }
	o.do(&list, "alerts --query", "alerts", "--query", "source:auto")
	if len(list.Items) != 2 {
		o.Fatalf("the query finds %d alerts, want 2", len(list.Items))
	}
	alert, other := fmt.Sprint(list.Items[0].ID), fmt.Sprint(list.Items[1].ID)
	o.see("alerts --group-by", "alerts", "--query", "source:auto", "--group-by", "title")
	o.see("search NETWORK", "search", "192.0.2.0/24")

	o.write("owner.sh", "read -r event; echo '"+functionResult+"'\n")
	script := filepath.Join(o.dir, "owner.sh")
	o.change("functions add", "owner", "--on", "demand", "--on", "alert", "--query", "source:auto", "--allow", "triage")
	tried := o.must("functions", "try", "owner", alert, "--json", "--", "/bin/sh", script)
	o.found.addAll(sectionOutput, outputOf("functions try", tried))
	sitetest.Start(o.T, o.dir, "owner", o.env, o.binary, "functions", "run", "owner", "--", "/bin/sh", script)
	natstest.Within(o, sitetest.Timeout, "the own function has its first result", func() bool {
		o.run(o.T, "functions", "call", "owner", other) // fails until the replica runs
		_, results := request(o.T, o.api[0]+"/api/v1/alerts/"+other+"/results")
		return strings.Contains(string(results), "network")
	})
	o.change("functions call", "owner", alert)
	o.change("functions replay", "owner", "--query", "source:auto")
	o.see("functions list", "functions", "list")
	o.see("alerts show RESULTS", "alerts", "show", alert)

	o.see("sources list", "sources", "list")
	o.see("sources rejected", "sources", "rejected")

	id := o.change("cases open", "Related")
	o.must("cases", "add-alert", id, alert, other)
	o.see("alerts related", "alerts", "related", alert)
	o.change("cases remove-alert", id, other)
	o.do(nil, "cases edit RESULT", "cases", "edit", id, "--summary", "One host.", "--verdict", "benign")
	o.change("alerts set-status-all", "source:auto", "resolved", "--duplicate", "--yes")

	note := o.change("alerts note", other, "a password")
	o.change("erase entry", note, "--reason", "a test")
	o.change("erase raw-log", other, "--reason", "a test")
	o.see("erase status", "erase", "status", o.change("erase alert", other, "--reason", "a test"))

	for name, args := range map[string][]string{
		"erase list":                   {"erase", "list", other},
		"indicators export":            {"indicators", "export", "--type", "ip"},
		"query that is not valid":      {"alerts", "--query", "severity:hgh"},
		"own function that is unknown": {"functions", "call", "unknown", alert},
	} {
		_, _, code := o.run(o.T, args...)
		o.found.add(sectionExitCodes, name, strconv.Itoa(code))
	}
}

// openCaseAtPeer opens a case at site-b, and returns its ID when site-a participates.
func (o observer) openCaseAtPeer() string {
	atPeer := "--api-base=" + o.api[1]
	id := o.change("cases open", "Of site-b", atPeer)
	o.must("cases", "invite", id, "site-a", atPeer)
	natstest.Within(o, sitetest.Timeout, "site-a has the case of site-b", func() bool {
		status, _ := request(o.T, o.api[0]+"/api/v1/cases/"+id)
		return status == http.StatusOK
	})
	return id
}

// addTakeover disconnects site-b, and adds the JSON output of the takeover of its case.
func (o observer) addTakeover(id string) {
	o.must("line", "cut", "link-site-a-site-b")
	natstest.Within(o, sitetest.Timeout, "site-a takes the case over", func() bool {
		o.run(o.T, "sites", "forget", "site-b") // a last heartbeat can add the site again
		out, _, code := o.run(o.T, "cases", "take-over", id, "--reason", "a test", "--json")
		if code == 0 {
			o.found.addAll(sectionOutput, outputOf("cases take-over", out))
		}
		return code == 0
	})
}

// addSetupCommands adds the exit codes and the JSON output of the commands for the directory of a site.
func (c contract) addSetupCommands(t *testing.T, binary string) {
	t.Helper()
	p := newProgram(t, binary, "AURORAMESH_DIR="+filepath.Join(t.TempDir(), "site"))
	sources := writeSources(t, p.dir)
	for _, step := range []struct{ name, args string }{
		{"init", "site-a --host 127.0.0.1 --leafnode-listen " + sitetest.FreeAddress(t) +
			" --listen " + sitetest.FreeAddress(t) + " --http-listen " + sitetest.FreeAddress(t)},
		{"migrate", ""},
		{"invite", "site-b"},
		{"join WRONG", "no-token"},
		{"identity replace", "--yes --json"},
		{"config local-discovery", ""},
		{"sharing resume", "--yes"},
		{"backup", "backup.tar.gz"},
		{"restore", "backup.tar.gz --yes"},
		{"restore WRONG", sources + " --check"},
		{"sources check", sources},
		{"sources check WRONG", sourceLog},
		{"sources test", "ids --records 1 --file " + sources},
	} {
		out, _, code := p.run(t, strings.Fields(strings.TrimSuffix(step.name, "WRONG")+" "+step.args)...)
		c.add(sectionExitCodes, step.name, strconv.Itoa(code))
		if json.Valid([]byte(out)) {
			c.addAll(sectionOutput, outputOf(step.name, out))
		}
	}
}
