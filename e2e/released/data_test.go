//go:build linux

package released_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"

	app "github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/drillreport"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// TestUpgradeKeepsSiteData upgrades a site on PostgreSQL and one on SQLite.
func TestUpgradeKeepsSiteData(t *testing.T) {
	t.Parallel()
	forEachRelease(t, upgradeSites)
}

func upgradeSites(t *testing.T, r *release) {
	released, current, database := r.binary(t), currentBinary(t), sitetest.Database(t)
	dir := enrol(t, r, released, "site-b")
	startA := func(binary string) *site {
		return startSite(t, binary, filepath.Join(dir, "site-a"), append(r.settings(), "DATABASE_URL="+database)...)
	}
	startB := func(binary string) *site {
		return startSite(t, binary, filepath.Join(dir, "site-b"), r.settings()...)
	}

	old := []*site{startA(released), startB(released)}
	recordOutages(t, old, func(i int) *site { return []func(string) *site{startA, startB}[i](released) })
	var keys []string
	for _, s := range old {
		key := access.NewKey{Name: "sensor", Scopes: []access.Scope{access.AlertsWrite}}
		keys = append(keys, must(s.api.CreateKey(t.Context(), key))(t).Secret)
	}
	checkUpgraded := fillAndRemember(t, r, old)
	old[1].stop(t)
	if r == newest { // its functions keep running on the migrated database
		sitetest.Command(t, old[0].env, current, "migrate")
	}
	unsent, _, _, err := old[0].api.Raise(t.Context(), federation.NewAlert{Title: "Raised before the upgrade", Severity: federation.Critical, Source: "test"})
	if err != nil {
		t.Fatal(err)
	}
	old[0].stop(t)

	var upgraded []*site
	if r.atLeast("0.2.0") { // the directories run in one process each
		upgraded = []*site{serveSite(t, current, old[0]), serveSite(t, current, old[1])}
	} else {
		upgraded = []*site{startA(current), startB(current)}
	}
	checkUpgraded(upgraded)
	waitForAlerts(t, upgraded[1], upgraded[0], unsent)
	for i, s := range upgraded {
		s.acceptsKey(t, keys[i])
	}
}

// recordOutages stops each of two sites once and replaces it by the result of start, so that the other site records an
// outage.
func recordOutages(t *testing.T, sites []*site, start func(i int) *site) {
	t.Helper()
	for _, i := range []int{1, 0} {
		for _, s := range sites {
			s.waitForHealthyLinks(t, 1)
		}
		sites[i].stop(t)
		sites[1-i].waitForHealthyLinks(t, 0)
		sites[i] = start(i)
	}
}

// acceptsKey restarts the functions of an upgraded site so that they require keys, and raises an alert with a key.
func (s *site) acceptsKey(t *testing.T, key string) {
	t.Helper()
	sitetest.Stop(t, s.functions)
	args := []string{"run"}
	if s.nats == nil {
		args = []string{"serve", "--dir", s.dir}
	}
	s.functions = sitetest.Start(t, s.dir, "functions", append(s.env, "HTTP_AUTH=required"), currentBinary(t), args...)
	sensor := must(apiclient.New(s.api.Base(), apiclient.APIKey(key)))(t)
	alert := federation.NewAlert{Title: "Raised with a key", Severity: federation.Low, Source: "test"}
	natstest.Within(t, sitetest.Timeout, s.id+" accepts a key of the released version", func() bool {
		_, err := sensor.RaiseRecord(t.Context(), alert)
		return err == nil
	})
	if _, err := s.api.RaiseRecord(t.Context(), alert); !fault.Is(err, fault.Unauthorized) {
		t.Errorf("%s: a request without a key gives %v, want that a key is required", s.id, err)
	}
}

// TestUpgradeKeepsDemoData upgrades the folder of a demo with --data-dir.
func TestUpgradeKeepsDemoData(t *testing.T) {
	t.Parallel()
	forEachRelease(t, upgradeDemo)
}

