package demo

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/kit/natslog"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// startNATS starts the embedded NATS server of site number i. It uses the development configuration for a primary or
// secondary, with the name, the ports and the directory of the site. After a restart, the ports are the same.
func (o Options) startNATS(i int, s *Site) (*server.Server, error) {
	file := nats.DevHub
	if i > 0 {
		file = nats.DevLeaf
	}
	opts := &server.Options{}
	if err := opts.ProcessConfigString(file); err != nil {
		return nil, fmt.Errorf("reading the NATS configuration: %w", err)
	}
	id := o.SiteID(i)
	opts.ServerName = string(id)
	opts.JetStreamDomain = subject.Domain(id)
	opts.StoreDir = s.storeDir
	var err error
	if opts.Port, err = listenPort(strings.TrimPrefix(s.NATS, "nats://"), o.NATSPort, i); err != nil {
		return nil, err
	}
	if i < o.hubs() {
		if opts.LeafNode.Port, err = listenPort(s.Leaf, o.LeafPort, i); err != nil {
			return nil, err
		}
		if o.Standby {
			opts.LeafNode.Host, opts.LeafNode.NoAdvertise = "127.0.0.1", true
			opts.LeafNode.Compression.Mode = server.CompressionOff
			permitFailover(opts)
		}
	}
	for _, remote := range opts.LeafNode.Remotes {
		remote.URLs, remote.NoRandomize = nil, true
		for _, hub := range s.hubs {
			remote.URLs = append(remote.URLs, &url.URL{Scheme: "nats-leaf", Host: hub})
		}
	}
	opts.NoSigs = true
	if o.Server != nil {
		o.Server(i, opts)
	}
	srv, err := server.NewServer(opts)
	if err != nil {
		return nil, fmt.Errorf("creating the NATS server: %w", err)
	}
	srv.SetLoggerV2(natslog.Logger{Log: o.Log.With("site", id), Warnings: slog.LevelDebug}, false, false, false)
	srv.Start()
	if !srv.ReadyForConnections(10 * time.Second) {
		srv.Shutdown()
		return nil, errors.New("the NATS server did not start within 10s")
	}
	return srv, nil
}

// leafURL returns the address to which site number i connects instead of the listener of a hub. If [Options.Lines] is
// set, it starts the proxy at this address.
func (o Options) leafURL(i, hub int, listener string) (string, error) {
	switch {
	case o.LeafURL != nil:
		return o.LeafURL(i, listener), nil
	case o.lines == nil:
		return listener, nil
	}
	line, err := linkproxy.Listen("127.0.0.1:0", listener)
	if err != nil {
		return "", err
	}
	o.lines.Add(federation.LinkID(o.SiteID(hub), o.SiteID(i)), line)
	return line.Addr(), nil
}

// listenPort returns the port for a listener of site number i. address is its address before a restart, and
// first is the port of the first site, or 0 for a free one.
func listenPort(address string, first, i int) (int, error) {
	switch {
	case address != "":
		_, port, err := net.SplitHostPort(address)
		if err != nil {
			return 0, err
		}
		return strconv.Atoi(port)
	case first != 0:
		return first + i, nil
	}
	return server.RANDOM_PORT, nil
}

// StopServer stops the NATS server of the site. The functions keep running, so the peers lose the site without notice.
func (s *Site) StopServer() {
	if srv := s.Server(); srv != nil {
		srv.Shutdown()
		srv.WaitForShutdown()
	}
}

// StartServer starts the NATS server after [Site.StopServer], with the same addresses and data.
func (s *Site) StartServer() error {
	srv, err := s.newServer()
	if err == nil {
		s.server.Store(srv)
	}
	return err
}

// WipeJetStream restarts the NATS server of the site at the same address without its JetStream data, as if its disk had
// been replaced. The functions keep running.
func (s *Site) WipeJetStream() error {
	s.StopServer()
	if err := os.RemoveAll(s.storeDir); err != nil {
		return fmt.Errorf("deleting the JetStream data: %w", err)
	}
	return s.StartServer()
}

// Server returns the embedded NATS server of the site.
func (s *Site) Server() *server.Server { return s.server.Load() }
