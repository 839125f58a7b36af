package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestSiteHasTheSameWorkAfterThirtyDaysOfAbsence(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	sites, ctx := newMesh(t, meshtest.Options{Settings: comparing}), t.Context()
	ids := map[string]string{}
	raise := func(t *testing.T, m mesh, titles ...string) {
		for _, title := range titles {
			ids[title] = m.raise(t, 0, alert(title, federation.Critical)).ID
			m.note(t, 0, ids[title], "about "+title)
		}
	}
	resolve := func(t *testing.T, m mesh, title string) {
		succeeds(t)(m.api[0].Update(ctx, ids[title], federation.AlertPatch{Status: federation.Resolved}))
	}
	onDay(t, sites, -60, 1, func(t *testing.T, m mesh) { raise(t, m, "before the join") })
	onDay(t, sites, -31, 2, func(t *testing.T, m mesh) {
		raise(t, m, "closed", "deleted", "retracted", "stays open")
		natstest.Eventually(t, "site-b has the alerts", func() bool { return len(m.work(t, 1)) == 5 })
	})
	onDay(t, sites, -20, 1, func(t *testing.T, m mesh) {
		resolve(t, m, "deleted")
		st := m.storeOf(t, 0)
		natstest.Eventually(t, "retention deletes an alert", func() bool {
			n, err := st.DeleteClosedAlerts(ctx, time.Now(), time.Now(), 10)
			return n == 1 && err == nil
		})
		raise(t, m, "raised meanwhile", "missed")
		m.raise(t, 0, alert("not shared", federation.Low))
		resolve(t, m, "closed")
		resolve(t, m, "missed")
		succeeds(t)(m.api[0].Update(ctx, ids["retracted"], federation.AlertPatch{Retraction: "a test"}))
	})
	onDay(t, sites, 0, 2, func(t *testing.T, m mesh) {
		m.awaitWork(t, 1, "before the join", "raised meanwhile", "stays open")
		m.hasEntries(t, "raised meanwhile", 1)
		var in federation.Delivery
		natstest.Eventually(t, "site-b misses no further alert", func() bool {
			all, err := m.api[1].Deliveries(ctx)
			succeeds(t)(all, err)
			in = all.Deliveries[1]
			return in.Gap != nil && in.Reconciliation != nil && in.Reconciliation.Lost+in.Reconciliation.Pending == 0
		})
		want := "lacks 1 closed alert of " + m.titled(t, 0, "missed")[0].CreatedAt.Format(time.DateOnly)
		if _, page := get(t, m.Sites[1].API+"/deliveries"); !strings.Contains(page, want) || *in.Stored != 6 {
			t.Errorf("site-b has %d alerts and %s, want 6 and a page that says %q", *in.Stored, in.Gap, want)
		}
		succeeds(t)(m.api[0].Erase(ctx, ask.NewErasure{Target: federation.EraseAlert, ID: ids["deleted"], Reason: "a request"}))
		natstest.Eventually(t, "site-b erases the alert that its origin has deleted", func() bool {
			return len(m.titled(t, 1, "deleted")) == 0
		})
	})
}

// onDay runs the first n sites of a mesh with the clock of another day, and then lets the backlog expire.
func onDay(t *testing.T, sites *meshtest.Mesh, day, n int, work func(*testing.T, mesh)) {
	now := func() time.Time { return time.Now().AddDate(0, 0, day) }
	sites.Options.Sites = n
	sites.Options.Prepare = func(_ int, s *meshtest.Site) { s.Now = now }
	phase(t, fmt.Sprint("day ", day), sites, func(t *testing.T, m mesh) {
		work(t, m)
		if n > 1 { // the next day then begins with a full reconciliation
			st := m.storeOf(t, 1)
			natstest.Eventually(t, "site-b has reconciled", func() bool {
				last, err := st.LastReconciliation(t.Context(), "site-a", federation.Inbound)
				return err == nil && now().Sub(last.At) < time.Hour
			})
		}
		m.expireBacklog(t)
	})
}

func (m mesh) awaitWork(t *testing.T, i int, titles ...string) {
	t.Helper()
	natstest.Eventually(t, fmt.Sprint("the work is ", titles), func() bool { return slices.Equal(m.work(t, i), titles) })
}

