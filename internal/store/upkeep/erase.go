package upkeep

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/internal/store/indicatordb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/store/notifydb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// eraser removes the content of one alert or case from the tables. Each of its steps can be repeated.
type eraser struct {
	tx      bun.Tx
	head    *logdb.Head
	own     federation.SiteID
	alert   *federation.Alert // nil for a case, and if the alert is not stored
	key     string            // the [federation.Alert.ErasureKey] of the alert
	at      time.Time
	shareAt time.Time // when the peers get the next version of a local alert
	// remaining counts the files that other entries still name.
	remaining int
}

// withEraser locks the alert that about names and the site log, and calls f.
func withEraser(ctx context.Context, tx bun.Tx, own federation.SiteID, about string, at time.Time,
	f func(*eraser) error) error {
	x := eraser{tx: tx, own: own, at: at, shareAt: at}
	if origin, id, isAlert := (federation.Entry{About: about}).Alert(); isAlert {
		var rows []alertdb.Row
		q := tx.NewSelect().Model(&rows)
		if origin == own {
			q = q.Where("id = ?", id).Where("origin_site IS NULL")
		} else {
			q = q.Where("dedup_hash = ?", federation.ReplayHash(origin, id))
		}
		if err := sqldb.ForUpdate(q).Scan(ctx); err != nil {
			return err
		}
		if len(rows) > 0 {
			x.alert = new(rows[0].Alert())
			x.key = x.alert.ErasureKey()
		}
	}
	return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
		x.head = head
		return zeroingFreedPages(ctx, tx, func() error { return f(&x) })
	})
}

// caseBefore returns the case of an entry as it was before this entry. ok is false if it is not about a stored case.
func (x *eraser) caseBefore(ctx context.Context, e federation.Entry) (c federation.Case, ok bool, err error) {
	id, isCase := e.Case()
	if !isCase {
		return c, false, nil
	}
	entries, err := casedb.CaseEntries(ctx, x.tx, id)
	c, ok = federation.MergeCase(slices.DeleteFunc(entries, func(o federation.Entry) bool { return o.Order >= e.Order }))
	return c, ok, err
}

// obeys reports whether this site obeys an erasure of a peer.
func (x *eraser) obeys(ctx context.Context, e federation.Entry) (bool, error) {
	b, isValid := e.Erasure()
	if !isValid {
		return false, nil
	}
	if b.Target == federation.EraseEntry {
		stored, isStored, err := logdb.Find(ctx, x.tx, b.Entry.ID)
		if err != nil || isStored && (stored.Site != b.Entry.Site || stored.About != e.About || stored.Kind != b.Entry.Kind ||
			stored.Order != b.Entry.Order) {
			return false, err
		}
	}
	c, _, err := x.caseBefore(ctx, e)
	return e.Site == x.own || b.MayErase(e.Site, e.About, c.Owner), err
}

// erase removes the content that a valid erasure names.
func (x *eraser) erase(ctx context.Context, e federation.Entry) error {
	b, _ := e.Erasure()
	var err error
	switch b.Target {
	case federation.EraseEntry:
		err = x.eraseEntry(ctx, e, b.Entry.Remains(e))
	case federation.EraseIndicator:
		err = indicatordb.Erase(ctx, x.tx, x.head, x.own, e, x.at)
	case federation.EraseRawLog, federation.EraseAlert:
		if err = logdb.SaveErasureKey(ctx, x.tx, e.ID, x.key); err == nil {
			err = x.eraseAlert(ctx, e, b.Target)
		}
	}
	if err != nil {
		return err
	}
	return logdb.SaveErasure(ctx, x.tx, logdb.ErasureRow{ID: e.ID, Target: b.Target}, "target")
}

// recordedErasure is the restriction with which a site repeats an erasure after a restore.
type recordedErasure struct {
	federation.Entry
	// AlertKey is the [federation.Alert.ErasureKey], because the backup may be older than the alert.
	AlertKey string `json:"alert_key,omitempty"`
}

