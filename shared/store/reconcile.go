package store

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// sharedRow contains the columns of the index alerts_shared.
type sharedRow struct {
	bun.BaseModel  `bun:"table:alerts,alias:a"`
	ID             string              `bun:"id,pk"`
	Version        int                 `bun:"version"`
	CreatedAt      timestamp           `bun:"created_at"`
	Severity       federation.Severity `bun:"severity"`
	SharedSeverity federation.Severity `bun:"shared_severity"`
	TLP            federation.TLP      `bun:"tlp"`
	Source         string              `bun:"source"`
	RetractedAt    timestamp           `bun:"retracted_at"`
}

// receivedRow contains the columns of the index alerts_received.
type receivedRow struct {
	bun.BaseModel `bun:"table:alerts,alias:a"`
	ID            string    `bun:"origin_alert_id"`
	Version       int       `bun:"version"`
	RaisedAt      timestamp `bun:"raised_at"`
	RetractedAt   timestamp `bun:"retracted_at"`
}

// EachShared calls f, in order, for each local alert in a span that may have been shared. The alerts contain only the
// fields that a gate checks. A limit of 0 means no limit.
func (s *Store) EachShared(ctx context.Context, span federation.Span, limit int, f func(federation.Alert)) error {
	return eachRow(ctx, s.db, "reading shared alerts", sharedIn(s.db.reader.NewSelect(), span, limit), func(r sharedRow) {
		a := federation.Alert{ID: r.ID, Version: r.Version, CreatedAt: r.CreatedAt.Time, Severity: r.Severity, SharedSeverity: r.SharedSeverity, TLP: r.TLP, Source: r.Source}
		if !r.RetractedAt.IsZero() {
			a.Retraction = &federation.Retraction{At: r.RetractedAt.Time}
		}
		f(a)
	})
}

func sharedIn(q *bun.SelectQuery, span federation.Span, limit int) *bun.SelectQuery {
	return inSpan(q.Model((*sharedRow)(nil)).Where("shared_severity <> ''"), "created_at", "id", span, limit)
}

