// Package starved reports whether this process waits so long for a processor that it should postpone routine work. If
// all sites kept up all their work, the delays would grow until links fail, which costs far more.
package starved

import (
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

// MaxDelay limits how long work is postponed.
const MaxDelay = 2 * time.Minute

// A process is starved for holdTime after a window in which minPercent of its runnable goroutines, and at least
// minLong, have waited for longWait. On a machine that is only busy, hardly any waits so long.
const (
	window, holdTime    = 1500 * time.Millisecond, 20 * time.Second
	longWait            = 100 * time.Millisecond
	minPercent, minLong = 3, 3
)

var process atomic.Pointer[monitor]

// Watch enables [Process]. It is meant for a process with a whole site, because the runtime samples only some waits.
func Watch() { process.CompareAndSwap(nil, &monitor{read: readWaits}) }

// Process reports whether the process is starved. It is false without [Watch].
func Process() bool {
	m := process.Load()
	return m != nil && m.isStarved(time.Now())
}

// waits counts how often a goroutine has waited for a processor since the start of the process.
type waits struct{ all, long uint64 }

func readWaits() (w waits) {
	sample := []metrics.Sample{{Name: "/sched/latencies:seconds"}}
	metrics.Read(sample)
	histogram := sample[0].Value.Float64Histogram()
	for i, n := range histogram.Counts {
		if w.all += n; histogram.Buckets[i] >= longWait.Seconds() {
			w.long += n
		}
	}
	return w
}

type monitor struct {
	read func() waits

	mu            sync.Mutex
	last          waits
	readAt, until time.Time
}

func (m *monitor) isStarved(now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.readAt) >= window {
		w := m.read()
		all, long := w.all-m.last.all, w.long-m.last.long
		if isStart := m.readAt.IsZero(); !isStart && long >= minLong && 100*long >= minPercent*all {
			m.until = now.Add(holdTime)
		}
		m.last, m.readAt = w, now
	}
	return now.Before(m.until)
}
