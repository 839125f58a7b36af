package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestSearchOfListSkipsSiteThatDidNotAnswer(t *testing.T) {
	t.Parallel()
	var waits atomic.Int32
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		result := ask.SearchResult{SearchTerm: federation.SearchTerm{Value: r.FormValue("value")}, Items: []federation.Found{
			{Site: "site-b", State: federation.SearchComplete, NotShared: new(strings.Count(r.FormValue("value"), "evil"))},
			{Site: "site-c", State: federation.SearchNotSearched},
		}}
		if r.FormValue("skip") != "site-c" {
			waits.Add(1)
			result.Items[1].State = federation.SearchTimeout
		}
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(result); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(site.Close)
	var out, errs strings.Builder
	list := strings.NewReader("ws-1 ws-2 ws-3 ws-4 ws-5\nevil[.]example\n")
	code := execute([]string{"search", "-", "--api-base", site.URL}, list, &out, &errs)
	if code != 5 || waits.Load() > 3 || strings.Count(out.String(), "site-c (timeout)") != 6 ||
		!strings.Contains(out.String(), "UNKNOWN AT\nevil.example  site-b (1 not shared)") {
		t.Errorf("exit code %d after %d waits, output:\n%s%s", code, waits.Load(), &out, &errs)
	}
}
