package deliverydb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// EachShared calls f, in order, for each local alert in a span that may have been shared. The alerts contain only the
// fields that a gate checks. A limit of 0 means no limit.
func (s Tables) EachShared(ctx context.Context, span federation.Span, limit int, f func(federation.Alert)) error {
	return sqldb.EachRow(ctx, s.db, "reading shared alerts", SharedIn(s.db.Reader.NewSelect(), span, limit),
		func(r alertdb.SharedRow) {
			a := federation.Alert{
				ID: r.ID, Version: r.Version, CreatedAt: r.CreatedAt.Time, Severity: r.Severity, SharedSeverity: r.SharedSeverity,
				TLP: r.TLP, Source: r.Source,
			}
			if !r.RetractedAt.IsZero() {
				a.Retraction = &federation.Retraction{At: r.RetractedAt.Time}
			}
			f(a)
		})
}

// SharedIn selects the local alerts in a span that may have been shared. A limit of 0 means no limit.
func SharedIn(q *bun.SelectQuery, span federation.Span, limit int) *bun.SelectQuery {
	return inSpan(q.Model((*alertdb.SharedRow)(nil)).Where("shared_severity <> ''"), "created_at", "id", span, limit)
}

// EachReceived calls f, in order, for each alert of an origin in a span that this site has stored or permanently
// rejected. Reconciliation regards these alerts as present at this site. A limit of 0 means no limit.
//
// It omits the alerts from before a rebuild of the origin.
func (s Tables) EachReceived(ctx context.Context, origin federation.SiteID, span federation.Span, limit int,
	f func(federation.Held)) error {
	var rejected []RejectedRow // usually few, because many rejections indicate a problem
	q := inSpan(s.db.Reader.NewSelect().Model(&rejected).Where("origin_site = ?", origin), "raised_at",
		"origin_alert_id", span, limit)
	received := ReceivedIn(s.db.Reader.NewSelect(), origin, span, limit)
	rebuilt, err := meshdb.New(s.db).Rebuilds(ctx)
	if err != nil {
		return err
	}
	if r, ok := rebuilt[origin]; ok {
		q, received = q.Where("at >= ?", sqldb.Stamp(r.At)), received.Where("created_at >= ?", sqldb.Stamp(r.At))
	}
	if err := q.Scan(ctx); err != nil {
		return sqldb.Failed("reading rejected alerts", err)
	}
	left := limit
	report := func(h federation.Held) {
		if limit == 0 || left > 0 {
			left--
			f(h)
		}
	}
	// reportBefore reports the rejected alerts before position m. It returns the rejected alert at m, or the zero
	// value.
	reportBefore := func(m federation.Mark) (at RejectedRow) {
		for len(rejected) > 0 && rejected[0].held().Mark().Compare(m) <= 0 {
			r := rejected[0]
			rejected = rejected[1:]
			if r.held().Mark() == m {
				return r
			}
			report(r.held())
		}
		return RejectedRow{}
	}
	err = sqldb.EachRow(ctx, s.db, "reading received alerts", received,
		func(r alertdb.ReceivedRow) {
			h := federation.Held{ID: r.ID, Version: r.Version, RaisedAt: r.RaisedAt.Time, Withheld: !r.RetractedAt.IsZero()}
			if r := reportBefore(h.Mark()); r.appliesTo(h.Version) {
				h = r.held()
			}
			report(h)
		})
	if err != nil {
		return err
	}
	for _, r := range rejected {
		report(r.held())
	}
	return nil
}

func (r RejectedRow) held() federation.Held {
	return federation.Held{ID: r.OriginAlertID, Version: r.Version, RaisedAt: r.RaisedAt.Time, Refused: true}
}

// ReceivedIn selects the stored alerts of an origin in a span. A limit of 0 means no limit.
func ReceivedIn(q *bun.SelectQuery, origin federation.SiteID, span federation.Span, limit int) *bun.SelectQuery {
	return inSpan(q.Model((*alertdb.ReceivedRow)(nil)).Where("origin_site = ?", origin), "raised_at",
		"origin_alert_id", span, limit)
}

// ReceivedVersion is the newest version of an alert that this site stored or rejected.
type ReceivedVersion struct {
	Version int
	// Rejected is set if this site permanently rejected the version. Reason then says why.
	Rejected bool
	Reason   string
}

