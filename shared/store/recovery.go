package store

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// LocalVersions returns the version of each of the given local alerts, by ID. Unknown alerts are omitted.
func (s *Store) LocalVersions(ctx context.Context, ids []string) (map[string]int, error) {
	found := make(map[string]int, len(ids))
	if len(ids) == 0 {
		return found, nil
	}
	var rows []sharedRow
	err := s.db.reader.NewSelect().Model(&rows).Column("id", "version").Where("id IN ?", bun.Tuple(ids)).
		Where("origin_site IS NULL").Scan(ctx)
	for _, r := range rows {
		found[r.ID] = r.Version
	}
	return found, failed("reading the versions of alerts", err)
}

// AlertsByOrigin returns the alerts that have the given IDs at their origin. It skips IDs that are not stored.
func (s *Store) AlertsByOrigin(ctx context.Context, origin federation.SiteID, ids []string) ([]federation.Alert, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	hashes := make([]string, len(ids))
	for i, id := range ids {
		hashes[i] = federation.ReplayHash(origin, id)
	}
	var rows []alertRow
	if err := s.db.reader.NewSelect().Model(&rows).Where("dedup_hash IN ?", bun.Tuple(hashes)).Scan(ctx); err != nil {
		return nil, failed("reading alerts of "+string(origin), err)
	}
	alerts := make([]federation.Alert, len(rows))
	for i, r := range rows {
		alerts[i] = r.alert()
	}
	return alerts, nil
}

// RecoverAlerts stores local alerts that a peer has returned, by the rules of [federation.Alert.Recover]. It returns
// how many of them were missing or changed. The transaction also contains the events about these alerts. The parameter
// own is this site.
//
// No messages for the peers are needed, because reconciliation sends each peer the versions that it lacks.
func (s *Store) RecoverAlerts(ctx context.Context, own federation.SiteID, returned []federation.Record, at time.Time) (n int, err error) {
	if len(returned) == 0 {
		return 0, nil
	}
	ids := make([]string, len(returned))
	for i, r := range returned {
		ids[i] = r.Alert.ID
	}
	err = s.db.piped(ctx, "recovering "+countAlerts(len(returned)), func(ctx context.Context, p *pipe) error {
		p.lockNewRecords() // a record may arrive at the same time
		tx, err := p.flush(ctx)
		if err != nil {
			return err
		}
		var rows []alertRow
		if err := forUpdate(tx.NewSelect().Model(&rows).Where("id IN ?", bun.Tuple(ids)).Order("id")).Scan(ctx); err != nil {
			return err
		}
		stored := make(map[string]alertRow, len(rows))
		for _, r := range rows {
			stored[r.ID] = r
		}
		n = 0
		var events []Outgoing
		for _, r := range returned {
			row, isStored := stored[r.Alert.ID]
			alert, isChanged := r.Alert, true
			if isStored {
				alert, isChanged = row.alert().Recover(r.Alert)
			}
			if !isChanged {
				continue
			}
			n++
			if isStored {
				err = updateRecovered(ctx, p, row, alert, at)
				events = append(events, EventMessage(own, federation.Event{Kind: federation.AlertUpdated, At: at, Alert: &alert}, alert.ID))
			} else {
				if err = insertRecovered(p, r, at); err == nil { // peers may have returned notes about the alert before
					err = offerTimeline(ctx, p, federation.Alert{}, alert)
				}
				events = append(events, StoredMessages(own, at, []federation.Alert{alert})...)
			}
			if err != nil {
				return err
			}
			stored[alert.ID] = rowOf(alert) // the peer may return an alert twice
		}
		return addToOutbox(p, outboxRows(ctx, at, events))
	})
	if err != nil {
		return 0, err
	}
	return n, nil
}

// updateRecovered replaces a stored alert by the version that a peer has returned.
func updateRecovered(ctx context.Context, p *pipe, before alertRow, after federation.Alert, at time.Time) error {
	tx, err := p.flush(ctx)
	if err != nil {
		return err
	}
	if err := replaceAlert(ctx, tx, p, before, after, at); err != nil {
		return err
	}
	if after.Withheld() {
		if err := deleteUnpublished(ctx, tx, after.ID, after.Version); err != nil {
			return err
		}
	}
	return offerTimeline(ctx, p, before.alert(), after)
}

// insertRecovered stores an alert that this site has lost. It also stores the data by which the site recognises further
// records of the alert. Of the earlier records it can restore only the first, because peers do not have the others.
func insertRecovered(p *pipe, r federation.Record, at time.Time) error {
	a := rowOf(r.Alert)
	if err := addInsert(p, []alertRow{a}, ""); err != nil {
		return err
	}
	if err := mark(p, a); err != nil {
		return err
	}
	if r.ID != "" {
		if err := addInsert(p, []findingRow{findingRowOf(r.RecoveredFinding(at))}, passOver); err != nil {
			return err
		}
	}
	if a.Occurrences <= 1 { // such an alert has no rows about its records
		return nil
	}
	var assets []assetRow
	for _, asset := range distinct(a.AffectedAssets) {
		assets = append(assets, assetRow{AlertID: a.ID, Asset: asset, FirstSeenAt: a.FirstSeenAt, LastSeenAt: a.LastSeenAt})
	}
	if err := addInsert(p, assets, passOver); err != nil {
		return err
	}
	first := occurrenceRow{AlertID: a.ID, Slot: 1, Number: 1, At: a.FirstSeenAt, Assets: a.AffectedAssets, RawLog: a.RawLog}
	return addInsert(p, []occurrenceRow{first}, passOver)
}
