package store

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type muteRow struct {
	bun.BaseModel `bun:"table:mutes,alias:mu"`
	ID            string    `bun:"id,pk"`
	Source        string    `bun:"source"`
	Title         string    `bun:"title"`
	Asset         string    `bun:"asset"`
	IOC           string    `bun:"ioc"`
	Reason        string    `bun:"reason"`
	Until         timestamp `bun:"until"`
	AddedAt       timestamp `bun:"added_at"`
	Person        string    `bun:"person"`
	Verified      bool      `bun:"verified"`
	Hidden        int       `bun:"hidden"`
	Next          *string   `bun:"next"`
	DeletedAt     timestamp `bun:"deleted_at"`
	Policy        int64     `bun:"policy"`
}

// newMuteRow returns the row of a new rule. Unless it has ended, [Store.ApplyMuteRules] compares the open alerts with
// it.
func newMuteRow(id string, n federation.NewMuteRule, at time.Time) muteRow {
	r := muteRow{ID: id, Source: n.Source, Title: n.Title, Asset: n.Asset, IOC: n.IOC, AddedAt: stamp(at)}
	r.renew(n, at)
	return r
}

// renew sets the reason and the end of a rule. If this makes the rule active, it is compared with all open alerts.
func (r *muteRow) renew(n federation.NewMuteRule, at time.Time) {
	if !r.Until.After(at) && n.Until.After(at) {
		r.Next = new(string)
	}
	r.Reason, r.Until = n.Reason, stamp(n.Until)
}

func (r muteRow) rule() federation.MuteRule {
	return federation.MuteRule{
		ID: r.ID, NewMuteRule: federation.NewMuteRule{
			Source: r.Source, Title: r.Title, Asset: r.Asset, IOC: r.IOC, Reason: r.Reason, Until: r.Until.Time,
		},
		AddedAt: r.AddedAt.Time, Person: r.Person, Verified: r.Verified, Hidden: r.Hidden, Applying: r.Next != nil, Policy: r.Policy,
	}
}

// MuteRules returns the mute rules, newest first. It includes those that hide nothing new because their time has passed.
func (s *Store) MuteRules(ctx context.Context) ([]federation.MuteRule, error) {
	return readMuteRules(ctx, s.db.reader)
}

// readMuteRules returns the mute rules that are not deleted, newest first.
func readMuteRules(ctx context.Context, tx bun.IDB) ([]federation.MuteRule, error) {
	var rows []muteRow
	if err := tx.NewSelect().Model(&rows).Where("deleted_at IS NULL").OrderExpr("id DESC").Scan(ctx); err != nil {
		return nil, failed("listing the mute rules", err)
	}
	rules := make([]federation.MuteRule, len(rows))
	for i, r := range rows {
		rules[i] = r.rule()
	}
	return rules, nil
}

// AddMuteRule stores a mute rule. From then on it hides new alerts; [Store.ApplyMuteRules] hides the open ones. The author
// is the person whose request ctx serves.
func (s *Store) AddMuteRule(ctx context.Context, id string, n federation.NewMuteRule, at time.Time) (federation.MuteRule, error) {
	person := access.PersonOf(ctx)
	row := newMuteRow(id, n, at)
	row.Person, row.Verified = person.Name, person.Verified
	err := s.db.piped(ctx, "adding a mute rule", func(ctx context.Context, p *pipe) error {
		// After the lock, each alert is either visible to ApplyMuteRules or compared with the rule when it arrives.
		p.lockNewRecords()
		tx, err := p.flush(ctx)
		if err != nil {
			return err
		}
		rules, err := tx.NewSelect().Model((*muteRow)(nil)).Where("policy = 0").Count(ctx)
		switch {
		case err != nil:
			return err
		case rules >= federation.MaxMuteRules:
			return fault.New(fault.Conflict, "this site has %d mute rules, the highest number: delete one first", rules)
		}
		_, err = tx.NewInsert().Model(&row).Exec(ctx)
		return err
	})
	return row.rule(), err
}

