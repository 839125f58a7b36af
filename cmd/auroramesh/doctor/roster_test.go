package doctor

import (
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestOnlyJoinedPeersNeedPinnedKey(t *testing.T) {
	got := joinedPeers(roster.Content{Primary: "primary", Sites: map[string]authority.Enrolee{
		"own": {Joined: true}, "lost": {Joined: true}, "enrolled": {},
		"revoked": {Joined: true, RevokedAt: new(time.Now())},
	}}, "own")
	if want := []federation.SiteID{"lost", "primary"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
