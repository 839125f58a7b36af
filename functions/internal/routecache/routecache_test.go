package routecache_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/routecache"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestRoutesAreReusedUntilPeerJoins(t *testing.T) {
	t.Parallel()
	for peers, want := range map[int]int{1: 10, 2: 6, 5: 3} {
		synctest.Test(t, func(t *testing.T) {
			routes, reads := meshdb.Routes{Sites: make([]federation.Site, peers)}, 0
			read := routecache.New(func(context.Context, federation.Identity) (meshdb.Routes, error) {
				reads++
				return routes, nil
			}, func(context.Context, federation.SiteID) ([]federation.SiteID, error) { return routes.Peers(), nil })
			for i := range 10 {
				if i == 2 {
					routes.Sites = append(routes.Sites, federation.Site{})
				}
				if got, err := read(t.Context(), federation.Identity{}); err != nil || len(got.Sites) != len(routes.Sites) {
					t.Errorf("got %d peers, %v, want %d", len(got.Sites), err, len(routes.Sites))
				}
				<-time.After(time.Second)
			}
			if reads != want {
				t.Errorf("%d peers: got %d reads, want %d", peers, reads, want)
			}
		})
	}
}
