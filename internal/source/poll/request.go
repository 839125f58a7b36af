package poll

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/kit/retryafter"
)

// Limits of one request.
const (
	requestTimeout = 2 * time.Minute
	maxResponse    = 64 << 20
	maxAttempts    = 6
	// faultPause is the first pause after a fault. It doubles with each attempt.
	faultPause = 100 * time.Millisecond
	// maxPause is the longest pause within a poll. If the product asks for a longer one, the poll fails.
	maxPause = 2 * time.Minute
)

// StatusError is a response that reports a failure.
type StatusError struct {
	Host   string
	Code   int
	Detail string // the start of the body, without credentials
	// Pause is the time for which the product wants no request, or 0.
	Pause time.Duration

	hasPause bool
}

// Error implements error.
func (e *StatusError) Error() string {
	text := fmt.Sprintf("%s has returned the status %d %s", e.Host, e.Code, http.StatusText(e.Code))
	if e.Detail != "" {
		text += ": " + e.Detail
	}
	return text
}

// request is a [Request] with its values.
type request struct {
	method string
	url    *url.URL
	header http.Header
	body   json.RawMessage // nil if there is none
}

func (r request) hash() recordHash { return hashOf(append([]byte(r.url.String()), r.body...)) }

// expand replaces the placeholders in a text. It escapes the values of parameters with escape, and the fields of the
// record with escapeField.
func (p *poll) expand(text string, record json.RawMessage, escape, escapeField func(string) string) string {
	return placeholder.ReplaceAllStringFunc(text, func(match string) string {
		name := match[len("${") : len(match)-len("}")]
		if field, ok := strings.CutPrefix(name, recordPrefix); ok {
			return escapeField(textOf(fieldAt(record, field)))
		}
		return escape(p.values[name])
	})
}

func unchanged(text string) string { return text }

// build returns a request with its values. The parameter record is nil unless the request is for details.
func (p *poll) build(d Request, record json.RawMessage) (request, error) {
	u, err := url.Parse(p.expand(d.URL, record, unchanged, url.PathEscape))
	if err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
		return request{}, fmt.Errorf("the values for %s give no URL that begins with https:// or http://", d.URL)
	}
	query := map[string]string{}
	for name, value := range d.Query {
		query[name] = p.expand(value, record, unchanged, unchanged)
	}
	r := request{method: d.Method, url: withQuery(u, query), header: http.Header{"Accept": {"application/json"}}}
	if d.Body != "" {
		r.body = []byte(p.expand(d.Body, record, jsonEscaped, jsonEscaped))
		r.header.Set("Content-Type", "application/json")
	}
	for name, value := range d.Headers {
		r.header.Set(name, p.expand(value, record, unchanged, unchanged))
	}
	maps.Copy(r.header, p.Header)
	return r, nil
}

// withQuery returns a copy of a URL with further parameters.
func withQuery(u *url.URL, parameters map[string]string) *url.URL {
	result, query := *u, u.Query()
	for name, value := range parameters {
		query.Set(name, value)
	}
	result.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20") // not every server reads + as a space
	return &result
}

// originOf returns the scheme, the host and the port of a URL.
func originOf(u *url.URL) string {
	port := cmp.Or(u.Port(), map[string]string{"https": "443", "http": "80"}[u.Scheme])
	return u.Scheme + "://" + strings.ToLower(u.Hostname()) + ":" + port
}

// client returns an HTTP client that follows no redirect to another origin, because requests contain credentials.
func (p *poll) client() *http.Client {
	c := *p.HTTP
	c.CheckRedirect = func(next *http.Request, earlier []*http.Request) error {
		if from, to := originOf(earlier[0].URL), originOf(next.URL); from != to {
			return fmt.Errorf("%s redirects to %s, which gets no credentials: if it is the right address, configure it", from, to)
		}
		if len(earlier) >= maxAttempts {
			return errors.New("too many redirects")
		}
		return nil
	}
	return &c
}

// send returns the body of the successful response to a request. It waits and repeats the request if the product is
// busy, and gets a new token if the product rejects the present one. If retriesFaults is set, it also repeats the
// request after a fault of the server or the connection.
func (p *poll) send(ctx context.Context, r request, retriesFaults bool) (json.RawMessage, error) {
	if to, api := originOf(r.url), originOf(p.api); to != api {
		return nil, fmt.Errorf("the next request would go to %s, but only %s gets the credentials", to, api)
	}
	for attempt := 1; ; attempt++ {
		oldToken := p.memory.token
		body, err := p.sendOnce(ctx, r)
		if retriesFaults && attempt < maxAttempts && isPassingFault(err) {
			if backoff.Sleep(ctx, faultPause<<(attempt-1)) != nil {
				return nil, ctx.Err()
			}
			continue
		}
		status, isStatus := errors.AsType[*StatusError](err)
		if !isStatus || attempt == maxAttempts {
			return body, err
		}
		if status.Code == http.StatusUnauthorized && oldToken != nil && oldToken == p.memory.token {
			p.memory.token = nil
			continue
		}
		pause := status.Pause
		if !status.hasPause {
			pause = time.Second << (attempt - 1)
		}
		isBusy := status.Code == http.StatusTooManyRequests || status.Code == http.StatusServiceUnavailable && status.hasPause
		if !isBusy || pause > maxPause {
			return nil, err
		}
		if backoff.Sleep(ctx, pause) != nil {
			return nil, ctx.Err()
		}
	}
}

