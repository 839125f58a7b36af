package target_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestPagesGoToEachAddressAndErrorNamesFailedOne(t *testing.T) {
	var accepted atomic.Int64
	routes := http.NewServeMux()
	routes.HandleFunc("POST /api/v2/alerts", func(http.ResponseWriter, *http.Request) { accepted.Add(1) })
	server := httptest.NewServer(routes)
	defer server.Close()
	pager := target.Target{
		Kind: target.Alertmanager, RepeatEvery: target.Age(time.Minute),
		URLs: []string{server.URL + "/wrong", server.URL + "/", server.URL + "/api/v2/alerts"},
	}
	err := pager.SendPages(t.Context(), federation.Identity{}, nil, time.Now())
	if accepted.Load() != 2 || err == nil || !strings.HasPrefix(err.Error(), "address 1 of 3: the receiver answered 404") {
		t.Errorf("%d addresses have accepted: %v", accepted.Load(), err)
	}
	pager.URLs = pager.URLs[1:]
	err = pager.SendPages(t.Context(), federation.Identity{}, nil, time.Now().Add(-5*time.Minute))
	if err == nil || !strings.Contains(err.Error(), "pages end too early") {
		t.Errorf("with a clock that is behind: %v", err)
	}
}
