//go:build linux

package packages_test

import (
	"path/filepath"
	"strings"
	"testing"
)

// probe is a function that reports what the unit lets it do.
const probe = `#!/bin/sh
try() { if sh -c "$2" >/dev/null 2>&1; then printf '"%s":"yes",' "$1"; else printf '"%s":"no",' "$1"; fi; }
printf '{"fields":{'
try site 'ls /etc/auroramesh || ls /var/lib/auroramesh || cat /etc/auroramesh/functions/team.json'
try secrets 'cat /etc/auroramesh-secrets/team.env || cat /run/credentials/auroramesh-release@team.service/secrets'
try write 'touch /srv/open/x'
try temporary 'touch "$TMPDIR/x" /tmp/x'
try state 'touch "${STATE_DIRECTORY:-/var/lib}/x"'
try loopback 'curl -sS -m 3 localhost:8000/health/live'
try hub 'curl -sS -m 3 telnet://hub.example.org:7422 </dev/null | grep .'
printf '"end":"yes"}}'
`

func TestReleasedFunctionRunsWithinLimitsOfItsUnit(t *testing.T) {
	network := newNetwork(t)
	a := primaryFromPackage(t, network)
	b := a.addFromPackage(t, network, "site-b")
	a.shows(t, "site-b", "sudo auroramesh topology")
	b.shows(t, "site-a", "sudo auroramesh topology")
	b.asAnalyst(t, strings.ReplaceAll(commands(t, "docs/connect/functions.md", "Set up each site once")[0], "berlin", "site-a"))
	example := a.copy(t, filepath.Join(root, "examples/team"))
	version := find(t, `site-b\s+waiting\s+(\w+)`, a.asAnalyst(t, "sudo auroramesh functions release team "+example+" --to site-b"))
	b.asAnalyst(t, "sudo auroramesh functions approve team "+version)
	b.asAnalyst(t, "sudo auroramesh simulate --scenario brute-force")
	b.shows(t, "3 of 3", "sudo auroramesh alerts --query 'field.team:network function:team@"+version+"'")
	b.shows(t, version, "sudo auroramesh functions logs team")

	// This function has no file with secrets.
	b.asAnalyst(t, `sudo install -d -m 777 /srv/open
sudo auroramesh functions add probe --on alert --query title:probe --from site-a --auto
sudo systemctl enable --now auroramesh-release@probe`)
	a.asAnalyst(t, "mkdir probe; cat >probe/run <<'END'\n"+probe+"END\nsudo auroramesh functions release probe probe --to site-b")
	finds := func(title, fields string) {
		t.Helper()
		b.asAnalyst(t, raise(title))
		b.shows(t, "1 of 1", "sudo auroramesh alerts --query 'title:"+title+" function:probe'")
		out := b.asAnalyst(t, "sudo auroramesh alerts --json --query title:"+title)
		for field := range strings.FieldsSeq(fields) {
			if name, value, _ := strings.Cut(field, "="); !strings.Contains(out, `"`+name+`": "`+value) {
				t.Errorf("the function does not report %s: %s", field, out)
			}
		}
	}
	finds("probe-default", "site=no secrets=no write=no state=no temporary=yes loopback=yes hub=no")
	userOf := func(name string) string {
		return b.sh(t, "stat -c %u /proc/$(systemctl show --value -p MainPID auroramesh-release@"+name+")")
	}
	if user := userOf("probe"); user == userOf("team") || user == "0" || user == b.sh(t, "id -u auroramesh") {
		t.Errorf("the function has the user %s, which is not its own", user)
	}

	b.sh(t, `mkdir /etc/systemd/system/auroramesh-release@probe.service.d
printf '[Service]\nStateDirectory=probe\nIPAddressAllow=%s\n' "$(getent hosts hub.example.org | cut -d' ' -f1)" \
	>/etc/systemd/system/auroramesh-release@probe.service.d/override.conf
systemctl daemon-reload; systemctl restart auroramesh-release@probe`)
	finds("probe-edited", "site=no hub=yes state=yes")
}
