package bench

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
	"uuid"

	"golang.org/x/sync/errgroup"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// lostTurns is the number of turns during the cut, and of the notes after it.
const lostMeshSites, lostTurns = 5, 20

var lostSites = []Workload{
	lostSite("lost-site", 2, true, "one of 5 whole sites under load, with a standby, is cut off, and a secondary is "+
		"killed for good; from the end of the cut until the other sites have its alerts, notes, owners and indicators; "+
		"fails if one is lost or duplicated; P99 is the time until all show a later note on one of its alerts"),
	lostSite("lost-site-relay", 2, false, "as lost-site, in relay mode"),
	lostSite("lost-primary", 0, true, "as lost-site, but the primary is killed"),
	lostSite("lost-primary-relay", 0, false, "as lost-primary, in relay mode"),
}

// lostSite returns the workload that loses the site with the index origin.
func lostSite(name string, origin int, isDirect bool, does string) Workload {
	return Workload{
		Name: name, Does: does, Baseline: "nothing", Unit: seconds, fixed: true, Goals: []Goal{atMost(60), p99AtMost(3000)},
		prepare: func(_ context.Context, b *testbed) (sides, error) {
			return sides{missing: "there is nothing to compare with", own: func(ctx context.Context) (_ Sample, err error) {
				m := servedMesh{isDefault: isDirect, hasStandby: true}
				if m.databases, err = b.createMeshDatabases(ctx, lostMeshSites); err != nil {
					return Sample{}, err
				}
				turns := min(max(b.scaled(lostTurns), lostMeshSites), lostTurns)
				lose := func(r *meshRun, ctx context.Context) error { return r.lose(ctx, origin) }
				return b.runMesh(ctx, m, lostMeshSites, turns, (*meshRun).waitForStandby, (*meshRun).raiseEverywhere, lose)
			}}, nil
		},
	}
}

// createMeshDatabases returns the DSNs of n new databases in PostgreSQL, or none with [Options.SQLite].
func (b *testbed) createMeshDatabases(ctx context.Context, n int) (dsns []string, err error) {
	if b.SQLite {
		return nil, nil
	}
	dsns, err = make([]string, n), b.startPostgres(ctx)
	for i := 0; i < n && err == nil; i++ {
		dsns[i], err = b.createDatabase(ctx, string(servedID(i)))
	}
	return dsns, err
}

// waitForStandby waits until each site has the roster that names the standby. Only then does the standby store signed
// messages.
func (r *meshRun) waitForStandby(ctx context.Context) error {
	return forEachSite(ctx, r.sites, func(ctx context.Context, s *servedSite) error {
		return waitFor(ctx, time.Second, func() error {
			topology, err := s.api.Topology(ctx)
			isStandby := func(s federation.Site) bool { return s.Role == federation.RoleStandby }
			if err == nil && !slices.ContainsFunc(topology.Sites, isStandby) {
				err = errors.New("no site is the standby")
			}
			return err
		})
	})
}

// loss is the phase of a [meshRun] in which a site is lost.
type loss struct {
	*meshRun
	origin *servedSite
	others []*servedSite // the first is a hub, and the last is cut off
	worked []string      // titles of the origin's alerts with entries; the first is older than the cut
	// want has the titles of the origin's alerts, the IDs of their notes, their owners and the origin's indicators.
	want map[string]*written
}

// lose removes the site with an index from the mesh while the others work.
func (r *meshRun) lose(ctx context.Context, origin int) error {
	l := &loss{
		meshRun: r, origin: r.sites[origin], others: slices.Delete(slices.Clone(r.sites), origin, origin+1),
		want: map[string]*written{},
	}
	r.interval = time.Second // a small scale must not increase the load
	r.journal.setStopped(l.origin.id)
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error { return r.work(groupCtx, l.others, math.MaxInt, outageBatch) })
	group.Go(func() error {
		defer r.isOver.Store(true)
		for _, step := range []func(context.Context) error{l.workDuringCut, l.measureAgreement, l.measureNotes} {
			if err := step(groupCtx); err != nil {
				return err
			}
		}
		return nil
	})
	if err := group.Wait(); err != nil {
		return err
	}
	r.sites = l.others
	if _, _, err := r.waitForArrivals(ctx, time.Time{}); err != nil {
		return err
	}
	return forEachSite(ctx, l.others, l.compare)
}

