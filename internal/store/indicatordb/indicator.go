package indicatordb

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
	"uuid"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/indicator/stix"
	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// indicatorRow is the last state of an indicator.
type indicatorRow struct {
	bun.BaseModel `bun:"table:indicators,alias:i"`
	ID            string               `bun:"id,pk"`
	STIXID        string               `bun:"stix_id"` // see [stix.ID]
	Site          federation.SiteID    `bun:"site"`
	Type          string               `bun:"type"`
	Value         string               `bun:"value"`
	Head          string               `bun:"head"`
	Reason        string               `bun:"reason"`
	List          string               `bun:"list"`
	TLP           federation.TLP       `bun:"tlp"`
	Person        string               `bun:"person"`
	Verified      bool                 `bun:"verified"`
	Until         sqldb.Timestamp      `bun:"until"`
	Withdrawn     bool                 `bun:"withdrawn"`
	WatchOnly     bool                 `bun:"watch_only"`
	Confirmed     federation.BlockRisk `bun:"confirmed"`
	CreatedAt     sqldb.Timestamp      `bun:"created_at"`
	UpdatedAt     sqldb.Timestamp      `bun:"updated_at"`
	AddedAt       sqldb.Timestamp      `bun:"added_at"`
	Order         int64                `bun:"ord"`
	EntryID       string               `bun:"entry_id"`
	SearchAt      sqldb.Timestamp      `bun:"search_at"`
	ReportedAt    sqldb.Timestamp      `bun:"reported_at"`
	SeenAt        sqldb.Timestamp      `bun:"seen_at"`
	Matched       bool                 `bun:"matched"` // whether a stored alert of any site matches
}

// indicatorID returns the key of an indicator. Values are too long for an index.
func indicatorID(site federation.SiteID, kind, value string) string {
	return uuids.OfName(uuid.Nil(), []byte(string(site)+"\n"+kind+"\n"+value)).String()
}

func indicatorRowOf(i federation.Indicator) indicatorRow {
	return indicatorRow{
		ID: indicatorID(i.Site, i.Type, i.Value), Site: i.Site, Type: i.Type, Value: i.Value,
		Head:   alertdb.IndexedPart(i.Value),
		Reason: i.Reason, List: i.List, TLP: i.TLP, Person: i.Person, Verified: i.Verified, Until: sqldb.Stamp(i.Until),
		Withdrawn: i.Withdrawn, CreatedAt: sqldb.Stamp(i.Created), UpdatedAt: sqldb.Stamp(i.Updated),
		WatchOnly: i.WatchOnly, Confirmed: i.Confirmed,
	}
}

func (r indicatorRow) indicator() federation.Indicator {
	return federation.Indicator{
		Site: r.Site, Type: r.Type, Value: r.Value, Reason: r.Reason, List: r.List, TLP: r.TLP, Person: r.Person,
		Verified: r.Verified, Until: r.Until.Time, Withdrawn: r.Withdrawn, Created: r.CreatedAt.Time,
		Updated: r.UpdatedAt.Time, Added: r.AddedAt.Time, Sightings: []federation.Sighting{}, WatchOnly: r.WatchOnly,
		Confirmed: r.Confirmed, STIXID: r.STIXID,
	}
}

// isActive reports whether sites watch for the value at the given time.
func (r indicatorRow) isActive(at time.Time) bool { return !r.Withdrawn && r.Until.After(at) }

// liftsRiskOf reports whether the row confirms a risk for which the given site has left out its earlier version. For
// private addresses, WatchOnly shows this.
func (r indicatorRow) liftsRiskOf(was indicatorRow, own federation.SiteID) bool {
	return was.Confirmed == "" && r.Confirmed != "" && r.Confirmed != federation.RiskPrivate &&
		(r.Confirmed != federation.RiskOwn || r.Site == own)
}

// AddIndicators adds indicators of this site to the site log and returns how many are new or changed. An indicator with
// a list does not replace one that a person or another list maintains. An indicator without a label keeps its stored
// label. Unlike [Tables.ImportIndicators], it also adds the values that a person has withdrawn.
func (s Tables) AddIndicators(ctx context.Context, own federation.SiteID, all []federation.Indicator,
	at time.Time) (changed int, err error) {
	err = s.db.Write(ctx, "adding indicators", func(ctx context.Context, tx bun.Tx) error {
		return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
			if err := deleteExclusions(ctx, tx, idsOf(own, all)); err != nil {
				return err
			}
			if changed, err = addIndicators(ctx, tx, head, own, all, at); err != nil {
				return err
			}
			return nameInAudit(ctx, tx, own, all)
		})
	})
	return changed, err
}

