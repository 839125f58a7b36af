package feed_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
)

func serve(t *testing.T, handle http.HandlerFunc) string {
	t.Helper()
	server := httptest.NewServer(handle)
	t.Cleanup(server.Close)
	return server.URL
}

// page returns page n of three.
func page(n int, next string) string {
	return fmt.Sprintf(`{"more":%t,"next":%q,"objects":[{"type":"indicator","id":"indicator--%d",`+
		`"pattern":"[ipv4-addr:value = '203.0.113.%[3]d']"}]}`, n < 3, next, n)
}

func TestTAXIIPagesWithOneCursorOrWithDates(t *testing.T) {
	var pages, requests atomic.Int32
	for name, handle := range map[string]http.HandlerFunc{
		"one cursor": func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, page(int(pages.Add(1)), "same")) },
		"dates and a rate limit": func(w http.ResponseWriter, r *http.Request) {
			if requests.Add(1) == 2 {
				w.Header().Set("Retry-After", "0")
				w.WriteHeader(http.StatusTooManyRequests)
				return
			}
			n, _ := strconv.Atoi(r.URL.Query().Get("added_after")) // 0 for the first page
			w.Header().Set("X-TAXII-Date-Added-Last", strconv.Itoa(n+1))
			fmt.Fprint(w, page(n+1, ""))
		},
	} {
		if all, _ := values(t, feed.Source{Location: serve(t, handle) + "/collections/x/"}); len(all) != 3 {
			t.Errorf("%s: got %v", name, all)
		}
	}
	stuck := serve(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, page(1, "same")) })
	if _, err := (feed.Source{Location: stuck + "/collections/x/"}).Read(t.Context()); err == nil ||
		!strings.Contains(err.Error(), "repeats") {
		t.Errorf("got %v from a server that repeats a page", err)
	}
}

func TestTAXIIServerThatAdvancesWithEachRequestLosesNoPage(t *testing.T) {
	for failures, want := range map[int32]int{1: 3, 100: 0} {
		var position, failed atomic.Int32
		base := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if !r.URL.Query().Has("next") {
				position.Store(0)
			}
			n := position.Add(1)
			if n == 2 && failed.Add(1) <= failures {
				w.WriteHeader(http.StatusGatewayTimeout)
			}
			fmt.Fprint(w, page(int(n), "same"))
		})
		list, err := feed.Source{Location: base + "/collections/x/"}.Read(t.Context())
		if len(list.Items) != want || (err != nil) != (want == 0) {
			t.Errorf("with %d failures, got %v, %v", failures, list.Items, err)
		}
	}
}

func TestContentDecidesFormatOfURL(t *testing.T) {
	base := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "manifest.json") {
			t.Error("the manifest was requested")
		}
		fmt.Fprint(w, "# id,url,threat\n1,http://a.example/x,malware\n")
	})
	for _, s := range []feed.Source{
		{Location: base + "/recent/"}, {Location: base + "/recent/", Format: "csv"}, {Location: base + "/a.csv?key=1"},
	} {
		if all, _ := values(t, s); all["url http://a.example/x"].Reason != "malware" {
			t.Errorf("%s: got %v", s.Location, all)
		}
	}
}

func TestHeaderIsNotSentToAnotherHost(t *testing.T) {
	other := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Auth-Key") != "" || r.Referer() != "" {
			t.Errorf("another host got %v", r.Header)
		}
		fmt.Fprint(w, "a.example")
	})
	first := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Auth-Key") == "hunter22" {
			http.Redirect(w, r, other, http.StatusFound)
		}
	})
	source := feed.Source{Location: first + "/list?key=hunter22"}.WithHeader(http.Header{"Auth-Key": {"hunter22"}})
	if all, _ := values(t, source); len(all) != 1 {
		t.Errorf("got %v", all)
	}
}

func TestMessagesContainNoSecret(t *testing.T) {
	t.Parallel()
	base := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/echo":
			fmt.Fprint(w, "invalid key ", r.URL.Query().Get("key"))
		case "/cut":
			panic(http.ErrAbortHandler)
		default:
			http.NotFound(w, r)
		}
	})
	for _, path := range []string{"/echo", "/cut", "/missing/", "/collections/x/", "/%zz"} {
		location := strings.Replace(base, "//", "//soc:hunter22@", 1) + path + "?key=hunter23"
		list, err := feed.Source{Location: location}.Read(t.Context())
		if text := fmt.Sprint(list, err); strings.Contains(text, "hunter") || err == nil && len(list.Rejected) == 0 {
			t.Errorf("%s: got %s", path, text)
		}
	}
}
