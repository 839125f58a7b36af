package serve

import (
	"errors"
	"fmt"

	"github.com/nats-io/nats-server/v2/server"
)

// stepDown gives the streams and consumers that a server leads to other servers.
//
// A server without a hub must lead none: NATS forwards no message from a route to a hub, so the other sites would get
// no alerts from its consumers, and no confirmations from its streams.
func stepDown(srv *server.Server) (failed error) {
	info, err := srv.Jsz(&server.JSzOptions{Accounts: true, Streams: true, Consumer: true})
	if err != nil {
		return fmt.Errorf("listing the streams: %w", err)
	}
	leads := func(c *server.ClusterInfo) bool { return c != nil && c.Leader == srv.Name() && len(c.Replicas) > 0 }
	for _, account := range info.AccountDetails {
		for _, s := range account.Streams {
			if leads(s.Cluster) {
				failed = errors.Join(failed, srv.JetStreamStepdownStream(account.Id, s.Name))
			}
			for _, c := range s.Consumer {
				if leads(c.Cluster) {
					failed = errors.Join(failed, srv.JetStreamStepdownConsumer(account.Id, s.Name, c.Name))
				}
			}
		}
	}
	return failed
}
