package gossip

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// statement is the topic of the signed statement in which a site says who may have its alerts. A new statement moves
// the position of the site log, so this part comes before that one.
func (s Site) statement() part {
	return part{fill: s.fillStatement, worksReadOnly: true, read: s.readStatements}
}

// fillStatement writes a statement if the audiences have changed, and adds one that is new since the last heartbeat.
func (s Site) fillStatement(ctx context.Context, g *draft) error {
	var errWrite, errRead error
	if !g.isReadOnly {
		errWrite = s.store.StateAudiences(ctx, g.SiteID, g.gates, g.routes.Sites, g.SentAt, s.bus.SignEntry)
	}
	g.Statement, errRead = s.store.StatementSince(ctx, g.SiteID, g.SentAt.Add(-s.Interval-time.Second))
	return errors.Join(errWrite, errRead)
}

// readStatements stores the statements about audiences that their senders have signed.
func (s Site) readStatements(ctx context.Context, gossips []Received) error {
	var statements []federation.Entry
	var sites []federation.SiteID
	for _, g := range gossips {
		if g.Statement != nil && g.Statement.Site == g.SiteID {
			statements, sites = append(statements, *g.Statement), append(sites, g.SiteID)
		}
	}
	if len(statements) == 0 {
		return nil
	}
	keys, err := s.store.TrustedKeysOf(ctx, sites)
	if err != nil {
		return err
	}
	// sitelog gets the same statements, and logs those with a wrong signature.
	isForged := func(e federation.Entry) bool { return !function.IsSignedBy(e, []string{keys[e.Site]}) }
	return s.store.ReceiveStatements(ctx, s.bus.Site().ID, slices.DeleteFunc(statements, isForged), s.now())
}
