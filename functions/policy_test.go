package functions_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/policy"
	"github.com/auroramesh/auroramesh/functions/sitelog"
	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// policyMesh are three sites on one NATS server, with the functions policy and sitelog. Site-a and site-b apply the policies of
// site-a, and site-c those of site-b.
type policyMesh struct {
	*testing.T
	stores  map[federation.SiteID]*store.Store
	clients map[federation.SiteID]*function.Bus
}

func startMesh(t *testing.T) policyMesh {
	t.Helper()
	t.Parallel()
	publishers := map[federation.SiteID]federation.SiteID{"site-a": "site-a", "site-b": "site-a", "site-c": "site-b"}
	server := natstest.Start(t, "site-a")
	m := policyMesh{t, map[federation.SiteID]*store.Store{}, map[federation.SiteID]*function.Bus{}}
	log, gate := slog.New(slog.NewTextHandler(t.Output(), nil)), federation.Gate{MinSeverity: federation.High}
	for site, publisher := range publishers {
		st := storetest.Open(t)
		st.FollowPolicy(publisher, false)
		if err := st.ResumeSharing(t.Context(), time.Now()); err != nil { // no heartbeat says that there is no policy yet
			t.Fatal(err)
		}
		m.stores[site], m.clients[site] = st, natstest.Bus(t, server, site, "test")
		if _, err := st.RecordOwnHeartbeat(t.Context(), natstest.Identity(site), time.Now()); err != nil {
			t.Fatal(err)
		}
		for peer := range publishers {
			if peer != site {
				storetest.AddPeer(t, st, site, peer, time.Now())
			}
			if _, err := st.PinKey(t.Context(), site, peer, natstest.Key(t, peer).Key(), time.Now()); err != nil {
				t.Fatal(err)
			}
		}
		bus := natstest.Bus(t, server, site, "sitelog")
		natstest.Run(t, bus, sitelog.New(sitelog.Config{Gate: gate}, st, bus, prometheus.NewRegistry(), log, time.Now))
		bus = natstest.Bus(t, server, site, "policy")
		natstest.Run(t, bus, policy.New(policy.Config{Gate: gate}, st, bus, prometheus.NewRegistry(), log, time.Now))
	}
	return m
}

// upload stores files at a site and returns them as the files of a policy.
func (m policyMesh) upload(at federation.SiteID, files map[string]string) (p ask.PolicyFiles) {
	m.Helper()
	for path, content := range files {
		f, err := filetransfer.Write(m.Context(), m.clients[at], strings.NewReader(content))
		if err != nil {
			m.Fatal(err)
		}
		p.Files = append(p.Files, federation.PolicyFile{Path: path, SHA256: f.SHA256, Size: f.Size})
	}
	return p
}

// announce tells a site how long the log of a peer is, as a heartbeat does.
func (m policyMesh) announce(to, of federation.SiteID) {
	m.Helper()
	position, err := m.stores[of].LogPosition(m.Context())
	if err == nil {
		_, err = m.stores[to].RecordLogPositions(m.Context(), map[federation.SiteID]int64{of: position})
	}
	if err == nil {
		err = m.clients[to].Wake(ask.SiteLog)
	}
	if err != nil {
		m.Fatal(err)
	}
}

func (m policyMesh) status(site federation.SiteID) ask.PolicyOverview {
	m.Helper()
	all, err := function.Ask(m.Context(), m.clients[site], site, ask.PolicyStatus, ask.None{})
	if err != nil {
		m.Fatal(err)
	}
	return all
}

func (m policyMesh) numberAt(site federation.SiteID) int64 {
	m.Helper()
	if p := m.status(site).Policy; p != nil {
		return p.Number
	}
	return 0
}

