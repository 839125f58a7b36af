//go:build linux

// Package packages_test installs the Debian package in a container with systemd, upgrades a site from version 0.1.0
// and removes the package. It runs the commands of docs/install.md, docs/upgrade.md and docs/tutorial.md. The tests run
// only if AURORAMESH_PACKAGES is set. They need Docker, debootstrap and root.
package packages_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/natstest"
)

const (
	// wanted is the environment variable that enables the test.
	wanted = "AURORAMESH_PACKAGES"

	// currentVersion is the version under which the test packages the current source. It is above each released one.
	currentVersion = "1000.0.0"

	// releasedCommit is version 0.1.0, the oldest one that users can upgrade.
	releasedCommit = "334873b255024b01845cd0c34ed4146d40910c90"

	root  = "../.."
	image = "auroramesh-test/systemd"
)

func TestPackageInstallsUpgradesAndUninstalls(t *testing.T) {
	m := boot(t)
	source := t.TempDir()
	run(t, "sh", "-c", `git -C "$0" archive "$1" | tar -x -C "$2"`, root, releasedCommit, source)
	before := m.files(t)

	m.install(t, "0.1.0", source)
	// The released units do not wait until the functions are ready, and the command authority was called site.
	m.sh(t, strings.NewReplacer("\nauroramesh topology\n", "\nuntil auroramesh topology; do sleep 1; done\n", "auroramesh authority", "auroramesh site").
		Replace(commands(t, "docs/install.md", "Packages", "0.1.0")))
	m.sh(t, `curl -fsS -H 'Content-Type: application/json' -d '{"title":"Kept","severity":"high","source":"test"}' localhost:8000/api/v1/alerts`)
	stored := m.sh(t, `curl -fsS localhost:8000/api/v1/alerts | grep -o '"id":"[^"]*"'`)

	m.install(t, currentVersion, "")
	upgrade := commands(t, "docs/upgrade.md", "Packages", currentVersion)
	for status, n := range m.request(t, upgrade) {
		// The released gateway closes its socket, so connections are rejected until the new gateway listens.
		if status != "200" && status != "000" {
			t.Errorf("upgrade from the released version: %d requests ended with status %s", n, status)
		}
	}
	natstest.Within(t, time.Minute, "the site has the new version", func() bool {
		return strings.Contains(m.sh(t, "curl -fsS localhost:8000/api/v1/sites"), `"version":"`+currentVersion+`"`)
	})
	if got := m.sh(t, `curl -fsS localhost:8000/api/v1/alerts | grep -o '"id":"[^"]*"'`); got != stored {
		t.Errorf("the site has the alerts %s after the upgrade, want %s", got, stored)
	}

	statuses := m.request(t, strings.Replace(upgrade, " install ", " install --reinstall ", 1))
	if len(statuses) != 1 || statuses["200"] < 20 {
		t.Errorf("requests by status during an upgrade: %v, want only 200", statuses)
	}

	m.sh(t, commands(t, "docs/install.md", "Uninstall", ""))
	if got := m.sh(t, "ls -l /proc/[0-9]*/exe | grep /usr/.*auroramesh || true; systemctl list-units --all --plain --no-legend 'auroramesh*'"); got != "" {
		t.Errorf("after the removal: %s", got)
	}
	data := regexp.MustCompile(`^/(etc/auroramesh|var/lib/auroramesh|root/sites)(/|$)`)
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
}

// run runs a command on this machine and returns its output.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// commands returns the first shell commands below a heading of a page, for a version of the package.
func commands(t *testing.T, page, heading, version string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, page))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "\n## "+heading+"\n")
	_, block, _ := strings.Cut(section, "\n```sh\n")
	block, _, ok := strings.Cut(block, "```\n")
	if !ok {
		t.Fatalf("%s has no commands below %q", page, heading)
	}
	return strings.NewReplacer("VERSION_amd64", version+"_"+runtime.GOARCH, "apt ", "apt -qq -y ").Replace(block)
}

// machine is a container with systemd as its first process. It has no network except loopback.
type machine struct{ id string }

// boot starts a machine, or skips the test if it is not wanted. Suricata is installed but does not run.
func boot(t *testing.T) machine {
	t.Helper()
	if os.Getenv(wanted) == "" {
		t.Skip("SKIPPED, PACKAGES NOT INSTALLED, BECAUSE IT TAKES MINUTES: set " + wanted + "=1")
	}
	run(t, "sh", filepath.Join(root, "e2e/compose/images/debian.sh"), image,
		"systemd", "systemd-sysv", "curl", "suricata", "sudo", "iputils-ping")
	// systemd needs a writable cgroup directory, which Docker mounts only for reading.
	m := machine{run(t, "docker", "run", "--detach", "--network=none", "--cgroupns=private", "--cap-add=SYS_ADMIN",
		"--security-opt=seccomp=unconfined", "--tmpfs=/run", "--tmpfs=/run/lock", "--tmpfs=/tmp:exec", "--env=container=docker",
		image, "sh", "-c",
		"rm -f /etc/systemd/system/*/suricata.service && mount -t cgroup2 cgroup2 /sys/fs/cgroup && exec /sbin/init")}
	t.Cleanup(func() {
		if t.Failed() {
			out, err := exec.Command("docker", "exec", m.id, "journalctl", "--no-pager", "-n", "60").CombinedOutput()
			t.Logf("the journal ends with (%v):\n%s", err, out)
		}
		run(t, "docker", "rm", "--force", "--volumes", m.id)
	})
	natstest.Within(t, time.Minute, "systemd has started", func() bool {
		out, err := exec.Command("docker", "exec", m.id, "systemctl", "is-system-running").CombinedOutput()
		return err == nil || strings.HasPrefix(string(out), "degraded")
	})
	return m
}

// sh runs shell commands as root in the directory /root and returns their output. The test fails if one of them fails.
func (m machine) sh(t *testing.T, script string) string {
	t.Helper()
	return run(t, "docker", "exec", "--workdir=/root", m.id, "sh", "-ec", "sudo() { \"$@\"; }\n"+script)
}

// install builds the package of a version from source, by default the current one, and copies it to the machine.
func (m machine) install(t *testing.T, version, source string) {
	t.Helper()
	dist := t.TempDir()
	cmd := exec.Command(filepath.Join(root, "infra/release/release.sh"), version, source)
	cmd.Env = append(os.Environ(), "DIST="+dist, "PLATFORMS=linux/"+runtime.GOARCH, "FORMATS=deb")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("release %s: %v\n%s", version, err, out)
	}
	file := fmt.Sprintf("auroramesh_%s_%s.deb", version, runtime.GOARCH)
	run(t, "docker", "cp", filepath.Join(dist, file), m.id+":/root/"+file)
}

// request sends requests to the API while commands run, and returns their number by status. The status is 000 if the
// gateway did not answer.
func (m machine) request(t *testing.T, commands string) map[string]int {
	t.Helper()
	lines := m.sh(t, `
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
