//go:build linux

package packages_test

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestPackageMakesMeshWithThreeCommandsPerSite(t *testing.T) {
	network := newNetwork(t)
	a := primaryFromPackage(t, network)
	b, c := a.addFromPackage(t, network, "site-b"), a.addFromPackage(t, network, "site-c")
	checkMesh(t, "/etc/auroramesh /var/lib/auroramesh", a, b, c)

	for _, m := range []machine{a, b} {
		m.hasForm(t, oneProcess)
		m.asAnalyst(t, commands(t, "docs/setup/install.md", "Check a site")[0])
		for _, command := range []string{"doctor", "invite site-d", "api-key create --name x --scope admin"} {
			if out := m.asAnalyst(t, "! auroramesh "+command); !strings.Contains(out, "sudo") {
				t.Errorf("%s without sudo does not report the missing permission at %s: %s", command, m.site, out)
			}
		}
		if out := m.sh(t, "find /etc/auroramesh /var/lib/auroramesh ! -user auroramesh"); out != "" {
			t.Errorf("at %s, these files do not belong to the service: %s", m.site, out)
		}
	}
	if out := a.asAnalyst(t, "sudo auroramesh authority list"); !strings.Contains(out, "site-c") {
		t.Errorf("the authority does not list site-c: %s", out)
	}

	a.shows(t, "/sign-in/owner?token=", "sudo auroramesh console")
	if out := a.asAnalyst(t, "auroramesh alerts 2>&1 || true"); !strings.Contains(out, "sudo") {
		t.Errorf("without sudo, the command does not name the remedy: %s", out)
	}
	a.asAnalyst(t, commands(t, "docs/setup/install.md", "Open the console to other machines")[0])
	a.shows(t, "site-b", "sudo auroramesh topology")
	key := find(t, `Key: +(\S+)`, a.asAnalyst(t, "sudo auroramesh api-key create --name ops --scope admin"))
	const get = "sudo curl -sS -o /dev/null -w '%{http_code}' --cacert /etc/auroramesh/ca.crt " +
		"https://hub.example.org:8000/api/v1/alerts"
	if got := b.asAnalyst(t, get+"; "+get+" -H 'Authorization: Bearer "+key+"'"); got != "401200" {
		t.Errorf("without and with the key, another machine gets the statuses %s, want 401 and 200", got)
	}
	if out := a.sh(t, "journalctl -u auroramesh | grep amk_ || true"); out != "" {
		t.Errorf("the journal contains a key: %s", out)
	}
}

func TestSiteJoinsWithOneProcessPerFunction(t *testing.T) {
	network := newNetwork(t)
	change := commands(t, "docs/setup/install.md", "One process per function")[0]
	a := primaryFromPackage(t, network)
	a.asAnalyst(t, change+"sudo systemctl enable --now auroramesh@authority")
	b := a.addFromPackage(t, network, "site-b")
	b.asAnalyst(t, change)
	b.asAnalyst(t, raise("From site-b"))
	a.shows(t, "From site-b", "sudo auroramesh alerts --source federation:site-b")
	a.hasForm(t, perFunction)
	b.hasForm(t, perFunction)
}

func TestBinaryFromGoInstallMakesMeshWithoutRoot(t *testing.T) {
	network := newNetwork(t)
	binary := goInstall(t)
	blocks := commands(t, "README.md", "A real site")
	names := strings.NewReplacer("frankfurt", "site-a", "london", "site-b", "amjoin1_…", "TOKEN")
	for i := range blocks {
		blocks[i] = names.Replace(blocks[i])
	}
	background := strings.NewReplacer("auroramesh serve", "auroramesh serve >serve.log 2>&1 &")
	var all []machine
	for _, site := range []string{"site-a", "site-b", "site-c"} {
		m := boot(t, network, site)
		m.asAnalyst(t, "sudo install "+m.copy(t, binary)+" /usr/local/bin")
		script := blocks[0]
		if len(all) > 0 {
			script = all[0].invite(t, blocks[1], site, blocks[2])
		}
		m.asAnalyst(t, background.Replace(script))
		m.shows(t, site, "auroramesh topology")
		all = append(all, m)
	}
	checkMesh(t, "/home/analyst", all...)
	all[1].asAnalyst(t, "auroramesh doctor")
}

