package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/kit/retryafter"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Limits of the requests for one file.
const (
	maxRetries   = 5
	maxRetryWait = 2 * time.Minute
	maxRedirects = 10
)

var (
	urlStart = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+]+://`)
	// keyInPath matches a part of a path that is long enough to be an API key.
	keyInPath = regexp.MustCompile(`[A-Za-z0-9]{24,}`)
)

func (s Source) isURL() bool { return urlStart.MatchString(s.Location) }

// Name returns the location for messages. Of a URL, it omits the parts that can be secret: the user, the password, the
// query, and long keys in the path.
func (s Source) Name() string {
	if s.Location == "-" {
		return "standard input"
	}
	if !s.isURL() {
		name, _, _ := strings.Cut(s.Location, "?") // perhaps a URL that lacks its scheme
		return name
	}
	u, err := url.Parse(s.Location)
	if err != nil {
		return "the address of the list"
	}
	return u.Scheme + "://" + u.Host + keyInPath.ReplaceAllString(u.EscapedPath(), "xxxxx")
}

// minSecret is the length from which a value in a request is hidden. Shorter ones would match ordinary text.
const minSecret = 6

// secretHider returns a replacer that removes the credentials of the source from a text that a server has sent.
func (s Source) secretHider() *strings.Replacer {
	secrets := []string{s.Password}
	if u, err := url.Parse(s.Location); err == nil && s.isURL() {
		password, _ := u.User.Password()
		secrets = append(append(secrets, password, u.RawQuery), keyInPath.FindAllString(u.Path, -1)...)
		for _, values := range u.Query() {
			secrets = append(secrets, values...)
		}
	}
	for _, values := range s.headers() {
		for _, v := range values {
			secrets = append(secrets, v, v[strings.LastIndex(v, " ")+1:])
		}
	}
	var pairs []string
	for _, secret := range secrets {
		if len(secret) >= minSecret {
			pairs = append(pairs, secret, "xxxxx")
		}
	}
	return strings.NewReplacer(pairs...)
}

func (s Source) headers() http.Header {
	if s.header == nil {
		return nil
	}
	return *s.header
}

// path returns the path of the file or of the URL.
func (s Source) path() string {
	if u, err := url.Parse(s.Location); err == nil && s.isURL() {
		return u.Path
	}
	return s.Location
}

// manifest returns the source for the manifest of the MISP feed in the folder s.
func (s Source) manifest() Source {
	if !s.isURL() {
		s.Location += string(filepath.Separator)
	}
	return s.sibling("manifest.json")
}

// sibling returns the source for another file in the folder of s. A URL keeps its query, which can contain a key.
func (s Source) sibling(name string) Source {
	if !s.isURL() {
		s.Location = filepath.Join(filepath.Dir(s.Location), name)
	} else if u, err := url.Parse(s.Location); err == nil {
		s.Location = u.ResolveReference(&url.URL{Path: name, RawQuery: u.RawQuery}).String()
	}
	return s
}

// load returns the unpacked content of the source in UTF-8, and the name of the file that had this content.
func (s Source) load(ctx context.Context) (data []byte, name string, err error) {
	switch {
	case s.Location == "-":
		data, err = readAll(s.Stdin, s.Name())
	case s.isURL():
		data, _, err = s.get(ctx, s.Location, "*/*")
	default:
		data, err = s.readLocal()
	}
	if err == nil {
		data, name, err = unpack(data, s.path(), s.Name())
	}
	if err == nil {
		data, err = toText(data, s.Name())
	}
	return data, name, err
}

func (s Source) readLocal() ([]byte, error) {
	f, err := os.Open(s.Location)
	if failed, ok := errors.AsType[*os.PathError](err); ok {
		failed.Path = s.Name()
	}
	if err != nil {
		return nil, fmt.Errorf("reading the list: %w", err)
	}
	defer func() { _ = f.Close() }() // opened for reading only
	return readAll(f, s.Name())
}

// get requests a URL and returns the body and the header of a successful response. If the server asks for a pause, it
// waits and repeats the request.
func (s Source) get(ctx context.Context, location, accept string) ([]byte, http.Header, error) {
	for retries := 0; ; retries++ {
		response, err := s.request(ctx, location, accept)
		if err != nil {
			return nil, nil, err
		}
		var data []byte
		if response.StatusCode == http.StatusOK {
			data, err = readAll(response.Body, s.Name())
		}
		_ = response.Body.Close() // nothing more is needed
		if response.StatusCode == http.StatusOK {
			return data, response.Header, err
		}
		if wait, ok := retryWait(response, retries); ok && backoff.Sleep(ctx, wait) == nil {
			continue
		}
		return nil, nil, fault.New(fault.Unavailable, "%s returned the status %d %s", s.Name(), response.StatusCode,
			http.StatusText(response.StatusCode))
	}
}

// retryWait returns the time to wait after a response. ok is false if the request is not to be repeated.
func retryWait(response *http.Response, retries int) (wait time.Duration, ok bool) {
	wait, isNamed := retryafter.Of(response.Header, time.Now())
	if !isNamed {
		wait = time.Second << retries
	}
	isBusy := response.StatusCode == http.StatusTooManyRequests ||
		response.StatusCode == http.StatusServiceUnavailable && isNamed
	return wait, isBusy && retries < maxRetries && wait <= maxRetryWait
}

// request sends one request. Its errors do not contain the URL.
func (s Source) request(ctx context.Context, location, accept string) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, location, nil)
	if err != nil {
		return nil, fmt.Errorf("reading the list: %s is not a valid URL", s.Name())
	}
	r.Header.Set("Accept", accept)
	if s.User != "" || s.Password != "" {
		r.SetBasicAuth(s.User, s.Password)
	}
	for name, values := range s.headers() {
		r.Header[http.CanonicalHeaderKey(name)] = values
	}
	client := *cmp.Or(s.Client, http.DefaultClient)
	check := client.CheckRedirect
	client.CheckRedirect = func(next *http.Request, earlier []*http.Request) error {
		next.Header.Del("Referer") // it contains the query
		if next.URL.Host != r.URL.Host || next.URL.Scheme != r.URL.Scheme && next.URL.Scheme != "https" {
			next.Header.Del("Authorization")
			for name := range s.headers() {
				next.Header.Del(name)
			}
		}
		if check != nil {
			return check(next, earlier)
		}
		if len(earlier) >= maxRedirects {
			return errors.New("too many redirects")
		}
		return nil
	}
	response, err := client.Do(r)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		failed.URL = s.Name()
		if text := s.secretHider().Replace(failed.Err.Error()); text != failed.Err.Error() {
			failed.Err = errors.New(text)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("reading the list: %w", err)
	}
	return response, nil
}

func readAll(r io.Reader, name string) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxFile+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("reading %s: %w", name, err)
	case len(data) > maxFile:
		return nil, fault.New(fault.TooLarge, "%s has more than %d bytes", name, maxFile)
	}
	return data, nil
}
