package poll

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/auroramesh/auroramesh/internal/kit/httpfetch"
)

// Limits of one request.
const (
	requestTimeout = 2 * time.Minute
	maxResponse    = 64 << 20
)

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

// client returns the client for the requests to the host of a URL.
func (p *poll) client(u *url.URL) httpfetch.Client {
	c := httpfetch.Client{
		HTTP: p.HTTP, Name: u.Host, Credentials: p.Header, Secrets: []string{p.ClientSecret},
		MaxBody: maxResponse, Timeout: requestTimeout, Now: p.Now,
	}
	if t := p.memory.token; t != nil {
		c.Secrets = append(c.Secrets, t.AccessToken)
	}
	return c
}

// send returns the body of the successful response to a request. It gets a new token if the product rejects one that
// was used before. Unless retriesFaults is set, it stops at the first fault of the server or the connection.
func (p *poll) send(ctx context.Context, r request, retriesFaults bool) (json.RawMessage, error) {
	if to, api := httpfetch.Origin(r.url), httpfetch.Origin(p.api); to != api {
		return nil, fmt.Errorf("the next request would go to %s, but only %s gets the credentials", to, api)
	}
	c, isOldToken := p.client(r.url), false
	c.StopsAtFault = !retriesFaults
	if p.API.OAuth != nil {
		c.Token = func(ctx context.Context) (string, error) {
			old := p.memory.token
			token, err := p.token(ctx)
			if isOldToken = err == nil && token == old; err != nil {
				return "", err
			}
			return token.Type() + " " + token.AccessToken, nil
		}
	}
	outgoing := httpfetch.Request{Method: r.method, URL: r.url.String(), Header: r.header, Body: r.body}
	response, err := c.Do(ctx, outgoing)
	if status, ok := errors.AsType[*httpfetch.StatusError](err); ok && status.Code == http.StatusUnauthorized &&
		isOldToken {
		p.memory.token = nil
		response, err = c.Do(ctx, outgoing)
	}
	switch {
	case errors.Is(err, httpfetch.ErrTooLarge):
		return nil, fmt.Errorf("a response of %s exceeds the limit of %d bytes: request smaller pages", r.url.Host, maxResponse)
	case err != nil:
		return nil, err
	}
	if date, err := http.ParseTime(response.Header.Get("Date")); err == nil {
		if at := date.Add(-response.Latency); at.Before(p.began) {
			p.began = at
		}
	}
	return response.Body, nil
}

// token returns the present access token, or gets a new one.
func (p *poll) token(ctx context.Context) (*oauth2.Token, error) {
	c := clientcredentials.Config{
		ClientID: p.ClientID, ClientSecret: p.ClientSecret, AuthStyle: oauth2.AuthStyleInParams,
		TokenURL: p.expand(p.API.OAuth.TokenURL, nil, unchanged, unchanged),
		Scopes:   strings.Fields(p.expand(p.API.OAuth.Scope, nil, unchanged, unchanged)),
	}
	purpose := fmt.Sprint(httpfetch.Origin(p.api), c.TokenURL, c.ClientID, c.Scopes)
	if p.memory.token.Valid() && p.memory.tokenFor == purpose {
		return p.memory.token, nil
	}
	u, err := url.Parse(c.TokenURL)
	if err != nil {
		return nil, fmt.Errorf("the values for %s give no URL", p.API.OAuth.TokenURL)
	}
	p.memory.token = nil
	client := p.client(u)
	token, err := c.Token(context.WithValue(ctx, oauth2.HTTPClient, client.HTTPClient()))
	if failed, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return nil, client.StatusError(failed.Response, failed.Body)
	}
	if err != nil {
		return nil, client.RequestError(err)
	}
	p.memory.token, p.memory.tokenFor = token, purpose
	return token, nil
}
