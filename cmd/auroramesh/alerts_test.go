package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestStatusOpenIsSentToSiteAsOneWord(t *testing.T) {
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status := r.URL.Query().Get("status"); status != "open" {
			t.Errorf("the command asks for the status %q", status)
		}
		w.Header().Set("Content-Type", "application/json")
		list := ask.List[federation.Alert]{Items: []federation.Alert{{Title: "beacon"}}, Total: 1, Limit: 50}
		if err := json.NewEncoder(w).Encode(list); err != nil {
			t.Error(err)
		}
	}))
	defer site.Close()
	var out, errs strings.Builder
	code := execute([]string{"alerts", "--status", "open", "--api-base", site.URL}, strings.NewReader(""), &out, &errs)
	if code != 0 || !strings.Contains(out.String(), "beacon") || errs.Len() > 0 {
		t.Errorf("exit code %d\n%s%s", code, &out, &errs)
	}
}
