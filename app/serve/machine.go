package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// This file takes a machine through the stages of [enrol.Stage]. Each step can be repeated after a crash.

const (
	// machineInterval is the time between two checks whether the machines of the site have changed.
	machineInterval = 3 * time.Second
	// formTimeout is the time for which the first machine waits for its cluster, before it runs alone again.
	formTimeout = time.Minute
	// catchUpTimeout is the time for which the functions wait for the replicas of their machine.
	catchUpTimeout = 15 * time.Second
)

var (
	// errMachines says that the site must read its files again, and restart.
	errMachines = errors.New("the machines of the site have changed")
	// errStopped says that a signal has ended the wait for the other machines.
	errStopped = errors.New("stopped")
)

// machine is the place of this process among the machines of its site.
type machine struct {
	dir     enrol.Dir
	site    enrol.Site
	cluster enrol.Cluster
	started func() error // see [Config.Started]
}

// openMachine reads the machine, and completes its files for the start.
func openMachine(dir enrol.Dir, started func() error) (*machine, error) {
	s, errSite := dir.Read()
	c, err := dir.Cluster()
	m := &machine{dir: dir, site: s, cluster: c, started: started}
	switch err := errors.Join(errSite, err); {
	case err != nil:
		return nil, err
	case c.IsReplaced():
		return nil, fault.New(fault.Conflict, "%s was replaced, and %s runs on %s. Delete %s and %s, which contain its keys "+
			"and data", c.Own, s.ID, strings.Join(c.Hosts, ", "), dir, s.StoreDir)
	case c.Stage == enrol.Formed && c.IsManaged():
		return m, os.RemoveAll(m.formerStore())
	case c.Stage != enrol.Copying:
		return m, m.takeStreamsBack()
	}
	if _, err := os.Stat(m.formerStreams()); err != nil {
		if err := errors.Join(os.MkdirAll(m.formerStore(), 0o700), os.Rename(s.Streams(), m.formerStreams())); err != nil {
			return nil, fmt.Errorf("moving the streams aside: %w", err)
		}
	}
	if err := dir.SetCluster(s, c); err != nil {
		return nil, err
	}
	m.site, err = dir.Read()
	return m, err
}

func (m *machine) isForming() bool { return m.cluster.IsActive() && m.cluster.Stage != enrol.Formed }

// formerStore returns the directory in which the first machine keeps its streams until the cluster has them.
func (m *machine) formerStore() string { return filepath.Join(m.site.StoreDir, "before-machines") }

func (m *machine) formerStreams() string { return enrol.Site{StoreDir: m.formerStore()}.Streams() }

// takeStreamsBack returns to the former streams, if the cluster has not formed.
func (m *machine) takeStreamsBack() error {
	if _, err := os.Stat(m.formerStreams()); err != nil {
		return nil
	}
	return errors.Join(os.RemoveAll(m.site.Streams()), os.Rename(m.formerStreams(), m.site.Streams()))
}

// awaitOthers lets a new machine wait until a running one connects to it.
func (m *machine) awaitOthers(ctx context.Context, out io.Writer, log *slog.Logger) error {
	if m.cluster.Stage != enrol.Waiting {
		return nil
	}
	routes, err := m.dir.RoutesTLS()
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%s waits at port %d for the other machines of %s: %s.\n", m.cluster.Own, m.cluster.Port,
		m.site.ID, strings.Join(m.cluster.Others(), ", "))
	m.reportStarted(log)
	return m.giveUp(ctx, log, machines.Wait(ctx, m.cluster.Listen(), routes))
}

// reportStarted lets systemctl return. A machine that waits calls it too, so that the operator can start the others.
func (m *machine) reportStarted(log *slog.Logger) {
	if m.started == nil {
		return
	}
	if err := m.started(); err != nil {
		log.Warn("systemd not notified", "error", err)
	}
}

// joinCluster returns when the functions can use the cluster, or at once on the only machine of a site.
func (m *machine) joinCluster(ctx context.Context, log *slog.Logger, srv *server.Server) error {
	if !srv.JetStreamIsClustered() {
		return nil
	}
	if m.isForming() {
		return m.form(ctx, log, srv)
	}
	slow := time.AfterFunc(catchUpTimeout, func() {
		log.Warn("waiting for a majority of the machines", "machines", m.cluster.Hosts)
		m.reportStarted(log)
	})
	err := until(ctx, srv.JetStreamIsCurrent)
	slow.Stop()
	began := time.Now()
	return errors.Join(err, until(ctx, func() bool {
		return srv.Healthz(&server.HealthzOptions{}).Error == "" || time.Since(began) > catchUpTimeout
	}))
}

