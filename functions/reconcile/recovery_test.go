package reconcile_test

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/recovery"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/internal/store/upkeep"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// share returns an alert of the origin as it reaches the peer.
func share(t *testing.T, bus *function.Bus, a federation.Alert) (s federation.SharedAlert) {
	t.Helper()
	data, err := json.Marshal(federation.Share(a, bus.Site()))
	if err == nil {
		err = json.Unmarshal(bus.AddMAC(data), &s)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func lostAlert(id string) federation.Alert {
	return federation.NewAlert{Title: id, Severity: federation.High, Source: "test"}.Alert(id, time.Now().Add(-time.Minute))
}

// The origin has restored an older database. One alert reached the peer from a released version, without a MAC.
func TestPeerReturnsAlertsThatOriginHasLost(t *testing.T) {
	t.Parallel()
	primary, secondary := startServers(t)
	from, to := newStore(t, origin, peer), newStore(t, peer, origin)
	bus := start(t, primary, origin, from, rarely)
	unverifiable := share(t, bus, lostAlert("from a released version"))
	unverifiable.OriginMAC = ""
	alerts := []federation.Alert{share(t, bus, lostAlert("lost")).Received("1", time.Now()), unverifiable.Received("2", time.Now())}
	if _, err := to.ReceiveAlerts(t.Context(), alerts, nil); err != nil {
		t.Fatal(err)
	}
	awaitReachable(t, secondary, peer, origin)
	start(t, secondary, peer, to, often)
	natstest.Eventually(t, "the origin has its alert again", func() bool {
		a, err := from.Alert(t.Context(), "lost")
		return err == nil && a.RecoveredFrom == peer
	})
	natstest.Eventually(t, "both sites report the other alert as extra", func() bool {
		out, _ := lastResult(t, from, peer, federation.Outbound)
		in, _ := lastResult(t, to, origin, federation.Inbound)
		return out.Extra == 1 && in.Extra == 1 && out.Compared == 1
	})
}

func TestOriginRejectsAlertsThatItHasNotShared(t *testing.T) {
	t.Parallel()
	o := newOrigin(t)
	keepTokens(t, o.peer)
	signer := newBus(t, o.own, natstest.Identity(origin), origin)
	returned := func(change func(*federation.SharedAlert)) (version int) {
		t.Helper()
		s := share(t, signer, lostAlert("returned"))
		change(&s)
		request := ask.ReturnedAlerts{Items: []federation.SharedAlert{s}}
		if _, err := function.Ask(t.Context(), o.peer, origin, ask.ReconcileReturn(peer), request); err != nil {
			t.Fatal(err)
		}
		a, err := o.store.Alert(t.Context(), "returned")
		if err != nil && !fault.Is(err, fault.NotFound) {
			t.Fatal(err)
		}
		return a.Version
	}
	for name, change := range map[string]func(*federation.SharedAlert){
		"another severity": func(s *federation.SharedAlert) { s.Severity = federation.Info },
		"a higher version": func(s *federation.SharedAlert) { s.AlertVersion++ },
		"a retraction":     func(s *federation.SharedAlert) { s.Retraction = &federation.Retraction{At: time.Now()} },
		"another site":     func(s *federation.SharedAlert) { s.OriginSite = peer },
		"no MAC":           func(s *federation.SharedAlert) { s.OriginMAC = "" },
	} {
		if version := returned(change); version != 0 {
			t.Errorf("%s: the origin stored the alert", name)
		}
	}
	if version := returned(func(*federation.SharedAlert) {}); version != 1 {
		t.Error("the origin rejected the alert that it had shared")
	}
}

func TestOriginWaitsForWholeCopyBeforeItAcceptsStrippedOne(t *testing.T) {
	t.Parallel()
	st := newStore(t, origin, peer)
	storetest.AddPeer(t, st, origin, "site-c", time.Now())
	strips := federation.GateSetting{StripIOCs: []federation.IOCType{federation.IP}}
	if _, err := st.SetGate(t.Context(), peer, federation.Outbound, strips, time.Now()); err != nil {
		t.Fatal(err)
	}
	var seconds atomic.Int64
	began := time.Now()
	now := func() time.Time { return began.Add(time.Duration(seconds.Load()) * time.Second) }
	s := natstest.Start(t, origin)
	bus := startAt(t, now, s, origin, st, rarely)
	asker := newBus(t, natstest.Bus(t, s, peer, "peer"), natstest.Identity(peer), peer)
	keepTokens(t, asker)
	for _, step := range []struct {
		seconds    int64
		isAccepted bool
	}{{0, false}, {30, false}, {60, true}, {2 * 3600, true}} { // the wait does not begin again
		isAccepted := step.isAccepted
		seconds.Store(step.seconds)
		request := ask.ReturnedAlerts{Items: []federation.SharedAlert{share(t, bus, lostAlert("stripped"))}}
		_, err := function.Ask(t.Context(), asker, origin, ask.ReconcileReturn(peer), request)
		if isAccepted && err != nil || !isAccepted && !fault.Is(err, fault.Unavailable) { // the peer must not conclude
			t.Errorf("after %d s, the return ends with %v; want it accepted: %t", seconds.Load(), err, isAccepted)
		}
		if _, err := st.Alert(t.Context(), "stripped"); (err == nil) != isAccepted {
			t.Errorf("after %d s, reading the alert returns %v; want it stored: %t", seconds.Load(), err, isAccepted)
		}
	}
}

// The origin has got a retracted alert from a peer that had missed an edit, and has ended its recovery since then.
func TestLatePeerReturnsNewerContentOfRetractedAlert(t *testing.T) {
	t.Parallel()
	for name, age := range map[string]time.Duration{"recent": time.Hour, "before the backfill period": 100 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			primary, secondary := startServers(t)
			from, to, now := newStore(t, origin, peer), newStore(t, peer, origin), time.Now()
			storetest.AddPeer(t, from, origin, "site-c", now.Add(-2*age))
			ended := recoverydb.Recovery{
				From: now.Add(-40 * time.Minute), NoticedAt: now.Add(-20 * time.Minute), FinishedAt: now.Add(-5 * time.Minute),
				Silent: []federation.SiteID{peer},
			}
			if err := from.ChangeRecoveryState(t.Context(), func(s *recoverydb.State) { s.Last = ended }); err != nil {
				t.Fatal(err)
			}
			bus := start(t, primary, origin, from, rarely)
			first := federation.NewAlert{Title: "first", Severity: federation.High, Source: "test"}.Alert("1", now.Add(-age))
			edited, errEdit := first.Apply(federation.AlertPatch{Title: new("edited")}, now.Add(-30*time.Minute))
			// Its time is after that of the recovery, like that of a version from a later restore.
			retracted, err := edited.Apply(federation.AlertPatch{Retraction: "a test"}, now.Add(-time.Minute))
			if err := errors.Join(errEdit, err); err != nil {
				t.Fatal(err)
			}
			copyOf := func(a federation.Alert) federation.Alert { return share(t, bus, a).Received("copy", now) }
			stale, _ := copyOf(first).Supersede(copyOf(retracted))
			record, err := federation.Returned(stale).Recovered("site-c", "")
			if err == nil {
				_, err = from.RecoverAlerts(t.Context(), origin, []federation.Record{record}, now)
			}
			for _, a := range []federation.Alert{edited, retracted} {
				_, errReceive := to.ReceiveAlerts(t.Context(), []federation.Alert{copyOf(a)}, nil)
				err = errors.Join(err, errReceive)
			}
			if err != nil {
				t.Fatal(err)
			}

			awaitReachable(t, secondary, peer, origin)
			start(t, secondary, peer, to, often)
			natstest.Eventually(t, "the origin has the edit", func() bool {
				a, err := from.Alert(t.Context(), "1")
				return err == nil && a.Title == edited.Title && a.Retraction != nil
			})
			if state, err := from.RecoveryState(t.Context()); err != nil || state.Last.IsOpen() {
				t.Errorf("the return has begun the recovery %+v: %v", state.Last, err)
			}
		})
	}
}

