//go:build linux

package released_test

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
)

// settleTime is the time limit for a part of the contract to become complete. After a part has exceeded it, the
// others have less time, so that a break is reported soon.
const (
	settleTime      = 30 * time.Second
	settleTimeAfter = 2 * time.Second
)

// demo runs two sites. The commands of the program use the first one by default.
type demo struct {
	program
	api, nats [2]string // the addresses of each site
	process   *sitetest.Process
}

// settings returns the settings that sites need to use all features of the release, as NAME=VALUE.
func (r *release) settings() []string {
	if r.atLeast("0.2.0") {
		return []string{"FEDERATION_POLICY_PUBLISHER=site-a"}
	}
	return nil
}

// startDemo starts a demo with further settings on free ports and waits until its sites are up. It ends with the test.
func startDemo(t *testing.T, binary string, settings ...string) demo {
	t.Helper()
	api, nats, leaf := sitetest.FreePorts(t, 3), sitetest.FreePorts(t, 2), sitetest.FreePorts(t, 1)
	d := demo{
		// Heartbeats and comparisons come often, so that everything they show appears soon.
		program: newProgram(t, binary, "FEDERATION_HEARTBEAT_INTERVAL_SECONDS=1", "FEDERATION_RECONCILE_INTERVAL_SECONDS=5",
			"AURORA_API=http://127.0.0.1:"+strconv.Itoa(api)),
		api:  [2]string{fmt.Sprintf("http://127.0.0.1:%d", api), fmt.Sprintf("http://127.0.0.1:%d", api+2)},
		nats: [2]string{fmt.Sprintf("nats://127.0.0.1:%d", nats), fmt.Sprintf("nats://127.0.0.1:%d", nats+1)},
	}
	d.env = slices.Concat(d.env, settings)
	d.process = sitetest.Start(t, d.dir, "demo", d.env, binary, "demo", "--data-dir", filepath.Join(d.dir, "data"),
		"--api-port", strconv.Itoa(api), "--nats-port", strconv.Itoa(nats), "--leaf-port", strconv.Itoa(leaf))
	natstest.Within(t, sitetest.Timeout, "the sites of the demo are up", func() bool {
		if ended, err := d.process.Ended(); ended {
			t.Fatalf("the demo ended: %v", err)
		}
		if status, _ := request(t, d.api[1]+"/health/live"); status != http.StatusOK {
			return false
		}
		_, _, code := d.run(t, "line", "list") // finds the demo as soon as all of it is up
		return code == 0
	})
	return d
}