// form copies the streams to the cluster, or waits for them. It then enables the leafnode.
func (m *machine) form(ctx context.Context, log *slog.Logger, srv *server.Server) error {
	key, err := natsgo.NkeyOptionFromSeed(m.dir.FunctionsKey())
	if err != nil {
		return fmt.Errorf("reading the key for the NATS server: %w", err)
	}
	nc, err := natsgo.Connect("", key, natsgo.InProcessServer(srv), natsgo.Name("auroramesh serve"),
		natsgo.CustomInboxPrefix(subject.LocalInbox(m.site.ID)))
	if err != nil {
		return fmt.Errorf("connecting to the NATS server: %w", err)
	}
	defer nc.Close()
	if m.cluster.Stage == enrol.Copying {
		err = m.copyStreams(ctx, log, nc)
	} else {
		err = m.awaitStreams(ctx, nc)
	}
	if err != nil {
		return err
	}
	m.cluster.Stage = enrol.Formed
	if err := m.dir.SetCluster(m.site, m.cluster); err != nil {
		return err
	}
	log.Info("machine has joined its site", "machines", m.cluster.Hosts)
	return errors.Join(os.RemoveAll(m.formerStore()), srv.Reload())
}

func (m *machine) copyStreams(ctx context.Context, log *slog.Logger, nc *natsgo.Conn) error {
	forming, cancel := context.WithTimeout(ctx, formTimeout)
	defer cancel()
	if err := machines.AwaitAll(forming, nc, m.cluster.Size()); err != nil {
		return err
	}
	err := machines.CopyStreams(ctx, m.formerStore(), nc, m.cluster.Size(), subject.TickStream(m.site.ID), log)
	if err != nil {
		return err
	}
	began := time.Now()
	errStop := until(ctx, func() bool {
		err = m.dir.CheckReplicas(ctx, m.site)
		return err == nil || enrol.IsUnconfirmed(err) && time.Since(began) > formTimeout ||
			time.Since(began) > machines.CopyTimeout
	})
	return errors.Join(errStop, err)
}

// awaitStreams waits for the stream of ticks, which the functions of the first machine create after the copy.
func (m *machine) awaitStreams(ctx context.Context, nc *natsgo.Conn) error {
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(time.Second))
	if err != nil {
		return err
	}
	return until(ctx, func() bool {
		_, err := js.Stream(ctx, subject.TickStream(m.site.ID))
		return err == nil
	})
}

func until(ctx context.Context, isDone func() bool) (err error) {
	for err == nil && !isDone() {
		err = backoff.Sleep(ctx, 250*time.Millisecond)
	}
	return err
}

// giveUp handles an error of the start, or nil. If the cluster cannot form, the first machine runs alone again.
func (m *machine) giveUp(ctx context.Context, log *slog.Logger, err error) error {
	if err != nil && errors.Is(ctx.Err(), context.Canceled) && !errors.Is(context.Cause(ctx), errNATS) {
		return errStopped
	}
	if err == nil || m.cluster.Stage != enrol.Copying {
		return err
	}
	log.Error("machines have not formed a site, continuing on this one", "error", err,
		"solution", "Stop the other machines, correct the cause, and begin again with auroramesh machines set.")
	if err := m.dir.LeaveCluster(m.site, m.cluster); err != nil {
		return err
	}
	return errMachines
}

// watch runs until ctx ends. It returns errMachines if this machine was replaced, or if all planned ones wait for it.
func (m *machine) watch(ctx context.Context, log *slog.Logger) error {
	for last := ""; backoff.Sleep(ctx, backoff.Aligned(machineInterval)) == nil; {
		c, err := m.dir.Cluster()
		if err == nil && c.Stage == enrol.Planned {
			if err = m.beginCopy(ctx, c); err == nil {
				log.Info("all machines wait, restarting as one of them", "machines", c.Hosts)
				return errMachines
			}
		}
		if c.IsReplaced() {
			return errMachines
		}
		if err != nil && err.Error() != last && ctx.Err() == nil {
			log.Info("waiting for the other machines", "error", err)
			last = err.Error()
		}
	}
	return nil
}

func (m *machine) beginCopy(ctx context.Context, c enrol.Cluster) error {
	for _, host := range c.Others() {
		if err := m.dir.ProbeMachine(ctx, c, host); err != nil {
			return fmt.Errorf("%s: %w", host, err)
		}
	}
	c.Stage = enrol.Copying
	return m.dir.SetCluster(m.site, c)
}
