package intake

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/mute"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/mutedb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/policydb"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// NewRecord is a record from a sensor or client that is yet to be stored; see [federation.Record].
type NewRecord struct {
	Record federation.Record
	// Share returns the messages about the alert for the peers whose gates admit it. If Share is nil, the alert is not
	// shared.
	Share ShareFunc
	// Audit is the audit record of the request, or nil. The store adds the HTTP status to it: 201 for a new alert, 200
	// for an existing alert, or 204 if the sensor record belongs to no alert. For a new alert it also adds the alert
	// ID.
	Audit *access.Entry
}

// ShareFunc returns the messages that send one version of an alert to the peers.
type ShareFunc func(federation.Gates, federation.Alert) ([]outboxdb.Outgoing, error)

// StoredRecord is the result of storing a [NewRecord].
type StoredRecord struct {
	Outcome federation.Outcome
	Alert   federation.Alert // alert as it is stored; its ID is empty if the sensor record belongs to no alert
	Shared  bool             // set if the alert is new and is sent to peers
}

// StoredRecords is the result of [Tables.RaiseAlerts].
type StoredRecords struct {
	Records []StoredRecord   // one result per sensor record, in the order of the request
	Gates   federation.Gates // outbound gates that decided whether the alerts are shared
}

// RaiseAlerts stores sensor records in one transaction, as new alerts or as occurrences of existing alerts. The
// transaction also contains the messages for the peers, the events about new and changed alerts, and the audit records.
// The severity and mute rules of the policy in force and the mute rules of the site apply to each record first.
//
// The parameter own is the site that raises the alerts. If it is empty, no event is written. The parameter gate is the
// default gate, which applies to peers without a gate of their own.
func (s Tables) RaiseAlerts(ctx context.Context, own federation.SiteID, gate federation.Gate,
	all []NewRecord) (stored StoredRecords, err error) {
	if len(all) == 0 {
		return StoredRecords{}, nil
	}
	err = s.db.Piped(ctx, "storing "+countAlerts(len(all)), func(ctx context.Context, p *sqldb.Pipe) (err error) {
		stored, err = s.raise(ctx, p, own, gate, all)
		return err
	})
	if err != nil {
		return StoredRecords{}, err
	}
	return stored, nil
}

// raise is [Tables.RaiseAlerts] within a transaction. There must be at least one record.
func (s Tables) raise(ctx context.Context, p *sqldb.Pipe, own federation.SiteID, gate federation.Gate,
	all []NewRecord) (stored StoredRecords, err error) {
	isAudited := slices.ContainsFunc(all, func(r NewRecord) bool { return r.Audit != nil })
	p.LockNewRecords()
	gates := policydb.AddGatesQuery(p, own, federation.Outbound)
	policy := s.inForce.AddQuery(p)
	mutes := mutedb.AddActiveQuery(p, all[0].Record.CreatedAt)
	hasErased := logdb.AddErasedQuery(p)
	var head *access.Head
	if isAudited {
		head = sqldb.LockAudit(p)
	}
	candidates := addCandidatesQuery(p, all)
	tx, err := p.Flush(ctx)
	if err != nil {
		return stored, err
	}
	stored = StoredRecords{
		Records: make([]StoredRecord, len(all)),
		Gates:   policydb.GatesIn(*gates, federation.Outbound, gate, (*policy).Gate()),
	}
	given := all
	all = muteRecords(rateRecords(all, *policy), *mutes)
	if !slices.EqualFunc(given, all, func(a, b NewRecord) bool { return a.Record.MatchKey == b.Record.MatchKey }) {
		candidates = addCandidatesQuery(p, all) // a muted record has another key
		if _, err := p.Flush(ctx); err != nil {
			return stored, err
		}
	}
	batch, err := readBatch(ctx, tx, all, *candidates)
	if err != nil {
		return stored, err
	}
	if *hasErased {
		if err := batch.readErasures(ctx, tx, all); err != nil {
			return stored, err
		}
	}
	at := all[0].Record.CreatedAt
	belongs := make([]*batchAlert, len(all)) // the alert of each record, or nil
	for i, r := range all {
		belongs[i], stored.Records[i].Outcome = batch.add(i, r.Record)
	}
	changed := batch.changed()
	out, err := batch.messages(ctx, stored.Gates, own, all, changed, at)
	if err != nil {
		return stored, err
	}
	if err := batch.save(p, changed); err != nil {
		return stored, err
	}
	countMuted(p, changed)
	for _, a := range changed {
		if a.stored != nil {
			if err := logdb.OfferTimeline(ctx, p, a.stored.Alert(), a.Alert); err != nil {
				return stored, err
			}
		}
	}
	if err := outboxdb.Add(p, out); err != nil {
		return stored, err
	}
	var audit []access.Entry
	for i, r := range all {
		result := &stored.Records[i]
		if a := belongs[i]; a != nil {
			result.Alert, result.Shared = a.Alert, a.shared
		}
		if r.Audit != nil {
			audit = append(audit, auditResult(*r.Audit, *result))
		}
	}
	if !isAudited {
		return stored, nil
	}
	return stored, sqldb.AppendRecords(p, *head, audit)
}

