package gateway_test

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestAPIAndConsoleCloseDuplicateWithSameReason(t *testing.T) {
	s := startRealSite(t)
	key := s.key(t, access.Admin)
	raise := func(title string) string {
		return s.create(t, key, "/api/v1/alerts", `{"title":"`+title+`","severity":"high","source":"edr"}`).ID
	}
	patch := func(id, body string) response {
		return s.do(t, http.MethodPatch, "/api/v1/alerts/"+id, body, "X-API-Key", key)
	}
	withReason, without, longest, inConsole := raise("Beacon"), raise("Scan"), raise("Login"), raise("Virus")
	const duplicate = `{"status":"resolved","duplicate":true`
	long := strings.Repeat("x", 489)

	contains(t, patch(without, `{"status":"triaged","duplicate":true}`), http.StatusUnprocessableEntity,
		"only together with the status resolved")
	contains(t, patch(longest, duplicate+`,"reason":"x`+long+`"}`), http.StatusUnprocessableEntity, "489")
	contains(t, patch(longest, duplicate+`,"reason":"`+long+`"}`), http.StatusOK)
	contains(t, patch(withReason, duplicate+`,"reason":" of 17 "}`), http.StatusOK)
	contains(t, patch(without, duplicate+`}`), http.StatusOK)
	form := url.Values{"id": {inConsole}, "status": {"duplicate"}, "reason": {"of 17"}, "part": {"live"}}
	contains(t, s.do(t, http.MethodPost, "/alerts/status", form.Encode(), "X-API-Key", key,
		"Content-Type", "application/x-www-form-urlencoded"), http.StatusOK, "1 alert marked as resolved as duplicate.")

	for id, want := range map[string]string{
		withReason: "Duplicate: of 17", inConsole: "Duplicate: of 17",
		without: "Duplicate", longest: "Duplicate: " + long,
	} {
		contains(t, s.do(t, http.MethodGet, "/api/v1/alerts/"+id+"/timeline", "", "X-API-Key", key), http.StatusOK,
			`"to":"resolved"`, `"reason":"`+want+`"`)
	}
}

func TestClientSaysThatOlderSiteCannotCloseDuplicate(t *testing.T) {
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusUnprocessableEntity)
		const problem = `{"errors":[{"field":"duplicate","value":"true","allowed":"one of the fields reason, status"}]}`
		if _, err := w.Write([]byte(problem)); err != nil {
			t.Error(err)
		}
	}))
	defer old.Close()
	client, err := apiclient.New(old.URL)
	if err != nil {
		t.Fatal(err)
	}
	_, err = client.Update(t.Context(), "id", federation.AlertPatch{Status: federation.Resolved, Duplicate: true})
	if !fault.Is(err, fault.Unsupported) || !strings.Contains(err.Error(), "older version") {
		t.Errorf("got %v", err)
	}
}