func TestWiderGateSettlesAnOldCopy(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	sites, gate := newMesh(t, meshtest.Options{Settings: comparing}), ask.GateOf{Peer: "site-b", Direction: federation.Outbound}
	var id string
	onDay(t, sites, -30, 2, func(t *testing.T, m mesh) {
		id = m.raise(t, 0, alert("old", federation.High)).ID
		m.awaitWork(t, 1, "old")
		succeeds(t)(m.api[0].SetGate(t.Context(), gate, federation.GateSetting{MinSeverity: federation.Critical}))
	})
	onDay(t, sites, -20, 1, func(t *testing.T, m mesh) {
		succeeds(t)(m.api[0].Update(t.Context(), id, federation.AlertPatch{Status: federation.Resolved}))
	})
	onDay(t, sites, -10, 2, func(*testing.T, mesh) {})
	onDay(t, sites, -9, 2, func(t *testing.T, m mesh) {
		m.awaitWork(t, 1, "old")
		succeeds(t)(m.api[0].ResetGate(t.Context(), gate))
	})
	onDay(t, sites, 0, 2, func(t *testing.T, m mesh) {
		m.awaitWork(t, 1)
		m.hasEntries(t, "old", 1)
	})
}

func TestRestoredOriginGetsOldAlertsBack(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	sites := newMesh(t, meshtest.Options{Settings: comparing})
	var id string
	onDay(t, sites, -30, 2, func(t *testing.T, m mesh) {
		id = m.raise(t, 0, alert("closed later", federation.High)).ID
		m.awaitWork(t, 1, "closed later")
	})
	file := filepath.Join(sites.Sites[0].Dir, "auroramesh.db")
	backup, err := os.ReadFile(file)
	succeeds(t)(backup, err)
	onDay(t, sites, -20, 2, func(t *testing.T, m mesh) {
		succeeds(t)(m.api[0].Update(t.Context(), id, federation.AlertPatch{Status: federation.Resolved}))
		m.raise(t, 0, alert("raised later", federation.High))
		m.awaitWork(t, 1, "raised later")
	})
	succeeds(t)(nil, os.WriteFile(file, backup, 0o600))
	succeeds(t)(nil, storetest.OpenAt(t, file).ChangeRecoveryState(t.Context(),
		func(s *recoverydb.State) { s.IsRestored = true }))
	onDay(t, sites, 0, 2, func(t *testing.T, m mesh) { m.awaitWork(t, 0, "raised later") })
}

func TestExpiredAlertInTheBacklogComesWithItsTimeline(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	sites := newMesh(t, meshtest.Options{Sites: 1, Settings: comparing})
	phase(t, "before a downtime", sites, func(t *testing.T, m mesh) {
		a := m.raise(t, 0, alert("old", federation.High))
		m.note(t, 0, a.ID, "a note")
		st := m.storeOf(t, 0)
		natstest.Eventually(t, "the site has published the alert and can notice a downtime", func() bool {
			state, err := st.RecoveryState(t.Context())
			return err == nil && !state.Clock.ReadAt.IsZero() && m.shared(t, 0) == 1
		})
		m.Prepare(t, 1) // the command invite has the real time, so site-b cannot join on the later day
	})
	onDay(t, sites, 30, 2, func(t *testing.T, m mesh) { m.hasEntries(t, "old", 1) })
}

// work returns the sorted titles of the alerts that need work at site i.
func (m mesh) work(t *testing.T, i int) (titles []string) {
	found, err := m.api[i].QueryAlerts(t.Context(), ask.QueryRequest{Query: "status:needs_work"})
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range found.Items {
		titles = append(titles, a.Title)
	}
	slices.Sort(titles)
	return titles
}

func (m mesh) storeOf(t *testing.T, i int) *store.Store {
	return storetest.OpenAt(t, databaseFile(m.Sites[i]))
}

// expireBacklog empties the backlog of site-a, whose NATS server has the real time.
func (m mesh) expireBacklog(t *testing.T) {
	st := m.storeOf(t, 0)
	natstest.Eventually(t, "the outbox is empty", func() bool { return len(storetest.Outbox(t, st)) == 0 })
	backlog, err := m.reader(t, 0).JetStream().Stream(t.Context(), subject.AlertStream("site-a"))
	if err == nil {
		err = backlog.Purge(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// succeeds returns a function that ends the test if a call has failed.
func succeeds(t *testing.T) func(any, error) {
	return func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
}
