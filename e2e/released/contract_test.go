//go:build linux

package released_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
)

var writeContract = flag.Bool("write-contract", false,
	"write "+contractFile+" from the newest release; needs "+envReleased+"=1")

// contractFile is the fixture with the contract of the newest release.
const contractFile = "testdata/contract.json"

// deliberateChanges lists the changes of the contract. The key is the section and the name as the test prints them, such
// as "settings HTTP_LISTEN". Empty the list after a release.
var deliberateChanges = changes{
	"settings FEDERATION_PEERS_MAY_CLOSE": "the default is named, so that one attacked site cannot silence the others",
	"settings HTTP_AUTH":                  "the default is local, so that other users of the machine are no administrators",
}

func TestCurrentVersionKeepsReleasedContract(t *testing.T) {
	t.Parallel()
	binary, expected := currentBinary(t), releasedContract(t)
	for section, names := range expected {
		maps.DeleteFunc(names, func(name, _ string) bool { return deliberateChanges[section+" "+name] != "" })
	}
	reportBreaks(t, releasedContract(t).breaks(collect(t, binary, root, expected)), deliberateChanges)
}

// The fixture describes the release only as long as nobody edits it to make a check pass.
func TestContractFixtureMatchesNewestRelease(t *testing.T) {
	t.Parallel()
	binary, source := newest.binary(t), newest.source(t)
	if *writeContract {
		runs := []contract{{}, {}, {}}
		t.Run("runs", func(t *testing.T) {
			for i, c := range runs {
				t.Run(strconv.Itoa(i), func(t *testing.T) {
					t.Parallel()
					c.addRunning(t, binary, nil)
				})
			}
		})
		found := runs[0]
		for _, other := range runs[1:] { // drops what a site shows only now and then
			found.keepCommon(other)
		}
		found.addOffline(t, binary, source, nil)
		found.write(t, contractFile)
	}
	released := releasedContract(t)
	reportBreaks(t, released.breaks(collect(t, binary, source, released)), nil)
	for flag := range released[sectionCommands] {
		_, covered := released[sectionOutput][flag]
		if strings.HasSuffix(flag, " --json") && !covered && flag != "bench --json" { // which takes too long
			t.Errorf("the fixture lacks the output of %s", flag)
		}
	}
}

// keepCommon deletes the names that the other contract lacks.
func (c contract) keepCommon(other contract) {
	for section, names := range c {
		maps.DeleteFunc(names, func(name, _ string) bool {
			_, ok := other[section][name]
			return !ok
		})
	}
}

// write writes the fixture, one name per line in the order of the alphabet.
func (c contract) write(t *testing.T, file string) {
	t.Helper()
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(c); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, text.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
}

// releasedContract reads the contract of the newest release.
func releasedContract(t *testing.T) contract {
	t.Helper()
	text, err := os.ReadFile(contractFile)
	if err != nil {
		t.Fatal(err)
	}
	var c contract
	if err := json.Unmarshal(text, &c); err != nil {
		t.Fatal(err)
	}
	return c
}

// taxiiCollection is the address with which other products read the indicators.
const taxiiCollection = "/taxii2/mesh/collections/6f2c5f4e-3f0d-5f0a-8d6e-4a1b0c7d9e21/"

// bookmarks are the pages that users keep as bookmarks, or in the settings of other products.
var bookmarks = []string{
	"/", "/mesh", "/matrix", "/wall", "/work", "/deliveries", "/links/link-site-a-site-b", "/sites/site-b", "/sign-in",
	"/alerts", "/alerts?origin=local&severity=critical&q=beacon&sort=newest",
	"/alerts?owner=nobody&status=muted&sort=rule", "/alerts?query=severity:high", "/alerts?hide=settled",
	"/cases", "/cases/new", "/search?value=203.0.113.9", "/search?value=203.0.113.9+evil.example",
	"/indicators", "/policy", "/mutes", "/report", "/functions", "/sources", "/sources/rejected",
	"/settings", "/settings/audit", "/settings/keys", "/settings/notifications", "/settings/people",
	"/settings/problems", "/settings/sharing", "/settings/sites",
	"/docs", "/openapi.json", "/openapi.yaml", "/metrics", "/health", "/health/live", "/health/ready",
	"/api/v1/problems", "/services/collector/health/1.0",
	"/taxii2/", "/taxii2/mesh/", "/taxii2/mesh/collections/", taxiiCollection, taxiiCollection + "objects/",
	taxiiCollection + "manifest/",
}

