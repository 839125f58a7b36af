package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// pingRecord is the record that Suricata writes for the rule in docs/connect/tutorial.md.
const pingRecord = `{"timestamp":"%s","event_type":"alert","src_ip":"127.0.0.1","dest_ip":"127.0.0.1","proto":"ICMP",` +
	`"alert":{"signature_id":1000001,"signature":"Tutorial: ping","category":"A Network Trojan was detected","severity":1}}` + "\n"

// TestCommandsOfTutorialWork runs the commands of docs/connect/tutorial.md in their order, without Suricata. A test in
// e2e/packages runs them with Suricata, but only if the page or the package has changed.
func TestCommandsOfTutorialWork(t *testing.T) {
	natstest.Long(t)
	page, err := os.ReadFile("../docs/connect/tutorial.md")
	if err != nil {
		t.Fatal(err)
	}
	steps, _, _ := strings.Cut(string(page), "\n## As a service\n")
	dir, ports := t.TempDir(), freeDemoPorts(t)
	cache := []string{"XDG_CACHE_HOME=" + t.TempDir()}
	logs := filepath.Join(dir, "eve.json")
	if err := os.WriteFile(logs, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	adjust := strings.NewReplacer("http://localhost:8000", ports.site(0), "http://localhost:8002", ports.site(1), "logs/eve.json", logs,
		"eve.state", filepath.Join(dir, "eve.state"), "--for 30s", "--for 1s")
	commands := 0
	for _, m := range regexp.MustCompile(`(?m)^ *auroramesh (.*)$`).FindAllStringSubmatch(steps, -1) {
		args := strings.Fields(adjust.Replace(m[1]))
		commands++
		switch args[0] {
		case "demo":
			upDemo(t, cache, ports.args("--data-dir", dir))
		case "ingest":
			run(t, cache, args...)
			record := fmt.Appendf(nil, pingRecord, time.Now().UTC().Format("2006-01-02T15:04:05.000000+0000"))
			if err := os.WriteFile(logs, record, 0o600); err != nil {
				t.Fatal(err)
			}
			natstest.Eventually(t, "the alert of Suricata is at site-a", func() bool {
				found, err := client(t, ports.site(0)).Alerts(t.Context(), ask.AlertFilter{Source: federation.FederatedSource + "site-b"})
				return err == nil && len(found.Items) == 1 && found.Items[0].Title == "Tutorial: ping"
			})
		default:
			if code, out := run(t, cache, args...).finish(t); code != 0 {
				t.Errorf("auroramesh %s ended with %d: %s", strings.Join(args, " "), code, out)
			}
		}
	}
	if commands < 7 {
		t.Errorf("the tutorial has only %d commands", commands)
	}
}
