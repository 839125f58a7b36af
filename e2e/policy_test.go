package e2e_test

import (
	"database/sql"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// following lets every site apply the policies of site-a.
var following = []string{"FEDERATION_POLICY_PUBLISHER=site-a"}

// policyDir creates the directory of a policy with the given rules and the sensor file local.rules.
func policyDir(t *testing.T, rules, sensorFile string) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range map[string]string{"policy.yaml": "name: test\nsensor_files: [local.rules]\n" + rules, "local.rules": sensorFile} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func (m mesh) publish(t *testing.T, rules, sensorFile string) {
	t.Helper()
	command(t, "policy", "publish", policyDir(t, rules, sensorFile), "--yes", "--api-base="+m.Sites[0].API)
}

// apply waits until site-a knows that every site applies the policy with this number.
func (m mesh) apply(t *testing.T, number int64) (stricter []federation.SiteID) {
	t.Helper()
	natstest.Eventually(t, "every site reports the policy", func() bool {
		all, err := m.api[0].Policy(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		stricter = nil
		for _, s := range all.Sites {
			if s.Number != number {
				return false
			}
			if s.Stricter {
				stricter = append(stricter, s.Site)
			}
		}
		return true
	})
	return stricter
}

func TestPolicyRestrictsEverySiteAndWidensOnlyWithConsent(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 3, Settings: following, Prepare: onlyAt(2, "FEDERATION_POLICY_MAY_WIDEN=true")})
	m.setGate(t, 1, "site-a", federation.Outbound, federation.GateSetting{MinSeverity: federation.Critical})
	m.publish(t, "gate: {min_severity: low, except_sources: [lab]}", "")
	natstest.Eventually(t, "site-a and site-b are stricter than the policy", func() bool {
		stricter := m.apply(t, 1)
		return len(stricter) == 2 && stricter[0] == "site-a" && stricter[1] == "site-b"
	})
	for _, i := range []int{1, 2} {
		for _, s := range []federation.Severity{federation.Low, federation.High, federation.Critical} {
			m.raise(t, i, from("lab", "lab "+string(s), s))
			m.raise(t, i, from("edr", string(s), s))
		}
	}
	for of, want := range map[string]string{"federation:site-b": "critical", "federation:site-c": "critical high low"} {
		natstest.Eventually(t, "site-a has the alerts of "+of, func() bool { return strings.Join(m.titles(t, 0, of), " ") == want })
	}
	natstest.Eventually(t, "site-c has the critical and the high alert of site-b",
		func() bool { return strings.Join(m.titles(t, 2, "federation:site-b"), " ") == "critical high" })

	code, out := run(t, nil, "policy", "publish", policyDir(t, "", ""), "--yes", "--api-base="+m.Sites[2].API).finish(t)
	if code != fault.Conflict.ExitCode() || !strings.Contains(out, "site-a publishes the policy of site-c") {
		t.Errorf("publishing at site-c ended with %d: %s", code, out)
	}
}

func TestChangedFileOfPolicyIsRejected(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 2, Settings: following})
	m.publish(t, "", "first")
	m.apply(t, 1)
	m.Sites[1].Line.Set(linkproxy.Cut)
	m.publish(t, "", "second")
	db, err := sql.Open("sqlite", databaseFile(m.Sites[0])+"?_pragma=busy_timeout(10000)")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	if _, err := db.ExecContext(t.Context(), `UPDATE file_chunks SET data = CAST('wrong!' AS BLOB) WHERE data = CAST('second' AS BLOB)`); err != nil {
		t.Fatal(err)
	}
	m.Sites[1].Line.Set(linkproxy.Pass)
	natstest.Eventually(t, "site-b reports the changed file", func() bool {
		all, err := m.api[1].Policy(t.Context())
		return err == nil && strings.Contains(all.Problem, "policy 2 is not applied: local.rules") && all.Policy.Number == 1
	})
	natstest.Eventually(t, "site-a shows that site-b cannot apply the policy", func() bool {
		all, err := m.api[0].Policy(t.Context())
		return err == nil && all.Sites[1].Number == 1 && all.Sites[1].Pending && !all.Sites[0].Pending
	})
	natstest.Eventually(t, "the metric aurora_policy_pending reports it", func() bool { // a scrape omits a slow metric
		return strings.Contains(metrics(t, m.Sites[1].API), `aurora_policy_pending{site="site-b"} 1`)
	})
	dir := t.TempDir()
	command(t, "policy", "fetch", dir, "--api-base="+m.Sites[1].API)
	if got, err := os.ReadFile(filepath.Join(dir, "local.rules")); err != nil || string(got) != "first" {
		t.Errorf("site-b returned the sensor file %q, %v", got, err)
	}
	m.publish(t, "", "third")
	m.apply(t, 3)
}

func TestRestoredSiteAppliesNewestPolicy(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	sites := newMesh(t, meshtest.Options{Sites: 3, Settings: following})
	for round, i := range []int{1, 0} { // a peer, and then the publisher
		restorePolicy(t, sites, i, int64(3*round+1))
	}
}

// restorePolicy publishes the policy with the given number and two others. Site i loses and restores the second one.
func restorePolicy(t *testing.T, sites *meshtest.Mesh, i int, number int64) {
	t.Helper()
	site, backup := string(meshtest.SiteID(i)), filepath.Join(t.TempDir(), "backup.db")
	phase(t, "back up "+site, sites, func(t *testing.T, m mesh) {
		m.publish(t, "", "before the backup of "+site)
		m.apply(t, number)
		copyDatabase(t, databaseFile(m.Sites[i]), backup)
		m.publish(t, "", "after the backup of "+site)
		m.apply(t, number+1)
	})
	replaceDatabase(t, sites.Sites[i], backup)
	phase(t, "restore "+site, sites, func(t *testing.T, m mesh) {
		m.apply(t, number+1)
		m.publish(t, "", "after the restore of "+site)
		m.apply(t, number+2)
	})
}
