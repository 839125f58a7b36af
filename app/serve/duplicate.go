package serve

import (
	"context"
	"fmt"
	"os"

	"github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/duplicate"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
)

// This file keeps a copy of a running site from taking its alerts. A machine asks for another one before it connects,
// and then at each check of its link.
//
// Two machines at the same hub cannot ask each other, because the hub closes the older connection. So that they do not
// take it from each other for ever, a machine gives up if it loses the connection in this way before it is established.

// askBeforeStart lets this machine give up if another one runs the site.
func (u *uplink) askBeforeStart(ctx context.Context, s enrol.Site, c enrol.Cluster) error {
	secret, err := os.ReadFile(u.dir.FunctionsKey())
	if err != nil {
		return fmt.Errorf("reading the key for the NATS server: %w", err)
	}
	name := ""
	if c.IsActive() {
		name = s.Server
	}
	u.machine = duplicate.New(s.ID, name, secret)
	r, err := u.dir.Roster("")
	if err != nil {
		u.log.WarnContext(ctx, "failed to find out which site is the standby", "error", err)
	}
	// The start of the server reports an invalid file.
	if remote, err := u.dir.Remote(); err == nil && u.machine.FindsOther(ctx, remote, r.Standby.Site) {
		u.log.WarnContext(ctx, "starting without a link, because another machine runs this site")
		u.gaveUp = true
		notify(u.older)
	}
	return nil
}

// listen answers the questions of other machines until u.conn is closed.
func (u *uplink) listen(srv *server.Server) error {
	key, err := natsgo.NkeyOptionFromSeed(u.dir.FunctionsKey())
	if err == nil {
		u.conn, err = natsgo.Connect("", key, natsgo.InProcessServer(srv), natsgo.NoEcho(), natsgo.Name("auroramesh serve"),
			natsgo.MaxReconnects(-1), natsgo.RetryOnFailedConnect(true), natsgo.IgnoreAuthErrorAbort())
	}
	if err != nil {
		return fmt.Errorf("connecting to the NATS server: %w", err)
	}
	return u.machine.Listen(u.conn, u.log, func() { notify(u.older) })
}

func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (u *uplink) onReplaced(ctx context.Context, srv *server.Server) error {
	u.log.Warn("another machine has connected as this site", "keeping_link", u.established)
	if u.established {
		return nil
	}
	return u.giveUp(ctx, srv)
}

// giveUp disables the leafnode until the next reload or start.
func (u *uplink) giveUp(ctx context.Context, srv *server.Server) error {
	opts, err := server.ProcessConfigFile(u.dir.File(nats.LeafFile))
	if err != nil {
		return fmt.Errorf("reading the configuration of the NATS server: %w", err)
	}
	disableRemotes(opts)
	if err := srv.ReloadOptions(opts); err != nil {
		return fmt.Errorf("disabling the leafnode: %w", err)
	}
	u.up, u.established, u.gaveUp = 0, false, true
	remote, err := u.dir.Remote()
	if err != nil {
		return err
	}
	return u.machine.GiveUp(ctx, remote)
}

func disableRemotes(opts *server.Options) {
	for _, remote := range opts.LeafNode.Remotes {
		remote.Disabled = true
	}
}