// record stores an erasure as a restriction.
func (x *eraser) record(ctx context.Context, e federation.Entry) error {
	key := restrictiondb.KeyErasure
	if e.Site != x.own {
		key = restrictiondb.KeyPeerErasure
	}
	return restrictiondb.Record(ctx, x.tx, key+e.ID, recordedErasure{e, x.key}, x.at)
}

// eraseEntry stores the remains of an entry, also if the entry has not arrived, so that it is never stored.
func (x *eraser) eraseEntry(ctx context.Context, e, remains federation.Entry) error {
	stored, isStored, err := logdb.Find(ctx, x.tx, remains.ID)
	if err != nil || isStored && stored.Entry().IsErased() || x.alert != nil && x.alert.Erased == federation.EraseAlert {
		return err
	}
	row := logdb.RowOf(x.own, remains)
	if row.StrayAt = stored.StrayAt; !isStored {
		row.StrayAt = sqldb.Stamp(x.at) // retention keeps it if its alert or case is stored
	}
	remaining, err := logdb.Replace(ctx, x.tx, row)
	if x.remaining += remaining; err != nil {
		return err
	}
	if x.alert != nil {
		return x.announce(ctx, e)
	}
	return casedb.Apply(ctx, x.tx, x.head, x.own, []federation.Entry{e}, x.at)
}

func (x *eraser) eraseAlert(ctx context.Context, e federation.Entry, target federation.ErasureTarget) error {
	_, id, _ := e.Alert()
	ids := []string{id}
	if x.alert != nil {
		ids = sqldb.Distinct(append(ids, x.alert.ID))
	}
	for _, id := range ids {
		if err := outboxdb.DeleteMatching(ctx, x.tx, id, e.IsErasedIn); err != nil {
			return err
		}
	}
	if err := audiencedb.EraseSigned(ctx, x.tx, e); err != nil {
		return err
	}
	if target == federation.EraseAlert {
		remaining, err := logdb.EraseTimeline(ctx, x.tx, logdb.RowOf(x.own, e))
		if x.remaining += remaining; err == nil && x.alert != nil {
			err = notifydb.Erase(ctx, x.tx, x.alert.ID, x.at)
		}
		if err != nil {
			return err
		}
		if err := eraseReason(ctx, x.tx, id); err != nil {
			return err
		}
	} else if err := x.eraseFunctionNotes(ctx, e); err != nil {
		return err
	}
	if x.alert == nil {
		return nil
	}
	erased := x.alert.Erase(target, x.at, x.shareAt)
	if erased.Erased == x.alert.Erased && erased.Retraction == x.alert.Retraction {
		return nil
	}
	x.alert = &erased
	err := alertdb.SaveErased(ctx, x.tx, erased)
	if err == nil && target == federation.EraseAlert {
		err = functiondb.DeleteAbout(ctx, x.tx, erased.ID)
	} else if err == nil {
		err = functiondb.EraseResults(ctx, x.tx, erased.ID)
	}
	if err != nil {
		return err
	}
	return x.announce(ctx, e)
}

// eraseReason removes the reason of a retraction from the restrictions of a local alert.
func eraseReason(ctx context.Context, tx bun.IDB, id string) error {
	return restrictiondb.Rewrite(ctx, tx, restrictiondb.KeyAlert+id, func(r *federation.AlertRestriction) bool {
		hasReason := r.Retraction.HasOwnReason()
		r.Retraction = r.Retraction.Erased()
		return hasReason
	})
}

// IsErasedIn reports whether a message of a stream contains content that an erasure removes.
func IsErasedIn(message []byte, erasure federation.Entry) bool {
	return erasure.IsErasedIn(message) || indicatordb.IsErasedIn(message, erasure)
}

