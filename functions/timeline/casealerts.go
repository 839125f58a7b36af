package timeline

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// idsAtOrigin returns the IDs that alerts have at the sites that raised them. An ID that this site does not know stays
// as it is, because a case can contain alerts that are not stored here.
func (t timeline) idsAtOrigin(ctx context.Context, ids []string) ([]string, error) {
	stored, err := t.store.AlertsOf(ctx, ids)
	ids = slices.Clone(ids)
	for i, id := range ids {
		if origin := stored[id].Origin; origin != nil {
			ids[i] = origin.AlertID
		}
	}
	return distinct(ids), err
}

// removals returns the entries that remove alerts from a case. It skips alerts that are removed already.
func (w caseChange) removals() ([]logdb.NewEntry, error) {
	var all []logdb.NewEntry
	for _, id := range w.in.Alerts {
		hasID := func(a federation.CaseAlert) bool { return a.ID == id }
		if i := slices.IndexFunc(w.c.Alerts, hasID); i >= 0 {
			body := federation.CaseAlertBody{Origin: w.c.Alerts[i].Origin, ID: id}
			all = append(all, logdb.NewEntry{Kind: federation.EntryAlertRemoved, Body: body})
		} else if !slices.ContainsFunc(w.c.RemovedAlerts, hasID) {
			return nil, fault.New(fault.NotFound, "the case has no alert %q", id)
		}
	}
	return all, nil
}

// closeAlerts closes those alerts of a closed case that are open at this site. It returns those that stay open, because
// they are worse than what was seen of them.
func (t timeline) closeAlerts(ctx context.Context, c federation.Case,
	seen map[string]federation.Seen) (worse []ask.AlertUpdated, err error) {
	open, err := t.openAlerts(ctx, c)
	if err != nil {
		return nil, err
	}
	// Sites that do not participate in the case read the reason, so it omits the title.
	update := ask.AlertsUpdate{Status: c.Verdict.AlertStatus(), Reason: "Closed with its case", Seen: seen}
	if c.Verdict != "" {
		update.Reason += ": " + c.Verdict.Words()
	}
	for update.IDs = range slices.Chunk(open, ask.MaxUpdates) {
		audited := withNextRecord(ctx, activity.OfPatch(update.Patch()).With("case", c.ID))
		done, err := function.Ask(audited, t.bus, t.bus.Site().ID, ask.UpdateAlerts, update)
		if err != nil {
			return nil, err
		}
		for _, a := range done.Items {
			if a.Worse != "" {
				worse = append(worse, a)
			} else if a.Problem != "" {
				return nil, fault.New(fault.Conflict, "alert %s: %s", a.ID, a.Problem)
			}
		}
	}
	return worse, nil
}

// worseAlertsStayOpen returns the error that lists the result of [timeline.closeAlerts], or nil if it is empty.
func worseAlertsStayOpen(worse []ask.AlertUpdated) error {
	if len(worse) == 0 {
		return nil
	}
	const listed = 20
	var reasons []string
	for _, a := range worse[:min(len(worse), listed)] {
		reasons = append(reasons, a.ID+" ("+a.Worse+")")
	}
	if len(worse) > listed {
		reasons = append(reasons, fmt.Sprintf("and %d more", len(worse)-listed))
	}
	return fault.New(fault.Conflict, "the case is closed, but these alerts have become worse, and stay open: %s. Look at "+
		"them, and close each with auroramesh alerts set-status ID STATUS --seen SEVERITY, or in the console",
		strings.Join(reasons, ", "))
}

// openAlerts returns the IDs at this site of the alerts of a case that are not closed here.
func (t timeline) openAlerts(ctx context.Context, c federation.Case) (open []string, err error) {
	byOrigin := map[federation.SiteID][]string{}
	for _, a := range c.Alerts {
		byOrigin[a.Origin] = append(byOrigin[a.Origin], a.ID)
	}
	for origin, all := range byOrigin {
		for ids := range slices.Chunk(all, ask.MaxLimit) {
			stored, err := t.storedAlerts(ctx, origin, ids)
			if err != nil {
				return nil, err
			}
			for _, a := range stored {
				if !federation.WorkClosed.Matches(a) {
					open = append(open, a.ID)
				}
			}
		}
	}
	return open, nil
}

// storedAlerts returns those alerts of a site that are stored here. The IDs are those at that site.
func (t timeline) storedAlerts(ctx context.Context, origin federation.SiteID,
	ids []string) ([]federation.Alert, error) {
	if origin != t.bus.Site().ID {
		return t.store.AlertsByOrigin(ctx, origin, ids)
	}
	stored, err := t.store.AlertsOf(ctx, ids)
	return slices.Collect(maps.Values(stored)), err
}

// withNextRecord returns ctx with an audit record for a further change by the same request. The record also tells the
// next function who the person is, and one that is stored already is not sent again.
func withNextRecord(ctx context.Context, a access.Activity) context.Context {
	record := access.ChangeRecordOf(ctx)
	if record == nil {
		return ctx
	}
	e := record.Entry()
	e.ID, e.Target, e.Activity = uuid.NewV7().String(), e.Target+"#alerts", a
	return access.WithChangeRecord(ctx, access.NewChangeRecord(e))
}

// alertsStayOpen returns the error for a case that is closed although some of its alerts are not.
func alertsStayOpen(cause error) error {
	f := fault.Of(cause)
	if f.Code == fault.Internal {
		return fmt.Errorf("closing the alerts of a closed case: %w", cause)
	}
	return fault.New(f.Code, "the case is closed, but some of its alerts are not (%s): repeat the request", f.Message)
}
