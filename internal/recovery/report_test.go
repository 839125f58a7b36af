package recovery

import (
	"log/slog"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestRecoveryWaitsForPeerThatTheBackupDoesNotKnow(t *testing.T) {
	bus, noticedAt := natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", "sharing"), time.Now().UTC()
	for name, c := range map[string]struct {
		peers  []federation.SiteID
		isOpen bool
	}{"site without peers": {}, "a peer answers": {peers: []federation.SiteID{"site-b"}, isOpen: true}} {
		t.Run(name, func(t *testing.T) {
			st := storetest.Open(t)
			if err := st.ChangeRecoveryState(t.Context(), func(s *recoverydb.State) { s.Last.NoticedAt = noticedAt }); err != nil {
				t.Fatal(err)
			}
			isOpenAfter := func(d time.Duration) bool {
				s := New(st, bus, slog.New(slog.DiscardHandler), func() time.Time { return noticedAt.Add(d) })
				if err := s.finish(t.Context()); err != nil {
					t.Fatal(err)
				}
				last, err := s.Last(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				return last.IsOpen()
			}
			if !isOpenAfter(15 * time.Second) {
				t.Fatal("the recovery has ended before a regular heartbeat of a peer can have arrived")
			}
			for _, peer := range c.peers {
				storetest.AddPeer(t, st, "site-a", peer, noticedAt)
			}
			if got := isOpenAfter(time.Minute); got != c.isOpen {
				t.Errorf("after a minute, the recovery is open: %t, want %t", got, c.isOpen)
			}
		})
	}
}
