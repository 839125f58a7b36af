package linkprobe

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestBufferStoresEveryEchoButWritesOnlyNews(t *testing.T) {
	t.Parallel()
	st, b, now := storetest.Open(t), &buffer{}, time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	storetest.AddPeer(t, st, "site-a", "site-b", now)
	ages := federation.Thresholds{Degraded: time.Hour, Down: 2 * time.Hour}
	var links []federation.Link
	sent := 0
	for _, c := range []struct {
		name           string
		outcome        federation.EchoOutcome
		trip, offset   time.Duration
		echoes, writes int
	}{
		{"a new link", federation.Answered, 0, 0, 8, 8},
		{"a steady link", federation.Answered, 0, 0, 22, 3},
		{"a longer round trip", federation.Answered, 40 * time.Millisecond, 0, 2, 1},
		{"another clock", federation.Answered, 40 * time.Millisecond, time.Second * 9, 1, 1},
		{"a loss", federation.Lost, 0, 0, 1, 1},
		{"answers after a loss", federation.Answered, 0, 0, 30, 30},
	} {
		writes := 0
		for range c.echoes {
			now, sent = now.Add(interval), sent+1
			b.begin("site-a", links)
			e, isKept := b.add("site-b",
				federation.Echo{At: now, Outcome: c.outcome, Trip: c.trip, PeerAt: now.Add(c.offset), Every: interval})
			if isKept {
				continue
			}
			writes++
			_, err := st.RecordEchoes(t.Context(), "site-a", map[string]federation.Echo{"link-site-a-site-b": e}, now, ages)
			if err == nil {
				links, err = st.Links(t.Context())
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if stored := len(links[0].Probe.Trips); writes != c.writes || stored != sent {
			t.Errorf("%s: %d writes, want %d; %d of %d echoes are stored", c.name, writes, c.writes, stored, sent)
		}
	}
}
