package site_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
)

// runningSite is a site with some of the functions and its own database.
type runningSite struct {
	*testing.T
	url   string
	store *store.Store
}

func start(t *testing.T, functions ...string) runningSite {
	t.Helper()
	dsn := "sqlite:" + filepath.Join(t.TempDir(), "site.db")
	s, err := settings.Load(map[string]string{
		"NATS_URL": natstest.Start(t, "site-a").ClientURL(), "FEDERATION_SITE_ID": "site-a", "HTTP_LISTEN": "127.0.0.1:0",
		"DATABASE_URL": dsn, "HTTP_AUTH": "none", "FEDERATION_IDENTITY_DIR": t.TempDir(),
	})
	if err != nil {
		t.Fatal(err)
	}
	st, err := store.Open(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	})
	if _, err := st.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	running, err := site.Start(ctx, site.Config{
		Settings: s, Version: "0.0.1", Log: testlog.Logger(t, "sites"), Functions: functions,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		http.DefaultClient.CloseIdleConnections()
		stop(t, running)
	})
	return runningSite{t, "http://" + running.Addr(), st}
}

// stop stops a site. Its functions get more time than by default to finish their work, because the machine may be busy.
func stop(t *testing.T, running *site.Site) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), natstest.Limit)
	defer cancel()
	if err := running.Stop(ctx); err != nil {
		t.Error(err)
	}
}

// do sends a request and returns the status and the body of the response.
func (s runningSite) do(method, path, body string) (int, string) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), natstest.Limit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, s.url+path, strings.NewReader(body))
	if err != nil {
		s.Error(err)
		return 0, ""
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		s.Error(err)
		return 0, ""
	}
	data, err := io.ReadAll(res.Body)
	if err := errors.Join(err, res.Body.Close()); err != nil {
		s.Error(err)
	}
	return res.StatusCode, string(data)
}

// The process does not run the function access, which writes the audit records of other requests.
func TestChangesAreAuditedWhenAccessFunctionDoesNotRun(t *testing.T) {
	s := start(t, "alertintake", "peeradmit", "sharing", "trust", "heartbeat", "ledger", "gateway")
	const key = `{"key":"UDXU4RCSJNZOIQHZNWXHXORDPRTGNJAHAHFRGZNEEJCPQTT2M7NLCNF4"}`
	for _, c := range []struct{ method, path, body string }{
		{"PUT", "/api/v1/sharing/gates/site-b/outbound", `{"min_severity":"critical"}`},
		{"PATCH", "/api/v1/sharing/gates/site-b/outbound", `{"sources":["edr"]}`},
		{"DELETE", "/api/v1/sharing/gates/site-b/outbound", ""},
		{"PUT", "/api/v1/federation/trust/site-b", key},
		{"DELETE", "/api/v1/federation/trust/site-b", ""},
		{"PUT", "/api/v1/system/agents", `{"total":5,"online":4}`},
		{"POST", "/api/v1/alerts/batch", `[{"title":"a","severity":"low","source":"s"},{"title":"b","severity":"low","source":"s"}]`},
	} {
		if status, body := s.do(c.method, c.path, c.body); status != http.StatusOK {
			t.Errorf("%s %s: %d %s", c.method, c.path, status, body)
		}
		records, err := s.store.Audit(t.Context(), 0, 1)
		if err != nil {
			t.Fatal(err)
		}
		if len(records) != 1 || !strings.HasPrefix(records[0].Action, c.method) || records[0].Target != c.path ||
			records[0].Result != http.StatusOK || records[0].Who != "local" {
			t.Errorf("%s %s: the newest audit record is %+v", c.method, c.path, records)
		}
	}
}
