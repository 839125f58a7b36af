package serve

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/kit/diskspace"
	"github.com/auroramesh/auroramesh/internal/kit/natsprivate"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/stream"
)

const (
	// diskInterval is the time between two checks of JetStream.
	diskInterval = 3 * time.Second
	// probeSize is the free space without which a restart would not last.
	probeSize = 16 << 20
	// maxRestartPause limits the pause between restarts that do not help.
	maxRestartPause = 10 * time.Minute
)

// errWrites says that only a restart lets the streams accept messages: after one failed write, nats-server rejects all.
var errWrites = errors.New("JetStream has failed, and its disk accepts writes again")

// diskWatch decides when the NATS server needs a restart. It outlives the server.
type diskWatch struct {
	log      *slog.Logger
	restarts int // since JetStream last worked
	isFailed atomic.Bool
}

// status returns the result of the last check.
func (d *diskWatch) status() machines.Check {
	if d.isFailed.Load() {
		return "JetStream has stopped after a failed write"
	}
	return machines.Works
}

// watch runs until ctx ends, or returns errWrites. dir is the directory of JetStream.
func (d *diskWatch) watch(ctx context.Context, srv *server.Server, dir string) error {
	pause := func() time.Duration { return backoff.Aligned(backoff.Delay(d.restarts, diskInterval, maxRestartPause)) }
	defer d.isFailed.Store(false)
	// One failed check can be a consumer that is being deleted.
	for failed := 0; backoff.Sleep(ctx, pause()) == nil; {
		if d.isFailed.Store(hasFailed(srv)); !d.isFailed.Load() {
			failed, d.restarts = 0, 0
			continue
		}
		if failed++; failed < 2 {
			continue
		}
		err := probe(dir)
		if err == nil {
			d.restarts++
			return errWrites
		}
		if failed == 2 {
			d.log.Error("JetStream cannot write; free disk space, and the site restarts by itself", "error", err)
		}
	}
	return nil
}

// hasFailed reports whether JetStream needs a restart. A cluster is also unhealthy during each election, in which a
// restart would end its majority.
func hasFailed(srv *server.Server) bool {
	if !srv.JetStreamIsClustered() {
		return srv.Healthz(&server.HealthzOptions{}).Error != "" || !srv.JetStreamEnabled()
	}
	isOfWrite := func(e server.HealthzError) bool { return strings.Contains(e.Error, natsprivate.WriteError) }
	return slices.ContainsFunc(srv.Healthz(&server.HealthzOptions{Details: true}).Errors, isOfWrite) ||
		!srv.JetStreamEnabled()
}

// probe writes a file and deletes it. The content is random, because a file system may compress it.
func probe(dir string) error {
	f, err := os.Create(filepath.Join(dir, ".probe"))
	if err != nil {
		return err
	}
	_, err = io.CopyN(f, rand.Reader, probeSize)
	return errors.Join(err, f.Sync(), f.Close(), os.Remove(f.Name()))
}

// hasStreams reports whether a server has created streams in its directory.
func hasStreams(dir string) bool {
	found, err := fs.Glob(os.DirFS(dir), server.JetStreamStoreDir+"/*/streams/*")
	return err == nil && len(found) > 0
}

// checkRoom returns an error if the streams of a new site do not fit on the disk.
func checkRoom(own enrol.Site, s settings.Settings) error {
	opts, err := serverOptions(own)
	if err != nil || opts.StoreDir == "" || hasStreams(opts.StoreDir) {
		return err
	}
	site, dir, room := federation.SiteID(s.SiteID), opts.StoreDir, opts.JetStreamMaxStore
	if room <= 0 {
		free, _, err := diskspace.Of(dir)
		if errors.Is(err, fs.ErrNotExist) && os.MkdirAll(dir, 0o700) == nil {
			free, _, err = diskspace.Of(dir)
		}
		if err != nil {
			return nil //nolint:nilerr // some systems cannot tell, and the server reports a directory that it cannot use
		}
		room = int64(free / 4 * 3)
	}
	size := func() int64 {
		return stream.Alerts(site, stream.Above(s.Backlog())).MaxBytes + stream.Events(site).MaxBytes +
			stream.DeadLetters(site).MaxBytes + stream.Refusals(site).MaxBytes
	}
	needed := size()
	if needed <= room {
		return nil
	}
	const smallestBacklog = 16
	for size() > room && s.BacklogMegabytes > smallestBacklog {
		s.BacklogMegabytes = max(s.BacklogMegabytes/2, smallestBacklog)
	}
	const gb = 1e9 * 3 / 4 // the server uses three quarters of the free space
	return fault.New(fault.Unavailable, "the streams of this site need %.1f GB of free space in %s, but have %.1f GB; "+
		"with FEDERATION_BACKLOG_MAX_MEGABYTES=%d in site.env, they need %.1f GB", float64(needed)/gb+0.05, dir,
		float64(room)/gb, s.BacklogMegabytes, float64(size())/gb+0.05)
}
