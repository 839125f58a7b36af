package demo

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/natslog"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/linkproxy"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// startNATS starts the embedded NATS server of site number i. It uses the development configuration for a primary or
// secondary, with the name, the ports and the directory of the site.
func (o Options) startNATS(i int, dir string, started []*Site) (*server.Server, error) {
	file := nats.DevHub
	if i > 0 {
		file = nats.DevLeaf
	}
	opts := &server.Options{}
	if err := opts.ProcessConfigString(file); err != nil {
		return nil, fmt.Errorf("reading the NATS configuration: %w", err)
	}
	id := SiteID(i)
	opts.ServerName = string(id)
	opts.JetStreamDomain = subject.Domain(id)
	opts.StoreDir = filepath.Join(dir, "jetstream")
	opts.Port = server.RANDOM_PORT
	if o.NATSPort != 0 {
		opts.Port = o.NATSPort + i
	}
	if i == 0 {
		opts.LeafNode.Port = server.RANDOM_PORT
		if o.LeafPort != 0 {
			opts.LeafNode.Port = o.LeafPort
		}
	} else {
		leafURL, err := o.leafURL(i, started[0].Leaf)
		if err != nil {
			return nil, err
		}
		opts.LeafNode.Remotes[0].URLs = []*url.URL{{Scheme: "nats-leaf", Host: leafURL}}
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

// leafURL returns the address to which site number i connects instead of the primary's listener. If [Options.Lines] is
// set, it starts the proxy at this address.
func (o Options) leafURL(i int, listener string) (string, error) {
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
	o.lines.Add(federation.LinkID(SiteID(0), SiteID(i)), line)
	return line.Addr(), nil
}

// restartEmpty deletes the JetStream data of a stopped NATS server and starts it again at the same addresses.
func (o Options) restartEmpty(i int, dir string, started []*Site, s *Site) (*server.Server, error) {
	if err := os.RemoveAll(filepath.Join(dir, "jetstream")); err != nil {
		return nil, fmt.Errorf("deleting the JetStream data: %w", err)
	}
	port := func(hostport string) (n int, err error) {
		_, p, err := net.SplitHostPort(hostport)
		if err == nil {
			n, err = strconv.Atoi(p)
		}
		return n, err
	}
	at, err := port(strings.TrimPrefix(s.NATS, "nats://"))
	if err == nil && i == 0 {
		o.LeafPort, err = port(s.Leaf)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the addresses of %s: %w", SiteID(i), err)
	}
	o.NATSPort = at - i
	return o.startNATS(i, dir, started)
}

// WipeJetStream restarts the NATS server of the site at the same address without its JetStream data, as if its disk had
// been replaced. The functions keep running.
func (s *Site) WipeJetStream() error {
	s.server.Shutdown()
	s.server.WaitForShutdown()
	srv, err := s.restartEmpty()
	if err == nil {
		s.server = srv
	}
	return err
}

// Server returns the embedded NATS server of the site.
func (s *Site) Server() *server.Server { return s.server }