// documentedMetric matches a row of the table in docs/reference/metrics.md, which another test compares with the
// metrics of a site.
var documentedMetric = regexp.MustCompile("(?m)^\\| `(aurora_[a-z_]+)` \\| ([a-z]+) \\| ([^|]+) \\|")

// collect returns the contract of the version with the given binary and source. It waits until the running sites show
// everything that the expected contract has. While the fixture is written, expected is nil.
func collect(t *testing.T, binary, source string, expected contract) contract {
	t.Helper()
	found := contract{}
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { found.addOffline(t, binary, source, expected) })
	found.addRunning(t, binary, expected)
	return found
}

// addOffline is the part of [collect] that needs no running site.
func (c contract) addOffline(t *testing.T, binary, source string, expected contract) {
	t.Helper()
	defaults := newProgram(t, binary, "GOGC=off", "GOMAXPROCS=1") // saves processor time in many short processes
	c.addCommands(t, defaults, expected)
	c.addSettings(t, defaults)
	c.addLimitsOfSettings(t, defaults)
	closed := natstest.ClosedAddress(t) // so that no command reaches a site that runs on this machine
	offline := newProgram(t, binary, "AURORA_API=http://"+closed, "NATS_URL=nats://"+closed, "HTTP_LISTEN=127.0.0.1:0")
	c.addExitCodes(t, offline, closed)
	c.addOutputsOffline(t, offline, closed)
	c.addSetupCommands(t, binary)
	doc, err := os.ReadFile(filepath.Join(source, "docs", "reference", "metrics.md"))
	if err != nil {
		t.Error(err)
	}
	for _, m := range documentedMetric.FindAllStringSubmatch(string(doc), -1) {
		form := m[2]
		if labels := strings.ReplaceAll(strings.Trim(m[3], "`"), "`, `", "|"); labels != "-" {
			form += ", labels " + labels
		}
		c.add(sectionMetrics, m[1], form)
	}
}

// addRunning is the part of [collect] that runs sites.
func (c contract) addRunning(t *testing.T, binary string, expected contract) {
	t.Helper()
	patience := settleTime
	settings := append(newest.settings(), "SOURCES_FILE="+writeSources(t, t.TempDir()))
	o := observer{t, startDemo(t, binary, settings...), c, expected, &patience}
	defer o.process.Kill(t)
	addSubjects := o.watchSubjects()
	_, document := request(t, o.api[0]+"/openapi.json")
	for section, names := range routesOf(t, document) {
		c.addAll(section, names)
	}
	asked, statuses := map[string]bool{}, map[string]string{}
	// The pages of the peer exist only after its first heartbeat, and a check of /health can time out on a busy machine.
	o.settle(sectionPages, "", func() map[string]string {
		for _, path := range bookmarks {
			if !asked["GET "+path] {
				status, _ := request(t, o.api[0]+path)
				asked["GET "+path], statuses[path] = status == http.StatusOK, strconv.Itoa(status)
			}
		}
		return maps.Clone(statuses)
	})
	o.addFormats()
	o.addOutputs()
	caseOfPeer := o.openCaseAtPeer()
	o.addSeries(asked)
	addSubjects()
	o.see("links list", "links", "list")                   // waits until the link has recovered
	o.do(nil, "sites forget", "sites", "forget", "site-b") // late, because it deletes the series of the site
	o.addTakeover(caseOfPeer)
	o.addMachines()
}