// goInstall commits the work tree to a new git repository, installs the command from there as docs/setup/install.md
// describes, and returns its path.
func goInstall(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	script := strings.Replace(commands(t, "docs/setup/install.md", "From source")[1], "/srv/git", dir, 1)
	// The module goes to a cache of its own, and its dependencies come from the usual one. With the flags of a release,
	// the dependencies are not compiled again.
	run(t, "bash", "-euo", "pipefail", "-c", `
export GIT_CONFIG_GLOBAL=$1/gitconfig
git init --quiet --initial-branch=main "$1/auroramesh"
git -C "$0" ls-files -z --cached --others --exclude-standard |
	tar -C "$0" --ignore-failed-read --null -T - -c | tar -x -C "$1/auroramesh"
cd "$1"
git -C auroramesh add --all
git -C auroramesh -c user.name=test -c user.email=test@example.org commit --quiet --message test
GOPROXY="file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)"
export GOPROXY GOSUMDB=off GOMODCACHE=$1/modules GOBIN=$1/bin CGO_ENABLED=0 GOFLAGS='-trimpath -modcacherw'
`+script, root, dir)
	return filepath.Join(dir, "bin", "auroramesh")
}

// primaryFromPackage starts a machine and sets up site-a on it as docs/setup/install.md describes.
func primaryFromPackage(t *testing.T, network string) machine {
	t.Helper()
	m := boot(t, network, "site-a")
	m.copy(t, currentPackage(t))
	m.asAnalyst(t, commands(t, "docs/setup/install.md", "Packages")[0])
	return m
}

// addFromPackage starts a machine and adds it to the mesh of the primary m as docs/setup/install.md describes.
func (m machine) addFromPackage(t *testing.T, network, site string) machine {
	t.Helper()
	secondary := boot(t, network, site)
	secondary.copy(t, currentPackage(t))
	blocks := commands(t, "docs/setup/install.md", "Add a site")
	secondary.asAnalyst(t, m.invite(t, blocks[0], site, blocks[1]))
	return secondary
}

// invite runs the commands that invite site-b at the primary m, for the given site. It returns the commands for that
// site with the printed token.
func (m machine) invite(t *testing.T, atPrimary, site, atSecondary string) string {
	t.Helper()
	if n := strings.Count(atSecondary, "\n"); n > 3 {
		t.Errorf("a secondary needs %d commands, want at most 3:\n%s", n, atSecondary)
	}
	out := m.asAnalyst(t, strings.Replace(atPrimary, "site-b", site, 1))
	return strings.Replace(atSecondary, "TOKEN", find(t, `auroramesh join (\S{40,})`, out), 1)
}

// find returns the first group of a regular expression in a text.
func find(t *testing.T, expression, text string) string {
	t.Helper()
	m := regexp.MustCompile(expression).FindStringSubmatch(text)
	if m == nil {
		t.Fatalf("no match for %s in:\n%s", expression, text)
	}
	return m[1]
}

// checkMesh checks that an alert of each site arrives at the others, and that the first site, the primary, has no
// private key of another one. The sites have their keys below the directories in dirs.
func checkMesh(t *testing.T, dirs string, all ...machine) {
	t.Helper()
	for _, from := range all {
		from.asAnalyst(t, raise("From "+from.site))
	}
	for _, from := range all {
		for _, to := range all {
			if to != from {
				list := "auroramesh alerts --source federation:" + from.site
				to.shows(t, "From "+from.site, list+" || sudo "+list) // the package needs sudo
			}
		}
	}
	for _, m := range all[1:] {
		// These are the seeds of nkeys, and the first line of each key in PEM. Later lines contain the public key.
		keys := m.sh(t, `grep -rhoIE '\bS[A-Z2-7]{57}\b' `+dirs+`
grep -rhI -A 1 -e '^-----BEGIN .*PRIVATE KEY' `+dirs+` | grep -v '^--'`)
		if n := len(m.filesWith(t, keys)); n < 4 {
			t.Errorf("%d files of %s contain its keys, want those of three nkeys and a certificate", n, m.site)
		}
		if files := all[0].filesWith(t, keys); len(files) > 0 {
			t.Errorf("the primary has private keys of %s in %s", m.site, files)
		}
	}
}

// filesWith returns the files that were written since the machine was created, and contain one of some lines.
func (m machine) filesWith(t *testing.T, lines string) []string {
	t.Helper()
	cmd := exec.Command("docker", "exec", "--interactive", m.id, "bash", "-ec", `
mapfile -t files < <(find / /run /tmp -xdev -type f -cnewer /etc/sudoers.d/analyst)
grep --files-with-matches --no-messages --fixed-strings --file=- "${files[@]}" || true # a file may be gone`)
	cmd.Stdin = strings.NewReader(lines)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("searching the files of %s: %v", m.site, err)
	}
	return strings.Fields(string(out))
}
