package reconcile_test

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/reconcile"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestMain(m *testing.M) { os.Exit(plaintest.MainWide(m)) }

const (
	origin federation.SiteID = "site-a"
	peer   federation.SiteID = "site-b"
)

var (
	// rarely has an interval so long that a test sees only one reconciliation, which starts because the peer is new.
	rarely = reconcile.Config{
		Gate: federation.Gate{MinSeverity: federation.High}, Interval: time.Hour, Backfill: 24 * time.Hour,
	}
	// often reconciles every second. A test that waits for a result needs it, because a reconciliation is skipped if
	// the origin answers late, or if its subscriptions have not reached the server of the peer yet.
	often = reconcile.Config{Gate: rarely.Gate, Interval: time.Second, Backfill: rarely.Backfill}
)

// startServers starts the connected servers of the origin and of the peer.
func startServers(t *testing.T) (primary, secondary *server.Server) {
	t.Helper()
	primary = natstest.StartHub(t, nats.DevHub)
	secondary = natstest.StartLeaf(t, nats.DevLeaf, primary)
	natstest.AwaitLeaf(t, primary, secondary)
	return primary, secondary
}

// newStore returns the empty database of a site that knows another.
func newStore(t *testing.T, own, other federation.SiteID) *store.Store {
	t.Helper()
	st := storetest.Open(t)
	storetest.AddPeer(t, st, own, other, time.Now())
	return st
}

// start runs the function at a site and returns its bus.
func start(t *testing.T, s *server.Server, own federation.SiteID, st *store.Store, c reconcile.Config) *function.Bus {
	t.Helper()
	return startAt(t, time.Now, s, own, st, c)
}

// startAt is start with a clock.
func startAt(t *testing.T, now func() time.Time, s *server.Server, own federation.SiteID, st *store.Store,
	c reconcile.Config) *function.Bus {
	t.Helper()
	id := natstest.Identity(own)
	id.Tier, id.Exchange = federation.Secondary, federation.ExchangeHub
	bus := newBus(t, natstest.Bus(t, s, own, "reconcile"), id, own)
	natstest.Run(t, bus, reconcile.New(c, st, bus, prometheus.NewRegistry(), slog.New(slog.DiscardHandler), now))
	return bus
}

// newBus returns a bus for the site with the given identity. It uses the connection of another bus, and signs with the
// key of the site in signer.
func newBus(t *testing.T, other *function.Bus, id federation.Identity, signer federation.SiteID) *function.Bus {
	t.Helper()
	bus, err := function.NewBus(other.Conn(), id)
	if err != nil {
		t.Fatal(err)
	}
	bus.SetKeys(natstest.Key(t, signer), natstest.Keys{})
	return bus
}

// raise stores a local alert that was raised some time ago, with its outbox messages.
func raise(t *testing.T, st *store.Store, id string, s federation.Severity, ago time.Duration,
	out ...outboxdb.Outgoing) federation.Alert {
	t.Helper()
	a := federation.NewAlert{Title: id, Severity: s, Source: "test"}.Alert(id, time.Now().Add(-ago))
	for i := range out {
		out[i].AlertID, out[i].Version = a.ID, a.Version
	}
	if _, _, err := st.RaiseAlert(t.Context(), a, out); err != nil {
		t.Fatal(err)
	}
	return a
}

// raiseClosed stores an alert that was resolved at once.
func raiseClosed(t *testing.T, st *store.Store, id string, s federation.Severity, ago time.Duration) {
	t.Helper()
	a := raise(t, st, id, s, ago)
	_, err := st.UpdateAlert(t.Context(), "", id, federation.AlertPatch{Status: federation.Resolved}, a.CreatedAt, nil)
	if err != nil {
		t.Fatal(err)
	}
}

// queuedAlerts returns the message IDs of the alerts in the outbox.
func queuedAlerts(t *testing.T, st *store.Store) []string {
	t.Helper()
	var ids []string
	for _, q := range storetest.Outbox(t, st) {
		if q.AlertID != "" {
			ids = append(ids, q.MsgID)
		}
	}
	return ids
}

// lastResult returns the last reconciliation that a site stored, and whether there is one.
func lastResult(t *testing.T, st *store.Store, with federation.SiteID, d federation.Direction) (
	federation.Reconciliation, bool) {
	t.Helper()
	all, err := st.Reconciliations(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	r, found := all[deliverydb.PeerDirection{Peer: with, Direction: d}]
	return r, found
}

// awaitReachable waits until the site of a server reaches another.
func awaitReachable(t *testing.T, s *server.Server, from, to federation.SiteID) {
	t.Helper()
	bus := natstest.Bus(t, s, from, "reach")
	natstest.Eventually(t, string(from)+" reaches "+string(to), func() bool {
		reached, err := bus.Reaches(t.Context(), to)
		return reached && err == nil
	})
}

// reconcileAll starts a full reconciliation at site-b and waits until it has ended.
func reconcileAll(t *testing.T, bus *function.Bus) {
	t.Helper()
	tick, err := bus.JetStream().Publish(t.Context(), subject.Tick(peer, "reconcile", "full"), nil)
	if err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the full reconciliation has ended", func() bool {
		c, err := bus.JetStream().Consumer(t.Context(), subject.TickStream(peer), subject.TickConsumer("reconcile", "full"))
		return err == nil && c.CachedInfo().AckFloor.Stream >= tick.Sequence
	})
}

