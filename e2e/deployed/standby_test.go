//go:build linux

package deployed_test

import (
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/linkproxy"
	"github.com/auroramesh/auroramesh/shared/natstest"
	"github.com/auroramesh/auroramesh/shared/sitetest"
)

// addStandby lets a site join the mesh of this primary as the standby, and starts it.
func (m *machine) addStandby(id string) *machine {
	m.t.Helper()
	other := newMachine(m.t, id)
	token := m.invite(id, "--standby", "--host", "127.0.0.1")
	other.run(append([]string{"join", token, "--leafnode-listen", other.leafnodes}, other.addresses()...)...)
	other.serve()
	return other
}

// listsAs waits until `authority list` shows the sites with this state of their roster, and at the primary.
func (m *machine) listsAs(want string, sites ...*machine) {
	m.t.Helper()
	type row struct {
		ID        string `json:"site_id"`
		Roster    string `json:"roster"`
		AtStandby bool   `json:"at_standby"`
	}
	for _, s := range sites {
		natstest.Within(m.t, sitetest.Timeout, "the roster of "+s.id+" is "+want, func() bool {
			var rows []row
			if err := json.Unmarshal([]byte(m.run("authority", "list", "--json")), &rows); err != nil {
				m.t.Fatal(err)
			}
			return slices.Contains(rows, row{ID: s.id, Roster: want})
		})
	}
}

// dials waits until the site has exactly these addresses of hubs.
func (m *machine) dials(addresses ...string) {
	m.t.Helper()
	want := `["tls://` + strings.Join(addresses, `", "tls://`) + `"]`
	natstest.Within(m.t, sitetest.Timeout, m.id+" dials "+want, func() bool {
		text, err := os.ReadFile(filepath.Join(m.dir, "site.conf"))
		return err == nil && strings.Contains(string(text), want)
	})
}

// prints waits until the output or the error of a command matches a pattern.
func (m *machine) prints(pattern string, args ...string) {
	m.t.Helper()
	var text string
	defer func() {
		if m.t.Failed() {
			m.t.Logf("%s at %s printed:\n%s", args[0], m.id, text)
		}
	}()
	natstest.Within(m.t, sitetest.Timeout, args[0]+" at "+m.id+" prints "+pattern, func() bool {
		out, err := sitetest.Try(m.t, m.env, m.programs.auroramesh, args...)
		if text = string(out); err != nil {
			text += err.Error()
		}
		return regexp.MustCompile(pattern).MatchString(strings.Join(strings.Fields(text), " "))
	})
}

// exchange raises an alert at each site, and waits until all have the given number.
func exchange(title string, total int, sites ...*machine) {
	sites[0].t.Helper()
	for _, m := range sites {
		m.raise(title + " at " + m.id)
	}
	for _, m := range sites {
		m.has(total)
	}
}

func TestStandbyIsAddedUsedAndRemovedWithoutEditedFiles(t *testing.T) {
	t.Parallel()
	berlin := newMachine(t, "berlin")
	berlin.init()
	berlin.serve()
	london, paris := berlin.add("london"), berlin.add("paris")
	berlin.listsAs("current", london, paris)
	paris.stop()

	london.run("join", berlin.invite("london", "--again", "--standby", "--host", "127.0.0.1"),
		"--leafnode-listen", london.leafnodes)
	london.prints("Restart the site", "doctor")
	berlin.prints("the standby london has not applied", "doctor")
	london.stop()
	london.serve()
	madrid := berlin.add("madrid")
	madrid.dials(berlin.leafnodes, london.leafnodes)
	berlin.listsAs("outdated", paris)
	paris.serve("--without", "hubs")
	paris.prints(`set AURORA_HUBS: \[.*`+london.leafnodes+`.*add no_randomize: true`, "doctor")
	paris.stop()
	paris.serve()
	berlin.listsAs("current", london, paris, madrid)
	london.dials(berlin.leafnodes)

	berlin.stop()
	exchange("without the primary", 3, london, paris, madrid)
	berlin.serve()
	exchange("through both hubs", 7, berlin, london, paris, madrid)
	for _, m := range []*machine{paris, madrid} {
		natstest.Within(t, sitetest.Timeout, m.id+" returns", func() bool {
			return strings.Contains(m.log(), "returning from the standby")
		})
	}
	berlin.listsAs("current", london, paris, madrid)
	for _, m := range []*machine{berlin, london, paris} {
		m.isHealthy()
	}

	madrid.stop()
	if out := berlin.run("authority", "remove-standby"); !strings.Contains(out, "Confirmed by: berlin, london, paris.") ||
		!strings.Contains(out, "Not confirmed yet by: madrid.") {
		t.Errorf("remove-standby printed %q, want the confirmations of all but madrid", out)
	}
	madrid.serve()
	paris.dials(berlin.leafnodes)
	madrid.dials(berlin.leafnodes)
	berlin.listsAs("current", london)
	london.stop()
	london.serve()
	if conn, err := net.Dial("tcp", london.leafnodes); err == nil {
		conn.Close()
		t.Error("the former standby still listens")
	}
	exchange("without a standby", 11, berlin, london, paris, madrid)
}

