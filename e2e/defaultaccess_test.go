package e2e_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// defaultAccess are the options of sites without HTTP_AUTH.
func defaultAccess(sites int) meshtest.Options {
	return meshtest.Options{Sites: sites, Prepare: func(_ int, s *meshtest.Site) { s.UseDefaultSignIn() }}
}

// exchangeHTTP sends a request with pairs of headers, and returns the status and the body of the response.
func exchangeHTTP(t *testing.T, c *http.Client, method, url, body string, headers ...string) (int, string) {
	t.Helper()
	r := must(http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body)))(t)
	r.Header.Set("Content-Type", "application/json")
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	response, err := c.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	return response.StatusCode, string(must(io.ReadAll(response.Body))(t))
}

// newKey creates an API key with a command, as the owner of the site.
func newKey(t *testing.T, s *meshtest.Site, scope access.Scope) access.MadeKey {
	t.Helper()
	var key access.MadeKey
	out := s.Run("api-key", "create", "--name", string(scope), "--scope", string(scope), "--json")
	must(0, json.Unmarshal([]byte(out), &key))(t)
	return key
}

func TestOtherUserOfMachineOnlyRaisesAlertsAndReadsHealth(t *testing.T) {
	t.Parallel()
	s := start(t, defaultAccess(1)).Sites[0]
	var open []string
	for _, route := range routesOf(t, s) {
		method, path, _ := strings.Cut(route, " ")
		url := s.API + strings.NewReplacer("{", "", "}", "").Replace(path)
		if status, _ := exchangeHTTP(t, http.DefaultClient, method, url, "{}"); status != http.StatusUnauthorized {
			open = append(open, route)
		}
	}
	open = slices.DeleteFunc(open, func(route string) bool { return strings.Contains(route, " /services/collector") })
	want := []string{
		"GET /api/v1/access/me", "GET /health", "GET /health/live", "GET /health/ready", "GET /metrics",
		"POST /api/v1/alerts", "POST /api/v1/alerts/batch", "POST /api/v1/ingest",
	}
	if !slices.Equal(open, want) {
		t.Errorf("routes without a key: %q, want %q", open, want)
	}
	if _, page := get(t, s.API+"/alerts"); !strings.Contains(page, "auroramesh console") {
		t.Errorf("the console does not name the command that signs in:\n%s", page)
	}
	if _, health := get(t, s.API+"/health"); !strings.Contains(health, `"database"`) {
		t.Errorf("/health lacks its components: %s", health)
	}

	foreign := must(access.Make(access.NewKey{Name: "foreign"}, "", time.Now()))(t).Secret
	revoked := newKey(t, s, access.AlertsRaise)
	s.Run("api-key", "revoke", revoked.ID, "--yes")
	for name, c := range map[string]struct {
		headers []string
		want    int
	}{
		"made-up token":       {[]string{"Authorization", "Splunk 1234"}, http.StatusOK},
		"made-up JWT":         {[]string{"Authorization", "Bearer a.b.c"}, http.StatusOK},
		"key of another site": {[]string{"Authorization", "Bearer " + foreign}, http.StatusOK},
		"local proxy client":  {[]string{"X-Forwarded-For", "127.0.0.1"}, http.StatusOK},
		"remote proxy client": {[]string{"X-Forwarded-For", "192.0.2.1"}, http.StatusUnauthorized},
		"revoked key":         {[]string{"Authorization", "Bearer " + revoked.Secret}, http.StatusUnauthorized},
		"key of a reader":     {[]string{"X-API-Key", newKey(t, s, access.AlertsRead).Secret}, http.StatusForbidden},
	} {
		record := `[{"title": "` + name + `", "severity": "low", "source": "test"}]`
		status, body := exchangeHTTP(t, http.DefaultClient, http.MethodPost, s.API+"/api/v1/alerts/batch", record, c.headers...)
		if status != c.want {
			t.Errorf("%s: status %d, want %d: %s", name, status, c.want, body)
		}
	}
	if out := s.Run("alerts"); !strings.Contains(out, "made-up token") {
		t.Errorf("the owner does not see the alerts:\n%s", out)
	}
}

func TestRejectedFirewallIsProblemUntilItSendsKey(t *testing.T) {
	t.Parallel()
	s := start(t, defaultAccess(1)).Sites[0]
	list := s.API + "/api/v1/indicators/values?type=ip"
	hasProblem := func() bool {
		_, health := get(t, s.API+"/health")
		return strings.Contains(health, `"kind":"`+string(problems.KeyNeeded))
	}
	status, body := get(t, list)
	if status != http.StatusUnauthorized || !strings.Contains(body, "api-key create --name NAME --scope indicators:read") {
		t.Errorf("without a key: status %d, %s", status, body)
	}
	natstest.Eventually(t, "the site reports the firewall", hasProblem)
	key := newKey(t, s, access.IndicatorsRead).Secret
	if status, body := exchangeHTTP(t, http.DefaultClient, http.MethodGet, list, "", "X-API-Key", key); status != http.StatusOK {
		t.Errorf("with a key: status %d, %s", status, body)
	}
	natstest.Eventually(t, "the problem has ended", func() bool { return !hasProblem() })
}