// workDuringCut cuts off a site. In each turn, the origin then raises alerts, takes one, and adds an indicator.
func (l *loss) workDuringCut(ctx context.Context) error {
	if _, err := l.chooseAlert(ctx); err != nil {
		return err
	}
	l.progress("cutting off a site ...")
	l.standbyProxy.Set(linkproxy.Cut)
	l.proxy.Set(linkproxy.Cut)
	for i := range l.turns {
		if err := errors.Join(backoff.Sleep(ctx, l.interval), l.raise(ctx, l.origin, outageBatch)); err != nil {
			return err
		}
		id, err := l.chooseAlert(ctx)
		if err != nil {
			return err
		}
		_, err = l.origin.api.AddIndicators(ctx, ask.NewIndicators{
			Reason: "an attack", Items: []ask.IndicatorInput{{Value: l.expect(fmt.Sprintf("attacker-%d.example", i))}},
		})
		if err := errors.Join(err, l.assign(ctx, l.origin, id)); err != nil {
			return err
		}
	}
	return l.waitForAgreement(ctx, l.others[:1]) // only the alerts that a hub has can reach all sites
}

// measureAgreement kills the origin, lets a site on each side of the cut take the same alert, and ends the cut.
func (l *loss) measureAgreement(ctx context.Context) error {
	l.progress("killing %s ...", l.origin.id)
	l.origin.isLost.Store(true)
	l.origin.kill()
	cut := l.others[len(l.others)-1]
	if l.compare(ctx, cut) == nil {
		return fmt.Errorf("%s was not cut off", cut.id)
	}
	for _, s := range l.others[len(l.others)-2:] {
		if err := l.assign(ctx, s, l.journal.alertID(s.id, l.worked[0])); err != nil {
			return err
		}
	}
	l.record("alerts, notes, owners and indicators of the lost site", float64(len(l.want)))
	repaired := time.Now()
	l.proxy.Set(linkproxy.Pass)
	l.standbyProxy.Set(linkproxy.Pass)
	err := l.waitForAgreement(ctx, l.others)
	l.sample.Value, l.sample.Memory = time.Since(repaired).Seconds(), peakMemory(l.others[0].process.id())
	return err
}

// measureNotes lets the remaining sites take turns to write a note, each when all show the previous one.
func (l *loss) measureNotes(ctx context.Context) error {
	l.progress("the sites agree after %.1f s, sending notes ...", l.sample.Value)
	notes, err := measureLatency(l.turns, func(i int) error {
		from, title := l.others[i%len(l.others)], l.worked[i]
		note, err := l.addNote(ctx, from, l.journal.alertID(from.id, title))
		if err != nil {
			return err
		}
		return forEachSite(ctx, l.others, func(ctx context.Context, s *servedSite) error {
			return s.waitForNote(ctx, l.journal.alertID(s.id, title), note)
		})
	})
	l.sample.P99 = notes.P99
	l.record("later note, median (ms)", notes.Value)
	return err
}

// expect adds a text to want, and returns it.
func (l *loss) expect(text string) string {
	l.want[text] = new(written)
	return text
}

// chooseAlert adds the alerts of the origin to want and the newest one to worked, and returns the ID of that one.
func (l *loss) chooseAlert(ctx context.Context) (string, error) {
	own, err := l.origin.alertsFrom(ctx, newAlert(federation.High).Source)
	if err != nil || len(own) == 0 {
		return "", errors.Join(fmt.Errorf("%s lists no alert", l.origin.id), err)
	}
	for _, a := range own {
		l.expect(a.Title)
	}
	l.worked = append(l.worked, own[0].Title)
	return own[0].ID, nil
}