// auditResult returns the audit record of a request to raise an alert, after adding the HTTP status.
func auditResult(record access.Entry, stored StoredRecord) access.Entry {
	record.Activity = record.Of(stored.Alert.ID)
	switch {
	case stored.Outcome == federation.Created:
		record.Result, record.Target = http.StatusCreated, record.Target+"/"+stored.Alert.ID
	case stored.Alert.ID == "":
		record.Result = http.StatusNoContent
	default:
		record.Result = http.StatusOK
	}
	return record
}

// ShareDueAlerts creates the next version of each alert for which one is due. This is the case if the alert has
// changed, or has many more records than its last version reports. It handles at most limit alerts and returns how many
// it handled. While the site holds its alerts, it handles none.
func (s Tables) ShareDueAlerts(ctx context.Context, own federation.SiteID, gate federation.Gate, at time.Time,
	limit int, share ShareFunc) (n int, err error) {
	err = s.db.Piped(ctx, "creating versions of alerts", func(ctx context.Context, p *sqldb.Pipe) error {
		stored, policy := policydb.AddGatesQuery(p, own, federation.Outbound), s.inForce.AddQuery(p)
		tx, err := p.Flush(ctx)
		if err != nil {
			return err
		}
		gates := policydb.GatesIn(*stored, federation.Outbound, gate, (*policy).Gate())
		if gates.Default.Hold != "" {
			return nil
		}
		state, err := recoverydb.ReadState(ctx, tx)
		if err != nil {
			return err
		}
		rows, err := lockDueAlerts(ctx, tx, state, at, limit)
		if err != nil {
			return err
		}
		n = len(rows)
		for i := range rows {
			a := dueVersion(rows[i].Alert(), state.Last, at)
			messages, err := share(gates, a)
			if err != nil {
				return err
			}
			if err := logdb.OfferTimeline(ctx, p, rows[i].Alert(), a); err != nil {
				return err
			}
			rows[i] = alertdb.RowOf(a)
			if err := outboxdb.Add(p, outboxdb.Rows(ctx, at, messages)); err != nil {
				return err
			}
		}
		return alertdb.SaveVersions(p, rows)
	})
	return n, err
}

// HasPendingVersions reports whether [Tables.ShareDueAlerts] has work now or later.
func (s Tables) HasPendingVersions(ctx context.Context) (bool, error) {
	var first sqldb.Timestamp
	err := s.db.Reader.NewSelect().Model((*alertdb.Row)(nil)).ColumnExpr("min(share_at)").Where("share_at IS NOT NULL").
		Scan(ctx, &first)
	return !first.IsZero(), sqldb.Failed("looking for pending versions of alerts", err)
}

// dueVersion returns an alert from [lockDueAlerts] with its next version.
//
// A mute rule or a label may have kept an alert of the backup from the peers. Its first version gets the lowest number:
// a peer that has got the alert since the backup ignores it, and returns its newer version.
func dueVersion(a federation.Alert, last recoverydb.Recovery, at time.Time) federation.Alert {
	a.ShareAt = &at // it can be in the future
	next, _ := a.NextVersion(at)
	isFirst := a.SharedSeverity == "" && !a.Withheld()
	if isFirst && last.MayReturn(a) {
		next.Version = a.Version + 1
	}
	return next
}

