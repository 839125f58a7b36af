package demo

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/hubdial"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// The numbers of the sites that can be hubs.
const primary, standby = 0, 1

// hubs returns the number of sites that accept leafnodes. They are the first sites.
func (o Options) hubs() int {
	if o.Standby {
		return 2
	}
	return 1
}

// resetHubs stores which site is the standby, because the demo has no authority that signs a roster. It also deletes
// the hubs that an earlier demo has left in the database of site number i.
func (o Options) resetHubs(ctx context.Context, i int, st *store.Store) error {
	sites, err := st.Sites(ctx, o.SiteID(i))
	if err != nil {
		return err
	}
	for _, s := range sites {
		if err := st.SetHub(ctx, s.ID, ""); err != nil {
			return err
		}
	}
	var roster meshdb.Roster
	if o.Standby {
		roster.Standby = o.SiteID(standby)
	}
	if err := st.ReplaceRoster(ctx, "", roster, time.Now()); err != nil {
		return err
	}
	// The NATS servers of the demo start with their hubs, so nothing is left to apply.
	return st.ChangeRosterState(ctx, roster.ID, func(s *federation.RosterState) { s.Applied = o.Standby })
}

// permitFailover keeps a hub from sending the known loop detection subjects to a site that connects. If the former hub
// of the site has not yet noticed that the connection is dead, the site would receive its own subject and stay away for
// 30 s. At a deployed hub, the permissions of the sites have the same effect.
func permitFailover(opts *server.Options) {
	for _, u := range opts.Users {
		u.Permissions = &server.Permissions{Publish: &server.SubjectPermission{Deny: []string{"$LDS.>"}}}
	}
}

// Hub returns the site to whose NATS server this site has connected. It is empty for the primary, and if it has
// no connection.
func (s *Site) Hub() (federation.SiteID, error) {
	link, err := s.hubConnection()
	return federation.SiteID(link.Name), err
}

// hubConnection returns the leafnode connection that the site has opened, or the zero value.
func (s *Site) hubConnection() (server.LeafInfo, error) {
	all, err := s.Server().Leafz(nil)
	if err != nil {
		return server.LeafInfo{}, fmt.Errorf("listing the leafnode connections: %w", err)
	}
	for _, l := range all.Leafs {
		if l.IsSpoke {
			return *l, nil
		}
	}
	return server.LeafInfo{}, nil
}

// watchHubs runs [Site.returnToPrimary] and [Site.reportHub] for the sites that have two hubs, until the demo stops.
func (d *Demo) watchHubs(ctx context.Context, log *slog.Logger) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	for _, s := range d.Sites[standby+1:] {
		running.Go(func() { s.returnToPrimary(ctx, d.Sites[standby].ID().ID, log) })
		running.Go(func() { s.reportHub(ctx, log) })
	}
	d.stopWatching = func() { cancel(); running.Wait() }
}

// reportHub announces each change of the hub, until ctx ends. A deployed site reads the name of its hub from
// the certificate, but the demo has no TLS. A connection must have lasted for one interval, so that the subscriptions
// of the peers have arrived.
func (s *Site) reportHub(ctx context.Context, log *slog.Logger) {
	var previous, announced string
	for backoff.Sleep(ctx, 200*time.Millisecond) == nil {
		link, err := s.hubConnection()
		if link.Name != "" && link.Name == previous && link.Name != announced {
			var ok bool
			if ok, err = s.announceHub(ctx, federation.SiteID(link.Name)); ok && err == nil {
				announced = link.Name
			}
		}
		previous = link.Name
		if err != nil && ctx.Err() == nil {
			log.Warn("failed to announce the hub", "site", s.Settings.SiteID, "error", err)
		}
	}
}

// announceHub stores the hub of the site and wakes heartbeat, which sends it to the peers. It returns false before the
// first heartbeat, which creates the row of the site.
func (s *Site) announceHub(ctx context.Context, hub federation.SiteID) (ok bool, err error) {
	st, err := store.Open(ctx, s.Settings.DatabaseURL)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	own, err := st.OwnSite(ctx, s.ID().ID)
	if err != nil || own.ID == "" {
		return false, err
	}
	if err := st.SetHub(ctx, own.ID, hub); err != nil {
		return false, err
	}
	nc, err := nats.Connect(s.NATS)
	if err != nil {
		return false, err
	}
	defer nc.Close()
	return true, errors.Join(nc.Publish(subject.Nudge(own.ID, ask.Heartbeat), nil), nc.Flush())
}

// returnToPrimary moves the site from the standby to the primary whenever that is due, until ctx ends.
func (s *Site) returnToPrimary(ctx context.Context, standbyID federation.SiteID, log *slog.Logger) {
	var timer hubdial.Failback
	interval := time.Duration(s.Settings.HeartbeatSeconds) * time.Second
	for backoff.Sleep(ctx, interval) == nil {
		link, err := s.hubConnection()
		canReturn := link.Name == string(standbyID) && awaitGreeting(ctx, s.hubs[primary]) == nil
		if timer.Due(canReturn, time.Now(), interval) {
			err = s.Server().DisconnectClientByID(link.ID)
		}
		if err != nil {
			log.Warn("failed to return to the primary", "site", s.Settings.SiteID, "error", err)
		}
	}
}

// awaitGreeting connects to a hub and waits for its first byte, because a proxy also accepts connections without a hub.
func awaitGreeting(ctx context.Context, address string) error {
	dialer := net.Dialer{Deadline: time.Now().Add(3 * time.Second)}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	if err = conn.SetDeadline(dialer.Deadline); err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	return errors.Join(err, conn.Close())
}
