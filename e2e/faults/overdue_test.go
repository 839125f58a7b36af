//go:build linux

package faults_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// tracer is an alert that each site must get, with a note unless the site has rejected that.
type tracer struct {
	origin      *node
	alert, note string
	at          time.Time
}

// isAt reports whether a site has the alert and the note. A site that does not answer has neither.
func (c tracer) isAt(ctx context.Context, n *node) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	found, err := n.api.QueryAlerts(ctx, ask.QueryRequest{Query: "id:" + c.alert})
	if err != nil || len(found.Items) == 0 {
		return false
	}
	timeline, err := n.api.Timeline(ctx, found.Items[0].ID)
	return err == nil && strings.Contains(fmt.Sprint(timeline), c.note)
}

// isOverdue reports whether the origin, which may have been restored, has what another site lacks.
func (c tracer) isOverdue(ctx context.Context, sites []*node) bool {
	return slices.ContainsFunc(sites, func(n *node) bool { return !c.isAt(ctx, n) }) && c.isAt(ctx, c.origin)
}

// namedProblems returns the urgent problems that the sites name, the other ones, and the errors of the requests.
func namedProblems(ctx context.Context, sites []*node) (urgent, others []string, failed error) {
	for _, n := range sites {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		list, err := n.api.Problems(ctx)
		cancel()
		failed = errors.Join(failed, err)
		for _, p := range list.Items {
			if text := n.id + ": " + p.Title + ". " + problems.Cause(p); problems.IsUrgent(p.Kind) {
				urgent = append(urgent, text)
			} else {
				others = append(others, text)
			}
		}
	}
	return urgent, others, failed
}

// watchOverdue sends tracers from the sites in turn, and fails the test if one is overdue by a minute while no site
// names an urgent problem. named counts how often one does.
func (m *mesh) watchOverdue() (named *atomic.Int32, stop func()) {
	ctx, cancel := context.WithCancel(m.t.Context())
	sites, named := slices.Clone(m.sites), new(atomic.Int32)
	var watching sync.WaitGroup
	watching.Go(func() {
		var sent []tracer
		for i := 0; backoff.Sleep(ctx, 2*time.Second) == nil; i++ {
			sent = append(sent, m.sendTracer(context.WithoutCancel(ctx), sites[i%len(sites)])...)
			for ; len(sent) > 0 && time.Since(sent[0].at) > time.Minute; sent = sent[1:] {
				if !sent[0].isOverdue(ctx, sites) {
					continue
				}
				if urgent, _, err := namedProblems(ctx, sites); len(urgent) > 0 {
					named.Add(1)
				} else if err == nil && sent[0].isOverdue(ctx, sites) {
					m.t.Errorf("the alert %s of %s or its note is overdue, but no site names a problem", sent[0].alert, sent[0].origin.id)
				}
			}
		}
	})
	stop = func() { cancel(); watching.Wait() }
	m.t.Cleanup(stop)
	return named, stop
}

func (m *mesh) sendTracer(ctx context.Context, n *node) []tracer {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	a := m.load.next(n.id)
	a.Severity, a.TLP = federation.High, federation.TLPGreen
	stored, _, _, err := n.api.Raise(ctx, a)
	if err != nil {
		return nil
	}
	c := tracer{origin: n, alert: stored.ID, at: time.Now()}
	if e, err := n.api.AppendTimeline(ctx, stored.ID, ask.TimelineInput{Kind: federation.EntryNote, Text: "tracer"}); err == nil {
		c.note = e.ID
	}
	return []tracer{c}
}

// awaitNoProblem waits until each site answers, and names no problem.
func (m *mesh) awaitNoProblem() {
	m.t.Helper()
	began, last := time.Now(), ""
	natstest.Within(m.t, settling, "no site names a problem", func() bool {
		urgent, others, err := namedProblems(m.t.Context(), m.sites)
		if text := fmt.Sprint(urgent, others, err); text != last {
			last = text
			m.t.Logf("problems after %.0f s: %.400s", time.Since(began).Seconds(), text)
		}
		return len(urgent)+len(others) == 0 && err == nil
	})
}

// The faults of a schedule rarely last a minute, so this test keeps each until something is overdue.
func TestOverdueWorkIsNamedUntilItsRepair(t *testing.T) {
	for _, f := range []fault{
		named("black-hole"), named("slow-peer"), named("jetstream-off"), named("database-locked"),
		{name: "notes-rejected", begin: notesRejected},
	} {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			m := up(t, options{programs: wanted(t), seed: 1})
			m.awaitNoProblem()
			end, err := f.begin(t.Context(), m, m.site("site-b"), rand.New(rand.NewPCG(1, 1)))
			m.fatal(err)
			overdue, stop := m.watchOverdue()
			natstest.Within(t, 2*time.Minute, "overdue work is named", func() bool { return overdue.Load() >= 3 })
			stop()
			urgent, _, _ := namedProblems(t.Context(), m.sites)
			t.Log(strings.Join(urgent, "\n"))
			m.fatal(end())
			m.awaitNoProblem()
			if v := m.settle(settling, settling); !v.Right {
				t.Error("alerts were lost, duplicated or changed")
			}
		})
	}
}

// notesRejected makes the database reject the entries of peers. All else works.
func notesRejected(ctx context.Context, _ *mesh, n *node, _ *rand.Rand) (func() error, error) {
	db, err := sql.Open("sqlite", strings.TrimPrefix(n.dsn, "sqlite:")+"?_pragma=busy_timeout(60000)")
	if err != nil {
		return nil, err
	}
	_, err = db.ExecContext(ctx, "CREATE TRIGGER stuck BEFORE INSERT ON site_log WHEN NEW.site <> '"+n.id+"' BEGIN SELECT RAISE(ABORT, 'stuck'); END")
	return func() error {
		_, err := db.ExecContext(ctx, "DROP TRIGGER stuck")
		return errors.Join(err, db.Close())
	}, err
}
