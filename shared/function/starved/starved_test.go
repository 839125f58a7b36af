package starved

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestProcessIsStarvedForSomeTimeAfterManyLongWaits(t *testing.T) {
	var total waits
	m, now := monitor{read: func() waits { return total }}, time.Now()
	for _, step := range []struct {
		name      string
		after     time.Duration
		all, long uint64
		want      bool
	}{
		{"the start of the process", 0, 100, 50, false},
		{"few samples", window, 10, 2, false},
		{"a small share", window, 1000, 29, false},
		{"a large share", window, 1000, 30, true},
		{"relief through the postponed work", holdTime - window, 1000, 0, true},
		{"calm", window, 1000, 0, false},
	} {
		total, now = waits{total.all + step.all, total.long + step.long}, now.Add(step.after)
		if got := m.isStarved(now); got != step.want {
			t.Errorf("%s: got %t, want %t", step.name, got, step.want)
		}
	}
}

func TestBusyGoroutinesStarveWatchedProcess(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var isOver atomic.Bool
	var busy sync.WaitGroup
	defer busy.Wait()
	defer isOver.Store(true)
	Watch()
	for range 30 {
		busy.Go(func() {
			for !isOver.Load() {
				_ = time.Now()
			}
		})
	}
	for end := time.Now().Add(time.Minute); !Process(); runtime.Gosched() {
		if time.Now().After(end) {
			t.Fatalf("the process is not starved after the waits %+v", readWaits())
		}
	}
}