// EachReceived calls f, in order, for each alert of an origin in a span that this site has stored or permanently
// rejected. Reconciliation regards these alerts as present at this site. A limit of 0 means no limit.
func (s *Store) EachReceived(ctx context.Context, origin federation.SiteID, span federation.Span, limit int, f func(federation.Held)) error {
	var rejected []rejectedRow // usually few, because many rejections indicate a problem
	q := inSpan(s.db.reader.NewSelect().Model(&rejected).Where("origin_site = ?", origin), "raised_at", "origin_alert_id", span, limit)
	if err := q.Scan(ctx); err != nil {
		return failed("reading rejected alerts", err)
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
	reportBefore := func(m federation.Mark) (at rejectedRow) {
		for len(rejected) > 0 && rejected[0].held().Mark().Compare(m) <= 0 {
			r := rejected[0]
			rejected = rejected[1:]
			if r.held().Mark() == m {
				return r
			}
			report(r.held())
		}
		return rejectedRow{}
	}
	err := eachRow(ctx, s.db, "reading received alerts", receivedIn(s.db.reader.NewSelect(), origin, span, limit), func(r receivedRow) {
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

func (r rejectedRow) held() federation.Held {
	return federation.Held{ID: r.OriginAlertID, Version: r.Version, RaisedAt: r.RaisedAt.Time, Refused: true}
}

func receivedIn(q *bun.SelectQuery, origin federation.SiteID, span federation.Span, limit int) *bun.SelectQuery {
	return inSpan(q.Model((*receivedRow)(nil)).Where("origin_site = ?", origin), "raised_at", "origin_alert_id", span, limit)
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
func (s *Store) ReceivedVersions(ctx context.Context, origin federation.SiteID, ids []string) (map[string]ReceivedVersion, error) {
	found := make(map[string]ReceivedVersion, len(ids))
	if len(ids) == 0 {
		return found, nil
	}
	hashes := make([]string, len(ids))
	for i, id := range ids {
		hashes[i] = federation.ReplayHash(origin, id)
	}
	var rows []receivedRow
	if err := s.db.reader.NewSelect().Model(&rows).Where("dedup_hash IN ?", bun.Tuple(hashes)).Scan(ctx); err != nil {
		return nil, failed("reading alerts of "+string(origin), err)
	}
	for _, r := range rows {
		found[r.ID] = ReceivedVersion{Version: r.Version}
	}
	var rejected []rejectedRow
	if err := s.db.reader.NewSelect().Model(&rejected).Where("origin_site = ?", origin).Where("origin_alert_id IN ?", bun.Tuple(ids)).Scan(ctx); err != nil {
		return nil, failed("reading rejected alerts of "+string(origin), err)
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
func (s *Store) CountSharedBetween(ctx context.Context, from, until time.Time, severities []federation.Severity) (n int, first *time.Time, err error) {
	if len(severities) == 0 {
		return 0, nil, nil
	}
	var oldest timestamp
	err = sharedSince(s.db.reader.NewSelect(), from, severities).Where("created_at <= ?", stamp(until)).ColumnExpr("count(*), min(created_at)").Scan(ctx, &n, &oldest)
	if err != nil {
		return 0, nil, failed("counting shared alerts", err)
	}
	return n, oldest.pointer(), nil
}

// NewestShared returns when the newest local alert was raised that [Store.CountSharedBetween] would count, or the zero
// time if there is none since the given time.
func (s *Store) NewestShared(ctx context.Context, since time.Time, severities []federation.Severity) (time.Time, error) {
	if len(severities) == 0 {
		return time.Time{}, nil
	}
	var newest timestamp
	err := sharedSince(s.db.reader.NewSelect(), since, severities).ColumnExpr("max(created_at)").Scan(ctx, &newest)
	return newest.Time, failed("reading the newest shared alert", err)
}

func sharedSince(q *bun.SelectQuery, at time.Time, severities []federation.Severity) *bun.SelectQuery {
	return q.Model((*sharedRow)(nil)).Where("shared_severity <> ''").Where("created_at >= ?", stamp(at)).Where("retracted_at IS NULL").
		Where("shared_severity IN ?", bun.Tuple(severities)).Where("tlp IN ?", bun.Tuple(federation.ShareableTLPs()))
}

func inSpan(q *bun.SelectQuery, at, id string, span federation.Span, limit int) *bun.SelectQuery {
	q = q.Where("(?, ?) > (?, ?)", bun.Ident(at), bun.Ident(id), stamp(span.After.At), span.After.ID).
		Where("? < ?", bun.Ident(at), stamp(span.Until)).OrderExpr("?, ?", bun.Ident(at), bun.Ident(id))
	if limit > 0 {
		q = q.Limit(int64(limit))
	}
	return q
}

// eachRow calls f for each row of the result of q. It reads the rows one by one, because the rows of a long span do not
// fit in memory.
func eachRow[R any](ctx context.Context, db *DB, doing string, q *bun.SelectQuery, f func(R)) error {
	rows, err := q.Rows(ctx)
	if err != nil {
		return failed(doing, err)
	}
	for rows.Next() {
		var r R
		if err := db.reader.ScanRow(ctx, rows, &r); err != nil {
			_ = rows.Close() // the first error is more useful
			return failed(doing, err)
		}
		f(r)
	}
	if err := rows.Err(); err != nil {
		_ = rows.Close()
		return failed(doing, err)
	}
	return failed(doing, rows.Close())
}

type resendRow struct {
	bun.BaseModel `bun:"table:resends,alias:r"`
	Peer          federation.SiteID `bun:"peer,pk"`
	AlertID       string            `bun:"alert_id,pk"`
	Version       int               `bun:"version"`
	Times         int               `bun:"times"`
	At            timestamp         `bun:"at"`
}

// due reports whether an alert may be resent now. r describes the last resend of the alert, and next the intended one.
// The last one can have a later time: by a moment if another replica sent it, by more if the clock was ahead. If the alert
// may be resent, due updates r.
func (r *resendRow) due(next resendRow) bool {
	if r.Version == next.Version && next.At.Sub(r.At.Time).Abs() < federation.ResendAfter(r.Times) {
		return false
	}
	if r.Version != next.Version {
		r.Times = 0
	}
	r.Version, r.Times, r.At = next.Version, r.Times+1, next.At
	return true
}

// Resend adds local alerts to the outbox again, for one peer, and returns how many it added. The parameter message is a
// function that returns the message for an alert, and whether the gate of the peer admits the alert. Resend skips
// alerts that are not admitted, and versions that were resent recently; see [federation.ResendAfter].
func (s *Store) Resend(ctx context.Context, peer federation.SiteID, ids []string, at time.Time, message func(federation.Alert) (m Outgoing, admitted bool, err error)) (sent int, err error) {
	if len(ids) == 0 {
		return 0, nil
	}
	err = s.db.write(ctx, "resending alerts", func(ctx context.Context, tx bun.Tx) error {
		var alerts []alertRow
		if err := tx.NewSelect().Model(&alerts).Where("id IN ?", bun.Tuple(ids)).Where("origin_site IS NULL").Order("id").Scan(ctx); err != nil {
			return err
		}
		ready := make([]Outgoing, 0, len(alerts))
		for _, r := range alerts {
			m, admitted, err := message(r.alert())
			if err != nil {
				return err
			}
			if admitted {
				ready = append(ready, m)
			}
		}
		claimed, err := claimResends(ctx, tx, peer, ready, at)
		if err != nil {
			return err
		}
		var messages []Outgoing
		for _, m := range ready {
			if claimed[m.AlertID] {
				messages = append(messages, m)
			}
		}
		sent = len(messages)
		return enqueue(ctx, tx, at, messages...)
	})
	if err != nil {
		return 0, err
	}
	return sent, nil
}

// claimResends stores which alerts are being resent and returns the alerts that this transaction may send. If two
// replicas want to resend the same alert, only one of them may do so.
func claimResends(ctx context.Context, tx bun.Tx, peer federation.SiteID, ready []Outgoing, at time.Time) (map[string]bool, error) {
	claimed := map[string]bool{}
	if len(ready) == 0 {
		return claimed, nil
	}
	wanted := make([]resendRow, len(ready)) // sorted by ID, like ready
	ids := make([]string, len(ready))
	for i, m := range ready {
		wanted[i] = resendRow{Peer: peer, AlertID: m.AlertID, Version: m.Version, Times: 1, At: stamp(at)}
		ids[i] = m.AlertID
	}
	var first []string
	if err := tx.NewInsert().Model(&wanted).On("CONFLICT DO NOTHING").Returning("alert_id").Scan(ctx, &first); err != nil {
		return nil, err
	}
	for _, id := range first {
		claimed[id] = true
	}
	var before []resendRow
	q := tx.NewSelect().Model(&before).Where("peer = ?", peer).Where("alert_id IN ?", bun.Tuple(ids)).Order("alert_id")
	if err := forUpdate(q).Scan(ctx); err != nil {
		return nil, err
	}
	for _, r := range before {
		i, _ := slices.BinarySearchFunc(wanted, r.AlertID, func(w resendRow, id string) int { return strings.Compare(w.AlertID, id) })
		if !r.due(wanted[i]) { // also skips those that were inserted above
			continue
		}
		claimed[r.AlertID] = true
		if err := update(ctx, tx, &r); err != nil {
			return nil, err
		}
	}
	return claimed, nil
}

// ForgetResends deletes the information about alerts that were last resent before the given time.
func (s *Store) ForgetResends(ctx context.Context, before time.Time) error {
	_, err := s.db.writer.NewDelete().Model((*resendRow)(nil)).Where("at < ?", stamp(before)).Exec(ctx)
	return failed("forgetting what was sent again", err)
}

type reconciliationRow struct {
	bun.BaseModel `bun:"table:reconciliations,alias:rc"`
	Peer          federation.SiteID    `bun:"peer,pk"`
	Direction     federation.Direction `bun:"direction,pk"`
	At            timestamp            `bun:"at"`
	From          timestamp            `bun:"window_from"`
	Until         timestamp            `bun:"window_until"`
	Compared      int                  `bun:"compared"`
	Lost          int                  `bun:"lost"`
	Resent        int                  `bun:"resent"`
	Pending       int                  `bun:"pending"`
	Duplicated    int                  `bun:"duplicated"`
	Refused       int                  `bun:"refused"`
	Extra         int                  `bun:"extra"`
	MissingSince  timestamp            `bun:"missing_since"`
}

func (r reconciliationRow) reconciliation() federation.Reconciliation {
	return federation.Reconciliation{
		At: r.At.Time, From: r.From.Time, Until: r.Until.Time, Compared: r.Compared, Lost: r.Lost, Resent: r.Resent,
		Pending: r.Pending, Duplicated: r.Duplicated, Refused: r.Refused, Extra: r.Extra, MissingSince: r.MissingSince.Time,
	}
}

// RecordReconciliation stores the result of a reconciliation with a peer. It replaces the previous result even if that has
// a later time, because the clock may have been ahead. If both results have missing alerts, MissingSince keeps its value.
func (s *Store) RecordReconciliation(ctx context.Context, peer federation.SiteID, d federation.Direction, r federation.Reconciliation) error {
	row := reconciliationRow{
		Peer: peer, Direction: d, At: stamp(r.At), From: stamp(r.From), Until: stamp(r.Until), Compared: r.Compared, Lost: r.Lost, Resent: r.Resent,
		Pending: r.Pending, Duplicated: r.Duplicated, Refused: r.Refused, Extra: r.Extra,
	}
	if r.Lost+r.Pending > 0 {
		row.MissingSince = row.Until
	}
	q := s.db.writer.NewInsert().Model(&row).On("CONFLICT (peer, direction) DO UPDATE")
	for _, column := range []string{"at", "window_from", "window_until", "compared", "lost", "resent", "pending", "duplicated", "refused", "extra"} {
		q = q.Set("? = EXCLUDED.?", bun.Ident(column), bun.Ident(column))
	}
	q = q.Set("missing_since = CASE WHEN EXCLUDED.missing_since IS NOT NULL THEN coalesce(rc.missing_since, EXCLUDED.missing_since) END")
	_, err := q.Exec(ctx)
	return failed("recording a reconciliation", err)
}

// PeerDirection is one direction of the alert exchange with a peer.
type PeerDirection struct {
	Peer      federation.SiteID
	Direction federation.Direction
}

// Reconciliations returns the result of the last reconciliation for each peer and direction.
func (s *Store) Reconciliations(ctx context.Context) (map[PeerDirection]federation.Reconciliation, error) {
	var rows []reconciliationRow
	if err := s.db.reader.NewSelect().Model(&rows).Scan(ctx); err != nil {
		return nil, failed("reading the reconciliations", err)
	}
	found := make(map[PeerDirection]federation.Reconciliation, len(rows))
	for _, r := range rows {
		found[PeerDirection{r.Peer, r.Direction}] = r.reconciliation()
	}
	return found, nil
}
