package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"uuid"

	"golang.org/x/sync/errgroup"

	"github.com/auroramesh/auroramesh/internal/demo/history"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// logsAreRead holds at a site whose peers need nothing more of its log.
const logsAreRead = `NOT EXISTS (SELECT 1 FROM log_peers WHERE gaps LIKE '%"tasks"%' OR
	sent < (SELECT position FROM site_log_head))`

// await waits until a condition in SQL holds in the databases of the sites with the given indexes.
func (m *agedMesh) await(ctx context.Context, condition string, sites ...int) error {
	ctx, cancel := context.WithTimeout(ctx, meshTimeout)
	defer cancel()
	for _, i := range sites {
		db, err := openSiteDB(m.databases[i])
		if err != nil {
			return err
		}
		err = waitFor(ctx, 50*time.Millisecond, func() error {
			var holds bool
			if err := db.QueryRow(ctx, "SELECT "+condition).Scan(&holds); err != nil || holds {
				return err
			}
			return fmt.Errorf("%s has not reached the state %s", m.sites[i].id, condition)
		})
		if err := errors.Join(err, db.Close()); err != nil {
			return errors.Join(err, m.sites[i].process.stderrError())
		}
	}
	return nil
}

// writeNote writes a note on the newest open alert of a site, and returns a function that waits until a site shows it.
func (m *agedMesh) writeNote(ctx context.Context, from int) (awaitAt func(site int) error, err error) {
	api := m.sites[from].api
	note := ask.TimelineInput{ID: uuid.New().String(), Kind: federation.EntryNote, Text: "Still open."}
	open, err := api.QueryAlerts(ctx, ask.QueryRequest{Query: "status:needs_work severity:high origin:local", Limit: 1})
	if err != nil || len(open.Items) == 0 {
		return nil, errors.Join(errors.New("found no open alert for a note"), err)
	}
	_, err = api.AppendTimeline(ctx, open.Items[0].ID, note)
	return func(site int) error {
		return forEachSite(ctx, m.sites[site:site+1], func(ctx context.Context, s *servedSite) error {
			return waitFor(ctx, 50*time.Millisecond, func() error {
				found, err := s.api.QueryAlerts(ctx, ask.QueryRequest{Query: "id:" + open.Items[0].ID})
				var notes []string
				if len(found.Items) > 0 {
					notes, err = s.notesAndOwners(ctx, found.Items[0].ID)
				}
				if err == nil && !slices.Contains(notes, note.ID) {
					err = errors.New("a note has not arrived")
				}
				return err
			})
		})
	}, err
}

// measureJoin lets a third site join. Its traffic counts until it has all that it gets.
func (m *agedMesh) measureJoin(ctx context.Context, shift history.Shift) error {
	m.progress("a site joins ...")
	var notes []func(int) error
	for i, s := range m.sites {
		awaitAt, errNote := m.writeNote(ctx, i)
		_, err := s.api.AddIndicators(ctx,
			ask.NewIndicators{Reason: "today", Items: []ask.IndicatorInput{{Value: "new.example"}}})
		if notes = append(notes, awaitAt); err != nil || errNote != nil {
			return errors.Join(errNote, err)
		}
	}
	begun := time.Now()
	if err := m.join(ctx, true); err != nil {
		return err
	}
	if err := m.sites[2].serve(ctx); err != nil {
		return err
	}
	const hasIndicators = "(SELECT count(*) FROM indicators WHERE reason = 'today') = 2"
	if err := errors.Join(notes[0](2), notes[1](2), m.await(ctx, hasIndicators, 2)); err != nil {
		return err
	}
	m.figures[joinTime] = time.Since(begun).Seconds()
	const isReconciled = "(SELECT count(*) FROM reconciliations WHERE direction = 'inbound' AND lost + pending = 0) = 2"
	const shiftsPerWeek = 7 * 24 * time.Hour / shiftLength
	hasWeek := fmt.Sprint("(SELECT count(*) FROM alerts) >= ", int(shiftsPerWeek)*shift.Shared)
	err := errors.Join(m.await(ctx, hasWeek, 2), m.await(ctx, isReconciled, 2), m.await(ctx, logsAreRead, 0, 1))
	m.joinBytes = float64(m.proxy.Forwarded())
	m.figures["traffic of the join (MB)"] = m.joinBytes / 1e6
	m.progress("it had the notes after %.1f s, and everything after %.1f MB", m.figures[joinTime], m.joinBytes/1e6)
	return err
}