func TestLinkOfOwnerSignsInOnceAtEachSiteOfMachine(t *testing.T) {
	t.Parallel()
	m := start(t, defaultAccess(2))
	browser := &http.Client{Jar: must(cookiejar.New(nil))(t)}
	var bases []string
	for _, s := range m.Sites {
		if log := s.Log(); strings.Contains(log, "token=") || !strings.Contains(log, "auroramesh console") {
			t.Errorf("without a terminal, serve must name the command and no link:\n%s", log)
		}
		link := strings.TrimSpace(s.Run("console", "--as", "Ana"))
		base, _, _ := strings.Cut(link, "/sign-in")
		bases = append(bases, base)
		if status, body := exchangeHTTP(t, browser, http.MethodGet, link, ""); status != http.StatusOK {
			t.Fatalf("opening the link: status %d, %s", status, body)
		}
		if out := s.Run("audit"); !strings.Contains(out, "Ana") {
			t.Errorf("the audit log lacks the sign-in:\n%s", out)
		}
		if status, _ := get(t, link); status != http.StatusUnauthorized {
			t.Errorf("a second browser with the link gets the status %d", status)
		}
	}
	for _, base := range bases {
		if _, me := exchangeHTTP(t, browser, http.MethodGet, base+"/api/v1/access/me", ""); !strings.Contains(me, `"Ana"`) {
			t.Errorf("%s: the browser is not signed in: %s", base, me)
		}
	}
}

func TestOwnerTokenGoesOnlyToItsSiteAndEndsWithRestart(t *testing.T) {
	t.Parallel()
	m := start(t, defaultAccess(2))
	s := m.Sites[0]
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Errorf("another server has got the credential of the owner")
		}
		w.WriteHeader(http.StatusNotFound)
	}))
	defer other.Close()
	if _, err := s.Try("alerts", "--api-base", other.URL); err == nil {
		t.Error("the command has not asked the other server")
	}
	s.Run("alerts", "--api-base", s.API)

	accepts := func(s *meshtest.Site, token string) bool {
		status, _ := exchangeHTTP(t, http.DefaultClient, http.MethodGet, s.API+"/api/v1/alerts", "", "Authorization", "Bearer "+token)
		return status == http.StatusOK
	}
	token := m.key(t, 0).OwnerToken(time.Now())
	if !accepts(s, token) || accepts(m.Sites[1], token) {
		t.Error("a token must work only at its own site")
	}
	s.Stop()
	token = m.key(t, 0).OwnerToken(time.Now()) // whoever has the port meanwhile gets such a token
	s.Serve()
	if accepts(s, token) {
		t.Error("a token from before the start works")
	}
}

func TestSensorWithoutKeyClosesOnlyItsOwnAlerts(t *testing.T) {
	t.Parallel()
	m := start(t, defaultAccess(1))
	admin := client(t, m.Sites[0].API, apiclient.APIKey(newKey(t, m.Sites[0], access.Admin).Secret))
	for name, c := range map[string]struct {
		sender *apiclient.Client
		want   federation.AlertStatus
	}{"own": {m.api[0], federation.Resolved}, "other": {admin, federation.New}} {
		n := alert(name, federation.High)
		n.ExternalID = name
		a := must(c.sender.RaiseRecord(t.Context(), n))(t)
		n.Closed = true
		must(m.api[0].RaiseRecord(t.Context(), n))(t)
		if got := must(admin.Alert(t.Context(), a.ID))(t).Status; got != c.want {
			t.Errorf("%s alert: status %s, want %s", name, got, c.want)
		}
	}
}

func TestTAXIIOmitsRedValuesWithoutRightInEachMode(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 1})
	s := m.Sites[0]
	must(m.api[0].AddIndicators(t.Context(), ask.NewIndicators{Reason: "advisory", Items: []ask.IndicatorInput{
		{Value: "red.example.org", TLP: federation.TLPRed}, {Value: "amber.example.org"},
	}}))(t)
	keys := map[string]bool{"": false, newKey(t, s, access.IndicatorsRead).Secret: false, newKey(t, s, access.Admin).Secret: true}
	for _, mode := range access.Modes() {
		s.Env = append(s.Env, "HTTP_AUTH="+string(mode))
		url := "http://" + s.StartFunctions("gateway").Addr() + taxiiObjects
		for key, seesRed := range keys {
			_, body := exchangeHTTP(t, http.DefaultClient, http.MethodGet, url, "", "X-API-Key", key)
			seesAmber := key != "" || !mode.HasSignIn()
			if strings.Contains(body, "red.example") != seesRed || strings.Contains(body, "amber.example") != seesAmber {
				t.Errorf("%s, key %.8q: %s", mode, key, body)
			}
		}
	}
}
