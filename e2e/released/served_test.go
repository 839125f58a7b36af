//go:build linux

package released_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// forEachServingRelease runs a test with both binaries for each release that has the commands init, invite, join and
// serve.
func forEachServingRelease(t *testing.T, test func(t *testing.T, r *release, released, current string)) {
	t.Helper()
	forEachRelease(t, func(t *testing.T, r *release) {
		if r.atLeast("0.3.0") {
			test(t, r, r.binary(t), currentBinary(t))
		}
	})
}

func TestReleasedAndCurrentSitesJoinEachOther(t *testing.T) {
	t.Parallel()
	released, current := newest.binary(t), currentBinary(t)
	for name, binary := range map[string][2]string{
		"released primary": {released, current}, "current primary": {current, released},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := serveSite(t, binary[0], initSite(t, newest, binary[0]))
			b := serveSite(t, binary[1], joinSite(t, newest, binary[1], a, "site-b"))
			a.waitForHealthyLinks(t, 1)
			b.waitForHealthyLinks(t, 1)
			a.erasesAt(t, b)
			b.erasesAt(t, a)
			a.watchesNetworkAt(t, b, "192.0.2.0/24", "192.0.2.7")
			b.watchesNetworkAt(t, a, "198.51.100.0/24", "198.51.100.7")
			a.endsRedIndicatorAt(t, b)
			b.endsRedIndicatorAt(t, a)
		})
	}
}

// The mesh has so many sites that they reduce their idle work.
func TestPartlyUpgradedMeshSharesAlertsAfterEachSiteIsKilled(t *testing.T) {
	released, current := newest.binary(t), currentBinary(t)
	for name, binary := range map[string][2]string{
		"released primary": {released, current}, "current primary": {current, released},
	} {
		t.Run(name, func(t *testing.T) {
			sites := []*site{serveSite(t, binary[0], initSite(t, newest, binary[0]))}
			for i := 1; i <= 6; i++ {
				joined := joinSite(t, newest, binary[i%2], sites[0], meshtest.SiteID(i))
				sites = append(sites, serveSite(t, binary[i%2], joined))
			}
			// After each restart, the next site raises an alert. The primary is killed last.
			for i, s := range slices.Backward(sites) {
				for _, s := range sites {
					s.waitForHealthyLinks(t, len(sites)-1)
				}
				s.functions.Kill(t)
				sites[i] = serveSite(t, binary[i%2], s)
				sites[(i+1)%len(sites)].exchangesAlertsWith(t, sites)
			}
		})
	}
}

// TestUpgradeKeepsServedSites upgrades a primary on PostgreSQL and a secondary site on SQLite.
func TestUpgradeKeepsServedSites(t *testing.T) {
	t.Parallel()
	forEachServingRelease(t, func(t *testing.T, r *release, released, current string) {
		upgradeServedSites(t, r, released, current, false)
	})
}

// TestUpgradeRestoresReleasedBackups is [TestUpgradeKeepsServedSites] with sites that have lost their databases,
// keys and settings.
func TestUpgradeRestoresReleasedBackups(t *testing.T) {
	t.Parallel()
	forEachServingRelease(t, func(t *testing.T, r *release, released, current string) {
		upgradeServedSites(t, r, released, current, true)
	})
}

func upgradeServedSites(t *testing.T, r *release, released, current string, fromBackup bool) {
	a := initSite(t, r, released, "--database-url", sitetest.Database(t))
	a.run(t, released, "identity", "replace", "--yes")
	a = serveSite(t, released, a)
	b := joinSite(t, r, released, a, "site-b")
	sites := []*site{a, serveSite(t, released, b)}
	recordOutages(t, sites, func(i int) *site { return serveSite(t, released, sites[i]) })
	for _, s := range sites {
		s.waitForSource(t, 1)
		s.run(t, released, "functions", "add", "script", "--on", "alert", "--query", "source:script")
	}
	checkUpgraded := fillAndRemember(t, r, sites)
	backups := t.TempDir()
	for _, s := range sites {
		s.run(t, released, "backup", filepath.Join(backups, s.id))
	}
	for _, s := range sites {
		s.stop(t)
	}

	for i, s := range sites {
		if fromBackup {
			s.loseAllButJetStream(t)
			if i == 0 {
				s.env = append(s.env, "DATABASE_URL="+sitetest.Database(t))
			}
			s.run(t, current, "restore", filepath.Join(backups, s.id), "--yes")
		}
		s.env = append(s.env, "LOG_LEVEL=info")
		sites[i] = serveSite(t, current, s)
	}
	checkUpgraded(sites)
	replica := current
	if r == newest { // its replicas keep running during the upgrade
		replica = released
	}
	for _, s := range sites {
		s.continuesSource(t)
		// The replica connects with the credentials that the released version has stored.
		sitetest.Start(t, s.dir, "script", s.env, replica, "functions", "run", "script", "--dir", s.dir,
			"--", "/bin/sh", "-c", "read -r event; echo '"+functionResult+"'")
		alert := federation.NewAlert{Title: "For the script", Severity: federation.Low, Source: "script"}
		s.waitForResult(t, must(s.api.RaiseRecord(t.Context(), alert))(t).Alert.ID)
	}
	// The authority of the released version admits a further site.
	c := joinSite(t, r, current, sites[0], "site-c")
	c.env = append(c.env, "LOG_LEVEL=info")
	c = serveSite(t, current, c)
	c.waitForHealthyLinks(t, 2)

	// The case of a peer closes alerts only with the setting, whichever version a site has run before.
	for _, s := range sites {
		s.checkClosingBy(t, c, false)
	}
	c.checkClosingBy(t, sites[0], false)
	sites[1].env = append(sites[1].env, "FEDERATION_PEERS_MAY_CLOSE=true")
	sites[1].restart(t, current).checkClosingBy(t, sites[0], true)
}