// keepTokens lets a peer accept each token. An origin asks for its token before it stores returned alerts.
func keepTokens(t *testing.T, bus *function.Bus) {
	t.Helper()
	keep := func(_ context.Context, q ask.TokenOffer) (ask.KeptToken, error) {
		return ask.KeptToken{Token: q.Token}, nil
	}
	natstest.Run(t, bus, function.Function{
		Name: ask.Reconcile, Description: "Keeps tokens.",
		Triggers: []function.Trigger{function.Reply(ask.ReconcileToken(ask.AnyPeer), keep)},
	})
}

// The restored origin has erased a red alert, and does not know that it had shared it.
// The recovery must not wait for it, because a peer may be unable to return it.
func TestErasedAlertIsWantedButNotAwaited(t *testing.T) {
	t.Parallel()
	o := newOrigin(t)
	red := federation.NewAlert{Title: "red", Severity: federation.High, Source: "test", TLP: federation.TLPRed}
	a, _, err := o.store.RaiseAlert(t.Context(), red.Alert("red", time.Now().Add(-time.Hour)), nil)
	if err != nil {
		t.Fatal(err)
	}
	shared := raise(t, o.store, "shared", federation.High, time.Hour)
	var copies []federation.Held
	for _, erased := range []federation.Alert{a, shared} {
		order := upkeep.NewErasure{Target: federation.EraseAlert, ID: erased.ID, Reason: "test"}
		if _, err := o.store.Erase(t.Context(), origin, order, time.Now()); err != nil {
			t.Fatal(err)
		}
		erased.Version += 5
		copies = append(copies, erased.Held())
	}
	if _, got := o.compare(copies...); got.Extra != 0 || !slices.Equal(got.Lost, []string{"red"}) {
		t.Errorf("got %+v, want the return of only the red alert, and no extra alert", got)
	}
}

func TestRestoreOfOpenRecoveryBeginsWaitForWholeCopiesAgain(t *testing.T) {
	t.Parallel()
	o, now := newOrigin(t), time.Now().UTC()
	if err := o.store.ChangeRecoveryState(t.Context(), func(s *recoverydb.State) {
		s.Last = recoverydb.Recovery{NoticedAt: now.Add(-time.Hour), FirstStrippedAt: now.Add(-time.Hour)}
	}); err != nil {
		t.Fatal(err)
	}
	site := recovery.New(o.store, o.own, slog.New(slog.DiscardHandler), func() time.Time { return now })
	if err := site.Check(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	if first, err := site.FirstStrippedReturn(t.Context()); err != nil || !first.Equal(now) {
		t.Errorf("the wait began at %v (%v), want %v", first, err, now)
	}
}
