package functions_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/peeradmit"
	"github.com/auroramesh/auroramesh/functions/trust"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/keyring"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestRevocationIsEnforcedAndSurvivesOldAndForgedRosters(t *testing.T) {
	t.Parallel()
	ctx, log := t.Context(), slog.New(slog.DiscardHandler)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	newAuthority := func() *authority.Authority {
		a, err := authority.Create(t.TempDir(), own, nil, time.Now())
		check(err)
		t.Cleanup(func() { check(a.Close()) })
		return a
	}
	sign := func(a *authority.Authority, c roster.Content) roster.Roster {
		r, err := c.Sign(a)
		check(err)
		return r
	}
	a, server, st := newAuthority(), natstest.Start(t, own), storetest.Open(t)
	storetest.AddPeer(t, st, own, peer, time.Now())
	bus := natstest.Bus(t, server, own, "peeradmit")
	natstest.Run(t, bus, peeradmit.New(federation.Gate{}, time.Minute, stream.Limits{}, st, bus, time.Now))
	bus = natstest.Bus(t, server, own, "trust")
	natstest.Run(t, bus, trust.New(filepath.Join(a.Dir(), authority.CertFile), st, bus, log, time.Now))

	// Both sites have an endpoint for each other.
	var calls atomic.Int64
	lister := function.Function{Name: ask.Heartbeat, Description: "Counts requests.", Triggers: []function.Trigger{
		function.Reply(ask.PeerFunctions(ask.AnyPeer), func(context.Context, ask.None) (ask.RunningFunctions, error) {
			calls.Add(1)
			return ask.RunningFunctions{}, nil
		})}}
	_, err := st.PinKey(ctx, own, peer, natstest.Key(t, peer).Key(), time.Now())
	check(err)
	here, there := natstest.Bus(t, server, own, "test"), natstest.Bus(t, server, peer, "test")
	here.SetKeys(natstest.Key(t, own), keyring.New(own, st, log, time.Now))
	natstest.Run(t, here, lister)
	natstest.Run(t, there, lister)

	offer := func(name string, s roster.Signed, isForged, isAccepted bool) {
		t.Helper()
		if _, err := function.Ask(ctx, here, own, roster.Offer, s); isForged != fault.Is(err, fault.Forbidden) ||
			!isForged && err != nil {
			t.Fatalf("%s: the offer gives the error %v", name, err)
		}
		before := calls.Load()
		_, errOut := function.Ask(ctx, here, peer, ask.PeerFunctions(own), ask.None{})
		_, errIn := function.Ask(ctx, there, own, ask.PeerFunctions(peer), ask.None{})
		_, errRoster := function.Ask(ctx, there, own, roster.Get(peer), struct{}{})
		_, errConsumer := here.JetStream().Consumer(ctx, subject.AlertStream(own), subject.AlertConsumer(peer))
		errs := []error{errOut, errIn, errRoster, errConsumer}
		if slices.ContainsFunc(errs, func(err error) bool { return (err == nil) != isAccepted }) ||
			calls.Load() > before != isAccepted {
			t.Errorf("%s: the peer must be accepted: %t, but the errors are %v", name, isAccepted, errs)
		}
	}
	first := sign(a, roster.Content{})
	revoking := sign(a, roster.Content{Includes: []string{first.ID}, Revoked: []federation.SiteID{peer}})
	admitting := sign(a, roster.Content{Includes: []string{first.ID, revoking.ID}})
	offer("first", first.Signed, false, true)
	offer("revoking", revoking.Signed, false, false)
	offer("old", first.Signed, false, false)
	offer("empty", roster.Signed{}, false, false)
	offer("of a restored primary", sign(a, roster.Content{Includes: []string{first.ID, "a", "b"}}).Signed, false, false)
	offer("of another authority", sign(newAuthority(), admitting.Content).Signed, true, false)
	offer("changed", roster.Signed{Content: admitting.Signed.Content, Signature: first.Signed.Signature}, true, false)
	offer("admitting", admitting.Signed, false, true)

	last, key := admitting, natstest.Key(t, "site-z").Key()
	for i, r := range []roster.Rebuild{
		{At: time.Now(), Key: "KEY; another command"}, {At: time.Now().Add(time.Hour), Key: key}, {At: time.Now(), Key: key},
	} {
		last = sign(a, roster.Content{
			Includes: append(last.Includes, last.ID), Rebuilt: map[federation.SiteID]roster.Rebuild{peer: r},
		})
		_, err := function.Ask(ctx, here, own, roster.Offer, last.Signed)
		check(err)
		waiting, err := st.UnconfirmedKeys(ctx)
		check(err)
		if isValid := i == 2; (waiting[peer] != "") != isValid {
			t.Errorf("after the rebuild %+v, the unconfirmed keys are %v", r, waiting)
		}
	}

	isWaiting := func() bool {
		_, err := function.Ask(ctx, here, own, roster.Offer, last.Signed)
		check(err)
		waiting, err := st.UnconfirmedKeys(ctx)
		check(err)
		return waiting[peer] != ""
	}
	_, err = st.PinKey(ctx, own, peer, natstest.Key(t, "site-y").Key(), time.Now())
	check(err)
	if !isWaiting() {
		t.Error("a wrong key has ended the wait for the rebuilt site")
	}
	storetest.AddPeer(t, st, own, peer, time.Now())
	natstest.Eventually(t, "a heartbeat with the pinned key ends the wait", func() bool { return !isWaiting() })
}
