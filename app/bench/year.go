package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/demo/history"
)

// Keys of [Sample.More].
const (
	slowestAlert = "slowest new alert (ms)"
	slowestNote  = "slowest note (ms)"
	joinTime     = "join (s)"
	joinTraffic  = "traffic of the join, against a month"
	diskUsed     = "database of a site (GB)"
)

const shiftLength = 8 * time.Hour

var year = Workload{
	Name: "year", Unit: milliseconds, Baseline: "nothing", fixed: true, explicit: true,
	Does: "2 whole sites with a year of history, 2 million alerts each; the slowest of queue, My work, wall, " +
		"deliveries, shift report, pager and five searches; once before the rounds, a site joins, gates change, a hold " +
		"ends and a site is restored; fails if a view is incomplete; needs 40 GB of disk",
	Goals: []Goal{
		atMost(300), figureAtMost(slowestAlert, 1000), figureAtMost(slowestNote, 3000), figureAtMost(joinTime, 60),
		figureAtMost(joinTraffic, 1.2), memoryAtMost(400),
	},
	prepare: func(ctx context.Context, b *testbed) (sides, error) {
		month, y := &agedMesh{b: b}, &agedMesh{b: b}
		err := month.start(ctx, history.YearOfShifts/12)
		if err = errors.Join(err, month.close()); err == nil {
			err = y.start(ctx, history.YearOfShifts)
		}
		if err == nil {
			y.figures[joinTraffic] = y.joinBytes / month.joinBytes
			err = y.measureChanges(ctx)
		}
		return sides{missing: "there is nothing to compare with", own: y.round, end: y.close}, err
	},
}

// agedMesh is a mesh of two sites with a history, and a third one that has joined.
type agedMesh struct {
	servedMesh
	b         *testbed
	targets   *httptest.Server
	figures   map[string]float64 // those that are measured once
	joinBytes float64
	memory    float64 // highest of the processes so far
}

func (m *agedMesh) progress(format string, args ...any) { m.b.Progress(fmt.Sprintf(format, args...)) }

func (m *agedMesh) site(i int) history.Site {
	return history.Site{ID: m.sites[i].id, API: m.sites[i].api}
}

// start creates the history of a number of shifts, and measures a join.
func (m *agedMesh) start(ctx context.Context, shifts int) (err error) {
	m.figures, m.isDefault, m.settings = map[string]float64{}, true, []string{"HTTP_RATE_LIMIT_PER_SECOND=0"}
	if !m.b.SQLite {
		err = m.b.startPostgres(ctx)
	}
	m.databases = make([]string, 3)
	for i := 0; i < len(m.databases) && err == nil; i++ {
		m.databases[i], err = m.b.createSiteDatabase(ctx, string(servedID(i)))
	}
	if err != nil {
		return err
	}
	if err := m.addTargets(); err != nil {
		return err
	}
	if err := m.servedMesh.start(ctx, 2, 0, m.progress); err != nil {
		return err
	}
	const fewestAlerts = 56
	entering, cancel := context.WithTimeout(ctx, meshTimeout)
	defer cancel()
	alerts := min(max(m.b.scaled(history.ShiftAlerts), fewestAlerts), history.ShiftAlerts)
	shift, err := history.Enter(entering, m.site(0), m.site(1), alerts)
	if err != nil {
		return err
	}
	var copying errgroup.Group
	for i, s := range m.sites {
		s.kill()
		past := history.Past{Copies: shifts - 1, Interval: shiftLength, Progress: func(n int) {
			if n%200 == 0 || n == shifts-1 {
				m.progress("%s has %d of %d alerts ...", s.id, (n+1)*alerts, shifts*alerts)
			}
		}}
		copying.Go(func() error { return shift.Repeat(ctx, m.databases[i], past) })
	}
	if err := errors.Join(copying.Wait(), flushDisk(ctx), m.turnOffCompression()); err != nil {
		return err
	}
	if err := errors.Join(m.sites[0].serve(ctx), m.sites[1].serve(ctx)); err != nil {
		return err
	}
	return m.measureJoin(ctx, shift)
}

// turnOffCompression makes the traffic of two joins comparable. NATS compresses a link if one round trip is slow, which
// happens by chance on a busy machine.
func (m *agedMesh) turnOffCompression() error {
	f, err := os.OpenFile(filepath.Join(m.dir, string(m.sites[0].id), nats.SiteFile), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString("AURORA_COMPRESSION: \"off\"\n")
	return errors.Join(err, f.Close())
}

// addTargets gives the first site a chat and a pager.
func (m *agedMesh) addTargets() error {
	dir, err := os.MkdirTemp("", "auroramesh-bench-")
	if err != nil {
		return fmt.Errorf("creating a directory: %w", err)
	}
	m.b.sqliteDirs = append(m.b.sqliteDirs, dir)
	m.targets = httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	file := filepath.Join(dir, "notify.yaml")
	m.settingsOf = map[int][]string{0: {"NOTIFY_FILE=" + file}}
	return os.WriteFile(file, []byte(history.Targets(m.targets.URL)), 0o600)
}

func (m *agedMesh) close() error {
	err := m.servedMesh.close()
	if m.targets != nil {
		m.targets.Close()
	}
	return err
}

func (m *agedMesh) noteMemory() {
	for _, s := range m.sites {
		m.memory = max(m.memory, peakMemory(s.process.id()))
	}
}

func (m *agedMesh) round(ctx context.Context) (Sample, error) {
	s := Sample{More: maps.Clone(m.figures)}
	err := errors.Join(m.measureViews(ctx, 0, &s), m.measureViews(ctx, 1, &s))
	m.noteMemory()
	size, unknown := databaseSize(ctx, m.databases[0])
	s.Memory, s.More[diskUsed] = m.memory, float64(size)/1e9
	return s, errors.Join(err, unknown)
}

// flushDisk writes the copied gigabytes to the disk, so that they do not delay the writes of a site.
func flushDisk(ctx context.Context) error { return exec.CommandContext(ctx, "sync").Run() }
