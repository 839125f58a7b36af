package mutedb

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/mute"
	"github.com/auroramesh/auroramesh/internal/store/listdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type muteRow struct {
	bun.BaseModel `bun:"table:mutes,alias:mu"`
	ID            string            `bun:"id,pk"`
	Source        string            `bun:"source"`
	Title         string            `bun:"title"`
	Asset         string            `bun:"asset"`
	IOC           string            `bun:"ioc"`
	Reason        string            `bun:"reason"`
	Until         sqldb.Timestamp   `bun:"until"`
	AddedAt       sqldb.Timestamp   `bun:"added_at"`
	Person        string            `bun:"person"`
	Verified      bool              `bun:"verified"`
	Hidden        int               `bun:"hidden"`
	Next          *string           `bun:"next"`
	DeletedAt     sqldb.Timestamp   `bun:"deleted_at"`
	Policy        int64             `bun:"policy"`
	Origin        federation.SiteID `bun:"origin"`
	Networks      bool              `bun:"networks"`

	MaxSeverity federation.Severity `bun:"max_severity"` // empty: all
}

// newMuteRow returns the row of a new rule. Unless it has ended, [Tables.ApplyMuteRules] compares the open alerts with
// it.
func newMuteRow(id string, n federation.NewMuteRule, at time.Time) muteRow {
	r := muteRow{
		ID: id, Origin: n.Origin, Source: n.Source, Title: n.Title, Asset: n.Asset, IOC: n.IOC, AddedAt: sqldb.Stamp(at),
		Networks: n.Networks, MaxSeverity: n.MaxSeverity,
	}
	r.renew(n, at)
	return r
}

// renew sets the reason and the end of a rule. If this makes the rule active, it is compared with all open alerts.
func (r *muteRow) renew(n federation.NewMuteRule, at time.Time) {
	if !r.Until.After(at) && n.Until.After(at) {
		r.Next = new(string)
	}
	r.Reason, r.Until = n.Reason, sqldb.Stamp(n.Until)
}

func (r muteRow) rule() federation.MuteRule {
	return federation.MuteRule{
		ID: r.ID, NewMuteRule: federation.NewMuteRule{
			Source: r.Source, Title: r.Title, Asset: r.Asset, IOC: r.IOC, Reason: r.Reason, Until: r.Until.Time,
			Origin: r.Origin, Networks: r.Networks, MaxSeverity: cmp.Or(r.MaxSeverity, federation.AllSeverities),
		},
		AddedAt: r.AddedAt.Time, Person: r.Person, Verified: r.Verified, Hidden: r.Hidden,
		Applying: r.Next != nil, Policy: r.Policy,
	}
}

// MuteRules returns the mute rules, newest first. It includes those that hide nothing new because their time has
// passed.
func (s Tables) MuteRules(ctx context.Context) ([]federation.MuteRule, error) {
	return Rules(ctx, s.db.Reader)
}

// Rules returns the mute rules that are not deleted, newest first.
func Rules(ctx context.Context, tx bun.IDB) ([]federation.MuteRule, error) {
	var rows []muteRow
	if err := allRules(tx).Where("deleted_at IS NULL").OrderExpr("id DESC").Scan(ctx, &rows); err != nil {
		return nil, sqldb.Failed("listing the mute rules", err)
	}
	rules := make([]federation.MuteRule, len(rows))
	for i, r := range rows {
		rules[i] = r.rule()
	}
	return rules, nil
}

// AddMuteRule stores a mute rule. From then on it hides new alerts; [Tables.ApplyMuteRules] hides the open ones. The
// author is the person whose request ctx serves.
func (s Tables) AddMuteRule(ctx context.Context, id string, n federation.NewMuteRule,
	at time.Time) (federation.MuteRule, error) {
	person := access.PersonOf(ctx)
	row := newMuteRow(id, n, at)
	row.Person, row.Verified = person.Name, person.Verified
	err := s.db.Piped(ctx, "adding a mute rule", func(ctx context.Context, p *sqldb.Pipe) error {
		// After the lock, each alert is either visible to ApplyMuteRules or compared with the rule when it arrives.
		lockArrivals(p)
		tx, err := p.Flush(ctx)
		if err != nil {
			return err
		}
		rules, err := allRules(tx).Where("policy = 0").Count(ctx)
		switch {
		case err != nil:
			return err
		case rules >= federation.MaxMuteRules:
			return fault.New(fault.Conflict, "this site has %d mute rules, the highest number: delete one first", rules)
		}
		if err := row.insert(p); err != nil {
			return err
		}
		return record(ctx, tx, id, new(row.rule()), at)
	})
	return row.rule(), err
}

// DeleteMuteRule ends a mute rule at once. [Tables.ApplyMuteRules] returns its alerts to the queue.
func (s Tables) DeleteMuteRule(ctx context.Context, id string, at time.Time) (federation.MuteRule, error) {
	row := muteRow{ID: id}
	err := s.db.Piped(ctx, "deleting the mute rule "+id, func(ctx context.Context, p *sqldb.Pipe) error {
		lockArrivals(p) // a new alert must not be muted after its rule was deleted
		tx, err := p.Flush(ctx)
		if err != nil {
			return err
		}
		err = allRules(tx).Where("id = ?", id).Where("deleted_at IS NULL").Scan(ctx, &row)
		if errors.Is(err, sql.ErrNoRows) {
			return fault.New(fault.NotFound, "mute rule %q not found at this site", id)
		}
		switch {
		case err != nil:
			return err
		case row.Policy > 0:
			return fault.New(fault.Conflict, "the mute rule belongs to policy %d: publish a policy without it", row.Policy)
		}
		if err := row.markDeleted(p, at); err != nil {
			return err
		}
		return record(ctx, tx, id, nil, at)
	})
	return row.rule(), err
}