func TestPeersApplyPolicyOfTheirPublisherWithAllFiles(t *testing.T) {
	m := startMesh(t)
	files := map[string]string{
		federation.PolicyRulesFile: "name: baseline\ngate: {min_severity: critical}\nallow_lists: [resolvers.txt]\nsensor_files: [suricata/local.rules]\n",
		"resolvers.txt":            "192.0.2.53", "suricata/local.rules": strings.Repeat("alert", 20_000), "README.md": "is not part of the policy",
	}
	for n := int64(1); n <= 2; n++ {
		published, err := function.Ask(t.Context(), m.clients["site-a"], "site-a", ask.PublishPolicy, m.upload("site-a", files))
		if err != nil || published.Policy == nil || published.Policy.Number != n || len(published.Policy.Files) != 3 {
			t.Fatalf("published: %+v, %v", published.Policy, err)
		}
		changes := 3 // the gate, the allow list and the sensor file are new
		if n == 2 {
			changes = 0
		}
		if p := published.Policy; p.Replaces != n-1 || len(p.Changes) != changes {
			t.Errorf("changes from policy %d: %+v", p.Replaces, p.Changes)
		}
	}
	m.announce("site-b", "site-a")
	m.announce("site-c", "site-a")
	natstest.Eventually(t, "site-b applies policy 2", func() bool { return m.numberAt("site-b") == 2 })
	file, err := function.Ask(t.Context(), m.clients["site-b"], "site-b", ask.PolicyFile, ask.PolicyPath{Path: "suricata/local.rules"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := m.stores["site-b"].FileSize(t.Context(), file.SHA256); err != nil {
		t.Errorf("site-b has not stored the sensor file: %v", err)
	}
	natstest.Eventually(t, "site-c has the entry", func() bool {
		entries, err := m.stores["site-c"].EntriesAbout(t.Context(), federation.AboutPolicies("site-a"))
		return err == nil && len(entries) == 2
	})
	if n := m.numberAt("site-c"); n != 0 {
		t.Errorf("site-c applies policy %d of a site that is not its publisher", n)
	}
	for site, want := range map[federation.SiteID]string{"site-b": "site-a publishes", "site-c": "site-b publishes"} {
		_, err := function.Ask(t.Context(), m.clients[site], site, ask.PublishPolicy, m.upload(site, files))
		if !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), want) {
			t.Errorf("publishing at %s: got %v", site, err)
		}
	}
}

func TestTryReturnsEffectAtEachSiteAndChangesNothing(t *testing.T) {
	m := startMesh(t)
	for site, st := range m.stores {
		a := federation.NewAlert{Title: "a", Source: "lab", Severity: federation.High}.Alert("alert-of-"+string(site), time.Now())
		if _, _, err := st.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
	}
	files := m.upload("site-a", map[string]string{federation.PolicyRulesFile: "name: strict\ngate: {except_sources: [lab]}"})
	tried, err := function.Ask(t.Context(), m.clients["site-a"], "site-a", ask.TryPolicy, files)
	if err != nil {
		t.Fatal(err)
	}
	effect := federation.PolicyEffect{Alerts: 1, SharedToday: 1}
	want := []ask.TriedSite{
		{Site: "site-a", Name: natstest.Identity("site-a").Name, State: federation.SearchComplete, PolicyEffect: effect},
		{Site: "site-b", Name: "site-b", State: federation.SearchComplete, PolicyEffect: effect},
		{Site: "site-c", Name: "site-c", State: ask.OtherPublisher},
	}
	if diff := cmp.Diff(want, tried.Sites); diff != "" || tried.Number != 1 || len(tried.Changes) != 1 {
		t.Errorf("number %d, changes %+v (-want +got):\n%s", tried.Number, tried.Changes, diff)
	}
	if n := m.numberAt("site-a"); n != 0 {
		t.Errorf("policy %d is in force", n)
	}
}

func TestInvalidPolicyIsRejectedWithFileAndField(t *testing.T) {
	m := startMesh(t)
	for name, c := range map[string]struct {
		files map[string]string
		want  string
	}{
		"rules":        {map[string]string{federation.PolicyRulesFile: "name: a\ngate: {min_severity: hgh}"}, `invalid gate.min_severity "hgh"`},
		"missing file": {map[string]string{federation.PolicyRulesFile: "name: a\nallow_lists: [a.txt]"}, `invalid files "a.txt": use a file that exists`},
		"allow list":   {map[string]string{federation.PolicyRulesFile: "name: a\nallow_lists: [a.txt]", "a.txt": "\xff"}, "a.txt line 1"},
		"late end": {map[string]string{
			federation.PolicyRulesFile: fmt.Sprintf("name: a\nmute: [{asset: a, reason: b, until: %s}]", time.Now().AddDate(1, 0, 0).Format(time.DateOnly)),
		}, "mute[0].until"},
		"no rules": {map[string]string{"a.txt": "a"}, "policy.yaml is required"},
	} {
		for _, e := range []func(ask.PolicyFiles) error{
			func(f ask.PolicyFiles) error {
				_, err := function.Ask(t.Context(), m.clients["site-a"], "site-a", ask.TryPolicy, f)
				return err
			},
			func(f ask.PolicyFiles) error {
				_, err := function.Ask(t.Context(), m.clients["site-a"], "site-a", ask.PublishPolicy, f)
				return err
			},
		} {
			if err := e(m.upload("site-a", c.files)); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: got %v, want %s", name, err, c.want)
			}
		}
	}
}