// DeleteMuteRule ends a mute rule at once. [Store.ApplyMuteRules] returns its alerts to the queue.
func (s *Store) DeleteMuteRule(ctx context.Context, id string, at time.Time) (federation.MuteRule, error) {
	row := muteRow{ID: id}
	err := s.db.piped(ctx, "deleting the mute rule "+id, func(ctx context.Context, p *pipe) error {
		p.lockNewRecords() // a new alert must not be muted after its rule was deleted
		tx, err := p.flush(ctx)
		if err != nil {
			return err
		}
		err = tx.NewSelect().Model(&row).WherePK().Where("deleted_at IS NULL").Scan(ctx)
		if errors.Is(err, sql.ErrNoRows) {
			return fault.New(fault.NotFound, "mute rule %q not found at this site", id)
		}
		switch {
		case err != nil:
			return err
		case row.Policy > 0:
			return fault.New(fault.Conflict, "the mute rule belongs to policy %d: publish a policy without it", row.Policy)
		}
		row.Next, row.DeletedAt = nil, stamp(at)
		return update(ctx, tx, &row)
	})
	return row.rule(), err
}

// addMutesQuery adds the query of the mute rules that hide alerts at the given time to a pipe. The rules are available
// after [pipe.flush].
func addMutesQuery(p *pipe, at time.Time) *[]federation.MuteRule {
	rules := new([]federation.MuteRule)
	const columns = "id, source, title, asset, ioc"
	read := func(scan func(...any) error) error {
		var r federation.MuteRule
		err := scan(&r.ID, &r.Source, &r.Title, &r.Asset, &r.IOC)
		*rules = append(*rules, r)
		return err
	}
	p.add(statement{
		query: "SELECT " + columns + " FROM mutes WHERE until > $1 AND deleted_at IS NULL ORDER BY id", args: []any{stamp(at).Time}, row: read,
		alone: func(ctx context.Context, tx bun.Tx) error {
			q := tx.NewSelect().Model((*muteRow)(nil)).ColumnExpr(columns).Where("until > ?", stamp(at)).Where("deleted_at IS NULL").Order("id")
			return readRows(q.Rows(ctx))(read)
		},
	})
	return rules
}

// muteRecords returns the records after muting those that match a rule. It does not change all.
func muteRecords(all []NewRecord, rules []federation.MuteRule) []NewRecord {
	if len(rules) == 0 {
		return all
	}
	matchers := federation.NewMuteRules(rules)
	all = slices.Clone(all)
	for i, r := range all {
		all[i].Record.Alert = r.Record.Mute(matchers.Match(r.Record.Alert), false)
	}
	return all
}

// countMuted queues the statements that add the new alerts to the numbers of their mute rules.
func countMuted(p *pipe, changed []*batchAlert) {
	hidden := map[string]int{}
	for _, a := range changed {
		if a.stored == nil && a.IsMuted() {
			hidden[a.MutedBy]++
		}
	}
	addHidden(p, hidden)
}

// addHidden queues the statements that increase the numbers of hidden alerts, given by the ID of their rule.
func addHidden(p *pipe, hidden map[string]int) {
	for id, n := range hidden {
		p.add(statement{
			query: "UPDATE mutes SET hidden = hidden + $1 WHERE id = $2", args: []any{n, id},
			alone: func(ctx context.Context, tx bun.Tx) error {
				_, err := tx.NewUpdate().Model((*muteRow)(nil)).Set("hidden = hidden + ?", n).Where("id = ?", id).Exec(ctx)
				return err
			},
		})
	}
}

const (
	// muteBatch is the number of alerts that one call of ApplyMuteRules compares with a new rule.
	muteBatch = 1000
	// unmuteBatch is the number of alerts that one call of ApplyMuteRules returns to the queue.
	unmuteBatch = 200
)

// ApplyMuteRules continues to hide the open alerts that match new rules, newest first, and to return the alerts of deleted
// rules to the queue. One call does a limited amount of this work; more reports whether there is more to do. Several
// replicas may call it at the same time.
func (s *Store) ApplyMuteRules(ctx context.Context, own federation.SiteID, at time.Time) (more bool, err error) {
	var rows []muteRow
	if err := s.db.reader.NewSelect().Model(&rows).Where("next IS NOT NULL OR deleted_at IS NOT NULL").Order("id").Limit(1).Scan(ctx); err != nil {
		return false, failed("reading the mute rules", err)
	}
	switch {
	case len(rows) == 0:
		return false, nil
	case !rows[0].DeletedAt.IsZero():
		return true, s.returnMuted(ctx, own, rows[0], at)
	}
	return true, s.hideOpen(ctx, rows[0], at)
}

