package enrol

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	natsgo "github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// system is a connection to the system account of a site, with the server that gets its requests.
type system struct {
	*natsgo.Conn
	id, name string
}

// connectSystem connects to the system account of the server whose directory is dir. If url is empty, it uses the
// address in site.env. If nothing listens there, a process of the same site uses its own NATS_URL: with Compose,
// site.env has the address for the host, and the server runs in another container.
func connectSystem(dir, name, url string) (system, error) {
	for attempt := 1; ; attempt++ {
		conn, err := connectWith(systemKey, dir, name, url)
		if err != nil {
			return system{}, err
		}
		nc := system{conn, conn.ConnectedServerId(), conn.ConnectedServerName()}
		// A running reload can reject a connection during its handshake, and close it only afterwards. The server
		// handles system requests in turn, so a connection that gets an answer has outlasted this reload.
		if _, err = nc.Request(serverSubject(nc, "IDZ"), nil, 10*time.Second); err == nil {
			return nc, nil
		}
		isClosed := nc.IsClosed()
		if nc.Close(); !isClosed || attempt == connectAttempts {
			return system{}, fault.New(fault.Unavailable, "the NATS server of %s does not answer: %v", name, err)
		}
	}
}

// connectAttempts limits the attempts to connect to a server while other programs reload it.
const connectAttempts = 8

func serverSubject(nc system, request string) string {
	return "$SYS.REQ.SERVER." + nc.id + "." + request
}

// connectWith is [connectSystem] for the user with the given key file.
func connectWith(key, dir, name, url string) (*natsgo.Conn, error) {
	fallback := ""
	if url == "" {
		if os.Getenv("FEDERATION_SITE_ID") == name {
			fallback = os.Getenv("NATS_URL")
		}
		env, err := values(filepath.Join(dir, EnvFile), envVariable)
		if err != nil {
			return nil, err
		}
		if url = env["NATS_URL"]; url == "" {
			return nil, fault.New(fault.NotFound, "%s does not set NATS_URL: add it, or use --nats",
				filepath.Join(dir, EnvFile))
		}
	}
	credentials, err := natsgo.NkeyOptionFromSeed(filepath.Join(dir, key))
	if err != nil {
		return nil, fmt.Errorf("reading the key for the NATS server: %w", err)
	}
	nc, err := Dir(dir).Connect(url, credentials)
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		err = fmt.Errorf("%w (after promote or join, restart the site)", err)
	}
	if errors.Is(err, natsgo.ErrNoServers) && fallback != "" && fallback != url {
		return connectWith(key, dir, name, fallback)
	}
	if err != nil {
		unavailable := fault.New(fault.Unavailable, "the NATS server of %s does not answer at %s: %v", name, url, err)
		if errors.Is(err, natsgo.ErrNoServers) {
			return nil, notRunningError{unavailable}
		}
		return nil, unavailable
	}
	return nc, nil
}

// handshakeTimeout is the time that the servers allow for a TLS handshake. A busy machine can need more than the two
// seconds that are the default of the client.
const handshakeTimeout = 5 * time.Second

// Connect opens a connection to the NATS server of the directory, for a short task. It does not reconnect. Of
// several URLs, it uses that of another server only if its own does not answer.
func (d Dir) Connect(url string, credentials natsgo.Option) (*natsgo.Conn, error) {
	if s, err := d.Read(); err == nil && strings.Contains(url, ",") {
		sorted, _ := machines.LocalFirst(context.Background(), url)
		for one := range strings.SplitSeq(sorted, ",") {
			nc, err := d.Connect(one, credentials)
			if err == nil && nc.ConnectedServerName() == s.Server {
				return nc, nil
			}
			nc.Close()
		}
	}
	connect := func(now func() time.Time) (*natsgo.Conn, error) {
		for attempt := 1; ; attempt++ {
			nc, err := natsgo.Connect(url, credentials, natsgo.Secure(&tls.Config{MinVersion: tls.VersionTLS13, Time: now}),
				natsgo.RootCAs(d.File(authority.CertFile)), natsgo.Name("auroramesh site"), natsgo.NoReconnect(),
				natsgo.Timeout(handshakeTimeout))
			// A reload closes the connections that have not authenticated yet.
			if !errors.Is(err, natsgo.ErrAuthorization) && !errors.Is(err, natsgo.ErrTLS) || attempt == connectAttempts {
				return nc, err
			}
			time.Sleep(time.Duration(attempt) * 50 * time.Millisecond)
		}
	}
	nc, err := connect(time.Now)
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		// Only a reload can replace the expired certificate of a running server.
		return connect(func() time.Time { return invalid.Cert.NotAfter })
	}
	return nc, err
}

// notRunningError is the error of a connection to an address at which nothing listens.
type notRunningError struct{ error }

func (e notRunningError) Unwrap() error { return e.error }

// request sends a request to a server through the system account.
func request(ctx context.Context, nc system, what string, question, answer any) error {
	body, err := json.Marshal(question)
	if err != nil {
		return err
	}
	if question == nil {
		body = nil
	}
	msg, err := nc.RequestWithContext(ctx, serverSubject(nc, what), body)
	if err != nil {
		return err
	}
	var got struct {
		Data  json.RawMessage `json:"data"`
		Error *struct {
			Description string `json:"description"`
		} `json:"error"`
	}
	if err := json.Unmarshal(msg.Data, &got); err != nil {
		return fmt.Errorf("reading the answer of the server: %w", err)
	}
	if got.Error != nil {
		return errors.New(got.Error.Description)
	}
	if answer == nil {
		return nil
	}
	return json.Unmarshal(got.Data, answer)
}
