// Package natstest runs embedded NATS servers with JetStream in tests, and connects functions to them.
package natstest

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"net"
	"os"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/testkit/simtime"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Identity returns the identity of a site in a test.
func Identity(id federation.SiteID) federation.Identity {
	return federation.Identity{ID: id, Name: "Site " + string(id), Tier: federation.Primary, Version: "0.0.1"}
}

// Start runs the NATS server of a site until the test ends.
func Start(t testing.TB, site federation.SiteID) *server.Server {
	t.Helper()
	return StartOptions(t, &server.Options{ServerName: string(site), JetStreamDomain: subject.Domain(site),
		StoreDir: t.TempDir()})
}

// StartOptions runs a server with JetStream on loopback until the test ends.
func StartOptions(t testing.TB, o *server.Options) *server.Server {
	t.Helper()
	o.JetStream = true
	return StartPlain(t, o)
}

// StartPlain is [StartOptions] without enabling JetStream.
func StartPlain(t testing.TB, o *server.Options) *server.Server {
	t.Helper()
	o.Host, o.NoSigs, o.NoLog = "127.0.0.1", true, true
	o.DontListen = o.DontListen || simtime.Active()
	if o.Port == 0 {
		o.Port = server.RANDOM_PORT
	}
	s, err := server.NewServer(o)
	if err != nil {
		t.Fatalf("creating a NATS server: %v", err)
	}
	s.Start()
	if !s.ReadyForConnections(Limit) {
		t.Fatalf("the NATS server did not start within %v", Limit)
	}
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	return s
}

// RestartEmpty stops a server, deletes its JetStream data, and runs a new server of the same site at the same address
// until the test ends.
func RestartEmpty(t testing.TB, s *server.Server, site federation.SiteID) *server.Server {
	t.Helper()
	addr, ok := s.Addr().(*net.TCPAddr)
	if !ok {
		t.Fatalf("the NATS server listens at %v", s.Addr())
	}
	dir := s.StoreDir()
	s.Shutdown()
	s.WaitForShutdown()
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	return StartOptions(t, &server.Options{
		ServerName: string(site), JetStreamDomain: subject.Domain(site), StoreDir: t.TempDir(), Port: addr.Port,
	})
}

// Bus connects a function of a site to a server. The connection is closed when the test ends.
func Bus(t testing.TB, s *server.Server, site federation.SiteID, name string) *function.Bus {
	t.Helper()
	if simtime.Active() {
		return BusAt(t, nats.DefaultURL, site, name, nats.InProcessServer(s)) // does not dial the URL
	}
	return BusAt(t, s.ClientURL(), site, name)
}

// BusAt is [Bus] for the server at a URL.
func BusAt(t testing.TB, url string, site federation.SiteID, name string, options ...nats.Option) *function.Bus {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Limit)
	defer cancel()
	b, err := function.Connect(ctx, Identity(site), name, url, slog.New(slog.DiscardHandler), options...)
	if err != nil {
		t.Fatalf("connecting %s: %v", name, err)
	}
	t.Cleanup(b.Conn().Close)
	b.SetKeys(Key(t, site), Keys{})
	return b
}

// Run starts a function and waits until it is ready. The function runs until the test ends.
func Run(t testing.TB, b *function.Bus, f function.Function) {
	t.Helper()
	RunWithMetrics(t, b, f, prometheus.NewRegistry())
}

// RunWithMetrics is [Run] with a registry for the metrics of the runtime.
func RunWithMetrics(t testing.TB, b *function.Bus, f function.Function, reg prometheus.Registerer) {
	t.Helper()
	r, err := function.Start(f, b, function.NewMetrics(reg), slog.New(slog.NewTextHandler(t.Output(), nil)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), Limit)
		defer cancel()
		if err := r.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
	Eventually(t, f.Name+" is ready", func() bool { return r.NotReady(t.Context()) == nil })
}

// Key returns the signing key of a site. It is derived from the site ID, so that all tests use the same one.
func Key(t testing.TB, site federation.SiteID) *identity.Identity {
	t.Helper()
	i, err := key(string(site))
	if err != nil {
		t.Fatal(err)
	}
	return i
}

// key returns the signing key of a site.
func key(site string) (*identity.Identity, error) {
	return identity.FromSeed(sha256.Sum256([]byte(site)))
}

// Keys is a keyring that contains the [Key] of every site.
type Keys struct{}

// VerifyAll implements [function.Keyring].
func (k Keys) VerifyAll(ctx context.Context, all []identity.Claim, introduces bool) []error {
	errs := make([]error, len(all))
	for i, c := range all {
		errs[i] = k.Verify(ctx, c.Key, c.Proof, c.Statement, introduces)
	}
	return errs
}

// Verify implements [function.Keyring].
func (Keys) Verify(_ context.Context, public string, proof identity.Proof, s identity.Statement, _ bool) error {
	i, err := key(s.Site)
	switch {
	case err != nil:
		return err
	case public == "" || len(proof.Signature) == 0:
		return &identity.Rejection{Reason: identity.Unsigned, Site: s.Site}
	case identity.Verify(public, s, proof) != nil:
		return &identity.Rejection{Reason: identity.BadSignature, Site: s.Site}
	case i.Key() != public:
		return &identity.Rejection{Reason: identity.WrongKey, Site: s.Site, Key: public}
	}
	return nil
}
