package function

import (
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	sitepace "github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// confirmationValidity is how long the gossip of a site confirms pull requests. It outlasts one missed heartbeat.
const confirmationValidity = 2*federation.MaxPullsInterval + 5*time.Second

// ConfirmedByGossip lets the idle pulls of a trigger with [Calm] do without heartbeats of the server, as long as the
// gossip of their site has a [federation.PullState]. Such a dormant pull sends its request again if the gossip lists
// its consumer, if the gossip stops, or if the link to the site goes down or returns.
func ConfirmedByGossip() Option {
	return option("ConfirmedByGossip", func(o *options) { o.readsGossip = true })
}

// confirmation is the state of the pull request of one source, according to its site.
type confirmation struct {
	reported linkEvents    // the site has reported on its consumers
	doubted  linkEvents    // the request may be lost
	returned linkEvents    // the link has returned
	sites    *atomic.Int64 // number of sites of the trigger
}

// peers returns the number of sites from which the trigger pulls, or 1 if the site reports no lost requests. c may be
// nil.
func (c *confirmation) peers() int {
	if c == nil || c.reported.last().IsZero() {
		return 1
	}
	return max(int(c.sites.Load()), 1)
}

// timeout extends a timeout by the number of sites. A busy site with many pulls would otherwise repeat them all, and
// so stay busy. c may be nil.
func (c *confirmation) timeout(base time.Duration) time.Duration {
	if c.peers() == 1 {
		return base
	}
	return sitepace.Timeout(base, c.peers())
}

// validUntil returns the time until which the pull may be dormant. c may be nil.
func (c *confirmation) validUntil() time.Time {
	if c == nil {
		return time.Time{}
	}
	return c.reported.last().Add(c.timeout(confirmationValidity))
}

// confirmations contains a confirmation for each source of a trigger.
type confirmations struct {
	mu    sync.Mutex
	sites map[federation.SiteID]map[string]*confirmation // by site and consumer
	count atomic.Int64                                   // of the sites that were last listed
}

func (c *confirmations) of(s Source) *confirmation {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sites == nil {
		c.sites = map[federation.SiteID]map[string]*confirmation{}
	}
	if c.sites[s.Site] == nil {
		c.sites[s.Site] = map[string]*confirmation{}
	}
	if c.sites[s.Site][s.Consumer] == nil {
		c.sites[s.Site][s.Consumer] = &confirmation{sites: &c.count}
	}
	return c.sites[s.Site][s.Consumer]
}

// setSources counts the sites of the sources, and deletes the confirmations of all other sites.
func (c *confirmations) setSources(sources []Source) {
	listed := map[federation.SiteID]bool{}
	for _, s := range sources {
		listed[s.Site] = true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.sites, func(site federation.SiteID, _ map[string]*confirmation) bool { return !listed[site] })
	c.count.Store(int64(len(listed)))
}

// onGossip records the report of a site. It does not verify the signature: only a hub can forge the gossip, and a hub
// can also drop the requests. healthsink reports invalid gossip.
func (c *confirmations) onGossip(msg *nats.Msg) {
	var g struct {
		Pulls *federation.PullState `json:"pulls"`
	}
	if json.Unmarshal(msg.Data, &g) != nil || g.Pulls == nil {
		return
	}
	site := subject.HealthSite(msg.Subject)
	if msg.Subject != subject.Health(site) {
		site = subject.ReconcilePeer(msg.Subject)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for consumer, state := range c.sites[site] {
		state.reported.publish()
		if slices.Contains(g.Pulls.Missing, consumer) {
			state.doubted.publish()
		}
	}
}

// onTransition doubts the requests on a link that has gone down or returned. A degraded link still has its connections,
// and new requests would add to the load that may have degraded it.
func (c *confirmations) onTransition(msg *nats.Msg, own federation.SiteID) {
	const down = string(federation.Down)
	var e federation.Event
	if json.Unmarshal(msg.Data, &e) != nil || e.Transition == nil || e.Transition.From != down && e.Transition.To != down {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for site, consumers := range c.sites {
		if federation.LinkID(own, site) == e.Transition.ID {
			for _, state := range consumers {
				if e.Transition.To != down {
					state.returned.publish()
				}
				state.doubted.publish()
			}
		}
	}
}

// deadline returns the time at which the open request counts as lost, or is no longer confirmed.
func (q *puller) deadline() time.Time {
	if q.suspect {
		return q.heard.Add(q.byGossip.timeout(suspectSilence))
	}
	if q.pace != dormantPace {
		return q.heard.Add(q.byGossip.timeout(q.pace.silence))
	}
	silent := q.heard.Add(q.pace.silence)
	if until := q.byGossip.validUntil(); until.Before(silent) {
		return until
	}
	return silent
}
