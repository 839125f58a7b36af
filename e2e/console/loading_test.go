package console_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
)

// Chromium runs no script of a test during a navigation. So the page itself reports its bar, and the next page is held
// back until then.
func (s *sites) slowPageShowsBar(t *testing.T) {
	site, err := url.Parse(s.Sites[0].API)
	if err != nil {
		t.Fatal(err)
	}
	proxy, isShown := httputil.NewSingleHostReverseProxy(site), make(chan struct{})
	report := sync.OnceFunc(func() { close(isShown) })
	mux := http.NewServeMux()
	mux.Handle("/", proxy)
	mux.HandleFunc("/bar", func(http.ResponseWriter, *http.Request) { report() })
	mux.HandleFunc("/indicators", func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-isShown:
		case <-time.After(browsertest.Limit / 2):
			t.Error("the page shows no bar while it waits for the next one")
		}
		proxy.ServeHTTP(w, r)
	})
	slow := httptest.NewServer(mux)
	t.Cleanup(slow.Close)

	const width = `(new DOMMatrix(getComputedStyle(document.body, '::after').transform).a *
		parseFloat(getComputedStyle(document.body, '::after').width) || 0)`
	p := s.browser.Open(t, slow.URL+"/alerts", browsertest.Desk)
	p.Await("the page is live, and has no bar", `document.body.classList.contains('live') && `+width+` === 0`)
	browsertest.Eval[bool](p, `(() => {
		const timer = setInterval(() => { if (`+width+` > 0) { clearInterval(timer); fetch('/bar') } }, 50);
		setTimeout(() => location.assign('/indicators'));
		return true })()`)
	p.Await("the next page has no bar", `location.pathname === '/indicators' && `+width+` === 0`)
}
