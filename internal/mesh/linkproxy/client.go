package linkproxy

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// Client is a client of the HTTP API of a [Control].
type Client struct {
	base string
	http *http.Client
}

// NewClient returns a client for the API at a base URL such as "http://127.0.0.1:7423".
func NewClient(base string) (*Client, error) {
	u, err := url.Parse(base)
	if err != nil || u.Scheme != "http" || u.Host == "" || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		var wrong fault.Fields
		wrong.Add("control", base, "the address of a control, such as http://127.0.0.1:7423")
		return nil, wrong.Err("the control address is not valid")
	}
	return &Client{base: "http://" + u.Host, http: &http.Client{
		Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true},
	}}, nil
}

// Lines returns the state of all lines.
func (c *Client) Lines(ctx context.Context) (all Lines, err error) {
	err = c.call(ctx, http.MethodGet, linesPath, nil, &all)
	return all, err
}

// Set changes the state of a line and returns the new state.
func (c *Client) Set(ctx context.Context, link string, s Setting) (l Line, err error) {
	body, err := json.Marshal(s)
	if err != nil {
		return l, fmt.Errorf("encoding the line setting: %w", err)
	}
	err = c.call(ctx, http.MethodPut, linesPath+"/"+url.PathEscape(link), body, &l)
	return l, err
}

func (c *Client) call(ctx context.Context, method, path string, body []byte, out any) error {
	req, err := http.NewRequestWithContext(ctx, method, c.base+path, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("creating a request to the link proxy: %w", err)
	}
	resp, err := c.http.Do(req)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return fault.New(fault.Unavailable, "no link proxy answers at %s; start `auroramesh demo` or `auroramesh proxy`",
			c.base)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err != nil {
		return fault.New(fault.Unavailable, "reading the response of the link proxy at %s: %v", c.base, err)
	}
	if resp.StatusCode >= 300 {
		if f, ok := fault.Parse(data); ok {
			return f
		}
		return fault.New(fault.Unsupported, "unexpected response from the link proxy at %s: %s", c.base, resp.Status)
	}
	if err := json.Unmarshal(data, out); err != nil {
		return fault.New(fault.Unsupported, "unexpected response from the link proxy at %s: %v", c.base, err)
	}
	return nil
}
