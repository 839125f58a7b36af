package gateway

import (
	"sync"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

const (
	// MaxEventStreams is the maximum number of event streams that one gateway serves.
	MaxEventStreams = 1024
	// MaxEventStreamsPerKey is the maximum number of event streams of one API key or person, so that nobody can use up
	// [MaxEventStreams].
	MaxEventStreamsPerKey = 256
)

// streamCounter counts the open event streams.
type streamCounter struct {
	mu    sync.Mutex
	total int
	by    map[string]int // by principal ID, which an API key shares with its sessions
}

// add counts a stream of the principal, or returns an error if there are too many. Call done when the stream ends.
func (c *streamCounter) add(p access.Principal) (done func(), err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.total >= MaxEventStreams:
		return nil, fault.New(fault.Unavailable, "the site has reached the limit of %d event streams", MaxEventStreams)
	case p.Kind != access.KindLocal && c.by[p.ID] >= MaxEventStreamsPerKey:
		// without authentication, everybody is the same
		return nil, fault.New(fault.TooMany, "%s has reached the limit of %d event streams: close some, or use another key",
			p.Name, MaxEventStreamsPerKey)
	}
	c.total++
	c.by[p.ID]++
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.total--
		if c.by[p.ID]--; c.by[p.ID] == 0 {
			delete(c.by, p.ID)
		}
	}, nil
}
