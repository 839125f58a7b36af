package feed

import (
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

	"github.com/auroramesh/auroramesh/internal/kit/httpfetch"
	"github.com/auroramesh/auroramesh/shared/fault"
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

// client returns the client for the requests of the source. Publishers often redirect to the server with their files.
func (s Source) client() httpfetch.Client {
	c := httpfetch.Client{
		HTTP: s.Client, Name: s.Name(), Credentials: http.Header{}, LeavesOrigin: true, Now: time.Now,
	}
	if s.User != "" || s.Password != "" {
		(&http.Request{Header: c.Credentials}).SetBasicAuth(s.User, s.Password)
	}
	if s.header != nil {
		for name, values := range *s.header {
			c.Credentials[http.CanonicalHeaderKey(name)] = values
		}
	}
	if u, err := url.Parse(s.Location); err == nil && s.isURL() {
		password, _ := u.User.Password()
		c.Secrets = append(keyInPath.FindAllString(u.Path, -1), s.Password, password, u.RawQuery)
		for _, values := range u.Query() {
			c.Secrets = append(c.Secrets, values...)
		}
	}
	return c
}

// secretHider returns a replacer that removes the credentials of the source from a text that a server has sent.
func (s Source) secretHider() *strings.Replacer { return s.client().Hider() }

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

// load returns the list that read finds in the content of the source. After a broken connection, it calls read again.
func (s Source) load(ctx context.Context, read func(*content) (List, error)) (list List, err error) {
	unpackAndRead := func(r io.Reader) error {
		c, err := s.newContent(r)
		if err == nil {
			list, err = read(c)
		}
		return err
	}
	switch {
	case s.Location == "-":
		err = unpackAndRead(s.Stdin)
	case s.isURL():
		_, err = s.get(ctx, s.Location, "*/*", unpackAndRead)
	default:
		err = s.readLocal(unpackAndRead)
	}
	if err != nil {
		return List{}, err
	}
	return list, nil
}

func (s Source) readLocal(read func(io.Reader) error) error {
	f, err := os.Open(s.Location)
	if failed, ok := errors.AsType[*os.PathError](err); ok {
		failed.Path = s.Name()
	}
	if err != nil {
		return fmt.Errorf("reading the list: %w", err)
	}
	defer func() { _ = f.Close() }() // opened for reading only
	return read(f)
}

// get requests a URL, and calls read with each body. Its errors do not quote the response, which is usually a web page.
func (s Source) get(ctx context.Context, location, accept string,
	read func(io.Reader) error) (httpfetch.Response, error) {
	var errRead error
	response, err := s.client().Do(ctx, httpfetch.Request{
		Method: http.MethodGet, URL: location, Header: http.Header{"Accept": {accept}},
		Read: func(body io.Reader) { errRead = read(body) },
	})
	switch status, isStatus := errors.AsType[*httpfetch.StatusError](err); {
	case isStatus:
		return response, fault.New(fault.Unavailable, "%s returned the status %d %s", s.Name(), status.Code,
			http.StatusText(status.Code))
	case err != nil:
		return response, fmt.Errorf("reading the list: %w", err)
	}
	return response, errRead
}
