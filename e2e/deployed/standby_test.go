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

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
)

// addStandby lets a site join the mesh of this primary as the standby, and starts it.
func (m *machine) addStandby(id string) *machine {
	m.t.Helper()
	return m.add(id, asStandby...)
}

// asStandby has the flags of an invitation for a standby.
var asStandby = []string{"--standby", "--host", "127.0.0.1"}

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
			if err := json.Unmarshal([]byte(m.Run("authority", "list", "--json")), &rows); err != nil {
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
		text, err := os.ReadFile(filepath.Join(m.Dir, "site.conf"))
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
		out, err := m.Try(args...)
		if text = out; err != nil {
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
	berlin.Init()
	berlin.Serve()
	london, paris := berlin.add("london"), berlin.add("paris")
	berlin.listsAs("current", london, paris)
	paris.Stop()

	london.Run("join", berlin.Invite("london", "--again", "--standby", "--host", "127.0.0.1"),
		"--leafnode-listen", london.LeafnodeAddress)
	london.prints("Restart the site", "doctor")
	berlin.prints("the standby london has not applied", "doctor")
	london.Stop()
	london.Serve()
	madrid := berlin.add("madrid")
	madrid.dials(berlin.LeafnodeAddress, london.LeafnodeAddress)
	berlin.listsAs("outdated", paris)
	paris.Serve("--without", "hubs")
	paris.prints(`set AURORA_HUBS: \[.*`+london.LeafnodeAddress+`.*add no_randomize: true`, "doctor")
	paris.Stop()
	paris.Serve()
	berlin.listsAs("current", london, paris, madrid)
	london.dials(berlin.LeafnodeAddress)

	berlin.Stop()
	exchange("without the primary", 3, london, paris, madrid)
	berlin.Serve()
	exchange("through both hubs", 7, berlin, london, paris, madrid)
	for _, m := range []*machine{paris, madrid} {
		natstest.Within(t, sitetest.Timeout, m.id+" returns", func() bool {
			return strings.Contains(m.Log(), "returning from the standby")
		})
	}
	berlin.listsAs("current", london, paris, madrid)
	for _, m := range []*machine{berlin, london, paris} {
		m.isHealthy()
	}

	madrid.Stop()
	if out := berlin.Run("authority", "remove-standby"); !strings.Contains(out, "Confirmed by: berlin, london, paris.") ||
		!strings.Contains(out, "Not confirmed yet by: madrid.") {
		t.Errorf("remove-standby printed %q, want the confirmations of all but madrid", out)
	}
	madrid.Serve()
	paris.dials(berlin.LeafnodeAddress)
	madrid.dials(berlin.LeafnodeAddress)
	berlin.listsAs("current", london)
	london.Stop()
	london.Serve()
	if conn, err := net.Dial("tcp", london.LeafnodeAddress); err == nil {
		conn.Close()
		t.Error("the former standby still listens")
	}
	exchange("without a standby", 11, berlin, london, paris, madrid)
}

func TestRevokedSiteGetsNothingThroughStandbyWithOldList(t *testing.T) {
	t.Parallel()
	berlin := newMachine(t, "berlin")
	berlin.Init()
	berlin.Serve()
	london, paris, madrid := berlin.addStandby("london"), berlin.add("paris"), berlin.add("madrid")
	berlin.listsAs("current", london, paris, madrid)
	exchange("before", 4, berlin, london, paris, madrid)
	london.Stop()
	london.Serve("--without", "hubs")
	paris.Stop()
	out, err := berlin.Try("authority", "revoke", "madrid", "--yes")
	if err == nil || !strings.Contains(err.Error(), "the standby london has not confirmed") ||
		strings.Contains(out, "cannot connect") {
		t.Errorf("revoke printed %q with the error %v, want that the standby has not confirmed", out, err)
	}

	berlin.Stop() // so paris learns of the revocation from london
	paris.Serve()
	for _, m := range []*machine{london, paris} {
		m.prints("madrid is revoked, but a hub still accepts it", "doctor")
	}
	exchange("after", 6, london, paris)
	madrid.prints("3 of 4 sites did not answer", "search", "203.0.113.7")
	berlin.Serve()
	berlin.has(6)

	rebuilt := newMachine(t, "madrid")
	rebuilt.Join(berlin.Site)
	berlin.listsAs("waiting", rebuilt)
	madrid.raise("of the revoked site")
	exchange("while the old certificate is accepted", 9, berlin, london, paris)
	london.Stop()
	london.Serve()
	rebuilt.Serve()
	berlin.listsAs("current", rebuilt)
	rebuilt.prints("old certificate is accepted at berlin", "alerts", "--json")
	madrid.has(5)
}

func TestPrimaryNamesSitesThatDoNotReachStandby(t *testing.T) {
	t.Parallel()
	berlin, london := newMachine(t, "berlin"), newMachine(t, "london")
	berlin.Init()
	berlin.Serve()
	berlin.fails("at which the other sites reach the standby", "invite", "london", "--standby", "--host", "0.0.0.0")
	firewall := natstest.LinkProxy(t, london.LeafnodeAddress)
	firewall.Set(linkproxy.Cut)
	london.Join(berlin.Site, meshtest.StandbyFlags(firewall.Addr())...)
	london.Serve()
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
	berlin.Init()
	berlin.Serve()
	paris, madrid := berlin.add("paris"), berlin.add("madrid")
	berlin.listsAs("current", paris, madrid)
	madrid.Stop()
	_, port, _ := net.SplitHostPort(berlin.LeafnodeAddress)

	berlin.Run("authority", "rotate", "berlin", "--host", "127.0.0.2") // at which it does not listen
	paris.dials(berlin.LeafnodeAddress, "127.0.0.2:"+port)
	berlin.listsAs("old address", paris)
	paris.prints("does not reach it at 127.0.0.2", "doctor")

	berlin.Run("authority", "rotate", "berlin", "--host", "localhost")
	paris.dials("localhost:" + port)
	madrid.Serve()
	madrid.dials("localhost:" + port)
	berlin.listsAs("current", paris, madrid)
	exchange("with the new name", 3, berlin, paris, madrid)
}

func TestRestoredPrimaryLearnsStandbyAndRevocationFromPeers(t *testing.T) {
	t.Parallel()
	berlin := newMachine(t, "berlin")
	berlin.Init()
	berlin.Serve()
	paris, madrid, rome := berlin.add("paris"), berlin.add("madrid"), berlin.add("rome")
	backup := filepath.Join(berlin.Home, "backup.tar.gz")
	berlin.Run("backup", backup)
	london := berlin.addStandby("london")
	berlin.listsAs("current", london, paris, madrid, rome)
	berlin.Run("authority", "revoke", "madrid", "--yes")
	rome.Stop()
	berlin.Stop()
	if err := os.RemoveAll(berlin.Dir); err != nil {
		t.Fatal(err)
	}
	berlin.Run("restore", backup, "--yes")
	berlin.prints("rome is revoked", "authority", "revoke", "rome", "--yes") // signs a roster that lacks the changes
	berlin.Serve()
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
	berlin.Init()
	berlin.Serve()
	london, paris := berlin.addStandby("london"), berlin.add("paris")
	berlin.listsAs("current", london, paris)
	berlin.Stop()
	london.Run("promote", "--host", "127.0.0.1", "--yes")
	london.Stop()
	london.Serve()
	paris.Run("join", london.Invite("paris"))
	paris.Stop()
	paris.Serve()
	paris.dials(london.LeafnodeAddress)
	london.listsAs("current", paris)
	exchange("in the new mesh", 2, london, paris)
}
