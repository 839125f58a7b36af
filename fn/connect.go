package fn

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
)

const reconnectWait = 500 * time.Millisecond

// credentials is the content of a credentials file.
type credentials struct {
	Name string `json:"name"`
	Site string `json:"site"`
	URL  string `json:"url"`
	Seed string `json:"nkey_seed"`
	CA   string `json:"ca"`

	path string // of the file
}

var (
	nameForm = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,39}$`)
	siteForm = regexp.MustCompile(`^[a-z0-9_-]{1,63}$`)
)

// credentials returns the content of the file, completed by the other fields and the defaults.
func (c Config) credentials() (credentials, error) {
	file := credentials{path: c.CredentialsFile}
	if c.CredentialsFile != "" {
		text, err := os.ReadFile(c.CredentialsFile)
		if err != nil {
			return file, fmt.Errorf("reading the credentials: %w", err)
		}
		// The error of the decoder could quote a part of a key.
		if json.Unmarshal(text, &file) != nil || file.Name == "" || file.Site == "" || file.URL == "" {
			return file, fmt.Errorf("invalid credentials file %q: use the file NAME.json from `auroramesh functions add`",
				c.CredentialsFile)
		}
		if cmp.Or(c.Name, file.Name) != file.Name || cmp.Or(c.Site, file.Site) != file.Site {
			return file, fmt.Errorf("the credentials in %s are for the function %s at %s, not for %s at %s",
				c.CredentialsFile, file.Name, file.Site, cmp.Or(c.Name, file.Name), cmp.Or(c.Site, file.Site))
		}
	}
	file.Name, file.Site = cmp.Or(file.Name, c.Name), cmp.Or(file.Site, c.Site, "site-a")
	file.URL = cmp.Or(c.URL, file.URL, nats.DefaultURL)
	switch {
	case file.Name == "":
		return file, errors.New("the function has no name: use -creds FILE, or -name NAME in the demo")
	case !nameForm.MatchString(file.Name):
		return file, fmt.Errorf("invalid name %q: use a small letter, followed by up to 39 small letters, digits, - and _",
			file.Name)
	case !siteForm.MatchString(file.Site):
		return file, fmt.Errorf("invalid site %q: use the ID of a site, such as site-a", file.Site)
	}
	return file, nil
}

// options returns the options for the key and the certificate authority. Each handshake gets the authority from ca.
func (c credentials) options(ca *atomic.Pointer[string]) ([]nats.Option, error) {
	var all []nats.Option
	if c.Seed != "" {
		key, err := nkeys.FromSeed([]byte(c.Seed))
		if err != nil {
			return nil, fmt.Errorf("invalid nkey_seed in the credentials: %w", err)
		}
		public, err := key.PublicKey()
		if err != nil {
			return nil, fmt.Errorf("invalid nkey_seed in the credentials: %w", err)
		}
		all = append(all, nats.Nkey(public, key.Sign))
	}
	if c.CA != "" {
		if _, err := parseCA(c.CA); err != nil {
			return nil, err
		}
		all = append(all, nats.ClientTLSConfig(nil, func() (*x509.CertPool, error) { return parseCA(*ca.Load()) }))
	}
	return all, nil
}

func parseCA(text string) (*x509.CertPool, error) {
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(text)) {
		return nil, errors.New("invalid ca in the credentials: use a certificate in PEM format")
	}
	return roots, nil
}

// client connects with the credentials of a function.
type client struct {
	creds credentials
	log   *slog.Logger
}

// Connect returns a connection with the credentials of a function, and the ID of its site. Like [Serve], it waits for
// the server until ctx ends. It calls fail if the connection later becomes useless.
func Connect(ctx context.Context, c Config, fail func(error)) (_ *nats.Conn, site string, _ error) {
	creds, err := c.credentials()
	if err != nil {
		return nil, "", err
	}
	nc, err := client{creds: creds, log: c.log(creds.Name)}.connect(ctx, fail)
	return nc, creds.Site, err
}

// followAuthority handles the error of an attempt to reconnect. If the server has another authority, it reads ca from
// the credentials file again. It returns an error if further attempts are useless.
func (r client) followAuthority(failed error, ca *atomic.Pointer[string]) error {
	if _, ok := errors.AsType[x509.HostnameError](failed); ok {
		return r.explain(failed)
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](failed); !ok {
		return nil
	}
	file, err := Config{Name: r.creds.Name, CredentialsFile: r.creds.path}.credentials()
	if err != nil || file.CA == *ca.Load() {
		return errors.Join(r.explain(failed), err)
	}
	ca.Store(&file.CA)
	_, err = parseCA(file.CA)
	return err
}

// connect waits for the NATS server until ctx ends. It calls fail if the connection later becomes useless.
func (r client) connect(ctx context.Context, fail func(error)) (*nats.Conn, error) {
	var ca atomic.Pointer[string]
	var conn atomic.Pointer[nats.Conn]
	ca.Store(&r.creds.CA)
	options, err := r.creds.options(&ca)
	if err != nil {
		return nil, err
	}
	options = append(options, nats.Name("function "+r.creds.Name), nats.MaxReconnects(-1),
		nats.PingInterval(10*time.Second), nats.NoCallbacksAfterClientClose(),
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) { r.log.Warn("disconnected from NATS", "error", err) }),
		nats.ReconnectHandler(func(*nats.Conn) { r.log.Info("reconnected to NATS") }),
		nats.CustomReconnectDelay(func(attempt int) time.Duration { // no other callback follows a failed handshake
			failed := conn.Load().LastError()
			if err := r.followAuthority(failed, &ca); err != nil {
				fail(err)
			} else if failed != nil && attempt%120 == 0 {
				r.log.Warn("cannot reconnect to NATS, waiting", "error", failed)
			}
			return reconnectWait
		}),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { r.log.Warn("NATS error", "error", err) }),
		nats.ClosedHandler(func(nc *nats.Conn) { fail(r.explain(cmp.Or(nc.LastError(), nats.ErrConnectionClosed))) }))
	for attempt, rejections := 0, 0; ; attempt++ {
		nc, err := nats.Connect(r.creds.URL, options...)
		switch {
		case err == nil:
			conn.Store(nc)
			return nc, nil
		case !isUnreachable(err):
			// A server that reloads its configuration also rejects the connections that have not authenticated yet.
			if rejections++; rejections == 2 {
				return nil, r.explain(err)
			}
		case attempt%120 == 0:
			r.log.Warn("NATS server does not answer, waiting", "url", r.address(), "error", err)
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(reconnectWait):
		}
	}
}

// isUnreachable reports whether an error can end without a change of the configuration.
func isUnreachable(err error) bool {
	_, isNetwork := errors.AsType[*net.OpError](err)
	_, isDNS := errors.AsType[*net.DNSError](err)
	return isNetwork || isDNS || errors.Is(err, nats.ErrNoServers) || errors.Is(err, io.EOF) ||
		errors.Is(err, nats.ErrTimeout)
}

var userInfo = regexp.MustCompile(`[^/,]*@`)

// address returns the URL without a password.
func (r client) address() string { return userInfo.ReplaceAllString(r.creds.URL, "") }

// explain adds the next step to an error of the connection.
func (r client) explain(err error) error {
	_, isCertificate := errors.AsType[*tls.CertificateVerificationError](err)
	_, isOtherAuthority := errors.AsType[x509.UnknownAuthorityError](err)
	isRejected := errors.Is(err, nats.ErrAuthorization) || errors.Is(err, nats.ErrAuthRevoked)
	switch {
	case r.creds.Seed == "" && (isCertificate || isRejected):
		return fmt.Errorf("the NATS server at %s requires credentials (%w): set AURORAMESH_FUNCTION_CREDS to the file "+
			"from `auroramesh functions add %s`", r.address(), err, r.creds.Name)
	case isOtherAuthority:
		return fmt.Errorf("the NATS server at %s has another authority than %s (%w). After join or promote, restart the "+
			"site and use its file functions/%s.json. If that is outdated too, repeat `auroramesh functions add %[4]s`",
			r.address(), r.creds.path, err, r.creds.Name)
	case isRejected:
		return fmt.Errorf("the NATS server at %s rejects the credentials (%w): they were revoked, or belong to another "+
			"site. `auroramesh functions add %s` creates new ones", r.address(), err, r.creds.Name)
	}
	return fmt.Errorf("connecting to the NATS server at %s: %w", r.address(), err)
}