// measureChanges changes what the second site, which has the longer log, shares with the first.
func (m *agedMesh) measureChanges(ctx context.Context) error {
	setGate := func(g federation.GateSetting) change {
		return func(ctx context.Context) (func(int) error, error) {
			_, err := m.sites[1].api.SetGate(ctx, ask.GateOf{Peer: m.sites[0].id, Direction: federation.Outbound}, g)
			if err != nil {
				return nil, err
			}
			return m.writeNote(ctx, 1)
		}
	}
	for _, c := range []struct {
		name string
		do   change
	}{
		{"a wider gate", setGate(federation.GateSetting{MinSeverity: federation.Medium})},
		{"a stricter gate", setGate(federation.GateSetting{ExceptSources: []string{"honeypot"}})},
		{"a hold", m.holdAndResume},
	} {
		if err := m.measureChange(ctx, c.name, c.do); err != nil {
			return err
		}
	}
	awaitLost, err := m.restore(ctx)
	if err != nil {
		return err
	}
	err = m.measureChange(ctx, "a restore", func(ctx context.Context) (func(int) error, error) {
		there, errThere := m.writeNote(ctx, 0)
		back, err := m.writeNote(ctx, 1)
		return func(int) error { return errors.Join(there(1), back(0)) }, errors.Join(errThere, err)
	})
	if err != nil {
		return err
	}
	return awaitLost(1)
}

// change returns at its end, with the function that waits for a note.
type change func(context.Context) (awaitAt func(site int) error, err error)

// measureChange raises alerts at both old sites from the start of a change until all its work is done.
func (m *agedMesh) measureChange(ctx context.Context, name string, do change) error {
	running, stop := context.WithCancel(ctx)
	var raising errgroup.Group
	var slowest [2]time.Duration
	for i := range slowest {
		raising.Go(func() (err error) {
			for ok := true; ok && err == nil; ok = backoff.Sleep(running, 100*time.Millisecond) == nil {
				begun := time.Now()
				var raised apiclient.RaisedRecord
				raised, err = m.sites[i].api.RaiseRecord(ctx, newAlert(federation.Low))
				if slowest[i] = max(slowest[i], time.Since(begun)); err == nil { // the open work must stay the same
					_, err = m.sites[i].api.Update(ctx, raised.ID, federation.AlertPatch{Status: federation.Resolved})
				}
			}
			return err
		})
	}
	awaitAt, err := do(ctx)
	ended := time.Now()
	if err == nil {
		err = awaitAt(0)
	}
	note := toMilliseconds(time.Since(ended))
	if err == nil {
		err = errors.Join(backoff.Sleep(ctx, time.Second),
			m.await(ctx, `NOT EXISTS (SELECT 1 FROM log_peers WHERE gaps LIKE '%"tasks"%')`, 1, 0))
	}
	stop()
	if err := errors.Join(err, raising.Wait()); err != nil {
		return fmt.Errorf("measuring %s: %w", name, err)
	}
	alert := toMilliseconds(max(slowest[0], slowest[1]))
	m.progress("after %s: note %.0f ms, slowest alert %.0f ms, all work done after %.1f s", name, note, alert,
		time.Since(ended).Seconds())
	m.figures[slowestNote] = max(m.figures[slowestNote], note)
	m.figures[slowestAlert] = max(m.figures[slowestAlert], alert)
	return nil
}

// holdAndResume ends a hold after the peers have passed a note.
func (m *agedMesh) holdAndResume(ctx context.Context) (func(int) error, error) {
	st, err := store.Open(ctx, m.databases[1])
	if err != nil {
		return nil, err
	}
	_, err = st.SetHold(ctx, federation.HoldRebuilt, true, time.Now())
	awaitAt, errNote := m.writeNote(ctx, 1)
	position, errPosition := st.LogPosition(ctx)
	if err := errors.Join(err, errNote, errPosition, st.Close()); err != nil {
		return nil, err
	}
	if err := m.await(ctx, fmt.Sprint("(SELECT min(sent) FROM log_peers) >= ", position), 1); err != nil {
		return nil, err
	}
	_, err = m.sites[1].run(ctx, "sharing", "resume", "--yes")
	return awaitAt, err
}

// restore starts the second site with a copy of its database that lacks a note, and returns the function that waits
// for this note.
func (m *agedMesh) restore(ctx context.Context) (awaitAt func(int) error, err error) {
	m.progress("copying a database ...")
	s := m.sites[1]
	m.noteMemory()
	s.kill()
	backup := m.databases[1] + "-backup"
	if path, isFile := strings.CutPrefix(m.databases[1], "sqlite:"); isFile {
		err = errors.Join(copyFile(path, path+"-backup"), copyFile(path+"-wal", path+"-backup-wal"))
	} else {
		backup, err = m.b.cloneDatabase(ctx, string(s.id), "backup")
	}
	if err := errors.Join(err, flushDisk(ctx), s.serve(ctx)); err != nil {
		return nil, err
	}
	if awaitAt, err = m.writeNote(ctx, 1); err == nil {
		err = awaitAt(0)
	}
	s.kill()
	m.databases[1], s.env = backup, append(s.env, "DATABASE_URL="+backup)
	return awaitAt, errors.Join(err, s.serve(ctx))
}
