package console

import (
	"net/url"
	"testing"
	"time"
)

func TestSavedViewShowsSettledAlertsUnlessItHidesThem(t *testing.T) {
	read := func(address string) queueRequest {
		t.Helper()
		u, err := url.Parse(address)
		if err != nil {
			t.Fatal(err)
		}
		r, err := readQueueRequest(u.Query(), "ana", time.Now())
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	for address, want := range map[string]string{
		"/alerts":                             "status:needs_work",
		"/alerts?origin=local&sort=newest":    "status:open origin:local",
		"/alerts?query=severity:high":         "status:open severity:high",
		"/alerts?hide=settled&origin=local":   "status:needs_work origin:local",
		"/alerts?hide=settled&status=settled": "status:settled",
	} {
		r := read(address)
		if got := r.text(); got != want {
			t.Errorf("%s shows %q, want %q", address, got, want)
		}
		link := r.href(r.terms.String())
		if got := read(link).text(); got != want {
			t.Errorf("%s links to %s, which shows %q, want %q", address, link, got, want)
		}
	}
}
