package function

import (
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// arrivals notifies the failed sources of a site when a message of another source of this site arrives. The message
// proves that the link works, so all sources resume together. Otherwise critical alerts could wait for their next
// attempt while the rest of the backlog arrives.
type arrivals struct {
	mu    sync.Mutex
	sites map[federation.SiteID]*linkEvents
}

func (a *arrivals) of(site federation.SiteID) *linkEvents {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.sites == nil {
		a.sites = map[federation.SiteID]*linkEvents{}
	}
	if a.sites[site] == nil {
		a.sites[site] = &linkEvents{}
	}
	return a.sites[site]
}

// record notifies the sources of a site at most once per second, because a source can also fail on a working link.
func (a *arrivals) record(site federation.SiteID) {
	if events := a.of(site); time.Since(events.last()) > time.Second {
		events.publish()
	}
}
