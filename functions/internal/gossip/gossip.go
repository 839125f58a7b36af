// Package gossip has the topics of a heartbeat. Each is a part, with its writing and its reading in one file. The
// function heartbeat calls [Site.Begin] and [Site.Fill] before it publishes, and healthsink calls [Site.Read] after it
// has stored the sites and links.
//
// To add a topic, add its field to [federation.Gossip] and to its Validate, write its file, and list it in
// [Site.parts]. If it differs in each heartbeat, clear it in the function state of healthsink, or each heartbeat costs
// a transaction.
//
// If peers are to keep the field with the site, add a column to meshdb.SiteRow with a migration, and set it in
// knownPeer.apply of that package. The last heartbeat before a shutdown has no topics, so keep the stored value there.
package gossip

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// fillTimeout limits the time by which the parts can delay a heartbeat.
const fillTimeout = 7 * time.Second

// MaxDelay limits a whole heartbeat: storing, filling and publishing.
const MaxDelay = 2 * fillTimeout

// Config has the settings of a site that its heartbeats depend on.
type Config struct {
	Interval   time.Duration
	Thresholds federation.Thresholds
	Gate       federation.Gate         // the default outbound gate
	Closing    federation.SharingState // its fields that say whose closures count
}

// Site writes and reads the topics of heartbeats. Reading needs no Config.
type Site struct {
	Config
	store tables
	bus   *function.Bus
	now   func() time.Time
}

// tables are the parts of the store that the topics use.
type tables struct {
	store.MeshTables
	store.LogTables
	store.DeliveryTables
	store.PolicyTables
	store.AudienceTables
}

// New returns the topics of the site to which bus is connected.
func New(c Config, st *store.Store, bus *function.Bus, now func() time.Time) Site {
	return Site{
		Config: c, bus: bus, now: now,
		store: tables{st.MeshTables, st.LogTables, st.DeliveryTables, st.PolicyTables, st.AudienceTables},
	}
}

// part is one topic. Each function may be nil.
type part struct {
	// fill adds the topic to a heartbeat of this site.
	fill func(context.Context, *draft) error
	// worksReadOnly is set if fill also works while the database accepts no writes.
	worksReadOnly bool
	// repeat copies the topic from the last heartbeat if fill has not added it. The peers would otherwise delete it.
	repeat func(g *federation.Gossip, last federation.Gossip)
	// read reacts to the stored heartbeats of peers.
	read func(context.Context, []Received) error
}

// parts returns all topics, in the order in which they are filled and read.
func (s Site) parts() []part {
	return []part{
		s.presence(), s.views(), s.reach(), s.pulls(), s.routes(), s.sharing(), s.statement(), s.siteLog(), s.roster(),
	}
}

// draft is a heartbeat that is being filled, with the data that several parts need.
type draft struct {
	*federation.Gossip
	previousAt time.Time // of the previous heartbeat
	isReadOnly bool      // the database accepts no writes
	routes     meshdb.Routes
	gates      federation.Gates
	links      func() ([]federation.Link, error)
}

// Fill adds each topic that it can read to a heartbeat, which the caller must publish even after an error. last is the
// previous heartbeat of this replica, and previousAt the time of that of the site.
func (s Site) Fill(ctx context.Context, g *federation.Gossip, last federation.Gossip, previousAt time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, fillTimeout)
	defer cancel()
	err := function.CatchPanic(func() error { return s.fill(ctx, &draft{Gossip: g, previousAt: previousAt}) })
	for _, p := range s.parts() {
		if err != nil && p.repeat != nil {
			p.repeat(g, last)
		}
	}
	return err
}

// FillStored adds only the stored state to a heartbeat, without writing to the database.
func (s Site) FillStored(ctx context.Context, g *federation.Gossip) error {
	return s.fill(ctx, &draft{Gossip: g, isReadOnly: true})
}

func (s Site) fill(ctx context.Context, d *draft) (err error) {
	if d.routes, err = s.store.Routes(ctx, s.bus.Site()); err != nil {
		return err
	}
	if d.gates, err = s.store.Gates(ctx, d.SiteID, federation.Outbound, s.Gate); err != nil {
		return err
	}
	d.links = sync.OnceValues(func() ([]federation.Link, error) { return s.store.Links(ctx) })
	for _, p := range s.parts() {
		isPossible := p.worksReadOnly || !d.isReadOnly
		if p.fill != nil && isPossible {
			err = errors.Join(err, p.fill(ctx, d))
		}
	}
	return err
}

// Received is a heartbeat of a peer that this site has stored.
type Received struct {
	federation.Gossip
	Result   meshdb.GossipResult
	Previous federation.Gossip // the last one of this peer that the replica has had; may be empty
}

// Read lets each topic react to stored heartbeats. They will not be handled again, so an error stops no other topic.
func (s Site) Read(ctx context.Context, all []Received) (err error) {
	for _, p := range s.parts() {
		if p.read != nil {
			err = errors.Join(err, p.read(ctx, all))
		}
	}
	return err
}