// hideOpen compares the next open alerts with a new rule and mutes those that match.
func (s *Store) hideOpen(ctx context.Context, r muteRow, at time.Time) error {
	from, err := federation.ParseCursor("next", *r.Next)
	if err != nil {
		return err
	}
	var matching []string
	rule := federation.NewMuteRules([]federation.MuteRule{r.rule()})
	end, err := eachLocal(ctx, s.db, from, muteBatch, "NOT ("+closed+") AND muted_by = ''", func(a federation.Alert) {
		if a.CreatedAt.Before(r.Until.Time) && rule.Match(a) != "" {
			matching = append(matching, a.ID)
		}
	})
	if err != nil {
		return err
	}
	return s.db.piped(ctx, "muting alerts", func(ctx context.Context, p *pipe) error {
		p.lockNewRecords()
		tx, err := p.flush(ctx)
		if err != nil {
			return err
		}
		now := muteRow{ID: r.ID}
		err = tx.NewSelect().Model(&now).WherePK().Scan(ctx)
		isSame := now.Next != nil && *now.Next == *r.Next && now.Until.Equal(r.Until.Time)
		if errors.Is(err, sql.ErrNoRows) || err == nil && !isSame {
			return nil // another replica did this, or the rule was changed or deleted
		}
		if err != nil {
			return err
		}
		now.Next = nil
		if !end.IsZero() {
			now.Next = new(end.String())
		}
		muted, err := muteAll(ctx, tx, matching, rule, at)
		if err != nil {
			return err
		}
		now.Hidden += len(muted)
		if _, err := tx.NewUpdate().Model(&now).Column("next", "hidden").WherePK().Exec(ctx); err != nil {
			return err
		}
		return saveMuted(p, muted)
	})
}

// muteAll returns the rows of those alerts that are still open and match a rule, after muting them.
func muteAll(ctx context.Context, tx bun.IDB, ids []string, rule federation.MuteRules,
	at time.Time) (muted []alertRow, err error) {
	if len(ids) == 0 {
		return nil, nil
	}
	var rows []alertRow
	q := tx.NewSelect().Model(&rows).ExcludeColumn("raw_log").Where("id IN ?", bun.Tuple(ids)).Order("id")
	if err := forUpdate(q).Scan(ctx); err != nil {
		return nil, err
	}
	shared, err := sharedAmong(ctx, tx, ids)
	if err != nil {
		return nil, err
	}
	for _, r := range rows {
		if a := r.alert(); !a.IsClosed() && !a.IsMuted() {
			if id := rule.Match(a); id != "" {
				a.Tracking.MutedSince = latest(stamp(at).Time, a.CreatedAt)
				muted = append(muted, rowOf(a.Mute(id, shared[a.ID])))
			}
		}
	}
	return muted, nil
}

// sharedAmong returns which of the given local alerts were sent to a peer, or are in the outbox.
func sharedAmong(ctx context.Context, tx bun.IDB, ids []string) (map[string]bool, error) {
	shared := map[string]bool{}
	for _, model := range []any{(*publishedRow)(nil), (*outboxRow)(nil)} {
		var found []string
		if err := tx.NewSelect().Model(model).Column("alert_id").Where("alert_id IN ?", bun.Tuple(ids)).Scan(ctx, &found); err != nil {
			return nil, err
		}
		for _, id := range found {
			shared[id] = true
		}
	}
	return shared, nil
}

