package peeradmit

import (
	"strconv"

	"github.com/nats-io/nats.go/jetstream"
)

// The consumers of a peer with [federation.HoldOlderPeer] deliver only the copies for this peer, which are retractions.
// They pass all other alerts, so they are replaced after the upgrade by consumers that start where the hold began.

// heldAfterKey is the key in the metadata of such a consumer for its acknowledgement floor at the start of the hold.
// The value is 0 if the consumer was created during the hold.
const heldAfterKey = "held_after"

// holdMetadata returns the metadata for the consumer of an older peer. current is nil if the consumer is new.
func holdMetadata(current *jetstream.ConsumerInfo) map[string]string {
	switch {
	case current == nil:
		return map[string]string{heldAfterKey: "0"}
	case current.Config.Metadata[heldAfterKey] != "":
		return map[string]string{heldAfterKey: current.Config.Metadata[heldAfterKey]}
	}
	return map[string]string{heldAfterKey: strconv.FormatUint(current.AckFloor.Stream, 10)}
}

// holdStart returns the position at which the hold of a consumer began, and whether it has one. c may be nil.
func holdStart(c *jetstream.ConsumerInfo) (start position, isHeld bool) {
	if c == nil {
		return position{}, false
	}
	after, err := strconv.ParseUint(c.Config.Metadata[heldAfterKey], 10, 64)
	switch {
	case err != nil:
		return position{}, false
	case after > 0:
		return position{sequence: after + 1}, true
	case c.Config.OptStartTime != nil:
		return position{at: *c.Config.OptStartTime}, true
	}
	return position{sequence: max(c.Config.OptStartSeq, 1)}, true
}