func upgradeDemo(t *testing.T, r *release) {
	released, current := r.binary(t), currentBinary(t)
	dir := t.TempDir()
	// In HOME, the demo stores the address with which `auroramesh line` controls it.
	env := append(r.settings(), "HOME="+t.TempDir(), "HTTP_AUTH=none")
	start := func(binary string) ([]*site, *sitetest.Process) {
		api, nats := sitetest.FreePorts(t, 3), sitetest.FreePorts(t, 2)
		p := sitetest.Start(t, dir, filepath.Base(binary), env, binary, "demo", "--data-dir", filepath.Join(dir, "data"),
			"--api-port", strconv.Itoa(api), "--nats-port", strconv.Itoa(nats), "--leaf-port", strconv.Itoa(sitetest.FreePorts(t, 1)))
		var sites []*site
		for i, id := range []string{"site-a", "site-b"} {
			s := &site{id: id, env: []string{fmt.Sprintf("NATS_URL=nats://127.0.0.1:%d", nats+i)}}
			var err error
			if s.api, err = apiclient.New(fmt.Sprintf("http://127.0.0.1:%d", api+2*i)); err != nil {
				t.Fatal(err)
			}
			sites = append(sites, s)
		}
		return sites, p
	}
	old, demo := start(released)
	for _, s := range old {
		s.waitForHealthyLinks(t, 1)
	}
	// The links can be healthy before the demo has started completely.
	natstest.Within(t, sitetest.Timeout, "the demo has stored the address of its control", func() bool {
		_, err := sitetest.Try(t, env, released, "line", "list")
		return err == nil
	})
	sitetest.Command(t, env, released, "line", "cut", "link-site-a-site-b")
	for _, s := range old {
		s.waitForHealthyLinks(t, 0)
	}
	sitetest.Command(t, env, released, "line", "heal", "link-site-a-site-b")
	checkUpgraded := fillAndRemember(t, r, old)
	sitetest.Stop(t, demo)
	upgraded, _ := start(current)
	checkUpgraded(upgraded)
}

// fillAndRemember stores data of every kind that a release has at two of its sites. The function that it returns checks
// that the upgraded sites serve this data, and that the work on it can go on.
func fillAndRemember(t *testing.T, r *release, old []*site) (checkUpgraded func(upgraded []*site)) {
	t.Helper()
	fill(t, old)
	continueWork := func([]*site) {}
	if r.atLeast("0.2.0") {
		continueWork = fillTeamwork(t, r, old)
	}
	continueAutomation := func([]*site) {}
	if r.atLeast("0.3.0") {
		continueAutomation = fillAutomation(t, r, old)
	}
	if r.atLeast("0.4.0") {
		fillPeopleAndValues(t, old)
	}
	if r.atLeast("0.5.0") {
		fillPeerRulesAndRisks(t, old)
	}
	checkMarks := func([]*site) {}
	if r.atLeast("0.6.0") {
		checkMarks = fillMarksAndNetworks(t, old)
	}
	before := []map[string]any{snapshot(t, r, old[0]), snapshot(t, r, old[1])}
	return func(upgraded []*site) {
		t.Helper()
		for i, s := range upgraded {
			compare(t, r, s, before[i])
		}
		continueWork(upgraded)
		continueAutomation(upgraded)
		checkMarks(upgraded)
	}
}