// request returns the status code and the body of the answer to a GET request, or 0 if no server answers.
func request(t *testing.T, url string) (status int, body []byte) {
	t.Helper()
	resp, err := http.Get(url)
	if err != nil {
		return 0, nil
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(resp.Body); err != nil {
		t.Errorf("GET %s: %v", url, err)
	}
	return resp.StatusCode, body
}

// observer collects the contract of running sites.
type observer struct {
	*testing.T
	demo
	found    contract
	expected contract       // nil while the fixture is written
	patience *time.Duration // for the next part of the contract
}

// settle reads a part of the contract, the names in section that begin with prefix, until it has everything that is
// expected: some fields and metrics appear only after a while. While the fixture is written it reads until the part has
// not changed for two seconds.
func (o observer) settle(section, prefix string, read func() map[string]string) {
	o.Helper()
	names := maps.Clone(o.expected[section])
	maps.DeleteFunc(names, func(name, _ string) bool { return !strings.HasPrefix(name, prefix) })
	part := contract{section: names}
	begun := time.Now()
	changed := begun
	var last map[string]string
	natstest.Within(o, sitetest.Timeout, section+" "+prefix+" settle", func() bool {
		now := read()
		if !maps.Equal(now, last) {
			last, changed = now, time.Now()
		}
		if o.expected == nil {
			return time.Since(changed) > 2*time.Second
		}
		if len(part.breaks(contract{section: now})) == 0 {
			return true
		}
		if time.Since(begun) < *o.patience {
			return false
		}
		*o.patience = settleTimeAfter
		return true
	})
	o.found.addAll(section, last)
}

// see adds the JSON output of a command that changes nothing.
func (o observer) see(name string, args ...string) {
	o.Helper()
	o.settle(sectionOutput, name+" --json", func() map[string]string {
		out, _, _ := o.run(o.T, append(args, "--json")...)
		return outputOf(name, out)
	})
}

// do runs a command once and adds its JSON output and exit code. It decodes the output into the value that result
// points to, unless that is nil.
func (o observer) do(result any, name string, args ...string) {
	o.Helper()
	out, message, code := o.run(o.T, append(args, "--json")...)
	if result == nil {
		result = new(any)
	}
	if err := json.Unmarshal([]byte(out), result); err != nil {
		o.Errorf("the output of %q is not the expected JSON: %v: %s%s", args, err, out, message)
	}
	o.found.addAll(sectionOutput, outputOf(name, out))
	o.found.add(sectionExitCodes, name, strconv.Itoa(code))
}

// records contains the output of a sensor: two alerts, of which one is repeated, a record that is no alert, and one
// that is not valid.
const records = `{"title": "first", "severity": "critical", "source": "test", "iocs": ["203.0.113.9"],` +
	`"affected_assets": ["host"], "mitre_techniques": ["T1486"], "observed_at": "2026-01-31T12:00:00Z"}
{"title": "second", "severity": "high", "source": "test", "tlp": "red"}
{"title": "second", "severity": "high", "source": "test", "tlp": "red"}
{"event_type": "flow", "timestamp": "2026-01-31T12:00:00.000000+0000", "src_ip": "10.0.0.1", "dest_ip": "10.0.0.2"}
{"title": "third", "severity": "hgh", "source": "test"}
`

// addOutputs adds the JSON output of all commands that ask a running site.
func (o observer) addOutputs() {
	const link = "link-site-a-site-b"
	const file = "records.json"
	o.write(file, records)
	drill := func() string {
		out, _, _ := o.run(o.T, "drill", "--demo", "--for", "1s", "--rate", "5", "--json")
		return out
	}
	var background sync.WaitGroup
	defer background.Wait()
	report := ""
	background.Go(func() { report = drill() })

	o.do(nil, "ingest", "ingest", file)
	var list struct{ Items []item }
	o.do(&list, "alerts", "alerts", "--source", "test")
	if len(list.Items) == 0 {
		o.Error("the site has no alert, so that most commands are not checked")
		return
	}
	alert := fmt.Sprint(list.Items[len(list.Items)-1].ID)
	o.see("alerts show", "alerts", "show", alert)
	o.do(nil, "alerts edit", "alerts", "edit", alert, "--severity", "high")
	o.do(nil, "alerts set-status", "alerts", "set-status", alert, "triaged")
	o.do(nil, "sharing preview", "sharing", "preview", "--severity", "high")

	background.Wait()
	o.settle(sectionOutput, "drill --json", func() map[string]string {
		if report == "" { // the sites may have been too busy to notice a fault of one second
			report = drill()
		}
		found := outputOf("drill", report)
		report = ""
		return found
	})
	o.see("sites", "sites")
	o.see("topology", "topology")
	o.see("links", "links")
	o.see("deliveries", "deliveries")
	o.see("deliveries ALERT", "deliveries", alert)
	o.see("doctor", "doctor", "--demo")
	o.do(nil, "sharing gate", "sharing", "gate", "site-b", "--strip-iocs", "ip")
	o.do(nil, "alerts retract", "alerts", "retract", alert, "a test")
	o.see("alerts list", "alerts", "list", "--limit", "200") // the drill raised some, too
	o.follow()

	o.publishUnsigned()
	o.see("deadletters list", "deadletters", "list")
	o.do(&list, "deadletters", "deadletters")
	if len(list.Items) == 0 {
		o.Error("the site has no dead letter, so that some commands are not checked")
		return
	}
	letter := fmt.Sprint(list.Items[0].ID)
	o.addProblemOutputs("site-a.dead_letters")
	o.do(nil, "deadletters show", "deadletters", "show", letter)
	o.do(nil, "deadletters retry", "deadletters", "retry", letter)
	o.do(nil, "deadletters drop", "deadletters", "drop", letter)
	o.addTeamworkOutputs() // afterwards, because with its policy site-a would not read the unsigned message
	o.addAutomationOutputs()
	o.addPeopleAndValueOutputs()

	var trust struct{ Keys []item }
	o.do(&trust, "peer-key", "peer-key")
	for _, k := range trust.Keys {
		if k.SiteID == "site-b" {
			o.do(nil, "peer-key pin", "peer-key", "pin", k.SiteID, k.Key)
			o.do(nil, "peer-key unpin", "peer-key", "unpin", k.SiteID)
		}
	}

	o.do(nil, "line", "line")
	o.do(nil, "line list", "line", "list")
	o.do(nil, "line delay", "line", "delay", link, "--by", "1ms", "--for", "1m")
	o.do(nil, "line blackhole", "line", "blackhole", link)
	o.do(nil, "line cut", "line", "cut", link)
	o.do(nil, "line heal", "line", "heal", link)
}

// addFormats adds whether a site knows each sensor format. The format "none" shows that the test can tell.
func (o observer) addFormats() {
	formats := map[string]string{"none": ""}
	maps.Copy(formats, o.expected[sectionFormats])
	if o.expected == nil {
		_, message, _ := o.run(o.T, "ingest", "--format", "none", "-")
		_, list, _ := strings.Cut(strings.TrimSpace(message), ": use ")
		for name := range strings.SplitSeq(strings.Replace(list, " or ", ", ", 1), ", ") {
			formats[name] = ""
		}
	}
	for name := range formats {
		resp, err := http.Post(o.api[0]+"/api/v1/ingest?format="+name, "application/json", strings.NewReader("{}"))
		if err != nil {
			o.Fatal(err)
		}
		answer, err := io.ReadAll(resp.Body)
		if err := errors.Join(err, resp.Body.Close()); err != nil {
			o.Fatal(err)
		}
		form := "known"
		if strings.Contains(string(answer), `"format"`) { // the name of the invalid field
			form = "unknown"
		}
		o.found.add(sectionFormats, name, form)
	}
}

// follow adds the JSON that "alerts --follow" prints for each new alert, and its exit code after an interrupt.
func (o observer) follow() {
	const name = "alerts --follow"
	cmd := o.command(o.T, "alerts", "--follow", "--json")
	out, err := cmd.StdoutPipe()
	if err != nil {
		o.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		o.Fatal(err)
	}
	lines := make(chan string, 1)
	go func() {
		defer close(lines)
		if scanner := bufio.NewScanner(out); scanner.Scan() {
			lines <- scanner.Text()
		}
	}()
	raised, begun := 0, time.Now()
	natstest.Eventually(o, name+" prints a new alert", func() bool {
		select {
		case line := <-lines:
			o.found.addAll(sectionOutput, outputOf(name, line))
			return true
		default: // it may not have been connected when the last alert was raised
			raised++
			return !o.raise(fmt.Sprintf("new %d", raised)) || time.Since(begun) > settleTime
		}
	})
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		o.Error(err)
	}
	var exit *exec.ExitError
	if err := cmd.Wait(); err != nil && !errors.As(err, &exit) {
		o.Error(err)
	}
	o.found.add(sectionExitCodes, name+" after an interrupt", strconv.Itoa(cmd.ProcessState.ExitCode()))
}

