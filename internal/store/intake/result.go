package intake

import (
	"context"
	"net/http"
	"slices"
	"time"
	"uuid"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/policydb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// SaveAttempts stores attempts to call one own function in one transaction, with their results, an audit record per
// result and the event about them. It skips an attempt whose call has ended or changed, so each result is stored once.
// A result with a note, a triage or alerts needs [Tables.ApplyResult].
func (s Tables) SaveAttempts(ctx context.Context, own federation.SiteID, attempts []functiondb.Attempt,
	at time.Time) error {
	if len(attempts) == 0 {
		return nil
	}
	name := attempts[0].Call.Function
	return s.db.Piped(ctx, "storing results of the function "+name, func(ctx context.Context, p *sqldb.Pipe) error {
		head := sqldb.LockAudit(p)
		tx, err := p.Flush(ctx)
		if err != nil {
			return err
		}
		f, err := functiondb.Lock(ctx, tx, name)
		if err != nil {
			return err
		}
		current, err := functiondb.Current(ctx, tx, attempts)
		if err != nil {
			return err
		}
		return saveAttempts(ctx, p, own, f, current, *head, at)
	})
}

func saveAttempts(ctx context.Context, p *sqldb.Pipe, own federation.SiteID, f *functiondb.Locked,
	attempts []functiondb.Attempt, head access.Head, at time.Time) error {
	tx, err := p.Flush(ctx)
	if err != nil {
		return err
	}
	receipt, err := f.Receipt(ctx, tx, attempts)
	if err != nil {
		return err
	}
	if err := f.Save(ctx, p, attempts, at); err != nil {
		return err
	}
	if err := outboxdb.Add(p, outboxdb.Rows(ctx, at, receipt.Messages(own))); err != nil {
		return err
	}
	var audit []access.Entry
	var alertIDs []string
	for _, a := range attempts {
		if a.Result.IsEmpty() {
			continue
		}
		e := functionEntry(a.Call.Function)
		e.ID, e.At, e.Who, e.Result, e.RequestID = uuid.New().String(), at, a.Call.Function, http.StatusOK, a.Call.ID
		e.Action, e.Target = "result for "+string(a.Call.Event.Type), "/api/v1/functions/"+a.Call.Function
		e.Activity = activity.StoreResult.Of(a.Call.Function).With("alert", a.Call.AlertID)
		if a.Call.AlertID != "" {
			e.Target, alertIDs = "/api/v1/alerts/"+a.Call.AlertID, append(alertIDs, a.Call.AlertID)
		}
		audit = append(audit, e)
	}
	if len(audit) == 0 {
		return nil
	}
	events := outboxdb.ResultMessages(own, at, sqldb.Distinct(alertIDs), audit[0].ID)
	if err := outboxdb.Add(p, outboxdb.Rows(ctx, at, events)); err != nil {
		return err
	}
	return sqldb.AppendRecords(p, head, audit)
}

// functionEntry returns the part of an audit record that names a function.
func functionEntry(name string) access.Entry {
	return access.Entry{Kind: access.KindFunction, Name: federation.FunctionPrefix + name}
}

// ChangingResult is a successful attempt whose result has a note, a triage or alerts.
type ChangingResult struct {
	functiondb.Attempt
	Records []NewRecord // for the alerts of the result
	Share   ShareFunc   // for the changed alert
}

// ApplyResult is [Tables.SaveAttempts] for one result that changes or raises alerts. All of it is stored in one
// transaction. It returns the raised alerts. The parameter gate is the default outbound gate.
func (s Tables) ApplyResult(ctx context.Context, own federation.SiteID, gate federation.Gate, r ChangingResult,
	at time.Time) (raised StoredRecords, err error) {
	name := r.Call.Function
	// This record only names the author of new entries. Without Who, the transaction does not store it.
	ctx = access.WithChangeRecord(ctx, access.NewChangeRecord(functionEntry(name)))
	err = s.db.Piped(ctx, "applying a result of the function "+name, func(ctx context.Context, p *sqldb.Pipe) error {
		if len(r.Records) > 0 {
			p.LockNewRecords()
		}
		head, gates, policy := sqldb.LockAudit(p), policydb.AddGatesQuery(p, own, federation.Outbound), s.inForce.AddQuery(p)
		tx, err := p.Flush(ctx)
		if err != nil {
			return err
		}
		f, err := functiondb.Lock(ctx, tx, name)
		if err != nil {
			return err
		}
		if d := f.Definition(); r.Result.Triages() && !d.May(federation.MayTriage) ||
			len(r.Records) > 0 && !d.May(federation.MayRaise) {
			return fault.New(fault.Conflict, "the function %s has lost a right that its result needs", name)
		}
		if r.Call.AlertID != "" {
			if _, err := alertdb.Lock(ctx, tx, r.Call.AlertID); err != nil && !fault.Is(err, fault.NotFound) {
				return err
			}
		}
		current, err := functiondb.Current(ctx, tx, []functiondb.Attempt{r.Attempt})
		if err != nil || len(current) == 0 {
			return err
		}
		if len(r.Records) > 0 {
			if raised, err = s.raise(ctx, p, own, gate, r.Records); err != nil {
				return err
			}
			for _, stored := range raised.Records {
				current[0].Raised = append(current[0].Raised, stored.Alert.ID)
			}
		}
		if r.Result.Triages() || r.Result.Note != "" {
			t := triage{
				own: own, function: f.Definition(), result: r, at: at,
				gates: policydb.GatesIn(*gates, federation.Outbound, gate, (*policy).Gate()),
			}
			if current[0].Skipped, err = t.apply(ctx, p); err != nil {
				return err
			}
		}
		return saveAttempts(ctx, p, own, f, current, *head, at)
	})
	return raised, err
}

// triage applies the severity, status, owner and note of a result to its alert.
type triage struct {
	own      federation.SiteID
	function federation.OwnFunction
	gates    federation.Gates
	result   ChangingResult
	at       time.Time
}

func (t triage) apply(ctx context.Context, p *sqldb.Pipe) (skipped []string, err error) {
	tx, err := p.Flush(ctx)
	if err != nil {
		return nil, err
	}
	row, err := alertdb.Lock(ctx, tx, t.result.Call.AlertID)
	if err != nil {
		return nil, err
	}
	alert := row.Alert()
	entries, err := logdb.EntriesAbout(ctx, tx, federation.AboutOf(t.own, alert))
	if err != nil {
		return nil, err
	}
	r, skipped := t.result.Result.WithoutDecided(t.own, alert, entries)
	worse, err := worsening(ctx, tx, t.own, alert, t.result.Seen)
	if err != nil {
		return nil, err
	}
	if worse != "" {
		var outdated []string
		r, outdated = r.WithoutOutdated(alert, worse)
		skipped = append(skipped, outdated...)
	}
	if r.Severity != "" || r.Status != "" {
		after, err := alert.ApplyTriage(r, t.at)
		if err != nil {
			return nil, err
		}
		u, err := newUpdate(ctx, p, AlertChanges{Own: t.own, At: t.at, Messages: t.messages})
		if err != nil {
			return nil, err
		}
		if after, err = u.unmuteIfRisen(ctx, alert, after); err != nil {
			return nil, err
		}
		if alert, err = u.add(row, after); err != nil {
			return nil, err
		}
		if err := u.save(ctx); err != nil {
			return nil, err
		}
		if tx, err = p.Flush(ctx); err != nil {
			return nil, err
		}
	}
	return skipped, t.addEntries(ctx, tx, alert, r, entries)
}

func (t triage) messages(before, after federation.Alert) (out []outboxdb.Outgoing, err error) {
	if after.Version != before.Version {
		out, err = t.result.Share(t.gates, after)
	}
	event := federation.Event{Kind: federation.AlertUpdated, At: after.UpdatedAt, Alert: &after, Function: t.function.Name}
	return append(out, outboxdb.EventMessage(t.own, event, after.ID)), err
}

func (t triage) addEntries(ctx context.Context, tx bun.IDB, a federation.Alert, r federation.FunctionResult,
	existing []federation.Entry) error {
	var entries []logdb.NewEntry
	isOwner := func(o federation.Owner) bool { return o.Person == r.Owner }
	if r.Owner != "" && !slices.ContainsFunc(federation.Owners(existing), isOwner) {
		entries = append(entries, logdb.NewEntry{
			Kind: federation.EntryOwner,
			Body: federation.OwnerBody{Owner: r.Owner, Replaces: federation.ReplacedOwners(existing)},
		})
	}
	isRepeated := t.result.Call.Event.Replay && slices.ContainsFunc(existing, func(e federation.Entry) bool {
		function, text := e.FunctionNote()
		return e.Site == t.own && function == t.function.Name && text == r.Note
	})
	if r.Note != "" && !isRepeated {
		entries = append(entries, logdb.NewEntry{
			Kind: federation.EntryNote, Body: federation.NoteBody{Text: r.Note},
			ThisSiteOnly: !t.function.May(federation.MayShare) || !t.result.TLP.OrDefault().Shareable(),
		})
	}
	for _, n := range entries {
		if _, err := logdb.AppendAboutAlert(ctx, tx, t.own, a, n, t.at); err != nil {
			return err
		}
	}
	return nil
}