// HasErasedReason reports whether the copy of a restriction, as JSON, has a reason that an erasure removes.
func HasErasedReason(message []byte, erasure federation.Entry) bool {
	_, id, _ := erasure.Alert()
	var change restrictiondb.Restriction
	var r federation.AlertRestriction
	b, _ := erasure.Erasure()
	isOfAlert := json.Unmarshal(message, &change) == nil && change.Key == restrictiondb.KeyAlert+id
	return b.Target == federation.EraseAlert && isOfAlert && json.Unmarshal(change.Body, &r) == nil &&
		r.Retraction.HasOwnReason()
}

// eraseFunctionNotes erases the notes of own functions about an alert, because they can quote its raw log. It keeps
// those that this site has written after it erased the raw log. For a note of a peer, that is unknown.
func (x *eraser) eraseFunctionNotes(ctx context.Context, erasure federation.Entry) error {
	entries, err := logdb.EntriesAbout(ctx, x.tx, erasure.About)
	if err != nil {
		return err
	}
	isRepeated := x.alert != nil && x.alert.Erased != ""
	for _, e := range entries {
		isLater := isRepeated && e.Site == x.own && e.Order > erasure.Order
		if e.Kind != federation.EntryNote || !e.IsByFunction() || e.IsErased() || isLater {
			continue
		}
		note, err := e.Erasable()
		if err == nil {
			_, err = logdb.Replace(ctx, x.tx, logdb.RowOf(x.own, note.Remains(erasure)))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// announce lets open pages show the alert again.
func (x *eraser) announce(ctx context.Context, e federation.Entry) error {
	event := federation.Event{Kind: federation.AlertUpdated, At: sqldb.Stamp(x.at).Time, Alert: x.alert}
	return outboxdb.Enqueue(ctx, x.tx, x.at, outboxdb.EventMessage(x.own, event, x.alert.ID, "erased", e.ID))
}

// restoreErasure repeats an erasure that a restore has undone.
func restoreErasure(ctx context.Context, tx bun.Tx, own federation.SiteID, r recordedErasure, at time.Time) error {
	e := r.Entry
	if _, isValid := e.Erasure(); !isValid {
		return fmt.Errorf("the copy of the erasure %s is not valid", e.ID)
	}
	return withEraser(ctx, tx, own, e.About, at, func(x *eraser) error {
		x.key, x.shareAt = cmp.Or(r.AlertKey, x.key), at.Add(federation.RecoveryDelay)
		if err := logsync.StoreLost(ctx, tx, x.head, own, e, at); err != nil {
			return err
		}
		if err := x.extendRestored(ctx, e); err != nil {
			return err
		}
		return x.erase(ctx, e)
	})
}

// extendRestored sends the peers a restored erasure if they have returned its content before; see [logdb.Extend].
func (x *eraser) extendRestored(ctx context.Context, e federation.Entry) (err error) {
	b, _ := e.Erasure()
	if !b.IsForAll || e.Site != x.own {
		return nil
	}
	isNeeded := x.alert != nil && x.alert.MayHaveLeft() && e.IsNeededByHolderOf(*x.alert, x.at)
	if b.Target == federation.EraseIndicator {
		isNeeded, err = indicatordb.HasLeft(ctx, x.tx, e)
	}
	if err != nil || !isNeeded {
		return err
	}
	return logdb.Extend(ctx, x.tx, x.head, e, x.at)
}

// DueErasure is an erasure whose content is gone from the tables, and may still be in streams.
type DueErasure struct {
	federation.Entry
	// Obeyed is false if the author had no right to erase the content.
	Obeyed bool
	// CheckedAt is when the streams were searched last, or zero.
	CheckedAt time.Time
}

// EraseDue removes the content of the next erasure that is due from the tables. ok is false if none is due. The caller
// searches the streams, and then calls [Tables.FinishErasure].
func (s Tables) EraseDue(ctx context.Context, own federation.SiteID,
	at time.Time) (due DueErasure, ok bool, err error) {
	var rows []logdb.ErasureRow
	if err := s.db.Reader.NewSelect().Model(&rows).Where("due_at IS NOT NULL").
		Where("(due_at <= ? OR checked_at > ?)", sqldb.Stamp(at), sqldb.Horizon(at, 0)).Order("due_at").Limit(1).
		Scan(ctx); err != nil || len(rows) == 0 {
		return due, false, sqldb.Failed("looking for erasures", err)
	}
	row := rows[0]
	err = s.db.Write(ctx, "applying the erasure "+row.ID, func(ctx context.Context, tx bun.Tx) error {
		return withEraser(ctx, tx, own, row.About, at, func(x *eraser) error {
			due = DueErasure{Entry: federation.Entry{ID: row.ID}, CheckedAt: row.CheckedAt.Time}
			stored, isStored, err := logdb.Find(ctx, tx, row.ID)
			if err != nil || !isStored { // retention has deleted it with its alert or case
				return err
			}
			if due.Entry, due.Obeyed = stored.Entry(), row.Target != ""; due.Obeyed {
				return x.erase(ctx, due.Entry)
			}
			if due.Obeyed, err = x.obeys(ctx, due.Entry); err != nil || !due.Obeyed {
				return err
			}
			if err := x.erase(ctx, due.Entry); err != nil {
				return err
			}
			return x.record(ctx, due.Entry)
		})
	})
	return due, true, err
}

// A site repeats an erasure at doubling intervals, because content can be on its way while the site erases it.
const (
	firstRepetition = 30 * time.Second
	lastRepetition  = 30 * 24 * time.Hour
)

// FinishErasure cleans the files of the database, stores that the streams were searched at the given time, and sends
// the result to the author of the erasure if it is new.
func (s Tables) FinishErasure(ctx context.Context, own federation.SiteID, due DueErasure, at time.Time) error {
	result := federation.ErasureResultBody{Erased: due.Obeyed}
	if due.Obeyed {
		var err error
		if result.Remains, err = s.cleanFiles(ctx, due.CheckedAt.IsZero()); err != nil {
			return sqldb.Failed("cleaning the files after the erasure "+due.ID, err)
		}
	}
	return s.db.Write(ctx, "finishing the erasure "+due.ID, func(ctx context.Context, tx bun.Tx) error {
		return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
			row := logdb.ErasureRow{ID: due.ID}
			if err := tx.NewSelect().Model(&row).WherePK().Scan(ctx); err != nil {
				return err
			}
			if row.CheckedAt, row.DueAt = sqldb.Stamp(at), (sqldb.Timestamp{}); row.FirstAt.IsZero() || row.FirstAt.After(at) {
				row.FirstAt = row.CheckedAt
			}
			if age := at.Sub(row.FirstAt.Time); age < lastRepetition && due.Kind != "" {
				row.DueAt = sqldb.Stamp(at.Add(max(age, firstRepetition)))
			}
			if err := logdb.SaveErasure(ctx, tx, row, "first_at", "checked_at", "due_at"); err != nil ||
				due.Kind == "" || due.Site == own {
				return err
			}
			return answerErasure(ctx, tx, head, own, due, result, at)
		})
	})
}

func answerErasure(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, due DueErasure,
	result federation.ErasureResultBody, at time.Time) error {
	about := federation.AboutErasure(due.Site, due.ID)
	results, err := logdb.EntriesAbout(ctx, tx, about)
	if err != nil {
		return err
	}
	switch federation.ErasureStateAt(federation.Site{ID: own}, results).State {
	case federation.ErasureConfirmed:
		return nil
	case federation.ErasureRejected:
		if !due.Obeyed {
			return nil
		}
	default:
	}
	body, err := federation.Marshal(result)
	if err == nil {
		_, err = logdb.Append(ctx, tx, head, own, federation.Entry{
			Kind: federation.EntryErasureResult, About: about, TLP: federation.DefaultTLP, Body: body,
		}, at)
	}
	return err
}
