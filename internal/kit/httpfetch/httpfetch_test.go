package httpfetch_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/httpfetch"
)

func get(t *testing.T, c httpfetch.Client, handle http.HandlerFunc) (httpfetch.Response, error) {
	t.Helper()
	server := httptest.NewServer(handle)
	defer server.Close()
	c.Name, c.MaxBody, c.Now = "the server", 5, time.Now
	return c.Do(t.Context(), httpfetch.Request{URL: server.URL})
}

func status(code int, retryAfter string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", retryAfter)
		w.WriteHeader(code)
	}
}

func TestOnlyTemporaryFailuresAreRepeated(t *testing.T) {
	for name, c := range map[string]struct {
		first               http.HandlerFunc
		isRepeated, isFault bool
	}{
		"bad gateway": {status(502, ""), true, true},
		"short pause": {status(503, "0"), true, false},
		"long pause":  {status(503, "3600"), false, false},
		"forbidden":   {status(403, "0"), false, false},
		"no response": {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, true, true},
		"cut body":    {func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Length", "5") }, true, true},
		"large body":  {func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "123456") }, false, false},
	} {
		var requests atomic.Int32
		got, err := get(t, httpfetch.Client{}, func(w http.ResponseWriter, r *http.Request) {
			if requests.Add(1) == 1 {
				c.first(w, r)
				return
			}
			fmt.Fprint(w, "whole")
		})
		if (err == nil) != c.isRepeated || err == nil && string(got.Body) != "whole" || got.FollowsFault != c.isFault {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

func TestRequestFailsAfterSixAttempts(t *testing.T) {
	var requests atomic.Int32
	_, err := get(t, httpfetch.Client{}, func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		status(429, "0")(w, r)
	})
	if failed, ok := errors.AsType[*httpfetch.StatusError](err); !ok || !failed.IsBusy() || requests.Load() != 6 {
		t.Errorf("got %v after %d requests", err, requests.Load())
	}
}

func TestErrorHidesEachFormOfEachSecret(t *testing.T) {
	c := httpfetch.Client{
		Credentials: http.Header{"X-Key": {"first-and-more"}}, Secrets: []string{"first", "a/b+c"},
		Token: func(context.Context) (string, error) { return "Bearer the-token", nil },
	}
	_, err := get(t, c, func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, r.Header.Get("X-Key")+" a%2Fb%2Bc "+r.Header.Get("Authorization"), http.StatusForbidden)
	})
	if err == nil || !strings.HasSuffix(err.Error(), "403 Forbidden: xxxxx xxxxx xxxxx") {
		t.Errorf("got %v", err)
	}
}
