package apiclient

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"mime"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"syscall"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/kit/retryafter"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxAnswer limits the size of a response, in bytes. A page of the largest alerts fits.
const maxAnswer = 256 << 20

// maxRetryAfter limits the delay that a site can request.
const maxRetryAfter = 30 * time.Second

// failure describes a failed attempt.
type failure struct {
	err       error
	retry     bool          // another attempt can succeed
	wait      time.Duration // delay requested by the site, or 0
	connected bool          // an event stream was open before it failed
}

// call sends a request, retries it if that can help, and decodes the response into out. Errors start with the text in
// doing, which describes the call.
func (c *Client) call(
	ctx context.Context, doing, method, path string, q url.Values, in, out any,
) (status int, err error) {
	var body []byte
	if in != nil {
		// With HTML escapes, a log line with many angle brackets would be six times as long and too large for the site.
		if body, err = federation.Marshal(in); err != nil {
			return 0, fmt.Errorf("%s: encoding the request: %w", doing, err)
		}
	}
	for attempt := 1; ; attempt++ {
		status, failed := c.attempt(ctx, method, path, q, body, out)
		if failed == nil {
			return status, nil
		}
		if err := c.waitForRetry(ctx, attempt, failed); err != nil {
			return 0, fmt.Errorf("%s: %w", doing, err)
		}
	}
}

// get returns the response to a GET request. See [Client.call].
func get[T any](ctx context.Context, c *Client, doing, path string, q url.Values) (out T, err error) {
	_, err = c.call(ctx, doing, http.MethodGet, path, q, nil, &out)
	return out, err
}

// send returns the response to a request with the body in, which can be nil. See [Client.call].
func send[T any](ctx context.Context, c *Client, doing, method, path string, in any) (out T, err error) {
	_, err = c.call(ctx, doing, method, path, nil, in, &out)
	return out, err
}

// waitForRetry waits before the next attempt. It returns an error if the request must not be retried.
func (c *Client) waitForRetry(ctx context.Context, attempt int, failed *failure) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if !failed.retry || c.attempts > 0 && attempt >= c.attempts {
		return failed.err
	}
	wait := max(c.pause.after(attempt), failed.wait)
	c.onRetry(Retry{Attempt: attempt, Wait: wait, Err: failed.err})
	return backoff.Sleep(ctx, wait)
}

func (c *Client) attempt(ctx context.Context, method, path string, q url.Values, body []byte, out any) (int, *failure) {
	if c.onWait != nil {
		end := c.onWait()
		defer end()
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	req, err := c.request(ctx, method, path, q, body)
	if err != nil {
		return 0, &failure{err: err}
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return 0, c.unreachable(err)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	switch {
	case err != nil:
		return 0, c.unreachable(err)
	case len(data) > maxAnswer:
		return 0, &failure{err: fault.New(fault.Unsupported, "the response of %s to %s %s exceeds %d bytes", c.Base(),
			method, path, maxAnswer)}
	case resp.StatusCode >= 300:
		return 0, c.problem(resp, data)
	case resp.StatusCode == http.StatusNoContent:
		return resp.StatusCode, nil
	}
	if err := json.Unmarshal(data, out); err != nil {
		return 0, &failure{err: fault.New(fault.Unsupported,
			"unexpected response from %s to %s %s; check that the address is the API of a site: %v",
			c.Base(), method, path, err)}
	}
	return resp.StatusCode, nil
}

func (c *Client) request(ctx context.Context, method, path string, q url.Values, body []byte) (*http.Request, error) {
	address := c.Base() + path
	if len(q) > 0 {
		address += "?" + q.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("making the request to %s: %w", address, err)
	}
	req.Header.Set("User-Agent", c.agent)
	key := c.key
	if c.newKey != nil {
		key = c.newKey()
	}
	if key != "" {
		req.Header.Set("Authorization", "Bearer "+key)
	}
	if c.person != "" {
		req.Header.Set("Aurora-Person", url.PathEscape(c.person))
	}
	if c.prefer != "" {
		req.Header.Set("Prefer", c.prefer)
	}
	req.Header.Set("Accept", "application/json, application/problem+json")
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	return req, nil
}

// unreachable returns the failure for a request without a complete response.
func (c *Client) unreachable(err error) *failure {
	var dns *net.DNSError
	var cert *tls.CertificateVerificationError
	var record tls.RecordHeaderError
	var timeout interface{ Timeout() bool }
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return &failure{retry: true, err: fault.New(fault.Unavailable,
			"no site answers at %s: connection refused; start one with `auroramesh serve` or `auroramesh demo`, or name the address of another with --api-base", c.Base())}
	case errors.As(err, &dns):
		return &failure{retry: true, err: fault.New(fault.Unavailable,
			"no site answers at %s: the name %q cannot be resolved", c.Base(), dns.Name)}
	case errors.As(err, &cert), errors.As(err, &record), errors.Is(err, http.ErrSchemeMismatch):
		return &failure{err: fault.New(fault.Unavailable, "no trusted connection to %s: %v", c.Base(), cause(err))}
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &timeout) && timeout.Timeout():
		return &failure{retry: true, err: fault.New(fault.Timeout, "%s did not answer in time", c.Base())}
	default:
		return &failure{retry: true, err: fault.New(fault.Unavailable, "the connection to %s failed: %v", c.Base(),
			cause(err))}
	}
}

