package reconcile_test

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/absence"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestPeerGetsOldClosedAlertsOnlyFromTheTimeInWhichBothAreMembers(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for enrolled, want := range map[time.Duration]string{0: "", 15 * day: "late", 90 * day: "early late"} {
		s, st, c, dir, now := natstest.Start(t, origin), newStore(t, origin, peer), rarely, t.TempDir(), time.Now()
		storetest.AddPeer(t, st, origin, "site-c", now.Add(-30*day)) // the origin has joined then
		a, err := authority.Create(dir, "site-c", []string{"localhost"}, now)
		if err != nil {
			t.Fatal(err)
		}
		signed, err := roster.Content{
			Primary: "site-c", Sites: map[string]authority.Enrolee{string(peer): {EnrolledAt: now.Add(-enrolled)}},
		}.Sign(a)
		row := meshdb.Roster{ID: signed.ID, Number: 1, Signed: signed.Signed.Encode()}
		if err := errors.Join(err, a.Close(), st.ReplaceRoster(t.Context(), "", row, now)); err != nil {
			t.Fatal(err)
		}
		raiseClosed(t, st, "alone", federation.High, 40*day)
		raiseClosed(t, st, "early", federation.High, 20*day)
		raiseClosed(t, st, "late", federation.High, 10*day)
		raise(t, st, "low", federation.Low, 10*day)
		c.CAFile = filepath.Join(dir, authority.CertFile)
		start(t, s, origin, st, c)

		bus := natstest.Bus(t, s, peer, "test")
		page, errList := function.Ask(t.Context(), bus, origin, absence.Changes(peer), absence.Query{
			RaisedBefore: now, Changed: federation.Span{After: federation.Mark{At: now.Add(-365 * day)}, Until: now},
		})
		var listed []string
		for _, change := range page.Changes {
			listed = append(listed, change.ID)
		}
		sent, err := function.Ask(t.Context(), bus, origin, ask.ReconcileResend(peer),
			ask.AlertIDs{IDs: []string{"alone", "early", "late", "low"}})
		if err := errors.Join(errList, err); err != nil || strings.Join(listed, " ") != want || sent.Resent != len(listed) {
			t.Errorf("enrolled %s ago: the origin lists %q and sends %d, want %q: %v", enrolled, listed, sent.Resent, want, err)
		}
	}
}

// The backlog of a hub can bring a joining site the first version of an alert, but not its end.
func TestJoinedPeerLearnsEndOfItsCopies(t *testing.T) {
	t.Parallel()
	const age = 10 * 24 * time.Hour
	s, st, now := natstest.Start(t, origin), newStore(t, origin, "site-c"), time.Now()
	storetest.AddPeer(t, st, origin, peer, now)
	raiseClosed(t, st, "closed", federation.High, age)
	a := raise(t, st, "retracted", federation.High, age)
	if _, err := st.UpdateAlert(t.Context(), "", a.ID, federation.AlertPatch{Retraction: "a test"}, a.CreatedAt,
		nil); err != nil {
		t.Fatal(err)
	}
	start(t, s, origin, st, rarely)

	bus, got := natstest.Bus(t, s, peer, "test"), map[string]absence.Change{}
	page, err := function.Ask(t.Context(), bus, origin, absence.Changes(peer), absence.Query{
		RaisedBefore: now, Changed: federation.Span{After: federation.Mark{At: now.Add(-2 * age)}, Until: now},
		Copies: []federation.Held{{ID: "closed", Version: 1}, {ID: "retracted", Version: 1}},
	})
	for _, change := range page.Changes {
		got[change.ID] = change
	}
	if err != nil || got["closed"].DeletedAs != federation.Resolved || !got["retracted"].IsRetracted {
		t.Errorf("the origin lists %+v: %v", got, err)
	}
	sent, err := function.Ask(t.Context(), bus, origin, ask.ReconcileResend(peer),
		ask.AlertIDs{IDs: []string{"closed", "retracted"}})
	if err != nil || sent.Resent != 1 {
		t.Errorf("the origin sends %d alerts, want only the retraction: %v", sent.Resent, err)
	}
}