// fill stores something of every kind that version 0.1.0 has at both sites.
func fill(t *testing.T, sites []*site) {
	t.Helper()
	ctx := t.Context()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for i, s := range sites {
		s.waitForHealthyLinks(t, 1)
		peer := sites[1-i]
		var shared []federation.Alert
		for _, n := range []federation.NewAlert{
			{
				Title: "Beacon – “Übung”", Severity: federation.Critical, Source: "edr", TLP: federation.TLPGreen, Description: "Line one\nline two",
				IOCs:            federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: "203.0.113.9"}, {Type: federation.Domain, Value: "evil.example"}}},
				MitreTechniques: []string{"T1071.001"}, AffectedAssets: []string{"host-1"}, RawLog: federation.RawLog(`{"event":{"id":7}}`),
			},
			{Title: "To be edited", Severity: federation.High, Source: "edr"},
			{Title: "To be retracted", Severity: federation.High, Source: "edr"},
			{Title: "Not shared", Severity: federation.Low, Source: "edr"},
		} {
			a, _, _, err := s.api.Raise(ctx, n)
			check(err)
			if n.Severity != federation.Low {
				shared = append(shared, a)
			}
		}
		waitForAlerts(t, peer, s, shared...)
		_, err := s.api.Update(ctx, shared[1].ID, federation.AlertPatch{Title: new("Edited"), Status: federation.Investigating})
		check(err)
		_, err = s.api.Update(ctx, shared[2].ID, federation.AlertPatch{Retraction: "a false alarm"})
		check(err)
		natstest.Within(t, sitetest.Timeout, peer.id+" has the retraction of "+s.id, func() bool {
			page, err := peer.api.Alerts(ctx, ask.AlertFilter{Source: "federation:" + s.id})
			retracted, edited := false, false
			for _, a := range page.Items {
				retracted, edited = retracted || a.Retraction != nil, edited || a.Title == "Edited"
			}
			return err == nil && retracted && edited
		})
		page, err := peer.api.Alerts(ctx, ask.AlertFilter{Source: "federation:" + s.id})
		check(err)
		_, err = peer.api.Update(ctx, page.Items[0].ID, federation.AlertPatch{Status: federation.Escalated})
		check(err)

		_, err = s.api.SetGate(ctx, ask.GateOf{Peer: "site-x", Direction: federation.Outbound}, federation.GateSetting{MinSeverity: federation.Critical, StripIOCs: []federation.IOCType{federation.IP}})
		check(err)
		_, err = s.api.CreateKey(ctx, access.NewKey{Name: "kept", Scopes: []access.Scope{access.AlertsRead}})
		check(err)
		revoked, err := s.api.CreateKey(ctx, access.NewKey{Name: "revoked", Scopes: []access.Scope{access.AlertsRead}})
		check(err)
		_, err = s.api.RevokeKey(ctx, revoked.ID)
		check(err)
		_, err = s.api.PinKey(ctx, "site-x", natstest.Key(t, "site-x").Key())
		check(err)
		check(s.api.KeepDrill(ctx, drill()))
		s.sendUnsignedAlert(t)
	}
	for _, s := range sites {
		natstest.Within(t, sitetest.Timeout, s.id+" has a dead letter", func() bool {
			letters, err := s.api.DeadLetters(ctx, ask.Page{})
			return err == nil && letters.Total > 0
		})
	}
}

func drill() drillreport.Report {
	at, seconds := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC), 0.9
	return drillreport.Report{
		Run: "1k3fxx", Link: "link-site-a-site-b", Running: true, Meanwhile: 300, Raised: 340, Fault: "cut", Rate: 10, FaultAt: at, HealedAt: at.Add(15 * time.Second),
		TimeoutSeconds: 60, Converged: true, ConvergedSeconds: &seconds,
		Directions: []drillreport.Direction{
			{From: "site-a", To: "site-b", Accepted: 170, DuringFault: 150, Stored: 170, CaughtUpSeconds: &seconds},
			{From: "site-b", To: "site-a", Accepted: 170, DuringFault: 150, Stored: 170, CaughtUpSeconds: &seconds},
		},
		Detections: []drillreport.Detection{{Site: "site-a", Seconds: &seconds, Status: federation.Down, Cause: federation.TransportDisconnected}},
	}
}