// isPassingFault reports whether an error is a broken connection, or a fault of a server that has asked for no pause.
func isPassingFault(err error) bool {
	if status, ok := errors.AsType[*StatusError](err); ok {
		return !status.hasPause && slices.Contains([]int{
			http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
		}, status.Code)
	}
	if failed, ok := errors.AsType[*net.OpError](err); ok {
		return failed.Op == "read" || failed.Op == "write"
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

func (p *poll) sendOnce(ctx context.Context, r request) (json.RawMessage, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, r.method, r.url.String(), bytes.NewReader(r.body))
	if err != nil {
		return nil, withoutURL(r.url, err)
	}
	if req.Header = r.header.Clone(); p.API.OAuth != nil {
		token, err := p.token(ctx)
		if err != nil {
			return nil, fmt.Errorf("getting an access token: %w", err)
		}
		token.SetAuthHeader(req)
	}
	sent := time.Now()
	response, err := p.client().Do(req)
	if err != nil {
		return nil, withoutURL(r.url, err)
	}
	defer response.Body.Close()
	if date, err := http.ParseTime(response.Header.Get("Date")); err == nil {
		if at := date.Add(-time.Since(sent)); at.Before(p.began) {
			p.began = at
		}
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponse+1))
	switch {
	case response.StatusCode != http.StatusOK:
		return nil, p.statusError(r.url, response, body)
	case err != nil:
		return nil, withoutURL(r.url, err)
	case len(body) > maxResponse:
		return nil, fmt.Errorf("a response of %s exceeds the limit of %d bytes: request smaller pages", r.url.Host, maxResponse)
	}
	return body, nil
}

// token returns the present access token, or gets a new one.
func (p *poll) token(ctx context.Context) (*oauth2.Token, error) {
	c := clientcredentials.Config{
		ClientID: p.ClientID, ClientSecret: p.ClientSecret, AuthStyle: oauth2.AuthStyleInParams,
		TokenURL: p.expand(p.API.OAuth.TokenURL, nil, unchanged, unchanged),
		Scopes:   strings.Fields(p.expand(p.API.OAuth.Scope, nil, unchanged, unchanged)),
	}
	purpose := fmt.Sprint(originOf(p.api), c.TokenURL, c.ClientID, c.Scopes)
	if p.memory.token.Valid() && p.memory.tokenFor == purpose {
		return p.memory.token, nil
	}
	u, err := url.Parse(c.TokenURL)
	if err != nil {
		return nil, fmt.Errorf("the values for %s give no URL", p.API.OAuth.TokenURL)
	}
	p.memory.token = nil
	token, err := c.Token(context.WithValue(ctx, oauth2.HTTPClient, p.client()))
	if failed, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return nil, p.statusError(u, failed.Response, failed.Body)
	}
	if err != nil {
		return nil, withoutURL(u, err)
	}
	p.memory.token, p.memory.tokenFor = token, purpose
	return token, nil
}

func (p *poll) statusError(u *url.URL, response *http.Response, body []byte) error {
	e := &StatusError{Host: u.Host, Code: response.StatusCode, Detail: p.quote(body)}
	if e.Code == http.StatusTooManyRequests || e.Code == http.StatusServiceUnavailable {
		e.Pause, e.hasPause = retryafter.Of(response.Header, p.Now())
	}
	return e
}

// withoutURL returns the error of a request with its host instead of its URL, which can contain a key.
func withoutURL(u *url.URL, err error) error {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err
	}
	return fmt.Errorf("the request to %s has failed: %w", u.Host, err)
}

// quote returns the start of a text of the product on one line. It removes the credentials, which an error can repeat.
func (p *poll) quote(data []byte) string {
	const limit = 400
	secrets := []string{p.ClientSecret, url.QueryEscape(p.ClientSecret)}
	if t := p.memory.token; t != nil {
		secrets = append(secrets, t.AccessToken)
	}
	if _, password, ok := (&http.Request{Header: p.Header}).BasicAuth(); ok {
		secrets = append(secrets, password)
	}
	for _, values := range p.Header {
		for _, v := range values {
			secrets = append(secrets, v[strings.LastIndex(v, " ")+1:])
		}
	}
	text := string(data[:min(len(data), 64<<10)])
	for _, secret := range secrets {
		if len(secret) > len("true") { // shorter values are no secrets, and would match ordinary text
			text = strings.ReplaceAll(text, secret, "xxxxx")
		}
	}
	if text = strings.Join(strings.Fields(text), " "); len(text) > limit {
		text = text[:limit] + "…"
	}
	return strings.ToValidUTF8(text, "")
}