// raise raises an alert through the API and reports whether the site accepted it.
func (o observer) raise(title string) bool {
	body := fmt.Sprintf(`{"title": %q, "severity": "low", "source": "follow"}`, title)
	resp, err := http.Post(o.api[0]+"/api/v1/alerts", "application/json", strings.NewReader(body))
	if err != nil {
		o.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusCreated {
		o.Errorf("raising %s: the site answers %s", body, resp.Status)
	}
	return resp.StatusCode == http.StatusCreated
}

// publishUnsigned publishes a message at site-b in the place of a shared alert. It becomes a dead letter at site-a,
// because it is not signed.
func (o observer) publishUnsigned() {
	conn := o.connect(1)
	defer conn.Close()
	if err := conn.Publish("aurora.alerts.federation.critical", []byte("{}")); err != nil {
		o.Fatal(err)
	}
	if err := conn.Flush(); err != nil {
		o.Fatal(err)
	}
}

// connect connects to the NATS server of a site.
func (o observer) connect(site int) *nats.Conn {
	o.Helper()
	conn, err := nats.Connect(o.nats[site])
	if err != nil {
		o.Fatal(err)
	}
	return conn
}

// anySite replaces the names of the sites in label values and subjects.
var anySite = strings.NewReplacer("site-a", "SITE", "site-b", "SITE")

// messageSubjects match the messages to which other programs may subscribe. The subjects of endpoints and events are
// not promised.
var messageSubjects = []string{"aurora.alerts.federation.*", "aurora.federation.health.*"}

// documentedStream matches the names of the streams that the manual shows.
var documentedStream = regexp.MustCompile(`^(ALERTS|DEADLETTERS|EVENTS|RESTRICTIONS|TICKS)_`)

// watchSubjects notes the subjects and the top-level fields of the messages of both sites. The function that it returns
// adds them and the streams to the contract.
func (o observer) watchSubjects() (add func()) {
	var mu sync.Mutex
	seen := map[string]string{}
	note := func(name, kind string) {
		mu.Lock()
		defer mu.Unlock()
		seen[anySite.Replace(name)] = kind
	}
	noteMessage := func(m *nats.Msg) {
		note(m.Subject, "message")
		var fields map[string]json.RawMessage
		if err := json.Unmarshal(m.Data, &fields); err != nil {
			o.Errorf("the message on %s is no JSON object: %v", m.Subject, err)
		}
		for name := range fields {
			note(m.Subject+" "+name, "field")
		}
	}
	var conns [2]*nats.Conn
	for i := range conns {
		conns[i] = o.connect(i)
		o.Cleanup(conns[i].Close)
		for _, s := range messageSubjects {
			if _, err := conns[i].Subscribe(s, noteMessage); err != nil {
				o.Fatal(err)
			}
		}
	}
	return func() {
		o.settle(sectionSubjects, "", func() map[string]string {
			for _, conn := range conns {
				streams := must(jetstream.New(conn))(o.T).StreamNames(o.Context())
				for name := range streams.Name() {
					if documentedStream.MatchString(name) {
						note(name, "stream")
					}
				}
				if err := streams.Err(); err != nil {
					o.Error(err)
				}
			}
			mu.Lock()
			defer mu.Unlock()
			return maps.Clone(seen)
		})
	}
}

var (
	sample     = regexp.MustCompile(`(?m)^(aurora_\w+?)(_bucket|_sum|_count)?(?:\{(.*)\})? \S+$`)
	metricType = regexp.MustCompile(`(?m)^# TYPE (aurora_\w+) (\w+)$`)
	// unpromised matches labels whose values are not part of the contract: they vary, or the manual does not show them.
	unpromised = regexp.MustCompile(`^(le|version|go_version|file|trigger|consumer|stream)=`)
	// byChance matches series that count disturbances. A site has them only if its link was cut at the right moment,
	// or if the machine was busy.
	byChance = regexp.MustCompile(`_redelivered_total|_restarts_total|outcome="(lost|unjudged)"|` +
		`reason="older than known"|cause="(echo_lost|heartbeat_late)"|function="reconcile",(outcome="[^o]|reason=)|` +
		`outcome="not_found".*"caseentries"`)
)

// addSeries adds the metrics that both sites serve, with their label values. Of the metrics per HTTP route, it adds
// only those of the routes in asked, because commands may use different routes in each version.
func (o observer) addSeries(asked map[string]bool) {
	o.settle(sectionSeries, "", func() map[string]string {
		found := map[string]string{}
		for _, api := range o.api {
			_, text := request(o.T, api+"/metrics")
			types := map[string]string{}
			for _, m := range metricType.FindAllStringSubmatch(string(text), -1) {
				types[m[1]] = m[2]
			}
			for _, m := range sample.FindAllStringSubmatch(string(text), -1) {
				if byChance.MatchString(m[0]) {
					continue
				}
				name := m[1]
				if types[name] != "histogram" {
					name += m[2]
				}
				_, route, isRequest := strings.Cut(m[3], `route="`)
				if route, _, _ = strings.Cut(route, `"`); isRequest && !asked[route] {
					continue
				}
				labels := slices.DeleteFunc(strings.Split(anySite.Replace(m[3]), ","), unpromised.MatchString)
				found[name+"{"+strings.Join(labels, ",")+"}"] = types[name]
			}
		}
		return found
	})
}
