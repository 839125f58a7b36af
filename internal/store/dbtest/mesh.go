package dbtest

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// GossipOf returns a heartbeat of a peer.
func GossipOf(site federation.SiteID, sent time.Time) federation.Gossip {
	return federation.Gossip{
		Version: federation.GossipVersion, SiteID: site, SiteName: "Peer ü", Tier: federation.Secondary,
		SoftwareVersion: "0.2.0", SentAt: sent, IntervalSeconds: 15, AgentsTotal: 10, AgentsOnline: 9,
		Reach: &federation.Reach{},
	}
}

// MustRecordGossip is like [RecordGossip], but ends the test after an error.
func MustRecordGossip(t *testing.T, s *store.Store, g federation.Gossip, at time.Time) meshdb.GossipResult {
	t.Helper()
	return Must(RecordGossip(t.Context(), s, g, at))(t)
}

// RecordGossip stores one heartbeat of a peer.
func RecordGossip(ctx context.Context, s *store.Store, g federation.Gossip, at time.Time) (meshdb.GossipResult, error) {
	results, err := s.RecordGossips(ctx, Own.ID, []federation.Gossip{g}, at, Ages)
	if err != nil {
		return meshdb.GossipResult{}, err
	}
	return results[0], nil
}

// SiteNamed returns the stored site with the given ID.
func SiteNamed(t *testing.T, s *store.Store, id federation.SiteID) federation.Site {
	t.Helper()
	sites, err := s.Sites(t.Context(), Own.ID)
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(sites, func(s federation.Site) bool { return s.ID == id })
	if i < 0 {
		t.Fatalf("unknown site %s", id)
	}
	return sites[i]
}

// LinkAB is the ID of the link between this site and site-b.
const LinkAB = "link-site-a-site-b"

// Echoed records one echo over the link to site-b.
func Echoed(t *testing.T, s *store.Store, o federation.EchoOutcome, at time.Time) []meshdb.Change {
	t.Helper()
	e := federation.Echo{At: at, Outcome: o}
	if o == federation.Answered {
		e.Trip, e.PeerAt = 3*time.Millisecond, at
	}
	return Must(s.RecordEchoes(t.Context(), Own.ID, map[string]federation.Echo{LinkAB: e, "link-site-a-unknown": e},
		at, Ages))(t).Changes
}
