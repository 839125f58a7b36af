package enrol

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/kit/natslog"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/hubdial"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// joinTimeout limits the wait for a hub, and then the wait for the authority. Both may be starting.
	joinTimeout = 20 * time.Second
	joinPause   = 200 * time.Millisecond
)

// invitationLink is the leafnode connection of an invitation. A hub opens no other port, so a request needs a NATS
// server of its own, which runs in this process.
type invitationLink struct {
	server   *server.Server
	remote   *server.RemoteLeafOpts
	bus      *function.Bus
	rejected atomic.Bool
}

// connectInvitation starts a leafnode with the certificate of an invitation.
func connectInvitation(ctx context.Context, t Token, proxies []*url.URL) (*invitationLink, error) {
	roots := x509.NewCertPool()
	roots.AddCert(t.ca)
	config := &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots,
		Certificates: []tls.Certificate{{Certificate: [][]byte{t.cert.Raw}, PrivateKey: t.key}}}
	remote := &server.RemoteLeafOpts{TLS: true, TLSConfig: config, TLSTimeout: 10, FirstInfoTimeout: 10 * time.Second,
		TLSHandshakeFirst: t.tlsFirst}
	var err error
	if remote.URLs, err = reachableHubs(ctx, t, remote, proxies); err != nil {
		return nil, err
	}
	link := &invitationLink{remote: remote}
	link.server, err = hubdial.NewServer(&server.Options{
		ServerName: "joining_" + rand.Text(), DontListen: true, NoSigs: true, NoSystemAccount: true,
		LeafNode: server.LeafNodeOpts{ReconnectInterval: joinPause, Remotes: []*server.RemoteLeafOpts{remote}},
	})
	if err != nil {
		return nil, fmt.Errorf("creating the leafnode of the invitation: %w", err)
	}
	link.server.SetLoggerV2(natslog.Logger{Log: slog.New(slog.DiscardHandler), OnError: func(line string) {
		if hubdial.IsRejection(line) {
			link.rejected.Store(true)
		}
	}}, false, false, false)
	link.server.Start()
	nc, err := natsgo.Connect("", natsgo.InProcessServer(link.server),
		natsgo.CustomInboxPrefix(joinInbox(t.Site, t.serial())))
	if err == nil {
		link.bus, err = function.NewBus(nc, federation.Identity{ID: t.Site})
	}
	if err != nil {
		link.server.Shutdown()
		return nil, fmt.Errorf("connecting to the leafnode of the invitation: %w", err)
	}
	return link, nil
}

func (l *invitationLink) close() {
	l.bus.Conn().Close()
	l.server.Shutdown()
}

// ask sends the request until the authority answers it.
func (l *invitationLink) ask(ctx context.Context, t Token, r authority.JoinRequest) (Certificate, error) {
	for deadline := time.Now().Add(joinTimeout); ; {
		answer, err := function.Ask(ctx, l.bus, t.Primary, JoinEndpoint(t.Site), r)
		switch {
		case !fault.Is(err, fault.Unavailable) && !fault.Is(err, fault.Timeout):
			return answer, err
		case l.rejected.Load() && l.server.NumLeafNodes() == 0:
			return answer, fault.New(fault.Unauthorized, "the server at %s rejects the invitation. It was withdrawn or "+
				"replaced by a newer one, or the server lacks it: `auroramesh authority list` and "+
				"`auroramesh authority apply` at the primary show which", strings.Join(t.Hubs, ", "))
		case time.Now().After(deadline):
			return answer, fmt.Errorf("%w. Start `auroramesh serve` or `auroramesh run authority` at %s, "+
				"and run this command again", err, t.Primary)
		}
		if err := backoff.Sleep(ctx, joinPause); err != nil {
			return answer, err
		}
	}
}

// reachableHubs returns the hubs that complete a TLS handshake, and sets the first of the proxies that leads to a hub
// in remote. A leafnode would only log why it cannot connect.
func reachableHubs(ctx context.Context, t Token, remote *server.RemoteLeafOpts,
	proxies []*url.URL) ([]*url.URL, error) {
	if len(proxies) == 0 {
		proxies = []*url.URL{nil}
	}
	for deadline := time.Now().Add(joinTimeout); ; {
		var hubs []*url.URL
		var failed []error
		for _, proxy := range proxies {
			hubdial.SetProxy(remote, proxy)
			for _, address := range t.Hubs {
				if _, err := hubdial.Handshake(ctx, remote, address); err != nil {
					failed = append(failed, explainHandshake(address, err))
				} else {
					hubs = append(hubs, &url.URL{Scheme: "tls", Host: address})
				}
			}
			if len(hubs) > 0 {
				return hubs, nil
			}
		}
		if err := errors.Join(failed...); !fault.Is(err, fault.Unavailable) || time.Now().After(deadline) {
			return nil, err
		}
		if err := backoff.Sleep(ctx, joinPause); err != nil {
			return nil, err
		}
	}
}

func explainHandshake(address string, err error) error {
	e := hubdial.Explain(address, err, time.Now())
	if e.Reason == federation.ConnectionOtherMesh {
		return fault.New(fault.Forbidden, "the server at %s belongs to another mesh than the invitation: "+
			"create a new one at the primary", address)
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok && e.Reason != federation.ConnectionProxy {
		return fault.New(fault.Forbidden, "the certificate of the server at %s is not valid: %v", address, err)
	}
	return fault.New(fault.Unavailable, "%s. %s", e.Problem, e.Solution)
}