// addNote writes a note, and returns its ID.
func (l *loss) addNote(ctx context.Context, s *servedSite, alertID string) (string, error) {
	note := ask.TimelineInput{ID: l.expect(uuid.New().String()), Kind: federation.EntryNote,
		Text: "Do not reboot the host."}
	if _, err := s.api.AppendTimeline(ctx, alertID, note); err != nil {
		return "", fmt.Errorf("writing a note at %s: %w", s.id, err)
	}
	return note.ID, nil
}

// assign makes a new person the owner of an alert, and writes a note.
func (l *loss) assign(ctx context.Context, s *servedSite, alertID string) error {
	owner := ask.TimelineInput{Kind: federation.EntryOwner, Owner: new(l.expect(fmt.Sprint("analyst-", len(l.want))))}
	if _, err := s.api.AppendTimeline(ctx, alertID, owner); err != nil {
		return fmt.Errorf("assigning an alert at %s: %w", s.id, err)
	}
	_, err := l.addNote(ctx, s, alertID)
	return err
}

func (l *loss) waitForAgreement(ctx context.Context, sites []*servedSite) error {
	return forEachSite(ctx, sites, func(ctx context.Context, s *servedSite) error {
		return waitFor(ctx, 500*time.Millisecond, func() error { return l.compare(ctx, s) })
	})
}

// compare returns an error unless a site has everything in want exactly once, and nothing else of the origin.
func (l *loss) compare(ctx context.Context, s *servedSite) error {
	copies, err := s.alertsFrom(ctx, federation.FederatedSource+string(l.origin.id))
	if err != nil {
		return err
	}
	var stored []string
	for _, a := range copies {
		if stored = append(stored, a.Title); slices.Contains(l.worked, a.Title) {
			if l.journal.alertID(s.id, a.Title) != a.ID {
				return fmt.Errorf("no event has reported the alert %s", a.ID)
			}
			found, err := s.notesAndOwners(ctx, a.ID)
			if err != nil {
				return err
			}
			stored = append(stored, found...)
		}
	}
	list, err := s.api.Indicators(ctx, federation.IndicatorQuery{Page: ask.Page{Limit: ask.MaxLimit}, Site: l.origin.id})
	for _, i := range list.Items {
		stored = append(stored, i.Value)
	}
	return errors.Join(err, checkOnce("alerts, notes, owners and indicators", l.want, stored))
}

// alertsFrom returns the IDs and titles of the alerts with a source, newest first.
func (s *servedSite) alertsFrom(ctx context.Context, source string) ([]federation.Alert, error) {
	all, err := apiclient.All(ctx, func(ctx context.Context, p ask.Page) (ask.List[federation.Alert], error) {
		return s.api.Alerts(ctx, ask.AlertFilter{Page: p, Source: source, Fields: []string{"id", "title"}})
	})
	return all.Items, err
}

// notesAndOwners returns the IDs of the notes on an alert, and the names of its owners.
func (s *servedSite) notesAndOwners(ctx context.Context, alertID string) (found []string, err error) {
	timeline, err := s.api.Timeline(ctx, alertID)
	for _, e := range timeline.Items {
		if e.Kind == federation.EntryNote {
			found = append(found, e.ID)
		}
	}
	for _, o := range timeline.Owners {
		found = append(found, o.Person)
	}
	return found, err
}

// waitForNote waits until the timeline of an alert has the note with an ID.
func (s *servedSite) waitForNote(ctx context.Context, alertID, id string) error {
	return waitFor(ctx, 50*time.Millisecond, func() error {
		found, err := s.notesAndOwners(ctx, alertID)
		if err == nil && !slices.Contains(found, id) {
			err = fmt.Errorf("the note %s has not arrived", id)
		}
		return err
	})
}
