// Package uplink finds out to which hub the NATS server of a site is connected.
package uplink

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/kit/natsprivate"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/hubdial"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const timeout = 2 * time.Second

// Connection is a leafnode connection.
type Connection struct {
	// ID is the number of the connection at the server of the site.
	ID uint64
	// Hub is the ID of a site or the name of a relay. It is from the certificate of the hub, which cannot choose it. It
	// is empty unless this site has opened the connection, with TLS.
	Hub federation.SiteID
	// Peer is the server at the other end.
	Peer     federation.SiteID
	Start    time.Time
	Received int64 // number of messages
}

// Read returns the connection of the server to which nc is connected. It is the zero value if the server has no
// connection to a hub with TLS.
func Read(ctx context.Context, nc *nats.Conn) (Connection, error) {
	all, err := All(ctx, nc)
	for _, c := range all {
		if c.Hub != "" {
			return c, nil
		}
	}
	return Connection{}, err
}

// All returns the leafnode connections of the server to which nc is connected, without those that only test it.
func All(ctx context.Context, nc *nats.Conn) (all []Connection, _ error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	question := fmt.Appendf(nil, `{"auth": true, "exact_match": true, "server_name": %q}`, nc.ConnectedServerName())
	msg, err := nc.RequestWithContext(ctx, subject.Connections, question)
	var answer struct {
		Data struct {
			Connections []struct {
				ID           uint64            `json:"cid"`
				Kind         string            `json:"kind"`
				Name         federation.SiteID `json:"name"`
				Start        time.Time         `json:"start"`
				Received     int64             `json:"in_msgs"`
				User         string            `json:"authorized_user"` // only a site that has connected to this one has a user
				Certificates []struct {
					Subject string `json:"subject"`
				} `json:"tls_peer_certs"`
			} `json:"connections"`
		} `json:"data"`
	}
	if err == nil {
		err = json.Unmarshal(msg.Data, &answer)
	}
	if err != nil {
		return nil, fmt.Errorf("listing the connections of the NATS server: %w", err)
	}
	for _, c := range answer.Data.Connections {
		isProbe := c.User != "" && strings.HasPrefix(string(c.Name), hubdial.ProbePrefix)
		if c.Kind != natsprivate.Leafnode || isProbe {
			continue
		}
		found := Connection{ID: c.ID, Peer: cmp.Or(authority.SiteOf(c.User), c.Name), Start: c.Start, Received: c.Received}
		if c.User == "" && len(c.Certificates) > 0 {
			name, _, _ := strings.Cut(strings.TrimPrefix(c.Certificates[0].Subject, "CN="), ",")
			if hub := federation.SiteID(name); hub.Valid() {
				found.Hub, found.Peer = hub, hub
			}
		}
		all = append(all, found)
	}
	return all, nil
}
