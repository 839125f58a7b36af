package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
)

const natsCLI = "github.com/nats-io/natscli/nats@v0.5.0"

// natsCommand returns the path of the nats command. It searches PATH and the directory of `go install`, and otherwise
// builds the command. If this fails, it skips the test, unless the command is required.
func natsCommand(t *testing.T) string {
	t.Helper()
	if path, err := exec.LookPath("nats"); err == nil {
		return path
	}
	if root, err := exec.Command("go", "env", "GOPATH").Output(); err == nil {
		path := filepath.Join(strings.TrimSpace(string(root)), "bin", "nats")
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	dir := t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	install := exec.CommandContext(ctx, "go", "install", natsCLI)
	install.Env = append(os.Environ(), "GOBIN="+dir, "GOFLAGS=")
	if out, err := install.CombinedOutput(); err != nil {
		testprogram.Missing(t, "nats", fmt.Errorf("go install %s: %w: %s", natsCLI, err, out))
	}
	return filepath.Join(dir, "nats")
}

// service is an instance of a function in the output of the nats command.
type service struct {
	Name, ID, Version, Description string
	Metadata                       map[string]string
	Endpoints                      []struct {
		Name, Subject string
		Requests      int `json:"num_requests"`
		Errors        int `json:"num_errors"`
		Metadata      map[string]string
	}
}

func TestNATSCommandListsOnlyFunctionsOfItsSite(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	cli := natsCommand(t)
	m := start(t, meshtest.Options{})
	at := m.Sites[0].Settings()
	connect := []string{"-s", at.NATSURL, "--nkey", at.NATSNkey, "--tlsca", at.NATSCA}
	var want []string
	for _, e := range must(functions.Choose(at))(t) {
		want = append(want, e.Name)
	}
	nats := func(args ...string) ([]byte, error) {
		cmd := exec.Command(cli, slices.Concat(connect, args)...)
		cmd.Env = append(cmd.Environ(), "XDG_CONFIG_HOME="+t.TempDir()) // without the contexts of the user
		return cmd.CombinedOutput()
	}
	// The command waits only briefly for responses, and can fail if none arrives. Then micro returns an empty string.
	micro := func(args ...string) string {
		t.Helper()
		out, err := nats(append([]string{"micro"}, args...)...)
		if err != nil {
			t.Logf("nats micro %v: %v: %s", args, err, out)
			return ""
		}
		return string(out)
	}
	var list []service
	natstest.Eventually(t, "the list is complete", func() bool {
		list = nil
		out := micro("ls", "--json")
		if err := json.Unmarshal([]byte(out), &list); err != nil {
			t.Logf("%v: %s", err, out)
			return false
		}
		return len(list) >= len(want)
	})
	var names []string
	for _, s := range list {
		names = append(names, s.Name)
		if s.Metadata["site"] != "site-a" || s.Metadata["tier"] != "primary" || s.Metadata["version"] != meshtest.Version ||
			s.Version != meshtest.Version || s.Description == "" {
			t.Errorf("%s is listed as %+v", s.Name, s)
		}
		listed := map[string]bool{}
		for _, e := range s.Endpoints {
			if listed[e.Name] {
				t.Errorf("%s.%s is listed twice", s.Name, e.Name)
			}
			listed[e.Name] = true
			if e.Metadata["trigger"] == "reply" &&
				(e.Metadata["description"] == "" || e.Metadata["request_schema"] == "" || e.Metadata["response_schema"] == "") {
				t.Errorf("%s.%s has the metadata %v", s.Name, e.Name, e.Metadata)
			}
		}
	}
	if slices.Sort(names); !slices.Equal(names, slices.Sorted(slices.Values(want))) {
		t.Errorf("the list has %v, want each function once", names)
	}
	out, err := nats("--timeout", natstest.Limit.String(), "request", "--count", "3",
		"aurora.site.site-a.alertquery.get", `{"id":"01a2c6ea-0000-7000-8000-000000000000"}`)
	if err != nil || strings.Count(string(out), "Nats-Service-Error-Code: 404") != 3 {
		t.Errorf("three requests for an unknown alert: %v: %s", err, out)
	}
	natstest.Eventually(t, "the statistics count each of these requests and errors once", func() bool {
		var answers []service
		err := json.Unmarshal([]byte(micro("stats", "alertquery", "--json")), &answers)
		requests, failed := 0, 0
		for _, s := range answers {
			for _, e := range s.Endpoints {
				if e.Name == "get" {
					requests, failed = requests+e.Requests, failed+e.Errors
				}
			}
		}
		return err == nil && requests == 3 && failed == 3
	})
	for _, c := range [][3]string{
		{"info", "topologyquery", "aurora.site.site-a.topologyquery.topology"},
		{"info", "heartbeat", `"every"`},
		{"stats", "alertsink", "site-a_alertsink"},
	} {
		natstest.Eventually(t, fmt.Sprintf("nats micro %s %s shows %s", c[0], c[1], c[2]), func() bool {
			return strings.Contains(micro(c[0], c[1]), c[2])
		})
	}
}
