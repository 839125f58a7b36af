package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// load makes n calls with the given number of workers. The value of the sample is the rate per second. The first error
// stops all workers.
func load(ctx context.Context, workers, n int, call func(context.Context, int) error) (Sample, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	durations := make([]time.Duration, n)
	var next atomic.Int64
	var wg sync.WaitGroup
	started := time.Now()
	for range min(workers, n) {
		wg.Go(func() {
			for ctx.Err() == nil {
				i := int(next.Add(1)) - 1
				if i >= n {
					return
				}
				started := time.Now()
				if err := call(ctx, i); err != nil {
					cancel(err)
					return
				}
				durations[i] = time.Since(started)
			}
		})
	}
	wg.Wait()
	if err := context.Cause(ctx); err != nil {
		return Sample{}, err
	}
	rate := float64(n) / time.Since(started).Seconds()
	return Sample{Value: rate, P99: toMilliseconds(percentile(durations, 0.99)), items: n}, nil
}

// percentile returns a percentile of the durations. For example, it returns the median if p is 0.5.
func percentile(all []time.Duration, p float64) time.Duration {
	sorted := slices.Sorted(slices.Values(all))
	return sorted[min(int(p*float64(len(sorted))), len(sorted)-1)]
}

func toMilliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// latencySample returns the median and the 99th percentile of the durations.
func latencySample(durations []time.Duration) Sample {
	median, p99 := percentile(durations, 0.5), percentile(durations, 0.99)
	return Sample{Value: toMilliseconds(median), P99: toMilliseconds(p99), items: len(durations)}
}

// measureLatency makes n calls one after the other and returns their [latencySample].
func measureLatency(n int, call func(i int) error) (Sample, error) {
	durations := make([]time.Duration, n)
	for i := range durations {
		started := time.Now()
		if err := call(i); err != nil {
			return Sample{}, err
		}
		durations[i] = time.Since(started)
	}
	return latencySample(durations), nil
}

// profile runs a round. If the options name a directory for profiles, it also writes the profiles of the round, which
// replace those of the previous round.
func (b *testbed) profile(name string, round func() (Sample, error)) (s Sample, err error) {
	if b.Profiles == "" {
		return round()
	}
	if err := os.MkdirAll(b.Profiles, 0o750); err != nil {
		return s, fmt.Errorf("creating the directory for profiles: %w", err)
	}
	end, err := startProfile(filepath.Join(b.Profiles, name))
	if err != nil {
		return s, err
	}
	s, err = round()
	return s, errors.Join(err, end())
}

// startProfile starts a CPU profile of this process. The returned function ends the profile and also writes a memory
// profile, with all allocations since the start of the process and those still in use. The names of the two files are
// the given path followed by .cpu and .alloc.
func startProfile(path string) (end func() error, err error) {
	cpu, err := os.Create(path + ".cpu")
	if err != nil {
		return nil, fmt.Errorf("writing a profile: %w", err)
	}
	if err := pprof.StartCPUProfile(cpu); err != nil {
		return nil, errors.Join(fmt.Errorf("starting a profile: %w", err), cpu.Close())
	}
	return func() error {
		pprof.StopCPUProfile()
		if err := cpu.Close(); err != nil {
			return fmt.Errorf("writing a profile: %w", err)
		}
		allocations, err := os.Create(path + ".alloc")
		if err != nil {
			return fmt.Errorf("writing a profile: %w", err)
		}
		runtime.GC() // the profile is only up to date after a collection
		return errors.Join(pprof.Lookup("allocs").WriteTo(allocations, 0), allocations.Close())
	}, nil
}
