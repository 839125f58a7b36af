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

func TestSearchSucceedsIfPeerFindsOnlyEqualValues(t *testing.T) {
	t.Parallel()
	for version, peer := range map[string]federation.Found{
		"current": {Site: "site-b", State: federation.SearchComplete, ExactOnly: true},
		"0.3.0":   {Site: "site-b", State: federation.SearchExactOnly},
	} {
		site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			if err := json.NewEncoder(w).Encode(ask.SearchResult{Items: []federation.Found{peer}}); err != nil {
				t.Error(err)
			}
		}))
		t.Cleanup(site.Close)
		var out, errs strings.Builder
		code := execute([]string{"search", "203.0.113.7", "--api-base", site.URL}, strings.NewReader(""), &out, &errs)
		if code != 0 || !strings.Contains(out.String(), "equal values only") {
			t.Errorf("site of the version %s: exit code %d, output:\n%s%s", version, code, &out, &errs)
		}
	}
}
