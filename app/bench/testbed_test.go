package bench

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/auroramesh/auroramesh/internal/kit/localpostgres"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
)

// skipWithoutPostgres skips the test if err says that PostgreSQL is not installed, unless the environment requires it.
func skipWithoutPostgres(t testing.TB, err error) {
	t.Helper()
	if errors.Is(err, localpostgres.ErrNotInstalled) {
		testprogram.Missing(t, "postgres", err)
	}
}

// newTestbed returns a testbed that is closed at the end of the test.
func newTestbed(t testing.TB, o Options) *testbed {
	b := &testbed{Options: o}
	t.Cleanup(func() {
		if err := b.close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return b
}

func TestSyncAlwaysOptionAppliesToServersOfSites(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	for _, c := range []struct {
		option bool
		pair   pairOptions
		want   bool
	}{{false, pairOptions{}, false}, {true, pairOptions{}, true}, {false, pairOptions{syncAlways: true}, true}} {
		b := newTestbed(t, Options{SyncAlways: c.option, Version: "0.0.1", Log: slog.New(slog.DiscardHandler)})
		p, err := b.startPair(t.Context(), c.pair)
		skipWithoutPostgres(t, err)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range p.Sites {
			if got := s.Server().JetStreamConfig().SyncAlways; got != c.want {
				t.Errorf("option %t, pair %+v: SyncAlways of %s is %t, want %t", c.option, c.pair, s.ID().ID, got, c.want)
			}
		}
	}
}
