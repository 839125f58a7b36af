// Package httpfetch is the HTTP client for lists and polls. It repeats a request after a temporary failure, sends
// credentials only to the server that they are meant for, and keeps them out of its errors.
package httpfetch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
)

// Client sends requests that only read, so that it may repeat them.
type Client struct {
	HTTP *http.Client // nil stands for [http.DefaultClient]
	Name string       // stands for the URL in errors, because a URL can contain a key
	// Credentials are headers for each request. They replace the headers of the request with the same names.
	Credentials http.Header
	// Secrets are hidden in errors, in addition to the credentials.
	Secrets []string
	// Token returns the header Authorization for an attempt. It can be nil. Its error counts as that of the attempt.
	Token func(context.Context) (string, error)
	// LeavesOrigin allows a redirect to another server, which gets no credentials.
	LeavesOrigin bool
	// StopsAtFault repeats a request only if the server is busy, and not after a fault of server or connection.
	StopsAtFault bool
	MaxBody      int           // in bytes
	Timeout      time.Duration // of one attempt; 0 is no limit
	Now          func() time.Time
}

// Request is a request that can be sent several times.
type Request struct {
	Method, URL string
	Header      http.Header
	// Read, if set, gets the body of each response with the status 200, and must limit its size. The last call counts.
	Read func(body io.Reader)
	Body []byte
}

// Response is a whole response with the status 200.
type Response struct {
	Header http.Header
	Body   []byte
	// Latency is the time between the last attempt and the header of its response.
	Latency time.Duration
	// FollowsFault is set if the response to an earlier attempt may have been lost.
	FollowsFault bool
}

// ErrTooLarge means that a response is longer than [Client.MaxBody].
var ErrTooLarge = errors.New("the response is too large")

// Do sends a request, and repeats it if the server is busy or has a temporary fault. Any other status than 200 gives a
// [*StatusError]. If ctx ends during a pause, the error contains both the last failure and the error of ctx.
func (c Client) Do(ctx context.Context, r Request) (Response, error) {
	followsFault := false
	for attempt := 1; ; attempt++ {
		response, err := c.attempt(ctx, r)
		if err == nil {
			response.FollowsFault = followsFault
			return response, nil
		}
		pause, ok := c.pauseAfter(err, attempt)
		if !ok {
			return Response{}, err
		}
		if backoff.Sleep(ctx, pause) != nil {
			return Response{}, fmt.Errorf("%w: %w", err, ctx.Err())
		}
		followsFault = followsFault || isTemporaryFault(err)
	}
}

func (c Client) attempt(ctx context.Context, r Request) (Response, error) {
	if c.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.Timeout)
		defer cancel()
	}
	request, err := http.NewRequestWithContext(ctx, r.Method, r.URL, bytes.NewReader(r.Body))
	if err != nil { // it can quote a part of the URL
		return Response{}, fmt.Errorf("%s is not a valid URL", c.Name)
	}
	if c.Token != nil {
		token, err := c.Token(ctx)
		if err != nil {
			return Response{}, fmt.Errorf("getting an access token: %w", err)
		}
		withToken := http.Header{}
		maps.Copy(withToken, c.Credentials)
		withToken.Set("Authorization", token)
		c.Credentials = withToken
	}
	maps.Copy(request.Header, r.Header)
	maps.Copy(request.Header, c.Credentials)
	sent := time.Now()
	response, err := c.HTTPClient().Do(request)
	if err != nil {
		return Response{}, c.RequestError(err)
	}
	defer response.Body.Close()
	latency := time.Since(sent)
	if response.StatusCode != http.StatusOK {
		start, _ := io.ReadAll(io.LimitReader(response.Body, maxQuoted)) // the status is the error, also without a body
		return Response{}, c.StatusError(response, start)
	}
	var body []byte
	if r.Read != nil {
		r.Read(watchedBody{response.Body, &err})
	} else {
		body, err = io.ReadAll(io.LimitReader(response.Body, int64(c.MaxBody)+1))
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return Response{}, c.RequestError(err)
	case err != nil:
		return Response{}, c.RequestError(fmt.Errorf("%w: %w", errIncomplete, err))
	case len(body) > c.MaxBody:
		return Response{}, ErrTooLarge
	}
	return Response{Header: response.Header, Body: body, Latency: latency}, nil
}

// watchedBody stores the error of a connection.
type watchedBody struct {
	r      io.Reader
	failed *error
}

func (b watchedBody) Read(p []byte) (int, error) {
	n, err := b.r.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		*b.failed = err
	}
	return n, err
}
