package heartbeat

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/peerchange"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// This file contains the heartbeats that are sent before they are due.

// informPause is the least time between two heartbeats for single peers.
const informPause = 200 * time.Millisecond

// extraBeat sends a heartbeat before it is due, and returns the number of peers.
func (h heartbeat) extraBeat(ctx context.Context) (int, error) {
	if err := h.beat(ctx); err != nil {
		return 0, err
	}
	peers, err := h.store.Peers(ctx, h.bus.Site().ID)
	return len(peers), err
}

// onReceivers returns a trigger that joins the receivers of all waiting requests. An empty one means all peers.
func (h heartbeat) onReceivers(name string, send func(context.Context, peerchange.Receivers) error) function.Trigger {
	join := func(ctx context.Context, requests []function.Received[peerchange.Receivers]) error {
		var to peerchange.Receivers
		for _, r := range requests {
			if isForAll(r.Value) {
				return send(ctx, r.Value)
			}
			to.Peers, to.Hubs = append(to.Peers, r.Value.Peers...), to.Hubs || r.Value.Hubs
		}
		return send(ctx, to)
	}
	return function.OnBatch(subject.HandOver(h.bus.Site().ID, ask.Heartbeat, name), join, function.Named(name),
		function.Batch(math.MaxInt, informPause), function.Timeout(h.interval+2*workTimeout), function.CancelOnStop())
}

func isForAll(to peerchange.Receivers) bool { return len(to.Peers) == 0 && !to.Hubs }

// informLater waits, and then sends a heartbeat unless one for all peers has come first.
func (h heartbeat) informLater(ctx context.Context, to peerchange.Receivers) error {
	sent := h.sending.toAll.Load()
	peers, err := h.store.Peers(ctx, h.bus.Site().ID)
	wait := pace.Spread(len(peers))
	if err != nil || wait >= h.interval || backoff.Sleep(ctx, backoff.Jitter(wait)) != nil ||
		h.sending.toAll.Load() != sent {
		return err
	}
	if isForAll(to) {
		return h.bus.Wake(ask.Heartbeat)
	}
	return h.inform(ctx, to)
}

// inform sends a heartbeat to some peers, or to all if it cannot read the sites.
func (h heartbeat) inform(ctx context.Context, to peerchange.Receivers) error {
	own := h.bus.Site().ID
	sites, err := h.store.Sites(ctx, own)
	if err != nil {
		return errors.Join(err, h.bus.Wake(ask.Heartbeat))
	}
	var subjects []string
	for _, s := range sites {
		isReceiver := (to.Hubs && lostsite.IsHub(s)) || slices.Contains(to.Peers, s.ID)
		if isReceiver && !s.Local && !s.Revoked {
			subjects = append(subjects, subject.HealthFor(s.ID, own))
		}
	}
	return h.beatOn(ctx, subjects...)
}
