package gateway_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/access"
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
