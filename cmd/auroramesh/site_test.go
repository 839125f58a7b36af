package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// openSite is a site with all functions that requires no key.
type openSite struct {
	*testing.T
	url    string
	nats   string // URL of its NATS server
	client *apiclient.Client
}

func startOpenSite(t *testing.T) openSite {
	t.Helper()
	path := filepath.Join(t.TempDir(), "site.db")
	storetest.OpenAt(t, path)
	natsURL := natstest.Start(t, "site-a").ClientURL()
	all, err := settings.Load(map[string]string{
		"NATS_URL": natsURL, "FEDERATION_SITE_ID": "site-a", "HTTP_AUTH": "none",
		"DATABASE_URL": "sqlite:" + path, "HTTP_LISTEN": "127.0.0.1:0", "FEDERATION_IDENTITY_DIR": t.TempDir(),
	})
	if err != nil {
		t.Fatal(err)
	}
	config := site.Config{Settings: all, Version: "0.0.1", Log: testlog.Logger(t, "sites")}
	running, err := site.Start(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := running.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	s := openSite{T: t, url: "http://" + running.Addr(), nats: natsURL}
	if s.client, err = apiclient.New(s.url); err != nil {
		t.Fatal(err)
	}
	return s
}

// expect runs a command with the given input, and checks its exit code and a part of its output.
func (s openSite) expect(code int, want, input string, args ...string) {
	s.Helper()
	var out strings.Builder
	got := execute(append(args, "--api-base", s.url), strings.NewReader(input), &out, &out)
	if got != code || !strings.Contains(out.String(), want) {
		s.Errorf("%v: got exit code %d, want %d and %q in:\n%s", args, got, code, want, &out)
	}
}

func TestImportOfShortenedListNeedsYes(t *testing.T) {
	s := startOpenSite(t)
	var list strings.Builder
	for i := range 600 {
		fmt.Fprintf(&list, "host-%d.example.com\n", i)
	}
	args := []string{"indicators", "import", "-", "--list", "blocked", "--tlp", "green", "--until", "2099-01-31"}
	s.expect(0, "600 values: 600 added or extended, 0 withdrawn, 1 rejected, 0 skipped.\n", list.String()+"?\n", args...)
	s.expect(0, "600 values: 0 added or extended, 0 withdrawn", list.String(), args...)
	s.expect(4, "auroramesh: the import would withdraw 599 of the 600 values of the list; nothing was changed. "+
		"If that is right, use --yes\n", "host-0.example.com", args...)
	s.expect(0, "1 values: 0 added or extended, 599 withdrawn", "host-0.example.com", append(args, "--yes")...)
	s.expect(0, `"2099-01-31T23:59:59Z"`, "", "indicators", "list", "--json")
	s.expect(0, `"green"`, "", "indicators", "list", "--json")
}

func TestImportWithdrawsOnlyWhatNoListHas(t *testing.T) {
	s := startOpenSite(t)
	run := func(code int, want, list, text string) {
		t.Helper()
		s.expect(code, want, text, "indicators", "import", "-", "--list", list)
	}
	run(0, "3 added", "one", "a.example\nb.example\nc.example")
	run(0, "1 values", "two", "a.example")
	run(2, "web page", "one", "<html>\nsso.example\n</html>")
	run(0, "0 withdrawn, 1 rejected", "one", "value,until\nb.example,6/1/2027\nc.example,")
	s.expect(0, "", "", "indicators", "withdraw", "c.example")
	run(0, "0 added or extended, 0 withdrawn, 0 rejected, 1 skipped", "one", "b.example\nc.example")
	run(0, "0 values: 0 added or extended, 1 withdrawn", "two",
		`{"objects":[{"type":"indicator","id":"indicator--1","revoked":true}]}`)
	s.expect(2, "NAME: VALUE", "", "indicators", "import", "-", "--list", "one", "--header", "secret")
}

func TestTimelinesShowDuplicateAndReopenedTask(t *testing.T) {
	s := startOpenSite(t)
	beacon := federation.NewAlert{Title: "Beacon", Severity: "low", Source: "edr"}
	alert, err := s.client.RaiseRecord(t.Context(), beacon)
	if err != nil {
		t.Fatal(err)
	}
	s.expect(2, "only together with the status resolved", "", "alerts", "set-status", alert.ID, "new", "--duplicate")
	s.expect(0, "is resolved", "", "alerts", "set-status", alert.ID, "resolved", "--duplicate", "--reason", "of 17")
	s.expect(0, "status: new -> resolved. Reason: Duplicate: of 17", "", "alerts", "timeline", alert.ID)

	c, err := s.client.OpenCase(t.Context(), ask.NewCase{Title: "Beacons"})
	if err != nil {
		t.Fatal(err)
	}
	s.expect(0, "task: image", "", "cases", "task", "add", c.ID, "image")
	s.expect(0, "task done: image", "", "cases", "task", "done", c.ID, "image")
	s.expect(0, "image", "", "cases", "task", "reopen", c.ID, "image")
	s.expect(0, "task reopened: image", "", "cases", "show", c.ID)
}
