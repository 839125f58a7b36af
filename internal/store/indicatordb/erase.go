package indicatordb

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/indicator"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Erasable describes an indicator that a person wants to erase.
type Erasable struct {
	ID          string // see [indicatorID]
	Site        federation.SiteID
	MayHaveLeft bool
}

// FindErasable returns the indicator with a STIX ID. The error is NotFound if there is none.
func FindErasable(ctx context.Context, tx bun.IDB, stixID string) (Erasable, error) {
	var rows []indicatorRow
	if err := tx.NewSelect().Model(&rows).Where("stix_id = ?", stixID).Scan(ctx); err != nil {
		return Erasable{}, err
	}
	if len(rows) == 0 {
		return Erasable{}, fault.New(fault.NotFound, "indicator %q not found at this site: use its stix_id", stixID)
	}
	if rows = slices.DeleteFunc(rows, indicatorRow.isRevocation); len(rows) == 0 {
		return Erasable{}, fault.New(fault.Conflict, "the indicator %s is erased already, or has a new stix_id", stixID)
	}
	r := rows[0]
	mayHaveLeft, err := r.mayHaveLeft(ctx, tx)
	return Erasable{ID: r.ID, Site: r.Site, MayHaveLeft: mayHaveLeft}, err
}

// mayHaveLeft reports whether an indicator has, or has had, a label that allows sharing.
func (r indicatorRow) mayHaveLeft(ctx context.Context, tx bun.IDB) (bool, error) {
	if r.TLP.Shareable() {
		return true, nil
	}
	decisions, err := restrictiondb.AllOf[Decision](ctx, tx, restrictiondb.KeyIndicators)
	restricts := func(d Decision) bool { return d.TLP != "" && slices.Contains(d.IDs, r.ID) }
	return slices.ContainsFunc(decisions, restricts), err
}

// WithValuesOf returns the indicators of all sites that have one of the IOCs or assets of an alert, also ended ones.
func WithValuesOf(ctx context.Context, tx bun.IDB, a federation.Alert) (found []federation.Indicator, err error) {
	values := slices.Clone(a.AffectedAssets)
	for _, i := range a.IOCs {
		values = append(values, i.Value)
	}
	heads := make([]string, len(values))
	for n, v := range values {
		heads[n] = alertdb.IndexedPart(v)
	}
	var rows []indicatorRow
	err = tx.NewSelect().Model(&rows).Where("?", sqldb.In("head", heads)).Order("value", "site").Scan(ctx)
	for _, r := range rows {
		if slices.ContainsFunc(values, func(v string) bool { return strings.EqualFold(v, r.Value) }) {
			found = append(found, r.indicator())
		}
	}
	return found, err
}

// IsErasedIn reports whether an event, as JSON, has the indicator that an erasure removes.
func IsErasedIn(message []byte, erasure federation.Entry) bool {
	var event federation.Event
	b, _ := erasure.Erasure()
	if b.Indicator == "" || json.Unmarshal(message, &event) != nil || event.Sighting == nil {
		return false
	}
	return indicatorID(event.Sighting.AddedBy, event.Sighting.Type, event.Sighting.Value) == b.Indicator
}

// Erase removes the indicator that an erasure names from the tables and the site log, unless its site has added it
// again since. It can be repeated.
func Erase(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, erasure federation.Entry,
	at time.Time) error {
	b, _ := erasure.Erasure()
	author, _ := erasure.IndicatorAuthor()
	stored, err := indicatorsByID(ctx, tx, []string{b.Indicator})
	if err != nil {
		return err
	}
	if r, isStored := stored[b.Indicator]; isStored {
		if r.Site != author || r.isAddedAfter(erasure) {
			return nil
		}
		if isRenewed, err := renewIfAddedAgain(ctx, tx, head, own, r, erasure, at); err != nil || isRenewed {
			return err
		}
		if err := eraseRow(ctx, tx, head, own, r, at); err != nil {
			return err
		}
	}
	return eraseInLog(ctx, tx, own, erasure, func(kind, value string) bool {
		return indicatorID(author, kind, value) == b.Indicator
	})
}

// eraseRow deletes an indicator. If it is one of this site, the peers get the other indicators of its entries again.
func eraseRow(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, r indicatorRow,
	at time.Time) error {
	if r.Site == own {
		erased := []federation.Indicator{r.indicator()}
		if err := excludeFromImports(ctx, tx, own, erased, at); err != nil {
			return err
		}
		if err := recallValues(ctx, tx, head, own, erased, at); err != nil {
			return err
		}
	}
	if _, err := sqldb.DeleteInOrder(ctx,
		tx.NewDelete().Model((*sightingRow)(nil)).Where("indicator_id = ?", r.ID),
		tx.NewDelete().Model((*indicatorRow)(nil)).Where("id = ?", r.ID),
	); err != nil {
		return err
	}
	return replaceIndicators(ctx, tx, []indicatorRow{r.revocation(head, at)})
}

// eraseInLog removes a value from the entries about the indicators of one site. An entry of this site keeps its other
// values. Those of other sites are signed as a whole.
func eraseInLog(ctx context.Context, tx bun.Tx, own federation.SiteID, erasure federation.Entry,
	isErased func(kind, value string) bool) error {
	var ids []string
	q := tx.NewSelect().Model((*logdb.Row)(nil)).Column("id", "kind", "body").
		Where("about_id = ?", erasure.About).Where("about = ?", erasure.About)
	err := sqldb.ReadRows(q.Rows(ctx))(func(scan func(...any) error) error {
		var r logdb.Row
		err := scan(&r.ID, &r.Kind, &r.Body)
		if e := r.Entry(); slices.ContainsFunc(e.Indicators(), func(i federation.Indicator) bool {
			return isErased(i.Type, i.Value)
		}) || slices.ContainsFunc(e.Sightings(), func(i federation.SightingItem) bool { return isErased(i.Type, i.Value) }) {
			ids = append(ids, r.ID)
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, id := range ids {
		row, _, err := logdb.Find(ctx, tx, id)
		if err != nil {
			return err
		}
		if row, err = withoutValue(row, own, erasure, isErased); err != nil {
			return err
		}
		if _, err := logdb.Replace(ctx, tx, row); err != nil {
			return err
		}
	}
	return nil
}

// withoutValue returns an entry without the erased value, or its remains.
func withoutValue(row logdb.Row, own federation.SiteID, erasure federation.Entry,
	isErased func(kind, value string) bool) (logdb.Row, error) {
	e := row.Entry()
	indicators := slices.DeleteFunc(e.Indicators(), func(i federation.Indicator) bool {
		return isErased(i.Type, i.Value)
	})
	sightings := slices.DeleteFunc(e.Sightings(), func(i federation.SightingItem) bool {
		return isErased(i.Type, i.Value)
	})
	var body []byte
	var err error
	switch {
	case e.Site == own && len(sightings) > 0:
		body, err = federation.Marshal(federation.SightingBody{Items: sightings})
	case e.Site == own && len(indicators) > 0 && !indicator.IsFallback(e):
		bodies, _ := federation.PackIndicators(indicators) // one, as before
		body, err = federation.Marshal(bodies[0])
	default:
		remains := logdb.RowOf(own, federation.ErasedEntry{
			ID: e.ID, Site: e.Site, Kind: e.Kind, Order: e.Order, At: e.At, TLP: e.TLP,
		}.Remains(erasure))
		remains.StrayAt = row.StrayAt
		return remains, nil
	}
	row.Body, row.Key, row.Signature = string(body), "", "" // it is signed again when it leaves
	return row, err
}