// markDeleted queues the statement that ends the rule.
func (r *muteRow) markDeleted(p *sqldb.Pipe, at time.Time) error {
	r.Next, r.DeletedAt = nil, sqldb.Stamp(at)
	return r.update(p, "next", "deleted_at")
}

// AddActiveQuery adds the query of the mute rules that hide local alerts at the given time to a pipe. The rules are
// available after [sqldb.Pipe.Flush].
func AddActiveQuery(p *sqldb.Pipe, at time.Time) *[]federation.MuteRule {
	return addActiveQuery(p, "mutes", at)
}

func addActiveQuery(p *sqldb.Pipe, table string, at time.Time) *[]federation.MuteRule {
	rules := new([]federation.MuteRule)
	const columns = "id, source, title, asset, ioc, origin, networks, max_severity"
	read := func(scan func(...any) error) error {
		var r federation.MuteRule
		err := scan(&r.ID, &r.Source, &r.Title, &r.Asset, &r.IOC, &r.Origin, &r.Networks, &r.MaxSeverity)
		*rules = append(*rules, r)
		return err
	}
	p.Add(sqldb.Statement{
		Query: "SELECT " + columns + " FROM " + table + " WHERE until > $1 AND deleted_at IS NULL ORDER BY id",
		Args:  []any{sqldb.Stamp(at).Time}, Row: read,
		Alone: func(ctx context.Context, tx bun.Tx) error {
			q := tx.NewSelect().Table(table).ColumnExpr(columns).Where("until > ?", sqldb.Stamp(at)).
				Where("deleted_at IS NULL").Order("id")
			return sqldb.ReadRows(q.Rows(ctx))(read)
		},
	})
	return rules
}

// AddHidden queues the statements that increase the numbers of hidden alerts, given by the ID of their rule.
func AddHidden(p *sqldb.Pipe, hidden map[string]int) {
	for id, n := range hidden {
		p.Add(sqldb.Statement{
			Query: "UPDATE mutes SET hidden = hidden + $1 WHERE id = $2", Args: []any{n, id},
			Alone: func(ctx context.Context, tx bun.Tx) error {
				_, err := tx.NewUpdate().Model((*muteRow)(nil)).Set("hidden = hidden + ?", n).Where("id = ?", id).Exec(ctx)
				return err
			},
		})
	}
}

// MatchesCritical reports whether a rule without a limit would hide a critical alert, also a closed or muted one. It
// examines the same alerts as [Tables.PreviewMuteRule].
func (s Tables) MatchesCritical(ctx context.Context, n federation.NewMuteRule) (matches bool, err error) {
	n.MaxSeverity = federation.AllSeverities
	rule := mute.Rules([]federation.MuteRule{{ID: "preview", NewMuteRule: n}})
	_, err = listdb.Each(ctx, s.db, listdb.OfOrigin(n.Origin), federation.Cursor{}, s.db.SearchLimits.Counted,
		"severity = 'critical'", func(a federation.Alert) { matches = matches || rule.Match(a) != "" })
	return matches, err
}

// PreviewMuteRule returns which alerts a mute rule would hide. It examines the newest
// [federation.MaxCountedAlerts] alerts of its origin. The parameter since is the start of the period whose
// alerts are counted whether or not they are open.
func (s Tables) PreviewMuteRule(ctx context.Context, n federation.NewMuteRule,
	since time.Time) (federation.MutePreview, error) {
	preview := federation.MutePreview{Examples: []federation.Alert{}, Severities: map[federation.Severity]int{}}
	rule := mute.Rules([]federation.MuteRule{{ID: "preview", NewMuteRule: n}})
	var open []string
	end, err := listdb.Each(ctx, s.db, listdb.OfOrigin(n.Origin), federation.Cursor{}, s.db.SearchLimits.Counted,
		"muted_by = ''", func(a federation.Alert) {
			isOpen, isRecent := !a.IsClosed(), !a.CreatedAt.Before(since)
			if !isOpen && !isRecent || rule.Match(a) == "" {
				return
			}
			if isRecent {
				preview.Recent++
			}
			if isOpen {
				open = append(open, a.ID)
				preview.Severities[a.Severity]++
				all := slices.Concat(preview.Examples, []federation.Alert{a})
				slices.SortStableFunc(all, func(a, b federation.Alert) int { return b.Severity.Rank() - a.Severity.Rank() })
				preview.Examples = all[:min(len(all), federation.MaxMuteExamples)]
			}
		})
	if err != nil {
		return preview, err
	}
	if preview.Open = len(open); !end.IsZero() {
		preview.ExaminedTo = &end.At
	}
	if n.Origin != "" {
		return preview, nil
	}
	if len(open) == 0 {
		preview.OnlyAt, err = s.peersWithMatches(ctx, n)
		return preview, err
	}
	for ids := range slices.Chunk(open, MuteBatch) {
		shared, err := outboxdb.SharedAmong(ctx, s.db.Reader, ids)
		if err != nil {
			return preview, sqldb.Failed("reading which alerts were shared", err)
		}
		preview.Shared += len(shared)
	}
	return preview, nil
}
