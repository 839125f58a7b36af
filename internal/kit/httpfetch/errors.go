package httpfetch

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/retryafter"
)

// StatusError is a response that reports a failure.
type StatusError struct {
	Code int
	// Pause is the time for which the server wants no request, or 0.
	Pause time.Duration

	hasPause bool
	text     string
}

// Error implements error.
func (e *StatusError) Error() string { return e.text }

// IsBusy reports whether the server asks for fewer requests.
func (e *StatusError) IsBusy() bool { return e.Code == http.StatusTooManyRequests || e.hasPause }

// StatusError returns the [*StatusError] for a response. It quotes the start of the body.
func (c Client) StatusError(response *http.Response, body []byte) error {
	e := &StatusError{Code: response.StatusCode}
	e.text = fmt.Sprintf("%s has returned the status %d %s", c.Name, e.Code, http.StatusText(e.Code))
	if detail := c.Quote(body); detail != "" {
		e.text += ": " + detail
	}
	if e.Code == http.StatusTooManyRequests || e.Code == http.StatusServiceUnavailable {
		e.Pause, e.hasPause = retryafter.Of(response.Header, c.Now())
	}
	return e
}

// requestError keeps the cause of a failure, but replaces its text.
type requestError struct {
	text  string
	cause error
}

func (e requestError) Error() string { return e.text }
func (e requestError) Unwrap() error { return e.cause }

// RequestError returns the error of a request that got no whole response, without its URL and without secrets.
func (c Client) RequestError(err error) error {
	reason := err
	if failed, ok := errors.AsType[*url.Error](err); ok {
		failed.URL, reason = c.Name, failed.Err
	}
	return requestError{"the request to " + c.Name + " has failed: " + c.Hider().Replace(reason.Error()), err}
}