// cause returns err without the method and URL that net/http adds.
func cause(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		return u.Err
	}
	return err
}

// problem returns the failure for a response with a status of 300 or above.
func (c *Client) problem(resp *http.Response, data []byte) *failure {
	wait, _ := retryafter.Of(resp.Header, time.Now())
	failed := &failure{wait: min(wait, maxRetryAfter)}
	switch resp.StatusCode {
	case http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusGatewayTimeout, http.StatusBadGateway:
		failed.retry = true
	}
	var body struct {
		Title     string        `json:"title"`
		Detail    string        `json:"detail"`
		Code      fault.Code    `json:"code"`
		Errors    []fault.Field `json:"errors"`
		RequestID string        `json:"request_id"`
	}
	kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	if kind != "application/problem+json" || json.Unmarshal(data, &body) != nil {
		failed.err = fault.New(foreign(resp.StatusCode),
			"unexpected response %q from %s to %s %s; check that the address is the API of a site",
			resp.Status, c.Base(), resp.Request.Method, resp.Request.URL.Path)
		return failed
	}
	f := &fault.Error{Code: body.Code, Message: body.Detail, Fields: body.Errors}
	if f.Message == "" {
		f.Message = body.Title
	}
	if f.Message == "" {
		f.Message = "the site answered " + resp.Status
	}
	if f.Code == "" {
		f.Code = codeOf(resp.StatusCode)
	}
	if f.Code == fault.Unauthorized {
		f.Message += "; name one with --api-key or AURORAMESH_API_KEY"
	}
	if f.Code == fault.Internal && body.RequestID != "" {
		f.Message += " (request id " + body.RequestID + ")"
	}
	failed.err = f
	return failed
}

// codeOf returns the fault code for an HTTP problem that does not contain one.
func codeOf(status int) fault.Code {
	for _, c := range []fault.Code{fault.Invalid, fault.Unauthorized, fault.Forbidden, fault.TooMany, fault.NotFound,
		fault.Conflict, fault.TooLarge, fault.Unsupported, fault.Unavailable, fault.Timeout} {
		if c.HTTPStatus() == status {
			return c
		}
	}
	switch {
	case status == http.StatusBadGateway:
		return fault.Unavailable
	case status < 500:
		return fault.Invalid
	}
	return fault.Internal
}

// foreign returns the code for a response that does not come from a site but, for example, from a proxy.
func foreign(status int) fault.Code {
	if status >= 500 || status == http.StatusTooManyRequests {
		return fault.Unavailable
	}
	return fault.Unsupported
}

type retryDelay struct{ first, limit time.Duration }

// after returns the delay after the given attempt. It doubles with each attempt and is reduced by up to a quarter at
// random, so that many clients do not retry at the same time.
func (b retryDelay) after(attempt int) time.Duration {
	d := backoff.Delay(attempt-1, b.first, b.limit)
	return d - time.Duration(rand.Int64N(int64(d)/4+1))
}

func pageQuery(p ask.Page) url.Values {
	q := url.Values{}
	if p.Skip != 0 {
		q.Set("skip", strconv.Itoa(p.Skip))
	}
	if p.Limit != 0 {
		q.Set("limit", strconv.Itoa(p.Limit))
	}
	if p.After != "" {
		q.Set("after", p.After)
	}
	return q
}

// setGiven sets the parameters whose values are not empty.
func setGiven(q url.Values, params map[string]string) {
	for name, value := range params {
		if value != "" {
			q.Set(name, value)
		}
	}
}
