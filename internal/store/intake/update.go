package intake

import (
	"context"
	"database/sql"
	"errors"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/mutedb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// UpdateAlert changes an alert by the rules of [federation.Alert.Apply] and returns the changed alert. If the change
// has no effect, nothing is written. If the alert may no longer leave this site, its unpublished older versions are
// deleted from the outbox.
//
// The parameter own is the site that changes the alert. If it is not empty, a new status is also added to the timeline
// of the alert.
//
// The parameter out is a function that gets the alert before and after the change and returns messages. These messages
// are added to the outbox in the same transaction. The function may be nil.
func (s Tables) UpdateAlert(ctx context.Context, own federation.SiteID, id string,
	patch federation.AlertPatch, at time.Time,
	out func(before, after federation.Alert) ([]outboxdb.Outgoing, error)) (federation.Alert, error) {
	results, err := s.UpdateAlerts(ctx, AlertChanges{Own: own, IDs: []string{id}, Patch: patch, At: at, Messages: out})
	if err != nil {
		return federation.Alert{}, err
	}
	if err := results[0].Err; err != nil {
		return federation.Alert{}, sqldb.Failed("changing the alert "+id, err)
	}
	return results[0].Alert, nil
}

// AlertChanges is one change of several alerts. [Tables.UpdateAlert] describes the fields.
type AlertChanges struct {
	Own   federation.SiteID
	IDs   []string
	Patch federation.AlertPatch
	At    time.Time
	// Seen has what the author of a closure has seen, by the ID of the alert. Patch.Seen applies to the other alerts.
	Seen map[string]federation.Seen
	// Messages is the parameter out. If it returns an error, only that alert stays unchanged.
	Messages func(before, after federation.Alert) ([]outboxdb.Outgoing, error)
	// WithEvents adds the events about the changed alerts to the outbox.
	WithEvents bool
}

// ChangedAlert is an alert after [Tables.UpdateAlerts], or the reason why its change was rejected.
type ChangedAlert struct {
	Alert     federation.Alert
	IsChanged bool
	Err       error
	// Worse says how the alert is worse than what was seen of it, if that is why its closure was rejected.
	Worse string
}

// UpdateAlerts is [Tables.UpdateAlert] for several alerts in one transaction. It returns one result per ID.
func (s Tables) UpdateAlerts(ctx context.Context, c AlertChanges) ([]ChangedAlert, error) {
	byID := make(map[string]ChangedAlert, len(c.IDs))
	err := s.db.Piped(ctx, "changing "+countAlerts(len(c.IDs)), func(ctx context.Context, p *sqldb.Pipe) error {
		if len(c.IDs) > 1 {
			p.LockNewRecords() // records lock their alerts in another order
		}
		u, err := newUpdate(ctx, p, c)
		if err != nil {
			return err
		}
		rows, err := alertdb.LockRows(ctx, u.tx, "id", c.IDs)
		if err != nil {
			return err
		}
		var accepted []string
		for _, row := range rows {
			if byID[row.ID], err = u.apply(ctx, row); err != nil {
				return err
			}
			if byID[row.ID].Err == nil {
				accepted = append(accepted, row.ID)
			}
		}
		if len(accepted) == 0 {
			return errAllRejected
		}
		access.ChangeRecordOf(ctx).SetObjectIDs(activity.Alert, accepted...)
		return u.save(ctx)
	})
	if err != nil && !errors.Is(err, errAllRejected) {
		return nil, err
	}
	results := make([]ChangedAlert, len(c.IDs))
	for i, id := range c.IDs {
		var isStored bool
		if results[i], isStored = byID[id]; !isStored {
			results[i].Err = alertdb.NameIfMissing(sql.ErrNoRows, id)
		}
	}
	return results, nil
}

// errAllRejected rolls a transaction back, so that the audit log does not record its request as successful.
var errAllRejected = errors.New("all changes were rejected")

// update collects the writes for changed alerts.
type update struct {
	AlertChanges
	p         *sqldb.Pipe
	tx        bun.IDB
	isHolding bool

	changes  []alertdb.Change
	statuses []logdb.StatusChange
	out      []outboxdb.Outgoing
}

func newUpdate(ctx context.Context, p *sqldb.Pipe, c AlertChanges) (u *update, err error) {
	u = &update{AlertChanges: c, p: p}
	if u.tx, err = p.Flush(ctx); err == nil {
		u.isHolding, err = restrictiondb.IsHolding(ctx, u.tx)
	}
	return u, err
}

// apply applies the patch to a locked alert. It returns an error only if the database fails.
func (u *update) apply(ctx context.Context, row alertdb.Row) (r ChangedAlert, err error) {
	before := row.Alert()
	switch r.Alert, r.Err = before.Apply(u.Patch, u.At); {
	case r.Err != nil:
	case reflect.DeepEqual(r.Alert, before):
		err = u.confirmStatus(ctx, before)
	default:
		if r.Alert.IsClosed() && !before.IsClosed() {
			worse, err := worsening(ctx, u.tx, u.Own, before, u.seenOf(before))
			if err != nil || worse != "" {
				return ChangedAlert{Err: worseError(before, worse), Worse: worse}, err
			}
		}
		if r.Alert, err = u.unmuteIfRisen(ctx, before, r.Alert); err != nil {
			return r, err
		}
		r.Alert, r.Err = u.add(row, r.Alert)
		if r.IsChanged = r.Err == nil; r.IsChanged {
			r.Alert = alertdb.RowOf(r.Alert).Alert() // with the times as they are stored
		}
	}
	return r, err
}

// seenOf returns what the author of the change has seen of an alert, or nil.
func (u *update) seenOf(a federation.Alert) *federation.Seen {
	if seen, ok := u.Seen[a.ID]; ok {
		return &seen
	}
	return u.Patch.Seen
}

// unmuteIfRisen returns a muted alert to the queue if a change has raised its severity above the limit of its rule.
func (u *update) unmuteIfRisen(ctx context.Context, before, after federation.Alert) (federation.Alert, error) {
	if !after.IsMuted() || after.Severity.Rank() <= before.Severity.Rank() {
		return after, nil
	}
	rules, err := mutedb.Rules(ctx, u.tx)
	isExceeded := slices.ContainsFunc(rules, func(r federation.MuteRule) bool {
		return r.ID == after.MutedBy && !r.Covers(after.Severity)
	})
	if isExceeded {
		after, _ = after.Unmute(u.At).NextVersion(u.At) // the version of the change is still that of a muted alert
	}
	return after, err
}

// add collects the new state of a locked alert with its entry and messages, and returns it as it will be stored.
func (u *update) add(row alertdb.Row, after federation.Alert) (federation.Alert, error) {
	before := row.Alert()
	// While the site holds its alerts, it creates no version. A peer can then still return one that this site has lost.
	if u.isHolding && after.Version != before.Version && !after.Withheld() {
		after.Version = before.Version
		after = after.Postpone(u.At)
	}
	if u.Messages != nil {
		messages, err := u.Messages(before, after)
		if err != nil {
			return federation.Alert{}, err
		}
		u.out = append(u.out, messages...)
	}
	u.changes = append(u.changes, alertdb.Change{Was: row, Now: after})
	if u.Own != "" && (after.Status != before.Status || hasReason(u.Patch)) {
		u.addStatus(before.Status, after)
	}
	return after, nil
}

// save writes the collected changes.
func (u *update) save(ctx context.Context) error {
	if err := alertdb.Replace(ctx, u.tx, u.p, u.At, u.changes...); err != nil {
		return err
	}
	if err := logdb.ShareEntries(ctx, u.tx, u.changes...); err != nil {
		return err
	}
	if err := logdb.ShareOwners(ctx, u.tx, u.Own, u.changes, u.At); err != nil {
		return err
	}
	if err := logdb.AppendStatuses(ctx, u.p, u.Own, u.statuses, u.At); err != nil {
		return err
	}
	for _, c := range u.changes {
		if err := u.restrict(ctx, c.Was.Alert(), c.Now); err != nil {
			return err
		}
	}
	return outboxdb.Add(u.p, outboxdb.Rows(ctx, u.At, append(u.out, u.events()...)))
}

// restrict records a new restriction of a local alert, and deletes the versions that must not leave any more.
func (u *update) restrict(ctx context.Context, before, after federation.Alert) error {
	if after.Origin != nil {
		return nil
	}
	hasWaitChanged := !before.Tracking.Recovery.EditedAt.Equal(after.Tracking.Recovery.EditedAt)
	if r := after.Restriction(); !r.DecidesLike(before.Restriction()) || hasWaitChanged {
		if err := restrictiondb.Record(ctx, u.tx, restrictiondb.KeyAlert+after.ID, r, u.At); err != nil {
			return err
		}
	}
	if u.Messages == nil || !after.Withheld() {
		return nil
	}
	return outboxdb.DeleteUnpublished(ctx, u.tx, after.ID, after.Version)
}

func (u *update) events() (out []outboxdb.Outgoing) {
	if !u.WithEvents {
		return nil
	}
	var ofStatus []federation.Event
	for i := range u.changes {
		a := &u.changes[i].Now
		e := federation.Event{Kind: federation.AlertUpdated, At: a.UpdatedAt, Alert: a}
		if u.Patch.Edits() || a.Status == federation.New {
			out = append(out, outboxdb.EventMessage(u.Own, e, a.ID))
		} else {
			ofStatus = append(ofStatus, e)
		}
	}
	return append(out, outboxdb.StatusMessages(u.Own, ofStatus)...)
}

// confirmStatus adds an entry for a patch with the status that the alert already has, if the person adds a reason or
// confirms the status that an own function has set.
func (u *update) confirmStatus(ctx context.Context, a federation.Alert) error {
	if u.Own == "" || u.Patch.Status == "" {
		return nil
	}
	if !hasReason(u.Patch) {
		entries, err := logdb.EntriesAbout(ctx, u.tx, federation.AboutOf(u.Own, a))
		entries = slices.DeleteFunc(entries, func(e federation.Entry) bool {
			return e.Kind != federation.EntryStatus || e.Site != u.Own
		})
		if err != nil || len(entries) == 0 || !entries[len(entries)-1].IsByFunction() {
			return err
		}
	}
	u.addStatus(a.Status, a)
	return nil
}

func hasReason(patch federation.AlertPatch) bool {
	return patch.Status != "" && strings.TrimSpace(patch.Reason) != ""
}

func (u *update) addStatus(from federation.AlertStatus, a federation.Alert) {
	seen := u.seenOf(a)
	u.statuses = append(u.statuses, logdb.StatusChange{
		Alert: a, AcceptsAssets: seen != nil && seen.AcceptsAssets,
		Body: federation.StatusBody{From: from, To: a.Status, Reason: strings.TrimSpace(u.Patch.Reason)},
	})
}
