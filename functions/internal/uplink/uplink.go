// Package uplink finds out to which hub the NATS server of a site is connected.
package uplink

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const timeout = 2 * time.Second

// Connection is the leafnode connection that a site has opened.
type Connection struct {
	// ID is the number of the connection at the server of the site.
	ID uint64
	// Hub is the ID of a site or the name of a relay. It is from the certificate of the hub, which cannot choose it.
	Hub federation.SiteID
}

// Read returns the connection of the server to which nc is connected. It is the zero value if the server has no
// connection to a hub with TLS.
func Read(ctx context.Context, nc *nats.Conn) (Connection, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	question := fmt.Appendf(nil, `{"auth": true, "exact_match": true, "server_name": %q}`, nc.ConnectedServerName())
	msg, err := nc.RequestWithContext(ctx, subject.Connections, question)
	var answer struct {
		Data struct {
			Connections []struct {
				ID           uint64 `json:"cid"`
				Kind         string `json:"kind"`
				User         string `json:"authorized_user"` // only a site that has connected to this one has a user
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
		return Connection{}, fmt.Errorf("listing the connections of the NATS server: %w", err)
	}
	for _, c := range answer.Data.Connections {
		if c.Kind != "Leafnode" || c.User != "" || len(c.Certificates) == 0 {
			continue
		}
		name, _, _ := strings.Cut(strings.TrimPrefix(c.Certificates[0].Subject, "CN="), ",")
		if hub := federation.SiteID(name); hub.Valid() {
			return Connection{c.ID, hub}, nil
		}
	}
	return Connection{}, nil
}