// WithStoredLabels returns the indicators with the labels that [Tables.AddIndicators] would give them. Those that
// the peers have already also get their STIX ID.
func (s Tables) WithStoredLabels(ctx context.Context, own federation.SiteID,
	all []federation.Indicator) ([]federation.Indicator, error) {
	stored, err := readIndicators(ctx, s.db.Reader, own, all)
	all = slices.Clone(all)
	for n, i := range all {
		r := stored[indicatorID(own, i.Type, i.Value)]
		all[n].TLP = cmp.Or(i.TLP, r.TLP).OrDefault()
		if r.TLP.Shareable() {
			all[n].STIXID = r.STIXID
		}
	}
	return all, sqldb.Failed("reading the labels of indicators", err)
}

// WithdrawIndicators withdraws active indicators of this site. Only Type and Value of the parameter all are used. It
// returns those that it has withdrawn. If a list contains such a value, [Tables.ImportIndicators] leaves it out.
func (s Tables) WithdrawIndicators(ctx context.Context, own federation.SiteID, all []federation.Indicator,
	at time.Time) (withdrawn []federation.Indicator, err error) {
	err = s.db.Write(ctx, "withdrawing indicators", func(ctx context.Context, tx bun.Tx) error {
		return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
			stored, err := readIndicators(ctx, tx, own, all)
			if err != nil {
				return err
			}
			withdrawn = nil
			for _, i := range all {
				if r, ok := stored[indicatorID(own, i.Type, i.Value)]; ok && r.isActive(at) {
					withdrawn = append(withdrawn, r.indicator())
				}
			}
			if err := excludeFromImports(ctx, tx, own, withdrawn, at); err != nil {
				return err
			}
			if err := nameInAudit(ctx, tx, own, withdrawn); err != nil {
				return err
			}
			if err := appendIndicators(ctx, tx, head, own, federation.EntryIndicatorWithdrawn, withdrawn, at); err != nil {
				return err
			}
			return recordDecision(ctx, tx, idsOf(own, withdrawn), "", at)
		})
	})
	return withdrawn, err
}

// nameInAudit adds the STIX IDs of stored indicators to the audit record of a request, unless it names their list. It
// omits those that must not leave this site, because an ID lets a reader test a guess of the value.
func nameInAudit(ctx context.Context, tx bun.IDB, site federation.SiteID, all []federation.Indicator) error {
	record := access.ChangeRecordOf(ctx)
	if !record.Pending() || record.Entry().ObjectIDs != "" {
		return nil
	}
	stored, err := readIndicators(ctx, tx, site, all)
	var ids []string
	for _, r := range stored {
		if r.TLP.Shareable() {
			ids = append(ids, r.STIXID)
		}
	}
	slices.Sort(ids)
	record.SetObjectIDs(activity.Indicators, ids...)
	return err
}

// readIndicators returns the stored rows of the given indicators of a site, by their ID.
func readIndicators(ctx context.Context, tx bun.IDB, site federation.SiteID,
	all []federation.Indicator) (map[string]indicatorRow, error) {
	ids := make([]string, len(all))
	for n, i := range all {
		ids[n] = indicatorID(site, i.Type, i.Value)
	}
	return indicatorsByID(ctx, tx, ids)
}

func indicatorsByID(ctx context.Context, tx bun.IDB, ids []string) (map[string]indicatorRow, error) {
	stored := map[string]indicatorRow{}
	for some := range slices.Chunk(sqldb.Distinct(ids), 1000) {
		var rows []indicatorRow
		if err := tx.NewSelect().Model(&rows).Where("id IN ?", bun.Tuple(some)).Scan(ctx); err != nil {
			return nil, err
		}
		for _, r := range rows {
			stored[r.ID] = r
		}
	}
	return stored, nil
}

// Apply updates the state of the indicators from new entries. The lock of the head makes the times
// of the arrivals visible in their order.
func Apply(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, entries []federation.Entry,
	at time.Time) error {
	var ids []string
	for _, e := range entries {
		for _, i := range changesIn(e) {
			ids = append(ids, indicatorID(i.Site, i.Type, i.Value))
		}
	}
	if len(ids) > 0 {
		if err := applyChanges(ctx, tx, head, own, entries, ids, at); err != nil {
			return err
		}
	}
	if err := applyRecalls(ctx, tx, head, own, entries, at); err != nil {
		return err
	}
	return applySightings(ctx, tx, own, entries, at)
}