// sendUnsignedAlert puts a message that no site has signed among the alerts for the peers of s. It becomes a dead letter
// there.
func (s *site) sendUnsignedAlert(t *testing.T) {
	t.Helper()
	nc := s.connect(t)
	defer nc.Close()
	if _, err := nc.Request(subject.Alert(federation.Critical), []byte("not an alert"), sitetest.Timeout); err != nil {
		t.Fatal(err)
	}
}

// connect connects to the NATS server of the site, as its functions do.
func (s *site) connect(t *testing.T) *natsgo.Conn {
	t.Helper()
	env := map[string]string{}
	for _, pair := range s.env {
		name, value, _ := strings.Cut(pair, "=")
		env[name] = value
	}
	set, err := settings.Load(env)
	if err != nil {
		t.Fatal(err)
	}
	opts, err := app.NATSOptions(set)
	if err != nil {
		t.Fatal(err)
	}
	nc, err := natsgo.Connect(set.NATSURL, opts...)
	if err != nil {
		t.Fatal(err)
	}
	return nc
}

// waitForAlerts waits until a site has the alerts of its peer, each once.
func waitForAlerts(t *testing.T, at, origin *site, want ...federation.Alert) {
	t.Helper()
	for _, a := range want {
		natstest.Within(t, sitetest.Timeout, at.id+" has the alert "+a.Title+" of "+origin.id, func() bool {
			page, err := at.api.Alerts(t.Context(), ask.AlertFilter{Source: "federation:" + origin.id})
			found := 0
			for _, got := range page.Items {
				if got.Origin.AlertID == a.ID {
					found++
				}
			}
			return err == nil && found == 1
		})
	}
}

// collection is a list of stored things that the API serves.
type collection struct {
	path string // of the list
	list string // field of the answer that contains the list
	key  func(item map[string]any) string
	// details is the path of a single thing, empty if the list contains all of it.
	details string
	// parts are further paths of a single thing, which follow details and its key.
	parts []string
	// fields are those that are stored and must stay; empty for all.
	fields []string
}

// collections lists the collections by the version that has added them.
var collections = map[string][]collection{"0.1.0": {
	{path: "/api/v1/alerts?limit=200", list: "items", key: field("id"), details: "/api/v1/alerts/"},
	{path: "/api/v1/sharing/gates", list: "gates", key: func(g map[string]any) string { return fmt.Sprint(g["peer"], " ", g["direction"]) }},
	{path: "/api/v1/access/keys", list: "items", key: field("id"), fields: []string{"name", "scopes", "created_by", "created_at", "expires_at", "revoked_at"}},
	{path: "/api/v1/federation/trust", list: "keys", key: field("site_id"), fields: []string{"key", "pinned_by"}},
	{path: "/api/v1/deadletters", list: "items", key: field("id"), details: "/api/v1/deadletters/"},
	{path: "/api/v1/links/link-site-a-site-b/history", list: "transitions", key: field("at")},
	{path: "/api/v1/federation/drills", list: "items", key: field("run")},
	{path: "/api/v1/sites", list: "items", key: field("id"), fields: []string{"name", "tier"}},
	{path: "/api/v1/access/audit?limit=200", list: "items", key: field("seq")},
}, "0.2.0": {
	{
		path: "/api/v1/alerts?limit=199", list: "items", key: field("id"), details: "/api/v1/alerts/",
		parts: []string{"/occurrences", "/assets", "/timeline"},
	},
	{path: "/api/v1/alerts?ioc=203.0.113.9", list: "items", key: field("id")},
	{path: "/api/v1/cases?status=all", list: "items", key: field("id"), details: "/api/v1/cases/"},
	{path: "/api/v1/indicators", list: "items", key: field("value")},
	{path: "/api/v1/indicators?state=ended", list: "items", key: field("value")},
	{path: "/api/v1/mutes", list: "items", key: field("id")},
	{path: "/api/v1/policy", list: "sites", key: field("site_id")},
}, "0.3.0": {
	{
		path: "/api/v1/alerts?query=field.team:network", list: "items", key: field("id"), details: "/api/v1/alerts/",
		parts: []string{"/results"},
	},
	{path: "/api/v1/alerts?query=ioc:192.0.2.0/24", list: "items", key: field("id")},
	{path: "/api/v1/functions", list: "items", key: field("name"), fields: []string{"definition"}},
}, "0.4.0": {
	{path: "/api/v1/access/people", list: "items", key: field("id"), fields: []string{"name", "role"}},
	{path: "/api/v1/cases?status=open", list: "items", key: field("id"), details: "/api/v1/cases/", parts: []string{"/values"}},
	{path: "/api/v1/alerts?query=status:needs_work", list: "items", key: field("id")},
}}

