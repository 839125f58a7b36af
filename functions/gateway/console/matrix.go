package console

import (
	"cmp"
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

type matrixPage struct {
	Summary string
	Matrix  meshmap.Matrix
	Names   map[federation.SiteID]string
	Left    int // number of sites that are not shown
}

// Limits for getting the topologies of the peers.
const (
	maxPeerCalls = 16 // concurrent calls
	peerTimeout  = 1500 * time.Millisecond
)

func (k *Console) showMatrix(w http.ResponseWriter, r *http.Request) {
	t, err := call(r.Context(), k, ask.Topology, ask.None{})
	if err != nil {
		k.showError(w, r, "matrix", "Latency matrix", err)
		return
	}
	p := matrixPage{Summary: t.Summary, Left: max(len(t.Sites)-matrixSites, 0)}
	t = meshmap.Limit(t, matrixSites)
	p.Matrix, p.Names = meshmap.NewMatrix(t, k.peerTopologies(r.Context(), t)...), siteNames(t)
	k.show(w, r, http.StatusOK, "matrix", k.view(r, "matrix", "Latency matrix", p))
}

// siteNames returns the names of all sites by ID.
func siteNames(t federation.Topology) map[federation.SiteID]string {
	names := make(map[federation.SiteID]string, len(t.Sites))
	for _, s := range t.Sites {
		names[s.ID] = cmp.Or(s.Name, string(s.ID))
	}
	return names
}

// peerTopologies returns the topology as each peer sees it, without peers that do not respond in time.
func (k *Console) peerTopologies(ctx context.Context, t federation.Topology) []federation.Topology {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var (
		mu    sync.Mutex
		found []federation.Topology
		all   sync.WaitGroup
		slots = make(chan struct{}, maxPeerCalls)
	)
	for _, s := range t.Sites {
		if s.Local || s.Status == federation.Offline {
			continue
		}
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			ctx, cancel := context.WithTimeout(ctx, peerTimeout)
			defer cancel()
			peer, err := function.Ask(ctx, k.Bus, s.ID, ask.Topology, ask.None{})
			if err != nil || peer.SiteID != s.ID { // its row shows what its heartbeats reported
				return
			}
			mu.Lock()
			defer mu.Unlock()
			found = append(found, peer)
		})
	}
	all.Wait()
	return found
}
