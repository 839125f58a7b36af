package machines

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Presence finds out which servers of a site answer. It is safe for concurrent use.
type Presence struct {
	replicas atomic.Pointer[[]string] // the servers of a stream, as last read
}

// Check returns the servers that have answered, and the others. It returns early when enough have answered. If names
// is empty, it asks the servers that store the events of the site.
func (p *Presence) Check(ctx context.Context, js jetstream.JetStream, site federation.SiteID, names []string,
	enough int) (present, missing []string, _ error) {
	isListed := len(names) > 0
	if known := p.replicas.Load(); !isListed && known != nil {
		names = *known
	}
	present, missing = ask(ctx, js.Conn(), names, enough)
	if isListed || len(present) >= enough {
		return present, missing, ctx.Err()
	}
	now, err := replicasOf(ctx, js, site) // fails without a majority
	if err == nil && !slices.Equal(now, names) {
		p.replicas.Store(&now)
		present, missing = ask(ctx, js.Conn(), now, enough)
	} else if names == nil {
		return nil, nil, err
	}
	return present, missing, ctx.Err()
}

func ask(ctx context.Context, nc *nats.Conn, names []string, enough int) (present, missing []string) {
	answers := make(chan string, len(names))
	for _, name := range names {
		go func() {
			if found, err := Servers(context.WithoutCancel(ctx), nc, name, 1); err != nil || len(found) == 0 {
				name = ""
			}
			answers <- name
		}()
	}
	for i := 0; i < len(names) && len(present) < enough; i++ {
		if name := <-answers; name != "" {
			present = append(present, name)
		}
	}
	isPresent := func(name string) bool { return slices.Contains(present, name) }
	return present, slices.DeleteFunc(slices.Clone(names), isPresent)
}

func replicasOf(ctx context.Context, js jetstream.JetStream, site federation.SiteID) (names []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout/2)
	defer cancel()
	s, err := js.Stream(ctx, subject.EventStream(site))
	if err != nil {
		return nil, fmt.Errorf("reading the replicas of the events: %w", err)
	}
	if c := s.CachedInfo().Cluster; c != nil && c.Leader != "" {
		names = []string{c.Leader}
		for _, r := range c.Replicas {
			if strings.Contains(r.Name, " ") { // a sentence for a server that has been away since the others started
				r.Name = "(unknown)"
			}
			names = append(names, r.Name)
		}
	}
	slices.Sort(names)
	return names, nil
}
