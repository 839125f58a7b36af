package gateway_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	app "github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/functions/gateway"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// realSite is a site with its real functions that requires authentication.
type realSite struct {
	*site
	store *store.Store
}

func startRealSite(t *testing.T, change ...func(*app.Config)) realSite {
	t.Helper()
	path := filepath.Join(t.TempDir(), "site.db")
	st, dsn := storetest.OpenAt(t, path), "sqlite:"+path
	s, err := settings.Load(map[string]string{
		"NATS_URL": natstest.Start(t, "site-a").ClientURL(), "FEDERATION_SITE_ID": "site-a", "DATABASE_URL": dsn,
		"HTTP_LISTEN": "127.0.0.1:0", "HTTP_AUTH": "required", "FEDERATION_IDENTITY_DIR": t.TempDir(),
		"FEDERATION_POLICY_PUBLISHER": "site-a", "HTTP_RATE_LIMIT_PER_SECOND": "0",
		"INGEST_HOME": "198.18.7.0/24,own.example",
	})
	if err != nil {
		t.Fatal(err)
	}
	c := app.Config{Settings: s, Version: "0.0.1", Log: slog.New(slog.DiscardHandler)}
	for _, f := range change {
		f(&c)
	}
	running, err := app.Start(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		http.DefaultClient.CloseIdleConnections()
		if err := running.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return realSite{&site{url: "http://" + running.Addr()}, st}
}

// key creates a key with these scopes and returns its secret.
func (s realSite) key(t *testing.T, scopes ...access.Scope) string {
	t.Helper()
	made, err := access.Make(access.NewKey{Name: "test", Scopes: scopes}, "test", time.Now())
	if err == nil {
		err = s.store.CreateKey(t.Context(), made.Key, access.Hash(made.Secret))
	}
	if err != nil {
		t.Fatal(err)
	}
	return made.Secret
}

// create sends a POST request that must succeed, and returns the body of the response.
func (s realSite) create(t *testing.T, key, path, body string) apiclient.RaisedRecord {
	t.Helper()
	r := s.do(t, http.MethodPost, path, body, "X-API-Key", key)
	if r.status >= 300 {
		t.Fatalf("POST %s: %d %s", path, r.status, r.body)
	}
	return decode[apiclient.RaisedRecord](t, r)
}

// The word "classified" is in every stored text, and in no request of the keys.
func TestKeysWithoutAlertsReadGetNoStoredTexts(t *testing.T) {
	s := startRealSite(t)
	admin := s.key(t, access.Admin)
	post := func(path, body string) string {
		r := s.do(t, http.MethodPost, path, body, "X-API-Key", admin)
		if r.status != http.StatusCreated {
			t.Fatalf("POST %s: %d %s", path, r.status, r.body)
		}
		return decode[struct{ ID string }](t, r).ID
	}
	const record = `"severity":"high","source":"edr","tlp":"red","iocs":["203.0.113.7"]`
	const repeated = `{"title":"Beacon",` + record + `,"observed_at":"2026-01-31T12:00:00Z"}`
	alert := post("/api/v1/alerts", `{"title":"Beacon",`+record+`,"description":"classified description",`+
		`"affected_assets":["classified-pc"],"raw_log":"classified log"}`)
	other := post("/api/v1/alerts", `{"title":"classified title","severity":"high","source":"edr"}`)
	post("/api/v1/alerts/"+alert+"/timeline", `{"kind":"note","text":"classified note"}`)
	theCase := post("/api/v1/cases", `{"title":"classified case","alert_ids":["`+other+`"]}`)
	post("/api/v1/cases/"+theCase+"/timeline", `{"kind":"note","text":"classified note"}`)
	post("/api/v1/indicators", `{"items":[{"value":"classified.example"}],"reason":"classified reason"}`)
	until := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	mute := post("/api/v1/mutes", `{"asset":"classified-scanner","reason":"classified reason","until":"`+until+`"}`)

	form := url.Values{"id": {other}, "alert": {other}, "use": {"source"}, "source": {"edr"}, "kind": {"note"}}.Encode()
	// exposing returns the routes that show a stored text to a key.
	exposing := func(key string) (patterns []string) {
		for _, pattern := range gateway.Patterns() {
			method, path, _ := strings.Cut(pattern, " ")
			if strings.HasPrefix(path, "/assets/") {
				continue
			}
			id := alert
			for part, of := range map[string]string{"/cases/": theCase, "/mutes/": mute, "/sites/": "site-a"} {
				if strings.Contains(path, part) {
					id = of
				}
			}
			path = strings.NewReplacer("{$}", "", "{id}", id, "{form}", "offer").Replace(path)
			var responses []response
			send := func(path, body, media string) {
				responses = append(responses, s.do(t, method, path, body, "X-API-Key", key, "Content-Type", media))
			}
			switch {
			case method == http.MethodGet && strings.HasPrefix(path, "/api/"):
				send(path, "", "")
			case method == http.MethodGet:
				send(path+"?"+form, "", "")
			case strings.HasPrefix(path, "/api/"):
				send(path, repeated, "application/json")
				send(path, `{"status":"new"}`, "application/json")
			default:
				send(path, form, "application/x-www-form-urlencoded")
			}
			if slices.ContainsFunc(responses, func(r response) bool {
				return strings.Contains(strings.ToLower(fmt.Sprint(r.header, string(r.body))), "classified")
			}) {
				patterns = append(patterns, pattern)
			}
		}
		return patterns
	}

	key := s.key(t, access.AlertsRaise, access.SitesRead, access.SharingWrite)
	if got := exposing(key); len(got) > 0 {
		t.Errorf("a key without alerts:read and alerts:write gets stored texts from %q", got)
	}
	// These responses to alerts:write contain the alert or the rule that the request has changed.
	want := []string{"DELETE /api/v1/mutes/{id}", "PATCH /api/v1/alerts/{id}", "POST /api/v1/alerts"}
	if got := exposing(s.key(t, access.AlertsWrite, access.SitesRead)); !slices.Equal(got, want) {
		t.Errorf("a key with alerts:write gets stored texts from %q, want %q", got, want)
	}
}

func TestRaiseOnlyKeyGetsOnlyItsOwnRecordAndTheIDsOfNewAlerts(t *testing.T) {
	s := startRealSite(t)
	key := s.key(t, access.AlertsRaise)
	const record = `{"title":"Beacon","severity":"high","source":"edr","iocs":["203.0.113.7"],"affected_assets":[%q]}`
	first := s.create(t, key, "/api/v1/alerts", fmt.Sprintf(record, "ws-1"))
	if first.ID == "" || first.Outcome != federation.Created || first.Title != "Beacon" {
		t.Errorf("the response to a new alert is %+v", first)
	}
	for _, path := range []string{"/api/v1/alerts", "/api/v1/alerts/batch", "/api/v1/ingest"} {
		r := s.do(t, http.MethodPost, path, fmt.Sprintf(record, "ws-2"), "X-API-Key", key)
		text := fmt.Sprint(r.header, string(r.body))
		if r.status != http.StatusOK || !json.Valid(r.body) || !strings.Contains(text, `"outcome":"occurrence"`) ||
			strings.Contains(text, first.ID) || strings.Contains(text, "ws-1") {
			t.Errorf("%s: %d %s", path, r.status, text)
		}
	}
}

// The default gate shares an alert from the severity high.
func TestRaiseOnlyKeyRaisesTheSeverityOfItsOwnAlertsOnly(t *testing.T) {
	s := startRealSite(t)
	admin, sensor := s.key(t, access.Admin), s.key(t, access.AlertsRaise)
	for i, c := range []struct {
		name, first, second, path string
		want                      federation.Severity
	}{
		{"its own alert", sensor, sensor, "/api/v1/alerts", federation.Critical},
		{"its own alert by ingest", sensor, sensor, "/api/v1/ingest", federation.Critical},
		{"alert of a person", admin, sensor, "/api/v1/alerts", federation.Low},
		{"alert of another sensor", s.key(t, access.AlertsRaise), sensor, "/api/v1/ingest", federation.Low},
		{"key with alerts:write", sensor, s.key(t, access.AlertsWrite), "/api/v1/alerts", federation.Critical},
	} {
		const record = `{"title":"Beacon %d","severity":%q,"tlp":%q,"source":"edr","external_id":"%[1]d"}`
		id := s.create(t, c.first, "/api/v1/alerts", fmt.Sprintf(record, i, "low", "amber")).ID
		s.create(t, c.second, c.path, fmt.Sprintf(record, i, "critical", "clear"))
		got := decode[federation.Alert](t, s.do(t, http.MethodGet, "/api/v1/alerts/"+id, "", "X-API-Key", admin))
		if got.Severity != c.want || got.TLP != federation.TLPAmber {
			t.Errorf("%s: the alert is %s and %s, want %s and amber", c.name, got.Severity, got.TLP, c.want)
		}
	}
}

func TestRaiseOnlyKeyClosesAndRewritesItsOwnAlertsOnly(t *testing.T) {
	s := startRealSite(t)
	admin, sensor := s.key(t, access.Admin), s.key(t, access.AlertsRaise)
	for i, first := range []string{sensor, admin, s.key(t, access.AlertsRaise)} {
		for change, record := range map[string]string{
			"closed":    `{"title":"Beacon","severity":"high","source":%q,"external_id":"7","closed":true}`,
			"rewritten": `{"title":"Harmless","severity":"info","source":%q,"external_id":"7"}`,
		} {
			source := fmt.Sprint(change, i)
			id := s.create(t, first, "/api/v1/alerts",
				fmt.Sprintf(`{"title":"Beacon","severity":"high","source":%q,"external_id":"7"}`, source)).ID
			r := s.do(t, http.MethodPost, "/api/v1/alerts", fmt.Sprintf(record, source), "X-API-Key", sensor)
			got := decode[federation.Alert](t, s.do(t, http.MethodGet, "/api/v1/alerts/"+id, "", "X-API-Key", admin))
			changed := got.Status != federation.New || got.Title != "Beacon" || got.Severity != federation.High
			if r.status >= 300 || changed != (first == sensor) {
				t.Errorf("%s: after the status %d, the alert is %q, %s and %s", source, r.status, got.Title, got.Severity, got.Status)
			}
		}
	}
}
