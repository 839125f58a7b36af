package intake

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/occurrence"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// recordBatch holds the stored alerts and findings to which a batch of sensor records may belong, and changes them in
// memory. Many records of one alert therefore cause only one update of its row.
type recordBatch struct {
	findings map[string]federation.Finding
	seen     map[string]bool // findings that the batch changed
	alerts   map[string]*batchAlert
	byKey    map[string][]*batchAlert // by match key, oldest first
	byHash   map[string]*batchAlert   // alerts that version 0.1.0 stored, by dedup hash
	assets   map[assetKey]bool        // stored assets that are missing in AffectedAssets of their alert
	erasures []logdb.ErasureRow       // of alerts with the match keys of the records
}

type assetKey struct{ alertID, asset string }

// batchAlert is an alert that a batch creates or may change, including the changes.
type batchAlert struct {
	federation.Alert
	stored     *alertdb.Row // nil if the batch created the alert
	lastRecord int          // index of the last record that changed the alert
	isTouched  bool
	shared     bool
	newAssets  []string // assets that the batch added
	records    []alertdb.OccurrenceRow
	seenAt     map[string][2]time.Time // for each asset in the batch, the times of its first and last record
}

// readBatch reads the stored findings and alerts to which a batch of records may belong, and locks the alerts. The
// parameter candidates is the result of [addCandidatesQuery].
func readBatch(ctx context.Context, tx bun.IDB, all []NewRecord, candidates []string) (*recordBatch, error) {
	b := &recordBatch{
		findings: map[string]federation.Finding{}, seen: map[string]bool{}, alerts: map[string]*batchAlert{},
		byKey: map[string][]*batchAlert{}, byHash: map[string]*batchAlert{}, assets: map[assetKey]bool{},
	}
	var ids, assets []string
	for _, r := range all {
		for version := &r.Record; version != nil; version = version.Former {
			if version.ID != "" {
				ids = append(ids, version.ID)
			}
		}
		assets = append(assets, r.Record.AffectedAssets...)
	}
	if len(ids) > 0 {
		if err := b.readFindings(ctx, tx.NewSelect().Where("id IN ?", bun.Tuple(sqldb.Distinct(ids)))); err != nil {
			return nil, err
		}
	}
	if err := b.readSeries(ctx, tx, all); err != nil {
		return nil, err
	}
	if err := readCandidates(ctx, tx, b, candidates); err != nil {
		return nil, err
	}
	if err := b.readFirstEvents(ctx, tx, all); err != nil {
		return nil, err
	}
	return b, b.readHiddenAssets(ctx, tx, sqldb.Distinct(assets))
}

// addCandidatesQuery queues the query for the IDs of alerts to which records may belong: the newest open and the newest
// closed alert for each match key, and the alerts that version 0.1.0 stored. The result is valid after the next flush.
func addCandidatesQuery(p *sqldb.Pipe, all []NewRecord) *[]string {
	keys, hashes := make([]string, len(all)), make([]string, len(all))
	for i, r := range all {
		keys[i], hashes[i] = r.Record.MatchKey, federation.DedupHash(r.Record.Title, r.Record.Source, r.Record.IOCs)
		if outer := r.Record.OuterKey(); outer != r.Record.MatchKey {
			keys = append(keys, outer)
		}
	}
	keys, hashes = sqldb.Distinct(keys), sqldb.Distinct(hashes)
	query := func(inKeys, inHashes string) string {
		return "SELECT max(id) FROM alerts AS a WHERE match_key " + inKeys + " AND match_key <> '' " +
			"GROUP BY match_key, (" + alertdb.WhereClosed + ") " +
			"UNION ALL SELECT id FROM alerts AS a WHERE dedup_hash " + inHashes
	}
	ids := new([]string)
	read := sqldb.AppendTo(ids)
	p.AddLookup(sqldb.Statement{
		Query: query("= ANY($1)", "= ANY($2)"), Args: []any{keys, hashes}, Row: read,
		Alone: func(ctx context.Context, tx bun.Tx) error {
			return sqldb.ReadRows(tx.QueryContext(ctx, query("IN ?", "IN ?"), bun.Tuple(keys), bun.Tuple(hashes)))(read)
		},
	})
	return ids
}

