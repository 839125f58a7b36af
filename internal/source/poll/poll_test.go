package poll_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/httpfetch"
	"github.com/auroramesh/auroramesh/internal/source/poll"
)

const ownAPI = `
parameters: {url: ""}
request: {url: "${url}/events", query: {since: "${from_seconds}"}}
records: data.items
errors: problems
`

func load(t *testing.T, description string) (*poll.API, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "api.yaml")
	if err := os.WriteFile(path, []byte(description), 0o600); err != nil {
		t.Fatal(err)
	}
	return poll.Load(path)
}

// pollOnce polls a server with an API of the user, and returns the records.
func pollOnce(t *testing.T, description string, server http.HandlerFunc) (records []string, began time.Time, err error) {
	t.Helper()
	api, err := load(t, description)
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewServer(server)
	defer s.Close()
	c := poll.Client{
		API: api, Values: map[string]string{"url": s.URL}, HTTP: s.Client(), Now: time.Now, ClientID: "site",
		ClientSecret: "the-secret", Header: http.Header{"X-Key": {"the-api-key"}},
	}
	at := poll.Position{Covered: time.Unix(1700, 0), IsFirst: true}
	at, err = c.Poll(t.Context(), at, new(poll.Memory), func(page []json.RawMessage, _ poll.Position) error {
		for _, r := range page {
			records = append(records, string(r))
		}
		return nil
	})
	return records, at.Covered, err
}

func TestPollPutsTokenIntoQueryOfRequestWithoutBody(t *testing.T) {
	got, _, err := pollOnce(t, ownAPI+"next: {token: next, into: page}", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, map[string]string{
			"since=1700":        `{"data":{"items":[1]},"next":2}`,
			"page=2&since=1700": `{"data":{"items":[2,3]},"next":null}`,
		}[r.URL.RawQuery])
	})
	if err != nil || !slices.Equal(got, []string{"1", "2", "3"}) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestCursorFollowsClockOfProductOnlyIfItIsBehind(t *testing.T) {
	for _, offset := range []time.Duration{-time.Hour, time.Hour} {
		var date atomic.Pointer[time.Time]
		_, began, err := pollOnce(t, ownAPI, func(w http.ResponseWriter, _ *http.Request) {
			date.Store(new(time.Now().Add(offset)))
			w.Header().Set("Date", date.Load().UTC().Format(http.TimeFormat))
			fmt.Fprint(w, `{"data":{"items":[]}}`)
		})
		if err != nil || began.After(*date.Load()) || began.After(time.Now()) || time.Since(began) > max(-offset, 0)+30*time.Minute {
			t.Errorf("with the offset %s, the poll began at %s: %v", offset, began, err)
		}
	}
}

func TestCredentialsGoOnlyToConfiguredHost(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the other server got %s", r.URL)
	}))
	defer other.Close()
	redirect := func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, other.URL+r.URL.Path, http.StatusPermanentRedirect)
	}
	for name, c := range map[string]struct {
		more   string
		server http.HandlerFunc
	}{
		"link": {"next: {link: next}", func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"data":{"items":[]},"next":%q}`, other.URL)
		}},
		"redirect":          {"", redirect},
		"redirect of token": {`oauth: {token_url: "${url}/token"}`, redirect},
	} {
		if _, _, err := pollOnce(t, ownAPI+c.more, c.server); err == nil || !strings.Contains(err.Error(), other.URL) {
			t.Errorf("%s: got %v, want an error that names the other server", name, err)
		}
	}
}

func TestDoubtfulResponseFailsPollWithoutSecrets(t *testing.T) {
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{200, "<html>Sign in</html>", "has no list of records in data.items"},
		{200, `{"data":{"items":[1`, "has no list of records"},
		{200, `{"data":{"items":[1]},"problems":["shard 2"]}`, `incomplete page with problems: ["shard 2"]`},
		{200, `{"data":{"items":[]},"next":"/events?p=2"}`, "the same page twice"},
		{403, "the-api-key is\r\nwrong", "status 403 Forbidden: xxxxx is wrong"},
	} {
		_, _, err := pollOnce(t, ownAPI+"next: {link: next}", func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.body, err, c.want)
		}
	}
}

func TestFailedDetailsFailPollButStopNoRecord(t *testing.T) {
	t.Parallel()
	const details = `details: {request: {url: "${url}/hosts/${record.id}"}, from: host, into: more.host}`
	got, _, err := pollOnce(t, ownAPI+details, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.EscapedPath() {
		case "/events":
			fmt.Fprint(w, `{"data":{"items":[{"id":"broken"},{"id":"deleted"},{"id":"a/b"}]}}`)
		case "/hosts/a%2Fb":
			fmt.Fprint(w, `{"host":"pc-7"}`)
		case "/hosts/deleted":
			w.WriteHeader(http.StatusNotFound)
		default:
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	want := []string{`{"id":"broken"}`, `{"id":"deleted"}`, `{"id":"a/b","more":{"host":"pc-7"}}`}
	if !slices.Equal(got, want) || err == nil || !strings.Contains(err.Error(), "status 500") {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestLongPauseEndsPollAndIsReported(t *testing.T) {
	_, _, err := pollOnce(t, ownAPI, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "3600")
		w.WriteHeader(http.StatusTooManyRequests)
	})
	if status, ok := errors.AsType[*httpfetch.StatusError](err); !ok || status.Pause != time.Hour {
		t.Errorf("got %#v", err)
	}
}

func TestLoadNamesEachInvalidField(t *testing.T) {
	_, err := load(t, `
request: {method: put, url: "${base}/x", body: "[1]"}
next: {token: next}
details: {request: {url: "https://example.com/${record.id}"}}`)
	for _, want := range []string{
		`request.method "PUT"`, `"${base}": use one of the placeholders from,`, `request.body "[1]"`, "must select the records",
		"next: needs either", "details.into: is required",
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestProductThatIgnoresOrderLosesNoRecord(t *testing.T) {
	got, _, err := pollOnce(t, ownAPI+"changed: t\nnext: {token: next, into: page}", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, map[string]string{
			"since=1700":        `{"data":{"items":[{"t":1700000003},{"t":1700000002}]},"next":2}`,
			"page=2&since=1700": `{"data":{"items":[{"t":1700000001}]}}`,
		}[r.URL.RawQuery])
	})
	if err != nil || len(got) != 3 {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestBrokenConnectionRepeatsPage(t *testing.T) {
	var requests atomic.Int32
	got, _, err := pollOnce(t, ownAPI, func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) == 1 {
			panic(http.ErrAbortHandler)
		}
		fmt.Fprint(w, `{"data":{"items":[1]}}`)
	})
	if err != nil || len(got) != 1 {
		t.Errorf("got %v, %v", got, err)
	}
}