func TestReconcileKeepsRangeUntilNothingIsMissing(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	primary, secondary := startServers(t)
	from, to := newStore(t, origin, peer), newStore(t, peer, origin)
	old := raise(t, from, "old", federation.High, 5*time.Hour)
	awaitReachable(t, secondary, peer, origin)
	start(t, primary, origin, from, rarely)
	bus := start(t, secondary, peer, to, often)
	var last federation.Reconciliation
	next := func() {
		t.Helper()
		natstest.Eventually(t, "there is another reconciliation", func() bool {
			r, _ := lastResult(t, to, origin, federation.Inbound)
			// The full reconciliation can run beside a scheduled one, and end after it with an older result.
			startedAt := r.Until.Add(10 * time.Second)
			another := r.At.After(last.At) && startedAt.After(last.At)
			if another {
				last = r
			}
			return another
		})
	}
	natstest.Eventually(t, "the missing alert is found", func() bool {
		next()
		found := last.Lost+last.Pending == 1
		if !found { // the first full reconciliation may have been skipped, and the next one is due in ten minutes
			reconcileAll(t, bus)
		}
		return found
	})
	for range 3 {
		if next(); last.Pending != 1 || last.Lost != 0 || last.From.After(old.CreatedAt) {
			t.Fatalf("while the alert is on its way: %+v, want it pending and in the range", last)
		}
	}
	received := federation.Share(old, natstest.Identity(origin)).Received("here", time.Now())
	if _, err := to.ReceiveAlerts(t.Context(), []federation.Alert{received}, nil); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "nothing is missing", func() bool {
		next()
		return last.Pending == 0
	})
	raise(t, from, "new", federation.High, time.Minute) // without a change, a site only confirms its last result
	natstest.Eventually(t, "the range is short again", func() bool {
		next()
		return last.From.After(old.CreatedAt)
	})
}

func TestReconcileComparesHourWithManyAlertsPageByPage(t *testing.T) {
	t.Parallel()
	primary, secondary := startServers(t)
	from, to := newStore(t, origin, peer), newStore(t, peer, origin)
	const n = 2*ask.MaxHeld + 500
	// The beginning of the previous hour can leave the period of a reconciliation while the alerts are stored.
	hour := time.Now().Add(-time.Hour).Truncate(time.Minute)
	var received []federation.Alert
	for i := range n {
		a := federation.NewAlert{Title: strconv.Itoa(i), Severity: federation.High, Source: "test"}.
			Alert(fmt.Sprintf("id-%05d", i), hour.Add(time.Duration(i/3)*time.Microsecond))
		if _, _, err := from.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
		if i%5 == 0 {
			received = append(received, federation.Share(a, natstest.Identity(origin)).Received("here-"+a.ID, time.Now()))
		}
	}
	if _, err := to.ReceiveAlerts(t.Context(), received, nil); err != nil {
		t.Fatal(err)
	}
	awaitReachable(t, secondary, peer, origin)
	start(t, primary, origin, from, rarely)
	start(t, secondary, peer, to, often)
	var got federation.Reconciliation
	natstest.Eventually(t, "both sites have the result", func() bool {
		var atReceiver bool
		got, atReceiver = lastResult(t, to, origin, federation.Inbound)
		_, atOrigin := lastResult(t, from, peer, federation.Outbound)
		return atReceiver && atOrigin
	})
	missing := n - len(received)
	if got.Compared != n || got.Lost+got.Pending != missing || got.Duplicated+got.Extra+got.Refused != 0 {
		t.Fatalf("got %+v, want %d missing", got, missing)
	}
	resent := queuedAlerts(t, from)
	slices.Sort(resent)
	if len(slices.Compact(resent)) != missing || !strings.HasPrefix(resent[0], "site-a/id-00001/1/site-b/") {
		t.Errorf("%d alerts are sent again, the first is %s; want %d", len(resent), resent[0], missing)
	}
}

func TestReconcileFindsAlertsRaisedWhileClockWasAhead(t *testing.T) {
	t.Parallel()
	primary, secondary := startServers(t)
	from, to := newStore(t, origin, peer), newStore(t, peer, origin)
	raise(t, from, "future", federation.High, -10*time.Minute)
	awaitReachable(t, secondary, peer, origin)
	start(t, primary, origin, from, rarely)
	start(t, secondary, peer, to, often)
	natstest.Eventually(t, "the alert is sent again", func() bool { return len(queuedAlerts(t, from)) == 1 })
}

func TestReconcileStoresNothingIfOriginIsUnreachable(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, peer)
	st := newStore(t, peer, origin)
	bus := start(t, s, peer, st, often)
	awaitTicks(t, bus, 2)
	if r, found := lastResult(t, st, origin, federation.Inbound); found {
		t.Errorf("got the result %+v with an unreachable origin, want none", r)
	}
}
