//go:build linux

// Package packages_test runs the commands of README.md, docs/setup/install.md, docs/operate/upgrade.md and
// docs/connect/tutorial.md as a user with sudo, in containers with systemd. It sets up meshes with the Debian package
// and with the binary from "go install", upgrades a site of the newest release, and removes the package. The tests
// run only if AURORAMESH_PACKAGES is set. They need Docker, debootstrap and root.
package packages_test

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
)

// installReleased installs the package of the newest release, sets up a primary with one process per function, and
// stores an alert.
func (m machine) installReleased(t *testing.T) {
	t.Helper()
	file := m.copy(t, buildReleased(t, "0.6.0", "20b439bb15cf157d8662f04775602014282b648d"))
	m.asAnalyst(t, "sudo apt -qq -y install "+file+`
auroramesh authority init --primary site-a --host hub.example.org --at /etc/auroramesh \
	--store-dir /var/lib/auroramesh/jetstream --database-url sqlite:/var/lib/auroramesh/auroramesh.db
echo HTTP_AUTH=none >>sites/site-a/site.env
sudo cp -rT sites/site-a /etc/auroramesh
sudo chown -R auroramesh: /etc/auroramesh
sudo systemctl enable --now auroramesh-nats auroramesh.target`)
	m.shows(t, "site-a", "auroramesh topology")
	m.shows(t, `"id"`, raise("Kept"))
}

// storedAlerts prints the IDs of the alerts of a site.
const storedAlerts = `curl -fsS localhost:8000/api/v1/alerts | grep -o '"id":"[^"]*"'`

// upgrade installs the current package over a released one, and checks that the site keeps its form and its alerts.
func (m machine) upgrade(t *testing.T) (statuses map[string]int) {
	t.Helper()
	stored := m.sh(t, storedAlerts)
	m.copy(t, currentPackage(t))
	statuses = m.request(t, commands(t, "docs/operate/upgrade.md", "One process per function")[0])
	plaintest.Within(t, time.Minute, "the site has the new version", func() bool {
		return strings.Contains(m.sh(t, "curl -fsS localhost:8000/api/v1/sites"), `"version":"`+currentVersion+`"`)
	})
	if got := m.sh(t, storedAlerts); got != stored {
		t.Errorf("the site has the alerts %s after the upgrade, want %s", got, stored)
	}
	m.hasForm(t, perFunction)
	m.sh(t, "systemctl is-active auroramesh@invoke")
	return statuses
}

func TestUpgradedPackageKeepsItsFormUntilItIsChanged(t *testing.T) {
	m := boot(t, "none", "site-a")
	before := m.files(t)
	m.installReleased(t)
	stored := m.sh(t, storedAlerts)
	if statuses := m.upgrade(t); len(statuses) != 1 || statuses["200"] < 20 {
		t.Errorf("requests by status during an upgrade: %v, want only 200", statuses)
	}
	m.sh(t, "systemctl is-active auroramesh@hubs && systemctl is-enabled auroramesh@hubs")
	m.rejects(t, "auroramesh")
	m.hasForm(t, perFunction)
	m.asAnalyst(t, "sudo auroramesh doctor")

	m.asAnalyst(t, commands(t, "docs/setup/install.md", "One process per function")[1])
	m.hasForm(t, oneProcess)
	m.rejects(t, "auroramesh-nats auroramesh.target")
	m.asAnalyst(t, strings.Replace(commands(t, "docs/operate/upgrade.md", "One process")[0], " install ", " reinstall ", 1))
	m.hasForm(t, oneProcess)
	if got := m.sh(t, storedAlerts); got != stored {
		t.Errorf("the site has the alerts %s in one process, want %s", got, stored)
	}
	m.uninstall(t, before)
}

// The forms of a site: its units that are enabled, and some of those that run.
const (
	oneProcess  = "enabled: auroramesh.service running: auroramesh.service"
	perFunction = "enabled: auroramesh-nats.service auroramesh.target " +
		"running: auroramesh-nats.service auroramesh@gateway.service auroramesh@heartbeat.service"
)

