package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestOpenAlertsAreListedAtSitesOfEachVersion(t *testing.T) {
	for version, test := range map[string]struct {
		accepted, errs string
		code           int
	}{
		"current": {accepted: "open"},
		"0.2.0":   {accepted: "new,triaged,investigating,escalated", errs: "includes muted alerts"},
		"0.1.0":   {accepted: "new", errs: `invalid status "open"`, code: 2},
	} {
		t.Run(version, func(t *testing.T) {
			site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				var body any = ask.List[federation.Alert]{Items: []federation.Alert{{Title: "beacon"}}, Total: 1, Limit: 50}
				w.Header().Set("Content-Type", "application/json")
				if status := r.URL.Query().Get("status"); status != test.accepted {
					w.Header().Set("Content-Type", "application/problem+json")
					w.WriteHeader(http.StatusUnprocessableEntity)
					body = map[string]any{
						"code": fault.Invalid, "status": 422, "title": "Invalid request", "detail": "invalid parameters",
						"errors": fault.Fields{{Name: "status", Value: status, Allowed: "one of new, triaged"}},
					}
				}
				if err := json.NewEncoder(w).Encode(body); err != nil {
					t.Error(err)
				}
			}))
			defer site.Close()
			var out, errs strings.Builder
			code := execute([]string{"alerts", "--status", "open", "--api-base", site.URL}, strings.NewReader(""), &out, &errs)
			if code != test.code || strings.Contains(out.String(), "beacon") != (code == 0) ||
				!strings.Contains(errs.String(), test.errs) || test.errs == "" && errs.Len() > 0 {
				t.Errorf("exit code %d\n%s%s", code, &out, &errs)
			}
		})
	}
}
