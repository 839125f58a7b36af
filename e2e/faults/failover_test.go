//go:build linux

package faults_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// failover starts a streaming replica of PostgreSQL and interrupts its replication. At the end, it kills the server and
// promotes the replica, which takes its address. The functions keep running.
func failover(ctx context.Context, m *mesh, n *node, _ *rand.Rand) (func() error, error) {
	m.load.backedUp(n.id)
	n.backups.phase.Add(1)
	data := n.cluster.Data() + ".replica"
	if err := execute(ctx, n.dsn, "SELECT 1"); err != nil {
		return nil, err
	}
	server, err := filepath.EvalSymlinks(n.cluster.Binary())
	if err != nil {
		return nil, err
	}
	base := exec.CommandContext(ctx, filepath.Join(filepath.Dir(server), "pg_basebackup"), "--pgdata", data,
		"--dbname", n.dsn, "--checkpoint=fast", "--no-sync", "--no-manifest", "--write-recovery-conf")
	base.Dir, base.SysProcAttr = n.cluster.Dir(), n.cluster.SysProcAttr()
	if out, err := base.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("pg_basebackup: %w: %s", err, out)
	}
	replica := n.cluster.Server()
	replica.Args, replica.SysProcAttr.Pdeathsig = append(replica.Args, "-D", data, "-p", "5433"), syscall.SIGKILL
	if err := replica.Start(); err != nil {
		return nil, err
	}
	dsn := n.dsn + "&port=5433"
	const streams = "SELECT 1 / count(*) FROM pg_stat_wal_receiver WHERE status = 'streaming'"
	err = execute(ctx, dsn, streams, "ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()")
	return func() error {
		start, err := away(n.database)
		return errors.Join(err, execute(ctx, dsn, "SELECT pg_promote()"), replica.Process.Signal(syscall.SIGINT),
			replica.Wait(), n.replaceData(data), start())
	}, err
}

// execute runs statements, and repeats each until it succeeds.
func execute(ctx context.Context, dsn string, statements ...string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for len(statements) > 0 {
		conn, err := pgx.Connect(ctx, dsn)
		if err == nil {
			_, err = conn.Exec(ctx, statements[0])
			err = errors.Join(err, conn.Close(ctx))
		}
		if err == nil {
			statements = statements[1:]
		} else if backoff.Sleep(ctx, 100*time.Millisecond) != nil {
			return fmt.Errorf("%s: %w", statements[0], err)
		}
	}
	return nil
}

// Each replica lacks a gate that was confirmed just before the failover, and the notifications and calls of 30 alerts.
func TestTenFailoversLeakNothingAndNeedNoPerson(t *testing.T) {
	const failovers = 10
	m := up(t, options{programs: wanted(t), postgres: true, seed: 1, compare: 5, isWhole: true})
	a, b, enough := m.sites[0], m.sites[1], m.raising(rate/2)
	var gate federation.GateSetting
	for i := range failovers {
		end, err := failover(t.Context(), m, a, nil)
		m.fatal(err)
		before := a.effects.count()
		natstest.Within(t, time.Minute, "the replica lags", func() bool { return a.effects.count() >= before+30 })
		source := fmt.Sprint("hr-", i)
		gate.ExceptSources = append(gate.ExceptSources, source)
		_, err = a.api.SetGate(t.Context(), ask.GateOf{Peer: federation.SiteID(b.id), Direction: federation.Outbound}, gate)
		m.fatal(err)
		m.expected.add("excluded", b.id, source)
		probing, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() {
			for backoff.Sleep(probing, 50*time.Millisecond) == nil {
				m.load.raise(t.Context(), a, shareable(source), 1)
			}
		})
		m.fatal(end())
		m.exchangeAlerts(a, b)
		stop()
		wg.Wait()
		leaked, err := b.column(t.Context(), "SELECT id FROM alerts WHERE origin_source LIKE 'hr-%'")
		if err != nil || len(leaked) > 0 {
			t.Fatalf("after failover %d, %s has %d excluded alerts (%v)", i+1, b.id, len(leaked), err)
		}
	}
	enough()
	m.verify(wish{seed: 1}, failovers)
	// One message and a few calls can be in flight when a server is killed.
	if messages, calls := m.verifyEffects(a); messages > failovers || calls > 4*failovers {
		t.Errorf("%d messages and %d calls were repeated in %d failovers", messages, calls, failovers)
	}
}