// returnMuted returns the next alerts of a deleted rule to the queue. An alert that an active rule matches stays hidden
// and belongs to that rule instead. After the last alert, returnMuted deletes the rule.
func (s *Store) returnMuted(ctx context.Context, own federation.SiteID, r muteRow, at time.Time) error {
	return s.db.piped(ctx, "returning muted alerts to the queue", func(ctx context.Context, p *pipe) error {
		p.lockNewRecords()
		active := addMutesQuery(p, at)
		tx, err := p.flush(ctx)
		if err != nil {
			return err
		}
		var rows []alertRow
		q := tx.NewSelect().Model(&rows).Where("muted_by = ?", r.ID).Where("muted_by <> ''").Order("id").Limit(unmuteBatch)
		if err := forUpdate(q).Scan(ctx); err != nil {
			return err
		}
		var arrived []federation.Alert
		others, hidden := federation.NewMuteRules(*active), map[string]int{}
		for i, row := range rows {
			a := row.alert()
			since := cmp.Or(a.Tracking.MutedSince, r.AddedAt.Time)
			if other := others.Match(a); other != "" {
				a.MutedBy, a.Tracking.MutedSince = other, since
				hidden[other]++
			} else if a = a.Unmute(at); a.CreatedAt.After(since) && !a.IsClosed() {
				arrived = append(arrived, a) // it was muted on arrival, so there was no event about it
			}
			rows[i] = rowOf(a)
		}
		addHidden(p, hidden)
		if len(rows) < unmuteBatch {
			if _, err := tx.NewDelete().Model(&r).WherePK().Exec(ctx); err != nil {
				return err
			}
		}
		if err := saveMuted(p, rows); err != nil || len(arrived) == 0 {
			return err
		}
		return addToOutbox(p, outboxRows(ctx, at, StoredMessages(own, at, arrived)))
	})
}

// eachLocal calls f for those of the next local alerts that fulfil a condition, newest first. It examines at most limit
// alerts after the position from. The result end is the position of the last one, or zero if there are no older alerts. The
// alerts have only the fields that a rule or a gate compares, and those that a list of alerts shows.
func eachLocal(ctx context.Context, db *DB, from federation.Cursor, limit int, condition string, f func(federation.Alert)) (end federation.Cursor, err error) {
	err = db.read(ctx, "comparing alerts with rules", func(ctx context.Context, tx bun.Tx) error {
		next := func(q *bun.SelectQuery) *bun.SelectQuery {
			return newest(inRange(q, federation.AlertQuery{After: from})).Where("origin_site IS NULL")
		}
		var last []position
		if err := next(selectPositions(tx)).Offset(int64(limit-1)).Limit(1).Scan(ctx, &last); err != nil {
			return err
		}
		var rows []alertRow
		q := next(tx.NewSelect().Model(&rows).Column("id", "source", "title", "affected_assets", "iocs", "occurrences", "assets_total", "tracking",
			"created_at", "severity", "status", "retracted_at", "retraction", "tlp", "muted_by", "shared_severity")).Where(condition)
		if len(last) > 0 {
			end = last[0].cursor()
			q = q.Where("(created_at, id) >= (?, ?)", stamp(end.At), end.ID)
		}
		if err := q.Scan(ctx); err != nil {
			return err
		}
		for _, r := range rows {
			f(r.alert())
		}
		return nil
	})
	return end, err
}

// PreviewMuteRule returns which alerts a mute rule would hide. It examines the newest
// [federation.MaxCountedAlerts] alerts that this site raised. The parameter since is the start of the period whose alerts
// are counted whether or not they are open.
func (s *Store) PreviewMuteRule(ctx context.Context, n federation.NewMuteRule, since time.Time) (federation.MutePreview, error) {
	preview := federation.MutePreview{Examples: []federation.Alert{}}
	rule := federation.NewMuteRules([]federation.MuteRule{{ID: "preview", NewMuteRule: n}})
	var open []string
	end, err := eachLocal(ctx, s.db, federation.Cursor{}, s.db.searchLimits.counted, "muted_by = ''", func(a federation.Alert) {
		isOpen, isRecent := !a.IsClosed(), !a.CreatedAt.Before(since)
		if !isOpen && !isRecent || rule.Match(a) == "" {
			return
		}
		if isRecent {
			preview.Recent++
		}
		if isOpen {
			open = append(open, a.ID)
			if len(preview.Examples) < federation.MaxMuteExamples {
				preview.Examples = append(preview.Examples, a)
			}
		}
	})
	if err != nil {
		return preview, err
	}
	if preview.Open = len(open); !end.IsZero() {
		preview.ExaminedTo = &end.At
	}
	for ids := range slices.Chunk(open, muteBatch) {
		shared, err := sharedAmong(ctx, s.db.reader, ids)
		if err != nil {
			return preview, failed("reading which alerts were shared", err)
		}
		preview.Shared += len(shared)
	}
	return preview, nil
}
