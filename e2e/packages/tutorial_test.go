//go:build linux

package packages_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
)

// TestTutorialWorksWithSuricata runs docs/connect/tutorial.md as it is written, as a user with sudo and with Debian's
// Suricata.
func TestTutorialWorksWithSuricata(t *testing.T) {
	network := newNetwork(t)
	m := primaryFromPackage(t, network)
	peer := m.addFromPackage(t, network, "site-b")
	m.sh(t, "systemctl stop auroramesh") // the demo uses the same ports
	page, err := os.ReadFile(filepath.Join(root, "docs/connect/tutorial.md"))
	if err != nil {
		t.Fatal(err)
	}
	steps, _, _ := strings.Cut(string(page), "\n## As a service\n")
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(steps, -1)
	if len(blocks) != 7 {
		t.Fatalf("the tutorial has %d steps, want 7", len(blocks))
	}
	step := func(n int) string { return strings.TrimSpace(blocks[n-1][1]) }
	shows := func(text, command string) {
		t.Helper()
		plaintest.Eventually(t, command+" shows "+text, func() bool {
			return strings.Contains(m.asAnalyst(t, command+" 2>&1 || true"), text)
		})
	}

	m.asAnalyst(t, step(1)+" >demo.log 2>&1 & echo $! >>terminals")
	shows("sites are up", "cat demo.log")
	m.asAnalyst(t, step(2))
	m.asAnalyst(t, step(3)+" >ingest.log 2>&1 & echo $! >>terminals")
	shows("Tutorial: ping", step(4))
	if out := m.asAnalyst(t, step(5)); !strings.Contains(out, "PENDING") {
		t.Errorf("step 5 does not show the pending alerts:\n%s", out)
	}
	m.asAnalyst(t, step(6))
	m.asAnalyst(t, step(7)+"\nkill $(cat terminals)")
	shows("Stopped.", "cat demo.log")

	// The service starts before its site, as it may at boot.
	m.sh(t, `echo HTTP_AUTH=required >>/etc/auroramesh/site.env
suricata -i lo -S /home/analyst/tutorial.rules -D icmp`)
	m.asAnalyst(t, commands(t, "docs/connect/tutorial.md", "As a service")[0])
	shows("Engine started", "cat /var/log/suricata/suricata.log")
	m.asAnalyst(t, "ping -c 1 127.0.0.1")
	shows("aiting", "sudo journalctl -u auroramesh-ingest")
	m.sh(t, "systemctl start auroramesh")
	peer.shows(t, "Tutorial: ping", "sudo auroramesh alerts --source federation:site-a")
	if got := m.sh(t, "systemctl show --value -p NRestarts auroramesh-ingest"); got != "0" {
		t.Errorf("the service was restarted %s times, want 0", got)
	}
	if got := m.sh(t, `curl -so /dev/null -w '%{http_code}' -H "Authorization: Bearer $(cat /etc/auroramesh/suricata.key)" `+
		"localhost:8000/api/v1/alerts"); got != "403" {
		t.Errorf("the key of the sensor gets the status %s for the list of alerts, want 403", got)
	}
}