// hasForm checks which units are enabled and which run.
func (m machine) hasForm(t *testing.T, want string) {
	t.Helper()
	got := m.sh(t, `echo enabled: $(ls /etc/systemd/system/multi-user.target.wants | grep auroramesh) running: $(
		systemctl list-units --plain --no-legend --state=active,activating auroramesh.service auroramesh-nats.service \
			auroramesh@gateway.service auroramesh@heartbeat.service | cut -d ' ' -f 1 | sort)`)
	if got != want {
		t.Fatalf("the units are %q, want %q", got, want)
	}
}

// rejects checks that systemd does not start units.
func (m machine) rejects(t *testing.T, units string) {
	t.Helper()
	if out := m.asAnalyst(t, "! sudo systemctl start "+units); !strings.Contains(out, "Assertion failed") {
		t.Errorf("the start of %s failed with %q, want a failed assertion", units, out)
	}
}

// uninstall removes the package, checks that only the data stays, and deletes the data. before lists the files without
// the package.
func (m machine) uninstall(t *testing.T, before []string) {
	t.Helper()
	blocks := commands(t, "docs/setup/install.md", "Uninstall")
	m.asAnalyst(t, blocks[0])
	if got := m.sh(t, "ls -l /proc/[0-9]*/exe | grep /usr/.*auroramesh || true; systemctl list-units --all --plain --no-legend 'auroramesh*'"); got != "" {
		t.Errorf("after the removal: %s", got)
	}
	data := regexp.MustCompile(`^/(etc/auroramesh|var/lib/auroramesh|home/analyst/sites)(/|$)`)
	kept := 0
	for _, path := range m.files(t) {
		switch _, old := slices.BinarySearch(before, path); {
		case data.MatchString(path):
			kept++
		case !old:
			t.Errorf("the package left %s", path)
		}
	}
	if kept == 0 {
		t.Error("the removal deleted the data")
	}
	m.asAnalyst(t, blocks[1])
	if got := m.sh(t, "find /etc /var/lib -maxdepth 1 -name auroramesh; getent passwd auroramesh || true"); got != "" {
		t.Errorf("after deleting the user and the data: %s", got)
	}
}

// request sends requests to the API while commands run, and returns their number by status. The status is 000 if the
// gateway did not answer.
func (m machine) request(t *testing.T, commands string) map[string]int {
	t.Helper()
	lines := m.asAnalyst(t, `
while [ ! -e /tmp/done ]; do
	curl --silent --output /dev/null --max-time 60 --write-out '%{http_code}\n' localhost:8000/api/v1/alerts >>/tmp/statuses || true
	sleep 0.05
done &
`+commands+`
touch /tmp/done
wait
rm /tmp/done
sort /tmp/statuses | uniq -c | sed 's/^/STATUS/'
rm /tmp/statuses`)
	statuses := map[string]int{}
	for line := range strings.Lines(lines) {
		if fields := strings.Fields(line); len(fields) == 3 && fields[0] == "STATUS" {
			n, err := strconv.Atoi(fields[1])
			if err != nil {
				t.Fatal(err)
			}
			statuses[fields[2]] = n
		}
	}
	t.Logf("requests by status: %v", statuses)
	return statuses
}

// files returns the sorted paths of all files, except the records of the package manager and of systemd.
func (m machine) files(t *testing.T) []string {
	t.Helper()
	list := strings.Split(m.sh(t, `find / -xdev \( -path /var/log -o -path /var/cache -o -path /var/lib/dpkg -o -path /var/lib/apt -o -path /var/lib/systemd \) -prune -o -print`), "\n")
	list = slices.DeleteFunc(list, func(path string) bool {
		return strings.HasSuffix(path, "-") || path == "/etc/.pwd.lock" || strings.HasSuffix(path, ".deb")
	})
	slices.Sort(list)
	return list
}
