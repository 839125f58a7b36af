package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// start measures how long the demo takes to start.
var start = Workload{
	Name: "start", Unit: milliseconds, fixed: true, Goals: []Goal{atMost(1000)},
	Does:     "from the start of the process until the two sites of the demo are ready and see each other",
	Baseline: "the same until an empty NATS server accepts connections",
	prepare: func(context.Context, *testbed) (sides, error) {
		config, remove, err := writeEmptyConfig()
		measure := func(kind, argument string) func(context.Context) (Sample, error) {
			return func(ctx context.Context) (Sample, error) {
				started := time.Now()
				p, _, err := startWorker(ctx, nil, kind, argument)
				if err != nil {
					return Sample{}, err
				}
				return Sample{Value: toMilliseconds(time.Since(started))}, p.stop()
			}
		}
		return sides{own: measure(demoWorker, "2"), baseline: measure(serverWorker, config), end: remove}, err
	},
}

const emptyServer = "an empty NATS server with JetStream in a process of the same program"

// idle measures the memory of an idle site of the demo.
var idle = Workload{
	Name: "idle", Unit: megabytes, fixed: true, Goals: []Goal{atMost(150)},
	Does:     "the memory of one idle site, with its NATS server, SQLite and all functions in one process",
	Baseline: emptyServer,
	prepare: func(_ context.Context, b *testbed) (sides, error) {
		config, remove, err := writeEmptyConfig()
		return sides{own: b.idleWorker(demoWorker, "1"), baseline: b.idleWorker(serverWorker, config), end: remove}, err
	},
}

// idleOutside measures the memory of the functions of an idle site whose NATS server is a separate process.
var idleOutside = Workload{
	Name: "idle-outside", Unit: megabytes, fixed: true, Goals: []Goal{atMost(150)},
	Does: "the memory of an idle site with all functions in one process, " +
		"without its NATS server and PostgreSQL, which are separate processes",
	Baseline: emptyServer,
	prepare: func(ctx context.Context, b *testbed) (sides, error) {
		config, remove, err := writeEmptyConfig()
		s := sides{baseline: b.idleWorker(serverWorker, config), end: remove}
		if err != nil {
			return s, err
		}
		if err := b.startPostgres(ctx); err != nil {
			return s, err
		}
		dsn, err := b.createDatabase(ctx, "idle_outside")
		s.own = func(ctx context.Context) (s Sample, err error) {
			d, err := b.deploy(ctx, 1, map[federation.SiteID]string{primary: dsn})
			defer func() { err = errors.Join(err, d.close()) }()
			if err != nil {
				return s, err
			}
			return b.measureIdle(ctx, d.sites[0].functions)
		}
		return s, err
	},
}

// idleWorker returns a function that starts a worker and measures it while it is idle.
func (b *testbed) idleWorker(kind, argument string) func(context.Context) (Sample, error) {
	return func(ctx context.Context) (s Sample, err error) {
		p, _, err := startWorker(ctx, nil, kind, argument)
		if err != nil {
			return s, err
		}
		defer func() { err = errors.Join(err, p.stop()) }()
		return b.measureIdle(ctx, p)
	}
}

// measureIdle observes a process for [testbed.idleWindow] and returns its processor time in this period, and its memory
// at the end.
func (b *testbed) measureIdle(ctx context.Context, p *process) (s Sample, err error) {
	share, err := p.cpuShare(ctx, b.idleWindow())
	if err != nil {
		return s, err
	}
	s.More = map[string]float64{"processor (% of a core)": share}
	s.Value, err = p.residentMemory()
	return s, err
}

// idleWindow returns how long an idle process is measured: one heartbeat interval, or less at a small scale.
func (b *testbed) idleWindow() time.Duration {
	if b.Scale < smallScale {
		return 2 * time.Second
	}
	return 15 * time.Second
}

// writeEmptyConfig writes the configuration of a NATS server that has only JetStream.
func writeEmptyConfig() (path string, remove func() error, err error) {
	dir, err := os.MkdirTemp("", "auroramesh-bench-")
	if err != nil {
		return "", nil, fmt.Errorf("creating a directory: %w", err)
	}
	path = filepath.Join(dir, "nats.conf")
	text := fmt.Sprintf("listen: \"127.0.0.1:-1\"\njetstream { store_dir: %q }\n", filepath.Join(dir, "jetstream"))
	return path, func() error { return os.RemoveAll(dir) }, os.WriteFile(path, []byte(text), 0o600)
}
