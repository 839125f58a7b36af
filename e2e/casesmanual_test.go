package e2e_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// TestCommandsOfCasesPageWork runs the commands of docs/use/cases.md in their order. Those with the comment "at site-b"
// run at site-b, until what they need has arrived there.
func TestCommandsOfCasesPageWork(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	page, err := os.ReadFile("../docs/use/cases.md")
	if err != nil {
		t.Fatal(err)
	}
	program := sitetest.Program(t)
	m, dir := start(t, meshtest.Options{}), t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "memory.img"), []byte("content"), 0o600); err != nil {
		t.Fatal(err)
	}
	m.awaitPeers(t) // the first command invites site-b
	raised := m.raise(t, 0, alert("Beacons", federation.High))
	env := append(os.Environ(), "NO_COLOR=1", "ALERT="+raised.ID, "PATH="+filepath.Dir(program)+":"+os.Getenv("PATH"))
	commands := 0
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		for line := range strings.Lines(strings.ReplaceAll(block[1], "\\\n", "")) {
			commands++
			site := 0
			if strings.Contains(line, "# at site-b") {
				site = 1
			}
			execute := func() (string, error) {
				c := exec.Command("sh", "-c", line)
				c.Dir, c.Env = dir, slices.Concat(env, []string{"AURORAMESH_API_BASE=" + m.Sites[site].API})
				out, err := c.CombinedOutput()
				return string(out), err
			}
			if site == 1 {
				natstest.Eventually(t, line, func() bool { _, err := execute(); return err == nil })
			} else if out, err := execute(); err != nil {
				t.Fatalf("%s: %v: %s", line, err, out)
			}
			if commands == 1 { // it opens the case
				cases, err := m.api[0].Cases(t.Context(), ask.CaseQuery{})
				if err != nil || len(cases.Items) != 1 {
					t.Fatalf("got the cases %+v, %v", cases, err)
				}
				env = append(env, "CASE="+cases.Items[0].ID)
			}
		}
	}
	if commands != 17 {
		t.Errorf("the page has %d commands, want 17", commands)
	}
}

func TestCaseShowsTitleOfAlertOfPeer(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{})
	m.raise(t, 0, alert("Beacons to a rare address", federation.High))
	received := m.arrives(t, 1, "Beacons to a rare address")
	api := "--api-base=" + m.Sites[1].API
	opened := parsed[federation.Case](t, "cases", "open", "Incident", api, "--alert="+received[0].ID)
	if out := command(t, "cases", "show", opened.ID, api); !regexp.MustCompile(`site-a +high +Beacons to a rare address`).MatchString(out) {
		t.Errorf("the case does not show the title of the alert: %s", out)
	}
}

func TestCommandsAcceptEndOfID(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{})
	atOrigin := m.raise(t, 0, alert("Beacons", federation.High)).ID
	id, api := m.arrives(t, 1, "Beacons")[0].ID, "--api-base="+m.Sites[1].API
	m.change(t, 1, id, federation.AlertPatch{Status: federation.Resolved})
	if got := parsed[federation.Alert](t, "alerts", "show", strings.ToUpper(id[30:]), api); got.ID != id {
		t.Errorf("got the alert %s, want %s", got.ID, id)
	}
	c := parsed[federation.Case](t, "cases", "open", "Incident", "--alert="+id[28:], api)
	if got := parsed[ask.List[federation.Case]](t, "cases", "--alert="+id[20:], api); got.Total != 1 {
		t.Errorf("the alert is in %d cases, want 1", got.Total)
	}
	command(t, "erase", "list", c.ID[28:], api)
	if got := parsed[federation.Case](t, "cases", "remove-alert", c.ID[28:], atOrigin[28:], api); len(got.Alerts) > 0 {
		t.Errorf("the case still has %+v", got.Alerts)
	}
}