// ReceivedVersions returns the newest version of each of the given alerts of an origin. The keys are the IDs of the
// alerts at the origin. Unknown alerts are omitted.
func (s Tables) ReceivedVersions(ctx context.Context, origin federation.SiteID,
	ids []string) (map[string]ReceivedVersion, error) {
	found := make(map[string]ReceivedVersion, len(ids))
	if len(ids) == 0 {
		return found, nil
	}
	hashes := make([]string, len(ids))
	for i, id := range ids {
		hashes[i] = federation.ReplayHash(origin, id)
	}
	var rows []alertdb.ReceivedRow
	if err := s.db.Reader.NewSelect().Model(&rows).Where("dedup_hash IN ?", bun.Tuple(hashes)).Scan(ctx); err != nil {
		return nil, sqldb.Failed("reading alerts of "+string(origin), err)
	}
	for _, r := range rows {
		found[r.ID] = ReceivedVersion{Version: r.Version}
	}
	var rejected []RejectedRow
	if err := s.db.Reader.NewSelect().Model(&rejected).Where("origin_site = ?", origin).
		Where("origin_alert_id IN ?", bun.Tuple(ids)).Scan(ctx); err != nil {
		return nil, sqldb.Failed("reading rejected alerts of "+string(origin), err)
	}
	for _, r := range rejected {
		if r.appliesTo(found[r.OriginAlertID].Version) {
			found[r.OriginAlertID] = ReceivedVersion{r.Version, true, r.Reason}
		}
	}
	return found, nil
}

// CountSharedBetween counts the local alerts that were raised in the given period, which includes both times, and may
// have been shared with one of the given severities. Retracted alerts do not count. The result first is the time of
// the first of these alerts.
func (s Tables) CountSharedBetween(ctx context.Context, from, until time.Time,
	severities []federation.Severity) (n int, first *time.Time, err error) {
	if len(severities) == 0 {
		return 0, nil, nil
	}
	var oldest sqldb.Timestamp
	err = sharedSince(s.db.Reader.NewSelect(), from, severities).Where("created_at <= ?", sqldb.Stamp(until)).
		ColumnExpr("count(*), min(created_at)").Scan(ctx, &n, &oldest)
	if err != nil {
		return 0, nil, sqldb.Failed("counting shared alerts", err)
	}
	return n, oldest.Pointer(), nil
}

// NewestShared returns when the newest local alert was raised that [Tables.CountSharedBetween] would count, or the zero
// time if there is none since the given time.
func (s Tables) NewestShared(ctx context.Context, since time.Time,
	severities []federation.Severity) (time.Time, error) {
	if len(severities) == 0 {
		return time.Time{}, nil
	}
	var newest sqldb.Timestamp
	err := sharedSince(s.db.Reader.NewSelect(), since, severities).ColumnExpr("max(created_at)").Scan(ctx, &newest)
	return newest.Time, sqldb.Failed("reading the newest shared alert", err)
}

func sharedSince(q *bun.SelectQuery, at time.Time, severities []federation.Severity) *bun.SelectQuery {
	return q.Model((*alertdb.SharedRow)(nil)).Where("shared_severity <> ''").Where("created_at >= ?", sqldb.Stamp(at)).
		Where("retracted_at IS NULL").Where("shared_severity IN ?", bun.Tuple(severities)).
		Where("tlp IN ?", bun.Tuple(federation.ShareableTLPs()))
}

func inSpan(q *bun.SelectQuery, at, id string, span federation.Span, limit int) *bun.SelectQuery {
	q = q.Where("(?, ?) > (?, ?)", bun.Ident(at), bun.Ident(id), sqldb.Stamp(span.After.At), span.After.ID).
		Where("? < ?", bun.Ident(at), sqldb.Stamp(span.Until)).OrderExpr("?, ?", bun.Ident(at), bun.Ident(id))
	if limit > 0 {
		q = q.Limit(int64(limit))
	}
	return q
}

type reconciliationRow struct {
	bun.BaseModel `bun:"table:reconciliations,alias:rc"`
	Peer          federation.SiteID    `bun:"peer,pk"`
	Direction     federation.Direction `bun:"direction,pk"`
	At            sqldb.Timestamp      `bun:"at"`
	From          sqldb.Timestamp      `bun:"window_from"`
	Until         sqldb.Timestamp      `bun:"window_until"`
	Compared      int                  `bun:"compared"`
	Lost          int                  `bun:"lost"`
	Resent        int                  `bun:"resent"`
	Pending       int                  `bun:"pending"`
	Duplicated    int                  `bun:"duplicated"`
	Refused       int                  `bun:"refused"`
	Extra         int                  `bun:"extra"`
	MissingSince  sqldb.Timestamp      `bun:"missing_since"`
}

