package mutedb

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/mute"
	"github.com/auroramesh/auroramesh/internal/store/listdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// peerMuteRow is a mute rule with an origin. Its migration says why it has its own table.
type peerMuteRow struct {
	bun.BaseModel `bun:"table:peer_mutes,alias:pm"`
	muteRow
}

// allRules starts a query of the rules in both tables.
func allRules(tx bun.IDB) *bun.SelectQuery {
	return tx.NewSelect().TableExpr("(? UNION ALL ?) AS mu", tx.NewSelect().Model((*muteRow)(nil)),
		tx.NewSelect().Model((*peerMuteRow)(nil)))
}

func (r *muteRow) insert(p *sqldb.Pipe) error {
	if r.Origin != "" {
		return sqldb.AddInsert(p, []peerMuteRow{{muteRow: *r}}, "")
	}
	return sqldb.AddInsert(p, []muteRow{*r}, "")
}

func (r *muteRow) update(p *sqldb.Pipe, columns ...string) error {
	if r.Origin != "" {
		return sqldb.AddUpdate(p, []peerMuteRow{{muteRow: *r}}, columns...)
	}
	return sqldb.AddUpdate(p, []muteRow{*r}, columns...)
}

func (r *muteRow) remove(ctx context.Context, tx bun.IDB) error {
	_, err := sqldb.DeleteInOrder(ctx, tx.NewDelete().Model((*muteRow)(nil)).Where("id = ?", r.ID),
		tx.NewDelete().Model((*peerMuteRow)(nil)).Where("id = ?", r.ID))
	return err
}

// countHidden adds to the numbers of rules with the origin of r.
func (r *muteRow) countHidden(ctx context.Context, p *sqldb.Pipe, hidden map[string]int) error {
	if r.Origin != "" {
		return CountReceived(ctx, p, hidden)
	}
	AddHidden(p, hidden)
	return nil
}

// lockArrivals waits for the transactions that store new alerts, and keeps further ones waiting.
func lockArrivals(p *sqldb.Pipe) {
	p.LockNewRecords()
	p.LockPeerMutes(true)
}

// MuteReceived returns alerts of peers after muting those that match a rule. It does not change alerts.
func MuteReceived(ctx context.Context, p *sqldb.Pipe, alerts []federation.Alert,
	at time.Time) ([]federation.Alert, error) {
	p.LockPeerMutes(false)
	active := addActiveQuery(p, "peer_mutes", at)
	if _, err := p.Flush(ctx); err != nil || len(*active) == 0 {
		return alerts, err
	}
	rules, muted := mute.Rules(*active), slices.Clone(alerts)
	for i, a := range alerts {
		muted[i] = a.Mute(rules.Match(a), true)
	}
	return muted, nil
}

// CountReceived is [AddHidden] for rules with an origin.
func CountReceived(ctx context.Context, p *sqldb.Pipe, hidden map[string]int) error {
	for _, id := range slices.Sorted(maps.Keys(hidden)) { // one order of the locks prevents deadlocks
		tx, err := p.Flush(ctx)
		if err == nil {
			_, err = tx.NewUpdate().Model((*peerMuteRow)(nil)).Set("hidden = hidden + ?", hidden[id]).Where("id = ?", id).
				Exec(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// peersWithMatches returns the peers whose newest open alerts would match a rule that named them.
func (s Tables) peersWithMatches(ctx context.Context, n federation.NewMuteRule) ([]federation.SiteID, error) {
	var peers []federation.SiteID
	rules := map[federation.SiteID]mute.Matcher{}
	_, err := listdb.Each(ctx, s.db, bun.SafeQuery("origin_site IS NOT NULL"), federation.Cursor{},
		s.db.SearchLimits.Counted, isVisible, func(a federation.Alert) {
			n.Origin = a.Origin.SiteID
			if rules[n.Origin] == nil {
				rules[n.Origin] = mute.Rules([]federation.MuteRule{{ID: "preview", NewMuteRule: n}})
			}
			if !slices.Contains(peers, n.Origin) && rules[n.Origin].Match(a) != "" {
				peers = append(peers, n.Origin)
			}
		})
	slices.Sort(peers)
	return peers, err
}