// TestUpgradeIsUndoneByStartingReleasedVersion follows "Go back" in docs/operate/upgrade.md with a primary on
// PostgreSQL and a secondary site on SQLite, and then upgrades them again.
func TestUpgradeIsUndoneByStartingReleasedVersion(t *testing.T) {
	t.Parallel()
	released, current := newest.binary(t), currentBinary(t)
	a := serveSite(t, released, initSite(t, newest, released, "--database-url", sitetest.Database(t)))
	b := joinSite(t, newest, released, a, "site-b")
	sites := []*site{a, serveSite(t, released, b)}
	recordOutages(t, sites, func(i int) *site { return serveSite(t, released, sites[i]) })
	checkData := fillAndRemember(t, newest, sites)

	var raised [2][]federation.Alert
	changeTo := func(binary string) {
		for i, s := range sites {
			s.stop(t)
			n := federation.NewAlert{Title: fmt.Sprint("Change ", len(raised[1-i])), Severity: federation.High, Source: "edr"}
			raised[1-i] = append(raised[1-i], must(sites[1-i].api.RaiseRecord(t.Context(), n))(t).Alert)
			sites[i] = serveSite(t, binary, s)
		}
		for i, s := range sites {
			waitForAlerts(t, s, sites[1-i], raised[1-i]...)
		}
	}
	changeTo(current)
	unshared := federation.NewAlert{Title: "Only in this database", Severity: federation.Low, Source: "edr"}
	id := must(sites[0].api.RaiseRecord(t.Context(), unshared))(t).Alert.ID
	sites[0].endsRedIndicatorAt(t, sites[1])
	changeTo(released)
	must(sites[0].api.Alert(t.Context(), id))(t)
	checkData(sites)
	// These commands return the rows that they delete, so they read the tables of the migrated database.
	sites[1].stop(t)
	sites[0].waitForHealthyLinks(t, 0)
	for _, args := range []string{"gates reset site-x", "peer-key unpin site-x", "sites forget site-b"} {
		sitetest.Command(t, nil, released, append(strings.Fields(args), "--api-base", sites[0].api.Base())...)
	}
	sites[1] = serveSite(t, released, sites[1])
	changeTo(current)
}

// restart stops a served site, and starts it with the given version.
func (s *site) restart(t *testing.T, binary string) *site {
	t.Helper()
	s.stop(t)
	return serveSite(t, binary, s)
}

// loseAllButJetStream empties the directory of the site, except for the data of NATS, which no backup contains.
func (s *site) loseAllButJetStream(t *testing.T) {
	t.Helper()
	for _, file := range must(os.ReadDir(s.dir))(t) {
		if file.Name() == "jetstream" {
			continue
		}
		if err := os.RemoveAll(filepath.Join(s.dir, file.Name())); err != nil {
			t.Fatal(err)
		}
	}
}

// initSite creates the directory of the primary site-a, with further flags of "auroramesh init".
func initSite(t *testing.T, r *release, binary string, flags ...string) *site {
	t.Helper()
	m := meshtest.NewSite(t, "site-a")
	m.Program = binary
	m.Init(flags...)
	return siteOn(t, r, m)
}

// joinSite creates the directory of a site that a running primary invites with these flags.
func joinSite(t *testing.T, r *release, binary string, primary *site, id federation.SiteID, flags ...string) *site {
	t.Helper()
	m := meshtest.NewSite(t, id)
	m.Program = binary
	m.Join(primary.machine, flags...)
	return siteOn(t, r, m)
}

// asStandby are the flags that invite a standby.
var asStandby = []string{"--standby", "--host", "127.0.0.1"}