func (r reconciliationRow) reconciliation() federation.Reconciliation {
	return federation.Reconciliation{
		At: r.At.Time, From: r.From.Time, Until: r.Until.Time, Compared: r.Compared, Lost: r.Lost, Resent: r.Resent,
		Pending: r.Pending, Duplicated: r.Duplicated, Refused: r.Refused, Extra: r.Extra, MissingSince: r.MissingSince.Time,
	}
}

// overtaking is the longest time by which a result is stored later than a newer one.
const overtaking = 10 * time.Second

// RecordReconciliation stores the result of a reconciliation with a peer. It replaces the previous result even if that
// has a later time, because the clock may have been ahead. If both results have missing alerts, MissingSince keeps its
// value.
//
// The exception is a shorter reconciliation that ran at the same time, because it has not checked the older alerts. So
// a result with missing alerts stays if it begins before the new period and was stored after the end of that period,
// unless its time is so far ahead that the clock must have been wrong.
func (s Tables) RecordReconciliation(ctx context.Context, peer federation.SiteID, d federation.Direction,
	r federation.Reconciliation) error {
	row := reconciliationRow{
		Peer: peer, Direction: d, At: sqldb.Stamp(r.At), From: sqldb.Stamp(r.From), Until: sqldb.Stamp(r.Until),
		Compared: r.Compared, Lost: r.Lost, Resent: r.Resent, Pending: r.Pending, Duplicated: r.Duplicated,
		Refused: r.Refused, Extra: r.Extra,
	}
	if r.Lost+r.Pending > 0 {
		row.MissingSince = row.Until
	}
	q := s.db.Writer.NewInsert().Model(&row).On("CONFLICT (peer, direction) DO UPDATE")
	for _, column := range []string{
		"at", "window_from", "window_until", "compared", "lost", "resent", "pending", "duplicated", "refused", "extra",
	} {
		q = q.Set("? = EXCLUDED.?", bun.Ident(column), bun.Ident(column))
	}
	q = q.Set("missing_since = CASE WHEN EXCLUDED.missing_since IS NOT NULL THEN coalesce(rc.missing_since, EXCLUDED.missing_since) END")
	q = q.Where("rc.lost + rc.pending = 0 OR rc.window_from >= EXCLUDED.window_from OR rc.at NOT BETWEEN ? AND ?",
		sqldb.Stamp(r.Until.Add(time.Microsecond)), sqldb.Stamp(r.At.Add(overtaking)))
	_, err := q.Exec(ctx)
	return sqldb.Failed("recording a reconciliation", err)
}

// PeerDirection is one direction of the alert exchange with a peer.
type PeerDirection struct {
	Peer      federation.SiteID
	Direction federation.Direction
}

// ConfirmReconciliations advances the times of results that still hold. It skips results that have found a difference
// in the meantime.
func (s Tables) ConfirmReconciliations(ctx context.Context, times map[PeerDirection]time.Time) error {
	if len(times) == 0 {
		return nil
	}
	return s.db.Write(ctx, "confirming reconciliations", func(ctx context.Context, tx bun.Tx) error {
		var rows []reconciliationRow
		complete := tx.NewSelect().Model(&rows).Where("lost + pending + extra = 0").Order("peer", "direction")
		if err := sqldb.ForUpdate(complete).Scan(ctx); err != nil {
			return err
		}
		for i, r := range rows {
			if at := times[PeerDirection{r.Peer, r.Direction}]; at.After(r.At.Time) {
				rows[i].At = sqldb.Stamp(at)
			}
		}
		return sqldb.UpdateAll(ctx, tx, rows, "at")
	})
}

// LastReconciliation returns the result of the last reconciliation with a peer, or the zero value.
func (s Tables) LastReconciliation(ctx context.Context, peer federation.SiteID, d federation.Direction) (
	federation.Reconciliation, error) {
	var rows []reconciliationRow
	err := s.db.Reader.NewSelect().Model(&rows).Where("peer = ? AND direction = ?", peer, d).Scan(ctx)
	if err != nil || len(rows) == 0 {
		return federation.Reconciliation{}, sqldb.Failed("reading a reconciliation", err)
	}
	return rows[0].reconciliation(), nil
}

// Reconciliations returns the result of the last reconciliation for each peer and direction.
func (s Tables) Reconciliations(ctx context.Context) (map[PeerDirection]federation.Reconciliation, error) {
	var rows []reconciliationRow
	if err := s.db.Reader.NewSelect().Model(&rows).Scan(ctx); err != nil {
		return nil, sqldb.Failed("reading the reconciliations", err)
	}
	found := make(map[PeerDirection]federation.Reconciliation, len(rows))
	for _, r := range rows {
		found[PeerDirection{r.Peer, r.Direction}] = r.reconciliation()
	}
	return found, nil
}