func TestChangedPolicyIsRejectedAndReported(t *testing.T) {
	m := startMesh(t)
	files := m.upload("site-a", map[string]string{federation.PolicyRulesFile: "name: baseline"})
	e, err := m.stores["site-a"].PublishPolicy(t.Context(), "site-a", "baseline", files.Files, time.Now())
	if err == nil {
		err = m.clients["site-a"].SignEntry(&e)
	}
	if err != nil {
		t.Fatal(err)
	}
	e.Body = bytes.Replace(e.Body, []byte(`"number":1`), []byte(`"number":7`), 1)
	accept := func(federation.Entry, int64) error { return nil }
	if _, err := m.stores["site-b"].StoreEntries(t.Context(), "site-b", "site-a", 0,
		logsync.EntriesPage{Entries: []federation.Entry{e}, Upto: 1}, time.Now(), accept); err != nil {
		t.Fatal(err)
	}
	if err := m.clients["site-b"].Wake(ask.Policy); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "site-b reports the problem", func() bool { return m.status("site-b").Problem != "" })
	if s := m.status("site-b"); s.Policy != nil || !s.Sites[0].Pending || s.Problem != "policy 7 was rejected, because site-a has not signed it in this form" {
		t.Errorf("got %+v, %s", s.Policy, s.Problem)
	}
	if _, err := function.Ask(t.Context(), m.clients["site-a"], "site-a", ask.PublishPolicy, files); err != nil {
		t.Fatal(err)
	}
	m.announce("site-b", "site-a")
	natstest.Eventually(t, "site-b applies the next policy", func() bool { return m.numberAt("site-b") == 2 })
	if s := m.status("site-b"); s.Problem != "" || s.Sites[0].Pending {
		t.Errorf("the problem remains: %s", s.Problem)
	}
}

func TestNetworkInPolicyMatchesAddressesOnlyInNewRule(t *testing.T) {
	m := startMesh(t)
	files := func(reason string) ask.PolicyFiles {
		return m.upload("site-a", map[string]string{federation.PolicyRulesFile: fmt.Sprintf(
			"name: a\nmute: [{asset: 10.9.0.0/24, reason: %s, until: 2020-01-01}]", reason)})
	}
	check := func(number int64, want bool) {
		t.Helper()
		for _, site := range []federation.SiteID{"site-a", "site-b"} {
			natstest.Eventually(t, "the site applies the policy", func() bool {
				m.announce("site-b", "site-a")
				return m.clients[site].Wake(ask.PolicyStatus.Function) == nil && m.numberAt(site) == number
			})
			rules, err := function.Ask(t.Context(), m.clients[site], site, ask.MuteRules, ask.None{})
			if err != nil || len(rules.Items) != 1 || rules.Items[0].Networks != want || (rules.Items[0].Warning == "") != want {
				t.Fatalf("policy %d at %s: got %+v, %v", number, site, rules.Items, err)
			}
		}
	}
	// Version 0.5.0 writes this entry.
	if _, err := m.stores["site-a"].PublishPolicy(t.Context(), "site-a", "a", files("old").Files, time.Now()); err != nil {
		t.Fatal(err)
	}
	check(1, false)
	for i, reason := range []string{"old", "new", "new"} {
		if _, err := function.Ask(t.Context(), m.clients["site-a"], "site-a", ask.PublishPolicy, files(reason)); err != nil {
			t.Fatal(err)
		}
		check(int64(i+2), reason == "new")
	}
}
