//go:build linux

package main

import (
	"bufio"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/ingest"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/migrated"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/access"
)

const record = `{"title":"a","severity":"low","source":"t"}` + "\n"

// sensorSite is a site that requires keys, with the functions that a sensor needs.
type sensorSite struct {
	address, dsn string
	store        *store.Store
}

// newSensorSite creates the database of a site, but does not start the site.
func newSensorSite(t *testing.T) sensorSite {
	t.Helper()
	s := sensorSite{address: sitetest.FreeAddress(t), dsn: migrated.SQLite(t, filepath.Join(t.TempDir(), "site.db"))}
	var err error
	if s.store, err = store.Open(t.Context(), s.dsn); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.store.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func (s sensorSite) start(t *testing.T) {
	t.Helper()
	all, err := settings.Load(map[string]string{
		"NATS_URL": natstest.Start(t, "site-a").ClientURL(), "FEDERATION_SITE_ID": "site-a", "DATABASE_URL": s.dsn,
		"HTTP_LISTEN": s.address, "HTTP_AUTH": "required", "FEDERATION_IDENTITY_DIR": t.TempDir(),
	})
	if err != nil {
		t.Fatal(err)
	}
	running, err := site.Start(t.Context(), site.Config{
		Settings: all, Version: "0.0.1", Log: testlog.Logger(t, "sites"),
		Functions: []string{"access", "alertintake", "gateway"},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := running.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
}

// flags returns the flags for the site with a new key that has one scope.
func (s sensorSite) flags(t *testing.T, scope access.Scope) siteclient.Flags {
	t.Helper()
	made, err := access.Make(access.NewKey{Name: "sensor", Scopes: []access.Scope{scope}}, "test", time.Now())
	if err == nil {
		err = s.store.CreateKey(t.Context(), made.Key, access.Hash(made.Secret))
	}
	if err != nil {
		t.Fatal(err)
	}
	return siteclient.Flags{APIBase: "http://" + s.address, APIKey: made.Secret}
}

func TestCommandsForSensorsNeedOnlyTheScopeToRaiseAlerts(t *testing.T) {
	s := newSensorSite(t)
	s.start(t)
	for scope, want := range map[access.Scope]string{
		access.AlertsRaise: "", access.AlertsWrite: "", access.AlertsRead: "sensor lacks the scope alerts:raise",
	} {
		f := s.flags(t, scope)
		for _, args := range [][]string{{"ingest", "-"}, {"simulate", "--count=1"}} {
			var stderr strings.Builder
			args = append(args, "--api-base", f.APIBase, "--api-key", f.APIKey)
			code := execute(args, strings.NewReader(record), io.Discard, &stderr)
			if (code == 0) != (want == "") || !strings.Contains(stderr.String(), want) {
				t.Errorf("%s with %s: exit code %d: %s", args[0], scope, code, &stderr)
			}
		}
	}
}

func TestFollowWaitsForSiteThatHasNotStarted(t *testing.T) {
	s := newSensorSite(t)
	path := filepath.Join(t.TempDir(), "eve.json")
	if err := os.WriteFile(path, []byte(record), 0o600); err != nil {
		t.Fatal(err)
	}
	c := ingest.Command{
		Flags: s.flags(t, access.AlertsRaise), Follow: true, Concurrency: 1, Line: 1, Record: 1, Files: []string{path},
	}
	ctx, stop := context.WithTimeout(t.Context(), natstest.Limit)
	defer stop()
	messages, stderr := io.Pipe()
	t.Cleanup(func() { _ = messages.Close() }) // closing a pipe cannot fail
	ended := make(chan error, 1)
	go func() {
		ended <- c.Run(ctx, &program.Env{Out: io.Discard, Err: stderr})
		_ = stderr.Close()
	}()
	lines := bufio.NewScanner(messages)
	expect := func(want string) {
		t.Helper()
		if !lines.Scan() || !strings.Contains(lines.Text(), want) {
			t.Fatalf("the next message is %q, want %q", lines.Text(), want)
		}
	}
	expect("waiting for it")
	s.start(t)
	expect("the site answers")
	expect("Following")
	natstest.Eventually(t, "the site has the record", func() bool {
		audit, err := s.store.Audit(t.Context(), 0, 1)
		return err == nil && len(audit) == 1 && audit[0].Result == 200
	})
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