// lockDueAlerts returns up to limit alerts whose next version is due. Those with a time beyond
// [federation.MaxShareDelay] are due too. It uses one query for each end of the index.
//
// After a restore, a version of old content would replace the newer one at the peers. So the versions that were pending
// in the backup, and those of restored restrictions, wait until all peers have returned their alerts. A restriction
// without content, and the first version for the peers, wait only for the end of the recovery.
func lockDueAlerts(ctx context.Context, db bun.IDB, state recoverydb.State, at time.Time,
	limit int) ([]alertdb.Row, error) {
	var due, ahead []alertdb.Row
	q := db.NewSelect().Model(&due).Where("share_at <= ?", sqldb.Stamp(at)).Order("share_at").Limit(int64(limit))
	isFirstVersion := bun.SafeQuery("shared_severity = ''")
	isChangedSince := bun.SafeQuery("share_at >= ?0 OR updated_at >= ?0", sqldb.Stamp(state.Last.NoticedAt))
	if state.Last.IsOpen() {
		q = q.Where("(?) IS TRUE", isChangedSince)
	} else if state.Last.AwaitsPeers() {
		q = q.Where("(? OR ?) IS TRUE", isChangedSince, isFirstVersion)
	}
	if err := sqldb.ForUpdateSkipping(q).Scan(ctx); err != nil || len(due) == limit {
		return due, err
	}
	q = db.NewSelect().Model(&ahead).Where("share_at > ?", sqldb.Stamp(at.Add(federation.MaxShareDelay))).
		Order("share_at").Limit(int64(limit - len(due)))
	isNotRestored := bun.SafeQuery("share_at < ?", sqldb.Stamp(at.Add(federation.RecoveryDelay/2)))
	if state.IsRecovering() {
		q = q.Where("?", isNotRestored)
	} else if state.Last.AwaitsPeers() {
		isWithheld := bun.SafeQuery("retracted_at IS NOT NULL OR ?", alertdb.HasStrictLabel)
		q = q.Where("(? OR ? OR ?) IS TRUE", isNotRestored, isFirstVersion, isWithheld)
	}
	err := sqldb.ForUpdateSkipping(q).Scan(ctx)
	return append(due, ahead...), err
}

func countAlerts(n int) string {
	if n == 1 {
		return "the alert"
	}
	return strconv.Itoa(n) + " alerts"
}

// muteRecords returns the records after muting those that match a rule. It does not change all.
func muteRecords(all []NewRecord, rules []federation.MuteRule) []NewRecord {
	if len(rules) == 0 {
		return all
	}
	matchers := mute.Rules(rules)
	all = slices.Clone(all)
	for i, r := range all {
		all[i].Record.Alert = r.Record.Mute(matchers.Match(r.Record.Alert), false)
	}
	return all
}

// countMuted queues the statements that add the new alerts to the numbers of their mute rules.
func countMuted(p *sqldb.Pipe, changed []*batchAlert) {
	hidden := map[string]int{}
	for _, a := range changed {
		if a.stored == nil && a.IsMuted() {
			hidden[a.MutedBy]++
		}
	}
	mutedb.AddHidden(p, hidden)
}

// rateRecords returns the records with the severities that the policy sets. It does not change all.
func rateRecords(all []NewRecord, rules *policydb.Rules) []NewRecord {
	if rules == nil {
		return all
	}
	isCopy := false
	for i, r := range all {
		s := rules.Rate(r.Record.Alert)
		if s == r.Record.Severity {
			continue
		}
		if !isCopy {
			all, isCopy = slices.Clone(all), true
		}
		all[i].Record.Alert = r.Record.WithSeverity(s)
	}
	return all
}

// RaiseAlert stores one local alert with the given messages, without an event or an audit record. created is false if
// an open alert with the same key exists. It is for tests and benchmarks.
func (s Tables) RaiseAlert(ctx context.Context, a federation.Alert,
	out []outboxdb.Outgoing) (stored federation.Alert, created bool, err error) {
	share := func(federation.Gates, federation.Alert) ([]outboxdb.Outgoing, error) { return out, nil }
	result, err := s.RaiseAlerts(ctx, "", federation.Gate{}, []NewRecord{
		{Record: federation.Record{Alert: a}, Share: share},
	})
	if err != nil {
		return federation.Alert{}, false, err
	}
	return result.Records[0].Alert, result.Records[0].Outcome == federation.Created, nil
}
