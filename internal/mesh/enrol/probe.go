package enrol

import (
	"context"
	"crypto/x509"
	"fmt"
	"path/filepath"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/hubdial"
)

// Probe completes a TLS handshake with the hub at address (host:port) as the leafnode of the site would, and returns
// the certificate of the hub. It takes at most 10 seconds, and does not affect the link of the site. It does not show
// whether the hub accepts the site.
func (d Dir) Probe(ctx context.Context, address string) (hub *x509.Certificate, err error) {
	remote, err := d.Remote()
	if err != nil {
		return nil, err
	}
	return hubdial.Handshake(ctx, remote, address)
}

// Remote returns the settings of the leafnode of the site, as its NATS server reads them.
func (d Dir) Remote() (*server.RemoteLeafOpts, error) {
	opts, err := server.ProcessConfigFile(d.File(nats.LeafFile))
	if err != nil {
		return nil, fmt.Errorf("reading the settings of the link: %w", err)
	}
	if remotes := opts.LeafNode.Remotes; len(remotes) > 0 && remotes[0].TLSConfig != nil {
		return remotes[0], nil
	}
	return nil, fmt.Errorf("%s contains no remote with TLS", d.File(nats.LeafFile))
}

// IsLeafnode reports whether the site connects to a hub.
func (s Site) IsLeafnode() bool { return filepath.Base(s.NATSFile) == nats.LeafFile }

// FunctionsKey returns the path of the key with which the functions connect to the NATS server of the site.
func (d Dir) FunctionsKey() string { return d.File(functionsKey) }
