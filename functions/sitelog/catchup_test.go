package sitelog

import (
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestCatchUpRestartsForReturnedPeerButNotForFlappingOne(t *testing.T) {
	type sites = []federation.SiteID
	var c catchUp
	c.observe(sites{"fra", "lon", "par"})
	asked := time.Now().Add(-time.Second)
	c.askedAt = asked
	c.waitOnlyFor(sites{"fra", "lon"})

	c.observe(sites{"fra", "par"})
	c.observe(sites{"fra", "lon", "par"})
	c.progress("par")
	if !c.askedAt.Equal(asked) || !slices.Equal(c.unread, sites{"fra", "lon"}) {
		t.Errorf("after a flap: asked at %v, unread %v", c.askedAt, c.unread)
	}
	c.observe(sites{"fra", "lon", "mad", "par"})
	if !c.askedAt.IsZero() || len(c.unread) != 4 {
		t.Errorf("after a return: asked at %v, unread %v", c.askedAt, c.unread)
	}
}