// siteOn returns the new site of a machine. It has the source of [writeSources].
func siteOn(t *testing.T, r *release, m *meshtest.Site) *site {
	t.Helper()
	env := slices.Concat(sitetest.Settings(t, m.Dir), r.settings(), []string{
		"SOURCES_FILE=" + writeSources(t, t.TempDir()), "FEDERATION_HEARTBEAT_INTERVAL_SECONDS=2", "LOG_LEVEL=warn",
	})
	return &site{id: string(m.ID), dir: m.Dir, env: env, api: must(apiclient.New(m.API))(t), machine: m}
}

// serveSite runs the directory of a stopped site with `auroramesh serve`.
func serveSite(t *testing.T, binary string, stopped *site) *site {
	t.Helper()
	s := &site{id: stopped.id, dir: stopped.dir, env: stopped.env, api: stopped.api, machine: stopped.machine}
	s.machine.Program = binary
	s.machine.Env = slices.Concat(s.env, []string{sitedir.Variable + "=" + s.dir})
	s.machine.Serve()
	s.functions = s.machine.Process()
	return s
}

// run runs a command for the directory of the site, and returns its output.
func (s *site) run(t *testing.T, binary string, args ...string) string {
	t.Helper()
	env := append([]string{"PATH=" + os.Getenv("PATH")}, s.env...) // for the tools of PostgreSQL
	return strings.TrimSpace(string(sitetest.Command(t, env, binary, append(args, "--dir", s.dir)...)))
}

// continuesSource adds a record to the log of the source, and waits until the site has read only this record.
func (s *site) continuesSource(t *testing.T) {
	t.Helper()
	path := filepath.Join(filepath.Dir(sitetest.Setting(s.env, "SOURCES_FILE")), sourceLog)
	log := must(os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0))(t)
	defer log.Close()
	must(log.WriteString(`{"title": "After the upgrade", "severity": "low", "source": "file"}` + "\n"))(t)
	s.waitForSource(t, 2)
}

// waitForSource waits until the source of [writeSources] has created a number of alerts, and has read no record twice.
func (s *site) waitForSource(t *testing.T, alerts int64) {
	t.Helper()
	natstest.Within(t, sitetest.Timeout, s.id+" has read each record of its source once", func() bool {
		list, err := s.api.Sources(t.Context())
		return err == nil && slices.ContainsFunc(list.Items, func(source federation.SourceStatus) bool {
			return source.Name == "ids" && source.New == alerts && source.Rejected == 1 && source.Known+source.Occurrences == 0
		})
	})
	if rejected := must(s.api.RejectedRecords(t.Context(), "ids"))(t); len(rejected.Items) != 1 {
		t.Errorf("%s has the rejected records %+v, want one", s.id, rejected.Items)
	}
}

func TestThreeSitesOpenNoPageInRollingUpgrade(t *testing.T) {
	t.Parallel()
	released, current := newest.binary(t), currentBinary(t)
	var isUpgrading atomic.Bool
	var quiet atomic.Int32 // requests since the last page
	pager := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		switch body, err := io.ReadAll(req.Body); {
		case err != nil || string(body) == "[]":
			quiet.Add(1)
		case isUpgrading.Load():
			t.Errorf("the pager has got %s", body)
		default:
			quiet.Store(0)
		}
	}))
	t.Cleanup(pager.Close)
	file := filepath.Join(t.TempDir(), "notify.yaml")
	targets := fmt.Sprintf("targets: {pager: {kind: alertmanager, url: %q, problems: true, repeat_every: 5s}}", pager.URL)
	if err := os.WriteFile(file, []byte(targets), 0o600); err != nil {
		t.Fatal(err)
	}
	start := func(s *site) *site {
		s.env = append(s.env, "NOTIFY_FILE="+file)
		return serveSite(t, released, s)
	}
	sites := []*site{start(initSite(t, newest, released))}
	for _, id := range []federation.SiteID{"site-b", "site-c"} {
		sites = append(sites, start(joinSite(t, newest, released, sites[0], id)))
	}
	// A site that has just joined holds its alerts until it has the policy, and pages if that takes long.
	natstest.Within(t, sitetest.Timeout, "no site holds its alerts", func() bool {
		topology, err := sites[0].api.Topology(t.Context())
		return err == nil && len(topology.Sites) == len(sites) &&
			!slices.ContainsFunc(topology.Sites, func(s federation.Site) bool { return s.Hold() != "" })
	})
	quiet.Store(0)
	natstest.Eventually(t, "no site has paged for 10 s", func() bool { return quiet.Load() >= 3*2 })
	isUpgrading.Store(true)
	for i, s := range slices.Backward(sites) {
		s.waitForHealthyLinks(t, 2)
		s.stop(t)
		sites[i] = serveSite(t, current, s)
		want := quiet.Load() + 3*10
		natstest.Eventually(t, "each site has sent its state for 50 s", func() bool { return quiet.Load() >= want })
	}
}