func TestRevokedSiteGetsNothingThroughStandbyWithOldList(t *testing.T) {
	t.Parallel()
	berlin := newMachine(t, "berlin")
	berlin.init()
	berlin.serve()
	london, paris, madrid := berlin.addStandby("london"), berlin.add("paris"), berlin.add("madrid")
	berlin.listsAs("current", london, paris, madrid)
	exchange("before", 4, berlin, london, paris, madrid)
	london.stop()
	london.serve("--without", "hubs")
	paris.stop()
	out, err := sitetest.Try(t, berlin.env, berlin.programs.auroramesh, "authority", "revoke", "madrid", "--yes")
	if err == nil || !strings.Contains(err.Error(), "the standby london has not confirmed") ||
		strings.Contains(string(out), "cannot connect") {
		t.Errorf("revoke printed %q with the error %v, want that the standby has not confirmed", out, err)
	}

	berlin.stop() // so paris learns of the revocation from london
	paris.serve()
	for _, m := range []*machine{london, paris} {
		m.prints("madrid is revoked, but a hub still accepts it", "doctor")
	}
	exchange("after", 6, london, paris)
	madrid.prints("3 of 4 sites did not answer", "search", "203.0.113.7")
	berlin.serve()
	berlin.has(6)

	rebuilt := newMachine(t, "madrid")
	rebuilt.run(append([]string{"join", berlin.invite("madrid")}, rebuilt.addresses()...)...)
	berlin.listsAs("waiting", rebuilt)
	madrid.raise("of the revoked site")
	exchange("while the old certificate is accepted", 9, berlin, london, paris)
	london.stop()
	london.serve()
	rebuilt.serve()
	berlin.listsAs("current", rebuilt)
	rebuilt.prints("old certificate is accepted at berlin", "alerts", "--json")
	madrid.has(5)
}

func TestPrimaryNamesSitesThatDoNotReachStandby(t *testing.T) {
	t.Parallel()
	berlin, london := newMachine(t, "berlin"), newMachine(t, "london")
	berlin.init()
	berlin.serve()
	berlin.fails("at which the other sites reach the standby", "invite", "london", "--standby", "--host", "0.0.0.0")
	firewall := natstest.LinkProxy(t, london.leafnodes)
	firewall.Set(linkproxy.Cut)
	_, port, _ := net.SplitHostPort(firewall.Addr())
	token := berlin.invite("london", "--standby", "--host", "127.0.0.1", "--port", port)
	london.run(append([]string{"join", token, "--leafnode-listen", london.leafnodes}, london.addresses()...)...)
	london.serve()
	london.fails("run this command at the primary", "authority", "list")
	berlin.add("paris")
	berlin.prints("have not reached the standby london: paris", "doctor")
	berlin.prints("paris .* does not reach the standby", "authority", "list")
	firewall.Set(linkproxy.Pass)
	berlin.prints("paris .* current$", "authority", "list")
}

func TestSitesLearnNewNameOfPrimary(t *testing.T) {
	t.Parallel()
	berlin := newMachine(t, "berlin")
	berlin.init()
	berlin.serve()
	paris, madrid := berlin.add("paris"), berlin.add("madrid")
	berlin.listsAs("current", paris, madrid)
	madrid.stop()
	_, port, _ := net.SplitHostPort(berlin.leafnodes)

	berlin.run("authority", "rotate", "berlin", "--host", "127.0.0.2") // at which it does not listen
	paris.dials(berlin.leafnodes, "127.0.0.2:"+port)
	berlin.listsAs("old address", paris)
	paris.prints("does not reach it at 127.0.0.2", "doctor")

	berlin.run("authority", "rotate", "berlin", "--host", "localhost")
	paris.dials("localhost:" + port)
	madrid.serve()
	madrid.dials("localhost:" + port)
	berlin.listsAs("current", paris, madrid)
	exchange("with the new name", 3, berlin, paris, madrid)
}

func TestRestoredPrimaryLearnsStandbyAndRevocationFromPeers(t *testing.T) {
	t.Parallel()
	berlin := newMachine(t, "berlin")
	berlin.init()
	berlin.serve()
	paris, madrid, rome := berlin.add("paris"), berlin.add("madrid"), berlin.add("rome")
	backup := filepath.Join(berlin.home, "backup.tar.gz")
	berlin.run("backup", backup)
	london := berlin.addStandby("london")
	berlin.listsAs("current", london, paris, madrid, rome)
	berlin.run("authority", "revoke", "madrid", "--yes")
	rome.stop()
	berlin.stop()
	if err := os.RemoveAll(berlin.dir); err != nil {
		t.Fatal(err)
	}
	berlin.run("restore", backup, "--yes")
	berlin.prints("rome is revoked", "authority", "revoke", "rome", "--yes") // signs a roster that lacks the changes
	berlin.serve()
	berlin.listsAs("current", london, paris)
	berlin.prints("london enrolled .* standby at .* madrid revoked .* rome revoked", "authority", "list")
	paris.raise("after the restore")
	berlin.has(1)
	london.has(1)
	madrid.has(0)
}

func TestStandbyIsPromotedAtItsAddress(t *testing.T) {
	t.Parallel()
	berlin := newMachine(t, "berlin")
	berlin.init()
	berlin.serve()
	london, paris := berlin.addStandby("london"), berlin.add("paris")
	berlin.listsAs("current", london, paris)
	berlin.stop()
	london.run("promote", "--host", "127.0.0.1", "--yes")
	london.stop()
	london.serve()
	paris.run("join", london.invite("paris"))
	paris.stop()
	paris.serve()
	paris.dials(london.leafnodes)
	london.listsAs("current", paris)
	exchange("in the new mesh", 2, london, paris)
}