func applyChanges(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, entries []federation.Entry,
	ids []string, at time.Time) error {
	state, err := indicatorsByID(ctx, tx, ids)
	if err != nil {
		return err
	}
	isChanged := map[string]bool{}
	var revocations []indicatorRow
	for _, e := range entries {
		for _, i := range changesIn(e) {
			r := indicatorRowOf(i)
			was, exists := state[r.ID]
			if exists && cmp.Or(cmp.Compare(e.Order, was.Order), strings.Compare(e.ID, was.EntryID)) <= 0 {
				continue // a later entry has arrived before
			}
			r.Order, r.EntryID = e.Order, e.ID
			if was.EntryID == endedHere && was.Until.After(at) && !r.Withdrawn {
				r.Withdrawn, r.EntryID = true, endedHere
			}
			if exists {
				r.ReportedAt, r.SeenAt = was.ReportedAt, was.SeenAt
				// TAXII shows a value that is only watched as revoked, with the ID that its clients know.
				if r.Withdrawn || r.WatchOnly || !was.Withdrawn && !was.WatchOnly && !r.liftsRiskOf(was, own) {
					r.CreatedAt = was.CreatedAt
				} else if was.isForgotten() || was.EntryID == endedHere { // STIX revokes for ever, so the indicator needs a new ID
					r.CreatedAt = sqldb.Stamp(at)
				}
			}
			if exists && was.TLP.Shareable() && !r.TLP.Shareable() { // most TAXII clients do not see it any more
				revocations, r.CreatedAt = append(revocations, was.revocation(head, at)), sqldb.Stamp(at)
			}
			if r.UpdatedAt.Before(r.CreatedAt.Time) { // the clock of the site was set back
				r.UpdatedAt = r.CreatedAt
			}
			r.STIXID = stix.ID(r.indicator())
			state[r.ID], isChanged[r.ID] = r, true
		}
	}
	var rows []indicatorRow
	for _, id := range sqldb.Distinct(ids) {
		if isChanged[id] {
			r := state[id]
			r.AddedAt = head.NextArrival(at)
			rows = append(rows, r)
		}
	}
	occurs, err := occurrencesOf(ctx, tx, rows)
	if err != nil {
		return err
	}
	for i := range rows {
		if rows[i].Matched = occurs[i].Anywhere; occurs[i].Here && !rows[i].Withdrawn {
			rows[i].SearchAt = sqldb.Stamp(at)
		}
	}
	return replaceIndicators(ctx, tx, append(rows, revocations...))
}

// replaceIndicators stores rows, and replaces existing ones.
func replaceIndicators(ctx context.Context, tx bun.Tx, rows []indicatorRow) error {
	return sqldb.ReplaceAll(ctx, tx, rows, sqldb.ReplaceOn("id", "stix_id", "reason", "list", "tlp", "person",
		"verified", "until", "withdrawn", "created_at", "updated_at", "added_at", "ord", "entry_id", "search_at",
		"matched", "watch_only", "confirmed"))
}

// DeleteEndedIndicators deletes up to limit indicators that ended or were withdrawn before the given time. It
// also deletes the listings and exclusions that ended before this time, and does not count them.
func (s Tables) DeleteEndedIndicators(ctx context.Context, before time.Time, limit int) (n int, err error) {
	err = s.db.Write(ctx, "deleting ended indicators", func(ctx context.Context, tx bun.Tx) error {
		if err := logdb.Lock(ctx, tx); err != nil {
			return err
		}
		if err := deleteEndedListings(ctx, tx, before); err != nil {
			return err
		}
		var ids []string
		if err := tx.NewSelect().Model((*indicatorRow)(nil)).Column("id").
			Where("until < ? OR withdrawn AND added_at < ?", sqldb.Stamp(before), sqldb.Stamp(before)).Limit(int64(limit)).
			Scan(ctx, &ids); err != nil || len(ids) == 0 {
			return err
		}
		if _, err := tx.NewDelete().Model((*sightingRow)(nil)).Where("indicator_id IN ?", bun.Tuple(ids)).
			Exec(ctx); err != nil {
			return err
		}
		n = len(ids)
		_, err := tx.NewDelete().Model((*indicatorRow)(nil)).Where("id IN ?", bun.Tuple(ids)).Exec(ctx)
		return err
	})
	return n, err
}
