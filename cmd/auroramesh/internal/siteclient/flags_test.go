package siteclient

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/apiclient"
)

func TestCommandThatWaitsForSiteSaysWhy(t *testing.T) {
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer site.Close()
	for start, want := range map[time.Time]int{time.Now(): 0, time.Now().Add(-time.Minute): 1} {
		var out strings.Builder
		c, err := apiclient.New(site.URL, apiclient.Backoff(time.Millisecond, time.Millisecond), reportRetry(&out, start))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Topology(t.Context()); err == nil || strings.Count(out.String(), "; trying again\n") != want {
			t.Errorf("a command that started at %s printed %q, %v", start, out.String(), err)
		}
	}
}
