// Package hubdial connects to a hub as a leafnode does, to find out whether and why the connection fails. A NATS server
// only logs the reason.
package hubdial

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/internal/kit/natsprivate"
)

// timeout limits one attempt.
const timeout = 10 * time.Second

// maxLine limits a line from the hub, in bytes. The longest one contains the permissions of the site.
const maxLine = 16 << 20

var (
	errNoNATS   = errors.New("no NATS server answers there")
	errRejected = errors.New("the hub rejects the certificate of this site")
)

// Handshake completes a TLS handshake with the hub at address (host:port), and returns the certificate of the hub. It
// does not sign in, so the hub neither replaces the connection of the site nor reports a rejection.
func Handshake(ctx context.Context, remote *server.RemoteLeafOpts, address string) (hub *x509.Certificate, err error) {
	err = connect(ctx, remote, address, func(conn *tls.Conn) error {
		hub = conn.ConnectionState().PeerCertificates[0]
		return nil
	})
	return hub, err
}

// ProbePrefix starts the server name of a connection that only tests a hub.
const ProbePrefix = "Probe_"

// SignIn signs in at all hubs with a server name that has the prefix. It returns an error if none accepts the site.
func SignIn(ctx context.Context, remote *server.RemoteLeafOpts, prefix string) error {
	if results := signInAll(ctx, remote, prefix); !slices.Contains(results, nil) {
		return errors.Join(results...)
	}
	return nil
}

func signInAll(ctx context.Context, remote *server.RemoteLeafOpts, prefix string) []error {
	return connectAll(ctx, remote, func(conn *tls.Conn) error {
		defer hangUp(conn)
		_, err := signIn(conn, prefix)
		return err
	})
}

// grace limits the wait for a hub after the result is known.
const grace = 500 * time.Millisecond

// hangUp lets the hub close the connection first, because it would otherwise log a failed write.
func hangUp(conn *tls.Conn) {
	if conn.CloseWrite() == nil && conn.SetReadDeadline(time.Now().Add(grace)) == nil {
		_, _ = io.Copy(io.Discard, conn) // the caller closes the connection in any case
	}
}

// connectAll calls [connect] for all addresses of a remote at the same time, and returns one result per address.
func connectAll(ctx context.Context, remote *server.RemoteLeafOpts, use func(*tls.Conn) error) []error {
	results := make([]error, len(remote.URLs))
	var attempts sync.WaitGroup
	for i, u := range remote.URLs {
		attempts.Go(func() { results[i] = connect(ctx, remote, addressOf(u), use) })
	}
	attempts.Wait()
	return results
}

func addressOf(u *url.URL) string {
	if u.Port() == "" {
		return fmt.Sprintf("%s:%d", u.Host, server.DEFAULT_LEAFNODE_PORT)
	}
	return u.Host
}

// signIn returns the next lines from the hub if it accepts the certificate of the connection. The server name that it
// sends is not that of a site, so the hub keeps the real connection of the site.
func signIn(conn *tls.Conn, prefix string) (*bufio.Scanner, error) {
	if _, err := fmt.Fprintf(conn, "CONNECT {\"name\":%q}\r\n", prefix+rand.Text()); err != nil {
		return nil, err
	}
	lines := bufio.NewScanner(conn)
	lines.Buffer(nil, maxLine)
	for lines.Scan() {
		switch line := lines.Text(); {
		case strings.HasPrefix(line, "INFO "):
			return lines, nil
		case IsRejection(line):
			return nil, errRejected
		}
	}
	return nil, cmp.Or(lines.Err(), io.EOF)
}

// IsRejection reports whether a line of the NATS protocol or log says that a hub does not accept this leafnode.
func IsRejection(line string) bool { return strings.Contains(line, natsprivate.AuthorizationViolation) }

// connect calls use with a connection on which the TLS handshake and the greeting of the hub are complete.
func connect(ctx context.Context, remote *server.RemoteLeafOpts, address string, use func(*tls.Conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return err
	}
	conn, err := dial(ctx, remote, address)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer interruptWhenDone(ctx, conn)()
	if !remote.TLSHandshakeFirst {
		if err := readInfo(conn); err != nil {
			return err
		}
	}
	config := remote.TLSConfig.Clone()
	config.ServerName = host
	secure := tls.Client(conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		return err
	}
	if remote.TLSHandshakeFirst {
		if err := readInfo(secure); err != nil {
			return err
		}
	}
	return use(secure)
}

// interruptWhenDone makes reads and writes fail with a timeout when ctx ends.
func interruptWhenDone(ctx context.Context, conn net.Conn) (stop func() bool) {
	return context.AfterFunc(ctx, func() {
		_ = conn.SetDeadline(time.Now()) // fails only if the connection is closed
	})
}

// readInfo reads the line INFO, with which a NATS server greets.
func readInfo(conn net.Conn) error {
	line, err := bufio.NewReader(conn).ReadSlice('\n')
	if err != nil {
		return fmt.Errorf("%w: %w", errNoNATS, err)
	}
	if !strings.HasPrefix(string(line), "INFO ") {
		return errNoNATS
	}
	return nil
}
