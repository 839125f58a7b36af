package indicatordb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/indicator"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// recallValues ends indicators of this site at its peers, and keeps their values from all further sites. An entry is
// signed as a whole, so it recalls each entry with one of the values, and writes its other indicators again.
func recallValues(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID,
	restricted []federation.Indicator, at time.Time) error {
	if len(restricted) == 0 {
		return nil
	}
	plan, err := planRecall(ctx, tx, own, restricted)
	if err != nil {
		return err
	}
	w := entryWriter{tx: tx, head: head, own: own, at: at}
	var ids []string
	var until time.Time
	for _, e := range plan.entries {
		var others []federation.Indicator
		for _, i := range e.Indicators() {
			until = sqldb.Latest(until, i.Until)
			if v := valueOf(i); !plan.isRestricted[v] && plan.lastEntry[v] == e.ID {
				others = append(others, i)
			}
		}
		ids, w.person = append(ids, e.ID), access.Person{Name: e.Person, Verified: e.Verified}
		if err := w.writeIndicators(ctx, e.Kind, others); err != nil {
			return err
		}
	}
	w.person = access.PersonOf(ctx)
	for some := range slices.Chunk(ids, indicator.MaxRecalled) {
		body := indicator.Recall{Entries: some, Until: until}
		if err := w.write(ctx, federation.EntryIndicatorWithdrawn, federation.DefaultTLP, body); err != nil {
			return err
		}
	}
	return Apply(ctx, tx, head, own, w.written, at)
}

// typedValue identifies an indicator among those of one site.
type typedValue struct{ kind, value string }

func valueOf(i federation.Indicator) typedValue { return typedValue{i.Type, i.Value} }

type recallPlan struct {
	isRestricted map[typedValue]bool
	entries      []federation.Entry    // the shareable ones with a restricted value
	lastEntry    map[typedValue]string // by each value in these entries
}

// planRecall reads the log instead of the indicators, because an entry can outlive their rows.
func planRecall(ctx context.Context, tx bun.IDB, own federation.SiteID,
	restricted []federation.Indicator) (recallPlan, error) {
	p := recallPlan{isRestricted: map[typedValue]bool{}, lastEntry: map[typedValue]string{}}
	for _, i := range restricted {
		p.isRestricted[valueOf(i)] = true
	}
	about := federation.AboutIndicators(own)
	q := tx.NewSelect().Model((*logdb.Row)(nil)).Column("id", "kind", "tlp", "person", "verified", "body").
		Where("about_id = ?", about).Where("about = ?", about).Where("kind <> ?", federation.EntrySighting).Order("ord", "id")
	err := sqldb.ReadRows(q.Rows(ctx))(func(scan func(...any) error) error {
		var r logdb.Row
		err := scan(&r.ID, &r.Kind, &r.TLP, &r.Person, &r.Verified, &r.Body)
		if err != nil || len(p.entries) == 0 && !r.TLP.Shareable() {
			return err
		}
		all := changesIn(r.Entry())
		isRecalled := r.TLP.Shareable() &&
			slices.ContainsFunc(all, func(i federation.Indicator) bool { return p.isRestricted[valueOf(i)] })
		if isRecalled {
			p.entries = append(p.entries, r.Entry())
		}
		for _, i := range all {
			if isRecalled || p.lastEntry[valueOf(i)] != "" {
				p.lastEntry[valueOf(i)] = r.ID
			}
		}
		return nil
	})
	return p, err
}

// changesIn returns the indicators that an entry adds or withdraws. A stored fallback changes none.
func changesIn(e federation.Entry) []federation.Indicator {
	if indicator.IsFallback(e) {
		return nil
	}
	return e.Indicators()
}

// applyRecalls removes the content of the recalled entries, and ends the indicators whose last entry is among them. The
// rows keep their order, so that each later entry applies, whenever it arrives.
func applyRecalls(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, entries []federation.Entry,
	at time.Time) error {
	for _, e := range entries {
		for _, id := range indicator.ReadRecall(e).Entries {
			recalled, err := logdb.Recall(ctx, tx, own, id, e, at)
			if err != nil {
				return err
			}
			stored, err := readIndicators(ctx, tx, e.Site, recalled.Indicators())
			if err != nil {
				return err
			}
			var ended []indicatorRow
			for _, r := range stored {
				if r.EntryID == id && !r.Withdrawn {
					r.end(head, e.ID, at)
					ended = append(ended, r)
				}
			}
			if err := replaceIndicators(ctx, tx, ended); err != nil {
				return err
			}
		}
	}
	return nil
}
