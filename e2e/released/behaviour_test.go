//go:build linux

package released_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// deliberateDifferences lists the results that differ from those of the newest release. The key is the name of the
// result as the test prints it. Empty the list after a release.
var deliberateDifferences = changes{
	"cef.more.log alert Adware.Toolbar, muted":       limitedMute,
	"splunk.webhook.json alert Malware found, muted": limitedMute,

	"corrected050.log alert A #5, affected_assets":            possibleProxy,
	"corrected050.log alert A #5, description":                possibleProxy,
	"muted.log alert Sample.Injection, affected_assets":       possibleProxy,
	"muted.log alert Sample.Injection, description":           possibleProxy,
	"muted.log alert Sample.Injection, external_id":           "it is a hash of the alert; the site knows the former one too",
	"panos.proxy.json alert Behind proxy(4), affected_assets": possibleProxy,
	"panos.proxy.json alert Behind proxy(4), description":     possibleProxy,

	"corrected050.log alert Worm #2, description":               furtherDescription,
	"fastlog.success.log alert ET MALWARE Checkin, description": furtherDescription,
}

const (
	limitedMute        = "a new mute rule hides no critical alert that its author has not seen"
	possibleProxy      = "a header that an attacker can write does not hide an own host"
	furtherDescription = "an alert shows the descriptions of the records that have joined it"
)

func TestSameInputGivesResultsOfNewestRelease(t *testing.T) {
	t.Parallel()
	released, current := resultsOf(t, newest.binary(t)), resultsOf(t, currentBinary(t))
	reportBreaks(t, released.differences(current), deliberateDifferences)
}

// results contains the fields of each result, such as an alert, by the name of the result.
type results map[string]map[string]any

// add adds some fields of a result. It numbers results with the same name.
func (r results) add(name string, result map[string]any, fields ...string) {
	name = strings.ReplaceAll(name, ": ", " ") // a colon ends the name of a break
	unique := name
	for n := 2; r[unique] != nil; n++ {
		unique = fmt.Sprintf("%s #%d", name, n)
	}
	r[unique] = map[string]any{}
	for _, f := range fields {
		r[unique][f] = result[f]
	}
}

// differences returns a line for each result that only one version has, and for each field that differs.
func (r results) differences(current results) (lines []string) {
	for name, was := range r {
		if current[name] == nil {
			lines = append(lines, name+": is missing")
		}
		for field, is := range current[name] {
			if fmt.Sprint(was[field]) != fmt.Sprint(is) {
				lines = append(lines, fmt.Sprintf("%s, %s: was %v, is %v", name, field, was[field], is))
			}
		}
	}
	for name, is := range current {
		if r[name] == nil {
			lines = append(lines, fmt.Sprintf("%s: is new: %v", name, is))
		}
	}
	slices.Sort(lines)
	return lines
}

// trial gives input to a site with the command of its version, and collects the results.
type trial struct {
	*testing.T
	site    *site
	program program
	found   results
	alerts  map[any]string // names of the results by the ID of the alert
}

// resultsOf gives all input to a new site of one version.
func resultsOf(t *testing.T, binary string) results {
	t.Helper()
	s := initSite(t, newest, binary)
	s.env = append(s.env, "SOURCES_FILE=", "HTTP_RATE_LIMIT_PER_SECOND=0")
	s = serveSite(t, binary, s)
	defer s.stop(t)
	tr := trial{t, s, newProgram(t, binary, "AURORA_API="+s.api.Base()), results{}, map[any]string{}}

	for _, rule := range []federation.NewMuteRule{
		{Title: "Test file found"}, {Title: "Adware.*"}, {Source: "scanner"}, {Asset: "sandbox-*"}, {IOC: "198.51.100.44"},
		{Title: "Malware found"}, {Asset: "10.1.0.250"}, {Asset: "10.99.0.0/24"},
	} {
		rule.Reason, rule.Until = "known", time.Now().Add(time.Hour)
		must(s.api.AddMuteRule(t.Context(), rule))(t)
	}
	for _, file := range recordFiles(t) {
		tr.ingest(file)
	}
	for _, query := range []string{
		"title:*.shop.example", `title:"*.shop.example"`, "asset:sandbox-*", "ioc:198.51.100.0/24", "shell",
	} {
		for _, a := range tr.items("/api/v1/alerts?query=" + url.QueryEscape(query)) {
			tr.found.add(query+" finds "+tr.alerts[a["id"]], a)
		}
	}
	// Each list needs values of its own, because an import does not add a value that a person has withdrawn.
	flags := map[string][]string{
		"decoys.red.txt": {"--tlp=red"}, "retired.red.txt": {"--tlp=red"}, "infected.txt": {"--private"},
	}
	for _, file := range files(t, "testdata/inputs/lists/*") {
		name := filepath.Base(file)
		tr.watch(name, append([]string{"import", file, "--list=trial"}, flags[name]...)...)
	}
	for _, args := range []string{"add 203.0.113.99 10.1.2.6", "add 10.1.2.5 --tlp=red", "add 10.1.2.7 --yes"} {
		tr.watch(args, append(strings.Fields(args), "--reason=test")...)
	}
	return tr.found
}

