//go:build linux

package packages_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
)

const (
	// wanted is the environment variable that enables the tests.
	wanted = "AURORAMESH_PACKAGES"

	// currentVersion is the version under which the tests package the current source. It is above each released one.
	currentVersion = "1000.0.0"

	root  = "../.."
	image = "auroramesh-test/systemd"
)

// dist is the directory for the package of the current source, which all tests share.
var dist string

func TestMain(m *testing.M) {
	if os.Getenv(wanted) == "" {
		os.Exit(m.Run())
	}
	var err error
	if dist, err = os.MkdirTemp("", "auroramesh-packages"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	if err := os.RemoveAll(dist); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// skipUnlessWanted skips the test unless its environment variable is set.
func skipUnlessWanted(t *testing.T) {
	t.Helper()
	if os.Getenv(wanted) == "" {
		t.Skip("SKIPPED, PACKAGES NOT INSTALLED, BECAUSE IT TAKES MINUTES: set " + wanted + "=1")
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

// packageFile returns the path of a Debian package in dir.
func packageFile(dir, version string) string {
	return filepath.Join(dir, fmt.Sprintf("auroramesh_%s_%s.deb", version, runtime.GOARCH))
}

// release builds the Debian package of source in dir, with the release script of that source.
func release(t *testing.T, version, source, dir string) {
	t.Helper()
	run(t, "env", "DIST="+dir, "PLATFORMS=linux/"+runtime.GOARCH, "FORMATS=deb", "TOOLCHAIN=local",
		filepath.Join(source, "infra/release/release.sh"), version, source)
}

// currentPackage returns the path of the package of the current source. The first call builds it.
func currentPackage(t *testing.T) string {
	t.Helper()
	file := packageFile(dist, currentVersion)
	if _, err := os.Stat(file); err != nil {
		release(t, currentVersion, root, dist)
	}
	return file
}

// buildReleased builds the package of a released version and returns its path.
func buildReleased(t *testing.T, version, commit string) string {
	t.Helper()
	source, dir := t.TempDir(), t.TempDir()
	run(t, "sh", "-c", `git -C "$0" archive "$1" | tar -x -C "$2"`, root, commit, source)
	release(t, version, source, dir)
	return packageFile(dir, version)
}

// commands returns the blocks of shell commands between a heading of a page and the next heading.
func commands(t *testing.T, page, heading string) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, page))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	concrete := strings.NewReplacer("VERSION_amd64", currentVersion+"_"+runtime.GOARCH, "apt ", "apt -qq -y ")
	var blocks []string
	for _, m := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, concrete.Replace(m[1]))
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no commands below %q", page, heading)
	}
	return blocks
}

// newNetwork creates a network of containers that has no route to other networks, and returns its ID.
func newNetwork(t *testing.T) string {
	t.Helper()
	skipUnlessWanted(t)
	id := run(t, "docker", "network", "create", "--internal", fmt.Sprintf("auroramesh-test-%d-%s", os.Getpid(), t.Name()))
	t.Cleanup(func() { run(t, "docker", "network", "rm", id) })
	return id
}

// machine is a container with systemd as its first process. Its user analyst may use sudo.
type machine struct{ id, site string }

// boot starts the machine of a site in a network, which may be "none". The machine of site-a also has the name
// hub.example.org. Suricata is installed but does not run.
func boot(t *testing.T, network, site string) machine {
	t.Helper()
	skipUnlessWanted(t)
	run(t, "sh", filepath.Join(root, "e2e/compose/images/debian.sh"), image,
		"systemd", "systemd-sysv", "curl", "suricata", "sudo", "iputils-ping", "python3")
	args := []string{"run", "--detach", "--network=" + network, "--hostname=machine", "--add-host=machine:127.0.0.1",
		"--cgroupns=private", "--cap-add=SYS_ADMIN", "--security-opt=seccomp=unconfined", "--tmpfs=/run",
		"--tmpfs=/run/lock", "--tmpfs=/tmp:exec", "--env=container=docker"}
	if network != "none" && site == "site-a" {
		args = append(args, "--network-alias=hub.example.org")
	}
	// systemd needs a writable cgroup directory, which Docker mounts only for reading, and shared mounts for credentials.
	m := machine{run(t, "docker", append(args, image, "sh", "-ec", `
useradd --create-home analyst
echo 'analyst ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/analyst
rm -f /etc/systemd/system/*/suricata.service
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount --make-rshared /
exec /sbin/init`)...), site}
	t.Cleanup(func() {
		if t.Failed() {
			out, err := exec.Command("docker", "exec", m.id, "sh", "-c",
				"journalctl --no-pager -n 60; tail -n 30 /home/analyst/*.log").CombinedOutput()
			t.Logf("the logs of %s end with (%v):\n%s", site, err, out)
		}
		run(t, "docker", "rm", "--force", "--volumes", m.id)
	})
	plaintest.Within(t, time.Minute, "systemd has started", func() bool {
		out, err := exec.Command("docker", "exec", m.id, "systemctl", "is-system-running").CombinedOutput()
		return err == nil || strings.HasPrefix(string(out), "degraded")
	})
	return m
}

// sh runs shell commands as root in the directory /root and returns their output. The test fails if one of them fails.
func (m machine) sh(t *testing.T, script string) string {
	t.Helper()
	return run(t, "docker", "exec", "--workdir=/root", m.id, "sh", "-ec", script)
}

// asAnalyst runs shell commands as a user with sudo and returns their output. The test fails if one of them fails.
func (m machine) asAnalyst(t *testing.T, script string) string {
	t.Helper()
	return run(t, "docker", "exec", "--user=analyst", "--workdir=/home/analyst", m.id, "bash", "-eo", "pipefail", "-c",
		script)
}

// shows repeats a command of the analyst until it succeeds and its output contains a text.
func (m machine) shows(t *testing.T, text, command string) {
	t.Helper()
	plaintest.Within(t, 2*time.Minute, m.site+": "+command+" shows "+text, func() bool {
		return strings.Contains(m.asAnalyst(t, `if out=$(`+command+` 2>&1); then echo "$out"; fi`), text)
	})
}

// copy copies a file to the home directory of the analyst, and returns its path relative to that directory.
func (m machine) copy(t *testing.T, file string) string {
	t.Helper()
	run(t, "docker", "cp", file, m.id+":/home/analyst/")
	return "./" + filepath.Base(file)
}

// raise returns a command that raises an alert, which its site shares.
func raise(title string) string {
	return `curl -fsS -H 'Content-Type: application/json' -d '{"title":"` + title +
		`","severity":"high","source":"test"}' localhost:8000/api/v1/alerts`
}
