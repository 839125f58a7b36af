package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// A new mesh repeats the views of its links for a minute. The measurement covers all schedules of up to a minute.
const idleMeshAfter, idleMeshFor = 75 * time.Second, time.Minute

var idleMeshes = []Workload{idleMesh(2), idleMesh(24)}

func idleMesh(sites int) Workload {
	return Workload{
		Name: fmt.Sprint("quiet-", sites), Unit: bytesPerSecond, fixed: true, NoGoal: "(it shows what an idle mesh costs)",
		Does: fmt.Sprintf("the traffic on the link of a secondary, without TCP headers, among %d idle whole sites with "+
			"default settings; also disk writes and processor time", sites),
		Baseline: "nothing",
		prepare: func(_ context.Context, b *testbed) (sides, error) {
			return sides{missing: "there is nothing to compare with", own: func(ctx context.Context) (Sample, error) {
				return b.measureIdleMesh(ctx, min(max(b.scaled(sites), 2), sites))
			}}, nil
		},
	}
}

func (b *testbed) measureIdleMesh(ctx context.Context, n int) (_ Sample, err error) {
	after, window := idleMeshAfter, idleMeshFor
	if b.Scale < smallScale {
		after, window = 0, 2*time.Second
	}
	r := &meshRun{
		servedMesh: servedMesh{isDefault: true}, sample: Sample{More: map[string]float64{"sites": float64(n)}},
		progress: func(format string, args ...any) { b.Progress("quiet: " + fmt.Sprintf(format, args...)) },
	}
	defer func() { err = errors.Join(err, r.close()) }()
	if err := r.start(ctx, n, n-1, r.progress); err != nil {
		return Sample{}, err
	}
	r.progress("measuring the idle mesh, which takes %s ...", after+window)
	if err := backoff.Sleep(ctx, after); err != nil {
		return Sample{}, err
	}
	before, err := diskWrites(r.sites[1:])
	if err != nil {
		return Sample{}, err
	}
	sent, started := r.proxy.Forwarded(), time.Now()
	if err := r.measureUsage(ctx, "idle", func() error { return backoff.Sleep(ctx, window) }); err != nil {
		return Sample{}, err
	}
	written, err := diskWrites(r.sites[1:])
	siteSeconds := time.Since(started).Seconds() * float64(n-1)
	r.sample.Value, r.sample.Memory = float64(r.proxy.Forwarded()-sent)/siteSeconds, peakMemory(r.sites[1].process.id())
	r.record("disk writes of a secondary (KB/s)", float64(written-before)/1000/siteSeconds)
	return r.sample, err
}

// diskWrites returns how many bytes the sites have written to their disks.
func diskWrites(sites []*servedSite) (sum int64, err error) {
	for _, s := range sites {
		path, n := "/proc/"+s.process.id()+"/io", int64(0)
		_, rest, _ := strings.Cut(readFile(path), "\nwrite_bytes:")
		if _, err := fmt.Sscan(rest, &n); err != nil {
			return 0, fmt.Errorf("reading write_bytes in %s: %w", path, err)
		}
		sum += n
	}
	return sum, nil
}

// waitForLinks waits until the given sites of a mesh of n sites have a healthy link to each other site.
func waitForLinks(ctx context.Context, sites []*servedSite, n int) error {
	return forEachSite(ctx, sites, func(ctx context.Context, s *servedSite) error {
		return waitFor(ctx, time.Second, func() error {
			topology, err := s.api.Topology(ctx)
			healthy := slices.DeleteFunc(topology.Links, func(l federation.Link) bool { return l.Status != federation.Healthy })
			if err == nil && len(healthy) < n-1 {
				err = fmt.Errorf("%d links are healthy, want %d", len(healthy), n-1)
			}
			return err
		})
	})
}