// files returns the absolute paths of the files that match a pattern. There must be some.
func files(t *testing.T, pattern string) []string {
	t.Helper()
	found := must(filepath.Glob(must(filepath.Abs(pattern))(t)))(t)
	if len(found) == 0 {
		t.Fatalf("no file matches %s", pattern)
	}
	return found
}

// recordFiles returns files with records of each format of the newest release. It uses the samples of that release, so
// that an edited sample cannot hide a difference.
func recordFiles(t *testing.T) []string {
	t.Helper()
	samples := filepath.Join(newest.source(t), "shared/sensor/testdata")
	all := slices.Concat(files(t, samples+"/formats/*"), files(t, samples+"/former/*.log"),
		files(t, samples+"/suricata/*.json"), files(t, "testdata/inputs/records/*"))
	all = slices.DeleteFunc(all, func(file string) bool { return filepath.Ext(file) == ".want" })
	for format, form := range releasedContract(t)[sectionFormats] {
		if form == "known" && format != "auto" && !slices.ContainsFunc(all, func(file string) bool {
			return strings.HasPrefix(filepath.Base(file), format+".") || filepath.Base(filepath.Dir(file)) == format
		}) {
			t.Errorf("no sample has the format %s: add one to testdata/inputs/records", format)
		}
	}
	return all
}

// ingest sends a file of records, and adds its counts and its new alerts.
func (tr trial) ingest(file string) {
	name := filepath.Base(file)
	out, message, code := tr.program.run(tr.T, "ingest", "--json", file)
	summary := map[string]any{"exit code": code}
	if err := json.Unmarshal([]byte(out), &summary); err != nil {
		tr.Fatalf("%s: %v: %s%s", name, err, out, message)
	}
	tr.found.add(name, summary, "exit code", "read", "new", "occurrences", "known", "skipped", "refused", "incomplete")

	var alerts []map[string]any
	for _, listed := range tr.items("/api/v1/alerts?status=new") {
		if tr.alerts[listed["id"]] == "" {
			alerts = append(alerts, get(tr.T, tr.site, fmt.Sprint("/api/v1/alerts/", listed["id"])))
		}
	}
	if fmt.Sprint(len(alerts)) != fmt.Sprint(summary["new"]) {
		tr.Errorf("%s: the site lists %d of %v new alerts", name, len(alerts), summary["new"])
	}
	slices.SortFunc(alerts, func(a, b map[string]any) int {
		return strings.Compare(fmt.Sprint(a["raw_log"], a["affected_assets"]), fmt.Sprint(b["raw_log"], b["affected_assets"]))
	})
	for _, a := range alerts {
		tr.alerts[a["id"]], a["muted"] = fmt.Sprint(name, " alert ", a["title"]), a["muted_by"] != nil
		tr.found.add(tr.alerts[a["id"]], a, "description", "severity", "tlp", "source", "asset_type", "affected_assets",
			"iocs", "mitre_techniques", "raw_log", "observed_at", "external_id", "occurrences", "muted")
	}
}

// watch runs a subcommand of "indicators". It adds the exit code, the indicators and the lines of the block lists, and
// then withdraws the indicators.
func (tr trial) watch(name string, args ...string) {
	_, _, code := tr.program.run(tr.T, append([]string{"indicators"}, args...)...)
	tr.found.add(name, map[string]any{"exit code": code}, "exit code")
	watched := map[string]bool{}
	var types []string
	for _, indicator := range tr.items("/api/v1/indicators?state=active") {
		tr.found.add(fmt.Sprint(name, " watches ", indicator["value"]), indicator, "type", "tlp", "reason", "list")
		watched[fmt.Sprint(indicator["value"])], types = true, append(types, fmt.Sprint(indicator["type"]))
	}
	for _, kind := range slices.Compact(slices.Sorted(slices.Values(types))) {
		for line := range strings.Lines(tr.must("indicators", "export", "--type="+kind)) {
			tr.found.add(name+" blocks "+strings.TrimSpace(line), nil)
		}
	}
	if len(watched) > 0 {
		tr.must(slices.AppendSeq([]string{"indicators", "withdraw"}, maps.Keys(watched))...)
	}
}

// must runs a command that must succeed, and returns its output.
func (tr trial) must(args ...string) string {
	out, message, code := tr.program.run(tr.T, args...)
	if code != 0 {
		tr.Fatalf("%q ended with %d: %s", args, code, message)
	}
	return out
}

// items returns the items of all pages of a list. The path must have a query.
func (tr trial) items(path string) (all []map[string]any) {
	const limit = 200
	for {
		var page struct{ Items []map[string]any }
		answer := get(tr.T, tr.site, path+"&limit="+strconv.Itoa(limit)+"&skip="+strconv.Itoa(len(all)))
		if err := json.Unmarshal(must(json.Marshal(answer))(tr.T), &page); err != nil {
			tr.Fatal(err)
		}
		if all = append(all, page.Items...); len(page.Items) < limit {
			return all
		}
	}
}
