// Package backlog ends the delivery of alerts to a peer.
package backlog

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Delete deletes the consumers from which a peer pulls the alerts of this site.
func Delete(ctx context.Context, bus *function.Bus, peer federation.SiteID) error {
	for _, lane := range subject.AlertConsumers(peer) {
		err := bus.JetStream().DeleteConsumer(ctx, subject.AlertStream(bus.Site().ID), lane.Consumer)
		if err != nil && !errors.Is(err, jetstream.ErrConsumerNotFound) && !errors.Is(err, jetstream.ErrStreamNotFound) {
			return fmt.Errorf("deleting the consumer %s: %w", lane.Consumer, err)
		}
	}
	return nil
}
