package notify

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// unownedFor is the age up to which an alert without an owner causes a notification. It is shorter than storedFor, so
	// that no alert causes a second one.
	unownedFor = 7 * 24 * time.Hour
	// watchedAlerts is the highest number of alerts that one search for alerts without an owner examines per target.
	watchedAlerts = 10_000
	deletedAtOnce = 1000
)

// watch stores notifications about alerts without an owner and silent sources, and those that the database
// has lost. It also deletes old notifications.
func (n notify) watch(ctx context.Context) error {
	file, err := n.file.read()
	if err != nil {
		return err
	}
	failed := []error{n.recovery.Replay(ctx, subject.NotifyConsumer, n.collect)}
	for _, t := range file.Sorted() {
		failed = append(failed, n.watchOwners(ctx, file, t), n.watchSources(ctx, file, t))
	}
	at, err := n.clock.Read(ctx)
	if err == nil {
		_, err = n.store.DeleteNotifications(ctx, at.Cutoff(storedFor), deletedAtOnce)
	}
	return errors.Join(append(failed, err)...)
}

// watchOwners stores notifications about open alerts that have had no owner for the time that the target sets.
func (n notify) watchOwners(ctx context.Context, file *target.File, t *target.Target) error {
	if t.Unowned == nil {
		return nil
	}
	now := n.now()
	for _, severity := range federation.Severities() {
		if severity.Rank() < t.Unowned.MinSeverity.Rank() {
			break
		}
		q := federation.WorkQuery{
			State: federation.WorkOpen, Severity: severity, Since: now.Add(-unownedFor), Limit: federation.MaxPageLimit,
			After: federation.Cursor{At: now.Add(-time.Duration(t.Unowned.After)), ID: "0"}, // older than that
		}
		examined := 0
		for examined < watchedAlerts {
			page, err := n.store.PageWork(ctx, q)
			if err != nil {
				return err
			}
			if err := n.addUnowned(ctx, file, t, page.Items); err != nil {
				return err
			}
			if !page.More {
				break
			}
			examined += len(page.Items) + 1
			if q.After = page.SearchedTo; q.After.IsZero() {
				q.After = federation.CursorOf(page.Items[len(page.Items)-1])
			}
		}
		if examined >= watchedAlerts {
			if err := n.watchBehindStorm(ctx, file, t, q); err != nil {
				return err
			}
		}
	}
	return nil
}

// watchBehindStorm continues a search that has reached its limit, with one alert for each large rule.
func (n notify) watchBehindStorm(ctx context.Context, file *target.File, t *target.Target,
	q federation.WorkQuery) error {
	terms, err := query.ParseStored(fmt.Sprintf("status:needs_work severity:%s received:>=%s received:<=%s", q.Severity,
		q.Since.UTC().Format(time.RFC3339Nano), q.After.At.UTC().Format(time.RFC3339Nano)), n.now())
	if err != nil {
		return err
	}
	of := querydb.Selection{Query: terms, Own: n.bus.Site().ID}
	page, err := n.store.FoldAlerts(ctx, of, federation.Cursor{}, q.Limit)
	if err != nil {
		return err
	}
	return n.addUnowned(ctx, file, t, page.Items)
}

func (n notify) addUnowned(ctx context.Context, file *target.File, t *target.Target, alerts []federation.Alert) error {
	owners, err := n.store.OwnersOf(ctx, n.bus.Site().ID, alerts)
	if err != nil {
		return err
	}
	var all []federation.Notification
	for _, a := range alerts {
		if len(owners[a.ID]) > 0 || federation.WorkClosedAtOrigin.Matches(a) || a.IsBackfilled() {
			continue
		}
		one, err := file.AlertNotification(t, n.bus.Site().ID, federation.NotifyUnowned, a, n.now())
		if err != nil {
			return err
		}
		all = append(all, one)
	}
	return n.queue(ctx, n.bus.Site().ID, all)
}

// silentSources returns the time of the last record of each sensor that has been silent for too long for a target.
func (n notify) silentSources(ctx context.Context, t *target.Target) (map[string]time.Time, error) {
	all := map[string]time.Time{}
	for source, after := range t.SilentSources {
		last, err := n.store.LastRecordUpTo(ctx, source, n.now())
		if err != nil {
			return nil, err
		}
		if n.now().Sub(last) >= time.Duration(after) {
			all[source] = last
		}
	}
	return all, nil
}

// watchSources stores notifications about silent sources. An Alertmanager gets them as problems.
func (n notify) watchSources(ctx context.Context, file *target.File, t *target.Target) error {
	silent, err := n.silentSources(ctx, t)
	if err != nil || t.Kind == target.Alertmanager {
		return err
	}
	var all []federation.Notification
	for source, last := range silent {
		one, err := file.SilenceNotification(t, source, last, n.now())
		if err != nil {
			return err
		}
		all = append(all, one)
	}
	return n.queue(ctx, "", all)
}
