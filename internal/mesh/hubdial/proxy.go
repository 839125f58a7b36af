package hubdial

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/internal/kit/natsprivate"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// proxyTimeout is the time in which a proxy must resolve the name of a hub and connect. The default of NATS is 1 s.
const proxyTimeout = 5 * time.Second

var (
	errProxy   = errors.New("no tunnel through the proxy")
	proxyPorts = map[string]string{"http": "80", "https": "443"}
)

// ParseProxy parses the URL of an HTTP proxy. field names its source for the error, which contains no credentials.
func ParseProxy(field, text string) (*url.URL, error) {
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	if err == nil && proxyPorts[u.Scheme] != "" && u.Hostname() != "" && len(u.Path+u.RawQuery+u.Fragment) <= 1 {
		if password, _ := u.User.Password(); (password == "") == (u.User.Username() == "") { // NATS needs both
			return u, nil
		}
	}
	if at := strings.LastIndexByte(text, '@'); at >= 0 {
		text = "xxxxx" + text[at:]
	}
	return nil, fault.New(fault.Invalid, "invalid %s %q: use http://HOST:PORT or http://USER:PASSWORD@HOST:PORT, or "+
		"the same with https. Write special characters in the password as %%XX", field, text)
}

// SetProxy makes a remote use a proxy from [ParseProxy]. If proxy is nil, the remote connects directly.
func SetProxy(remote *server.RemoteLeafOpts, proxy *url.URL) {
	remote.Proxy = server.RemoteLeafOpts{}.Proxy
	if proxy != nil {
		remote.Proxy.URL, remote.Proxy.Timeout = proxy.Scheme+"://"+proxy.Host, proxyTimeout
		remote.Proxy.Username = proxy.User.Username()
		remote.Proxy.Password, _ = proxy.User.Password()
	}
}

// NewServer is like [server.NewServer], but a server with a proxy needs no DNS for the names of hubs, even after a
// reload. nats-server passes the name to the proxy, but only after it has resolved the name itself.
func NewServer(opts *server.Options) (*server.Server, error) {
	if slices.ContainsFunc(opts.LeafNode.Remotes, func(r *server.RemoteLeafOpts) bool { return r.Proxy.URL != "" }) {
		// The alternative, net.DefaultResolver, would affect the whole process.
		if err := setUnexported(&opts.LeafNode, natsprivate.Resolver, keepName{}); err != nil {
			return nil, err
		}
	}
	return server.NewServer(opts)
}

// keepName is a resolver that leaves each name to the proxy or the dialer.
type keepName struct{}

// LookupHost returns the name itself.
func (keepName) LookupHost(_ context.Context, host string) ([]string, error) {
	return []string{host}, nil
}

// dial connects to address, through the proxy of the remote if it has one.
func dial(ctx context.Context, remote *server.RemoteLeafOpts, address string) (net.Conn, error) {
	if remote.Proxy.URL == "" {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	proxy, err := ParseProxy("proxy", remote.Proxy.URL)
	if err != nil {
		return nil, err
	}
	dialProxy := new(net.Dialer).DialContext
	if proxy.Scheme == "https" {
		dialProxy = (&tls.Dialer{Config: remote.Proxy.TLSConfig}).DialContext
	}
	conn, err := dialProxy(ctx, "tcp", net.JoinHostPort(proxy.Hostname(), cmp.Or(proxy.Port(), proxyPorts[proxy.Scheme])))
	if err != nil {
		return nil, fmt.Errorf("%w %s: %w", errProxy, proxy.Host, err)
	}
	defer interruptWhenDone(ctx, conn)()
	t := tunnel{conn, bufio.NewReader(io.LimitReader(conn, 2*maxLine))}
	if err := t.open(address, remote.Proxy.Username, remote.Proxy.Password); err != nil {
		conn.Close()
		return nil, fmt.Errorf("%w %s: %w", errProxy, proxy.Host, err)
	}
	return t, nil
}

// tunnel is a connection to a proxy. The greeting of the hub can arrive with the response of the proxy, so both are
// read from one buffer.
type tunnel struct {
	net.Conn
	buffer *bufio.Reader
}

func (t tunnel) Read(p []byte) (int, error) { return t.buffer.Read(p) }

// open asks the proxy to connect to address.
func (t tunnel) open(address, user, password string) error {
	r := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address, Header: http.Header{}}
	if user != "" {
		r.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
	}
	if err := r.Write(t); err != nil {
		return err
	}
	response, err := http.ReadResponse(t.buffer, r) //nolint:bodyclose // the body is the tunnel
	if err != nil {
		return err
	}
	if code := response.StatusCode; code != http.StatusOK {
		return fmt.Errorf("it answers %d %s", code, http.StatusText(code))
	}
	return nil
}