func field(name string) func(map[string]any) string {
	return func(item map[string]any) string { return fmt.Sprint(item[name]) }
}

// snapshot returns everything of a release that a site has stored, by the path of its collection and its key.
func snapshot(t *testing.T, r *release, s *site) map[string]any {
	t.Helper()
	var known []collection
	for since, added := range collections {
		if r.atLeast(since) {
			known = append(known, added...)
		}
	}
	all := map[string]any{}
	for _, c := range known {
		answer := get(t, s, c.path)
		items, ok := answer[c.list].([]any)
		if !ok || len(items) == 0 {
			t.Fatalf("%s: GET %s has nothing in %q: %v", s.id, c.path, c.list, answer)
		}
		for _, i := range items {
			item, ok := i.(map[string]any)
			if !ok {
				t.Fatalf("%s: GET %s lists %v", s.id, c.path, i)
			}
			key := c.key(item)
			if c.details != "" {
				item = get(t, s, c.details+key)
			}
			for _, part := range c.parts {
				all[c.details+key+part] = get(t, s, c.details+key+part)
			}
			if len(c.fields) > 0 {
				kept := map[string]any{}
				for _, f := range c.fields {
					kept[f] = item[f]
				}
				item = kept
			}
			all[c.path+" "+key] = item
		}
	}
	if v, err := s.api.VerifyAudit(t.Context()); err != nil || v.Broken != nil {
		t.Errorf("%s: the audit log does not verify: %+v, %v", s.id, v, err)
	}
	return all
}

func get(t *testing.T, s *site, path string) map[string]any {
	t.Helper()
	res, err := http.Get(strings.TrimSuffix(s.api.Base(), "/") + path)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	var answer map[string]any
	if err := json.NewDecoder(res.Body).Decode(&answer); err != nil || res.StatusCode != http.StatusOK {
		t.Fatalf("%s: GET %s: %s, %v", s.id, path, res.Status, err)
	}
	return answer
}

// compare waits until the site is healthy and reports everything in an earlier snapshot that the site no longer serves.
func compare(t *testing.T, r *release, s *site, before map[string]any) {
	t.Helper()
	s.waitForHealthyLinks(t, 1)
	now := snapshot(t, r, s)
	for name, was := range before {
		is, ok := now[name]
		if !ok {
			t.Errorf("%s no longer has %s", s.id, name)
		} else if changed := difference(was, is); changed != "" {
			t.Errorf("%s: %s has changed: %s", s.id, name, changed)
		}
	}
}

// difference compares a value of an earlier snapshot with the current one and describes the first part that is missing
// or different. Additional fields in the current value are ignored.
func difference(was, is any) string {
	switch was := was.(type) {
	case map[string]any:
		is, ok := is.(map[string]any)
		if !ok {
			return "is no object"
		}
		for name, value := range was {
			if changed := difference(value, is[name]); changed != "" {
				return name + ": " + changed
			}
		}
	case []any:
		is, ok := is.([]any)
		if !ok || len(is) != len(was) {
			return fmt.Sprintf("%v is %v", was, is)
		}
		for i, value := range was {
			if changed := difference(value, is[i]); changed != "" {
				return changed
			}
		}
	default:
		if was != is {
			return fmt.Sprintf("%v is %v", was, is)
		}
	}
	return ""
}
