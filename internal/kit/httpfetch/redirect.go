package httpfetch

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
)

const maxRedirects = 10

// Origin returns the scheme, the host and the port of a URL.
func Origin(u *url.URL) string {
	port := cmp.Or(u.Port(), map[string]string{"https": "443", "http": "80"}[u.Scheme])
	return u.Scheme + "://" + strings.ToLower(u.Hostname()) + ":" + port
}

// HTTPClient returns [Client.HTTP] with the rules for redirects, for a library that sends its own requests.
func (c Client) HTTPClient() *http.Client {
	client := *cmp.Or(c.HTTP, http.DefaultClient)
	ownCheck := client.CheckRedirect
	client.CheckRedirect = func(next *http.Request, earlier []*http.Request) error {
		next.Header.Del("Referer") // it contains the query
		switch from, to := earlier[0].URL, next.URL; {
		case Origin(from) == Origin(to):
		case !c.LeavesOrigin:
			return fmt.Errorf("%s redirects to %s, which gets no credentials: if it is the right address, configure it",
				Origin(from), Origin(to))
		case from.Host != to.Host || to.Scheme != "https": // the same host keeps them if it only switches to TLS
			next.Header.Del("Authorization")
			for name := range c.Credentials {
				next.Header.Del(name)
			}
		}
		if ownCheck != nil {
			return ownCheck(next, earlier)
		}
		if len(earlier) >= maxRedirects {
			return errors.New("too many redirects")
		}
		return nil
	}
	return &client
}