// readCandidates reads and locks the alerts with the given IDs, and the alerts of the findings of the batch.
func readCandidates(ctx context.Context, tx bun.IDB, b *recordBatch, ids []string) error {
	for _, f := range b.findings {
		if f.AlertID != "" {
			ids = append(ids, f.AlertID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	var rows []alertdb.Row
	q := tx.NewSelect().Model(&rows).Where("id IN ?", bun.Tuple(sqldb.Distinct(ids)))
	// All transactions lock alerts in the order of their IDs, which prevents deadlocks.
	if err := sqldb.ForUpdate(q.Order("id")).Scan(ctx); err != nil {
		return err
	}
	for i := range rows {
		a := &batchAlert{Alert: rows[i].Alert(), stored: &rows[i]}
		b.alerts[a.ID] = a
		switch {
		case a.Origin != nil:
		case a.MatchKey == "":
			b.byHash[a.DedupHash] = a
		default:
			b.byKey[a.MatchKey] = append(b.byKey[a.MatchKey], a)
		}
	}
	return nil
}

// readHiddenAssets reads which of the given assets belong to an alert although they are not in its AffectedAssets. That
// list is limited to [federation.MaxAssets].
func (b *recordBatch) readHiddenAssets(ctx context.Context, tx bun.IDB, assets []string) error {
	var ids []string
	for id, a := range b.alerts {
		if a.AssetsTotal > len(a.AffectedAssets) {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 || len(assets) == 0 {
		return nil
	}
	var rows []alertdb.AssetRow
	err := tx.NewSelect().Model(&rows).Where("alert_id IN ?", bun.Tuple(ids)).Where("asset IN ?", bun.Tuple(assets)).
		Scan(ctx)
	for _, r := range rows {
		b.assets[assetKey{r.AlertID, r.Asset}] = true
	}
	return err
}

// readErasures reads the erasures of the alerts to which the records may belong, even if these alerts are deleted.
func (b *recordBatch) readErasures(ctx context.Context, tx bun.IDB, all []NewRecord) (err error) {
	var keys []string
	for _, r := range all {
		keys = append(keys, erasureKeys(&r.Record)...)
	}
	b.erasures, err = logdb.ErasuresOf(ctx, tx, sqldb.Distinct(keys))
	return err
}

// erasureKeys returns the key of a record, and those that released versions give it.
func erasureKeys(r *federation.Record) (keys []string) {
	for ; r != nil; r = r.Former {
		keys = append(keys, r.ErasureKey())
		if r.Inner.Title != "" {
			keys = append(keys, federation.Alert{MatchKey: r.OuterKey()}.ErasureKey())
		}
	}
	return keys
}

// hasAsset reports whether an alert has an asset.
func (b *recordBatch) hasAsset(a *batchAlert, asset string) bool {
	return slices.Contains(a.AffectedAssets, asset) || slices.Contains(a.newAssets, asset) ||
		b.assets[assetKey{a.ID, asset}]
}

// add processes the record with index i in the batch. It returns the alert to which the record belongs, or nil.
func (b *recordBatch) add(i int, r federation.Record) (*batchAlert, federation.Outcome) {
	finding, isKnown := b.findings[r.ID]
	of := b.alerts[finding.AlertID]
	if r.ID != "" && isKnown && (finding.Has(r) || r.IsLate(finding)) {
		if finding.Open && r.Series != "" { // an event that lasts must not expire before its end
			finding.Series, finding.SeenAt = r.Series, r.CreatedAt
			b.findings[r.ID], b.seen[r.ID] = finding, true
		}
		if finding.Precedes(r) { // a state from before this record may still arrive, and must not count
			finding.ChangedAt, finding.SeenAt = r.ChangedAt, r.CreatedAt
			b.findings[r.ID], b.seen[r.ID] = finding, true
		}
		return of, federation.KnownAgain
	}
	for version := r.Former; version != nil; version = version.Former {
		if former, ok := b.findings[version.ID]; ok && former.Has(*version) {
			return b.alerts[former.AlertID], federation.KnownAgain
		}
	}
	for _, e := range b.erasures {
		isErased := false
		if slices.Contains(erasureKeys(&r), e.MatchKey) {
			r, isErased = r.EraseIn(e.Target, e.At.Time)
		}
		if isErased {
			return nil, federation.KnownAgain
		}
	}
	ended := b.endSeries(i, r)
	a := b.match(r, of)
	if a != nil && a.Erased == federation.EraseAlert { // a new event must not vanish in it
		a = nil
	}
	if r.Closed && (a == nil || a != of || a.IsClosed()) {
		b.remember(finding, r, finding.AlertID)
		if ended != nil {
			return ended, federation.Occurred
		}
		return nil, federation.Skipped
	}
	if a == nil {
		row := alertdb.RowOf(r.Alert) // makes empty lists and rounds times, as the database does
		a = &batchAlert{Alert: row.Alert(), lastRecord: i, isTouched: true}
		if previous := b.newest(r, true); previous != nil {
			a.PreviousID = previous.ID
		}
		if r.ID != "" {
			a.Tracking.Finding = r.ID
		}
		b.alerts[a.ID] = a
		b.byKey[a.MatchKey] = append(b.byKey[a.MatchKey], a)
		b.remember(finding, r, a.ID)
		return a, federation.Created
	}
	a.addRecord(b, i, r, finding)
	b.remember(finding, r, a.ID)
	return a, federation.Occurred
}

// match returns the stored alert to which a record belongs, or nil if there is none. The parameter sameFinding is the
// alert with earlier records of the same finding, or nil.
func (b *recordBatch) match(r federation.Record, sameFinding *batchAlert) *batchAlert {
	candidates := map[*federation.Alert]*batchAlert{}
	pointer := func(a *batchAlert) *federation.Alert {
		if a == nil {
			return nil
		}
		candidates[&a.Alert] = a
		return &a.Alert
	}
	return candidates[occurrence.Match(r, occurrence.Candidates{
		SameFinding: pointer(sameFinding), Open: pointer(b.newest(r, false)), Closed: pointer(b.newest(r, true)),
		Finding:  b.findings[r.ID],
		HasAsset: func(a *federation.Alert, asset string) bool { return b.hasAsset(candidates[a], asset) },
	}, r.CreatedAt)]
}

// newest returns the newest alert that has the match key of record r, or nil if there is none. If isClosed is
// set, it considers only closed alerts, otherwise only open alerts.
func (b *recordBatch) newest(r federation.Record, isClosed bool) *batchAlert {
	for _, a := range slices.Backward(b.byKey[r.MatchKey]) {
		if a.IsClosed() == isClosed {
			return a
		}
	}
	if r.Inner.Title != "" {
		for _, a := range slices.Backward(b.byKey[r.OuterKey()]) {
			if a.IsClosed() == isClosed && a.ShowsInner(r) {
				return a
			}
		}
	}
	old := b.byHash[federation.DedupHash(r.Title, r.Source, r.IOCs)]
	hasSameState := old != nil && old.IsClosed() == isClosed && old.IsMuted() == r.IsMuted()
	if hasSameState && occurrence.IsSameSubject(old.Alert, r) && (r.Inner.Title == "" || old.ShowsInner(r)) {
		return old
	}
	return nil
}

// remember adds a record to its finding, so that the site recognises the record if it arrives again.
func (b *recordBatch) remember(f federation.Finding, r federation.Record, alertID string) {
	if r.ID != "" {
		b.findings[r.ID], b.seen[r.ID] = f.With(r, alertID, r.CreatedAt), true
	}
}

// addRecord adds a record to an existing alert.
func (a *batchAlert) addRecord(b *recordBatch, i int, r federation.Record, finding federation.Finding) {
	if a.Erased != "" { // the further records of an alert probably contain the same secret
		r.RawLog = ""
	}
	if a.Occurrences <= 1 {
		// The first record has no rows, because most alerts have only one.
		a.addOccurrence(1, *a.FirstSeenAt, a.AffectedAssets, a.RawLog)
	}
	r.AffectedAssets = slices.Clone(r.AffectedAssets)
	for i, asset := range r.AffectedAssets { // host names have no letter case
		if at := slices.IndexFunc(a.AffectedAssets, func(known string) bool {
			return strings.EqualFold(known, asset)
		}); at >= 0 {
			r.AffectedAssets[i] = a.AffectedAssets[at]
		}
	}
	var added []string
	hasAsset := func(asset string) bool { return b.hasAsset(a, asset) }
	a.Alert, added = occurrence.Add(a.Alert, r, finding, hasAsset, r.CreatedAt)
	a.newAssets = append(a.newAssets, added...)
	a.lastRecord, a.isTouched = i, true
	assets := slices.DeleteFunc(slices.Clone(r.AffectedAssets), func(asset string) bool { return !b.hasAsset(a, asset) })
	seen := r.CreatedAt
	if r.ObservedAt != nil {
		seen = *r.ObservedAt
	}
	a.addOccurrence(a.Occurrences, seen, assets, r.RawLog)
}

func (a *batchAlert) addOccurrence(number int, at time.Time, assets []string, rawLog string) {
	a.records = append(a.records, alertdb.OccurrenceRow{
		AlertID: a.ID, Slot: number % alertdb.MaxOccurrences, Number: number, At: sqldb.Stamp(at),
		Assets: assets, RawLog: rawLog,
	})
	a.records = a.records[max(0, len(a.records)-alertdb.MaxOccurrences):]
	if a.seenAt == nil {
		a.seenAt = map[string][2]time.Time{}
	}
	for _, asset := range assets {
		times, ok := a.seenAt[asset]
		if !ok {
			times = [2]time.Time{at, at}
		}
		if at.Before(times[0]) {
			times[0] = at
		}
		if at.After(times[1]) {
			times[1] = at
		}
		a.seenAt[asset] = times
	}
}

// changed returns the alerts that the batch created or changed, in the order of their IDs.
func (b *recordBatch) changed() []*batchAlert {
	var all []*batchAlert
	for _, a := range b.alerts {
		if a.isTouched {
			all = append(all, a)
		}
	}
	slices.SortFunc(all, func(a, b *batchAlert) int { return strings.Compare(a.ID, b.ID) })
	return all
}

// messages returns the outbox rows about new and changed alerts. They contain messages for the peers and events for
// this site.
func (b *recordBatch) messages(ctx context.Context, gates federation.Gates, own federation.SiteID, all []NewRecord,
	changed []*batchAlert, at time.Time) ([]outboxdb.Row, error) {
	var out []outboxdb.Row
	created := make([]federation.Alert, 0, len(changed))
	for _, a := range changed {
		isNew := a.stored == nil
		next, isDue := a.NextVersion(at)
		isHeld := gates.Default.Hold != ""
		if isHeld && isNew {
			a.Alert = a.Postpone(at)
		}
		if isDue && !isNew && !isHeld {
			a.Alert = next
		}
		if share := all[a.lastRecord].Share; share != nil && (isNew || isDue) && !isHeld {
			messages, err := share(gates, a.Alert)
			if err != nil {
				return nil, err
			}
			a.shared = len(messages) > 0
			out = append(out, outboxdb.Rows(ctx, at, messages)...)
		}
		switch {
		case own == "":
		case a.IsMuted(): // hidden alerts cause no events
		case isNew:
			created = append(created, a.Alert)
		case a.UpdatedAt.After(a.stored.UpdatedAt.Time):
			event := federation.Event{Kind: federation.AlertUpdated, At: at, Alert: &a.Alert}
			out = append(out, outboxdb.Rows(ctx, at, []outboxdb.Outgoing{outboxdb.EventMessage(own, event, a.ID)})...)
		}
	}
	if len(created) > 0 {
		out = append(out, outboxdb.Rows(ctx, at, outboxdb.StoredMessages(own, at, created))...)
	}
	return out, nil
}

// save queues the statements that write all changes of the batch.
func (b *recordBatch) save(p *sqldb.Pipe, changed []*batchAlert) error {
	changes := make([]alertdb.RecordChange, len(changed))
	for i, a := range changed {
		changes[i] = alertdb.RecordChange{
			Stored: a.stored, Alert: &a.Alert, NewAssets: a.newAssets, Records: a.records, SeenAt: a.seenAt,
		}
	}
	findings := make([]federation.Finding, 0, len(b.seen))
	for id := range b.seen {
		findings = append(findings, b.findings[id])
	}
	return alertdb.SaveRecords(p, changes, findings)
}
