//go:build linux

package failover_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// machineFault is a fault of one of the machines of a secondary.
type machineFault struct {
	name  string
	cause func(grown, *host) (repair func())
	// keepsMajority is set if the machine still has the other machines, the database and its disk afterwards.
	keepsMajority bool
	// endsByItself is set if the fault is over when cause returns.
	endsByItself bool
}

var (
	killed = machineFault{name: "killed", cause: func(_ grown, h *host) func() {
		h.end(syscall.SIGKILL)
		return h.serve
	}}
	frozen = machineFault{name: "frozen", cause: func(_ grown, h *host) func() {
		h.signal(syscall.SIGSTOP)
		return func() { h.signal(syscall.SIGCONT) }
	}}
	cut = machineFault{name: "cut", cause: func(_ grown, h *host) func() { return h.router.drop(h.address, "all") }}

	rebooted = machineFault{name: "rebooted", keepsMajority: true, endsByItself: true, cause: func(_ grown, h *host) func() {
		h.end(syscall.SIGKILL)
		check(h.t, backoff.Sleep(h.t.Context(), rebootTime))
		h.serve()
		return func() {}
	}}

	noHub = machineFault{name: "no-hub", keepsMajority: true, cause: func(g grown, h *host) func() {
		return h.router.drop(h.address, g.peer.address)
	}}

	machineFaults = []machineFault{
		killed, frozen, cut, rebooted,
		{name: "no-database", cause: func(_ grown, h *host) func() { return h.cutDatabase() }},
		{name: "full-disk", cause: func(_ grown, h *host) func() { return h.fillDisk() }},
		noHub,
		{name: "dead-in-batch", cause: grown.dieInBatch},
	}
)

const (
	rebootTime = 25 * time.Second
	wholeDisk  = "size=16g"
)

// cutDatabase drops the packets between a machine and PostgreSQL, but not those of the load balancer.
func (h *host) cutDatabase() (repair func()) {
	rules := func(verb string) {
		h.router.ip("rule %s pref 1 from %s to %s ipproto tcp sport 5432 blackhole", verb, routerAddress, h.address)
		h.ip("rule %s to %s ipproto tcp dport 5432 blackhole", verb, routerAddress)
	}
	rules("add")
	return func() { rules("del") }
}

// fillDisk leaves no space on the disk of a machine.
func (h *host) fillDisk() (repair func()) {
	resize := func(size string) { check(h.t, syscall.Mount("", h.home, "", syscall.MS_REMOUNT, size)) }
	var disk syscall.Statfs_t
	check(h.t, syscall.Statfs(h.home, &disk))
	const margin = 8 << 20 // for the writes in the meantime
	resize(fmt.Sprint("size=", int64(disk.Blocks-disk.Bfree)*disk.Bsize+margin))
	filler := filepath.Join(h.home, "filler")
	err := os.WriteFile(filler, make([]byte, 4*margin), 0o600)
	check(h.t, expect(nil, err != nil, "the disk is not full"))
	return func() {
		resize(wholeDisk)
		check(h.t, os.Remove(filler))
	}
}

// dieInBatch ends a machine without a trace while PostgreSQL has only a part of one of its batches of alerts.
func (g grown) dieInBatch(h *host) (repair func()) {
	ctx := g.t.Context()
	config, err := pgx.ParseConfig("postgres://postgres@" + routerAddress + "/" + string(g.id) + "?sslmode=disable")
	check(g.t, err)
	config.DialFunc = g.cluster[0].router.dial
	db, err := pgx.ConnectConfig(ctx, config)
	check(g.t, err)
	defer func() { check(g.t, db.Close(ctx)) }()
	exec := func(query string) {
		_, err := db.Exec(ctx, query)
		check(g.t, err)
	}
	// The sessions of the machine that hold the lock of new records, and wait for something.
	waitsFor := func(event string) (ok bool) {
		exec("SELECT pg_stat_clear_snapshot()")
		check(g.t, db.QueryRow(ctx, `SELECT count(*) > 0 FROM pg_stat_activity JOIN pg_locks USING (pid) WHERE
			locktype = 'advisory' AND granted AND host(client_addr) = $1 AND state = 'active' AND wait_event = $2`,
			h.address, event).Scan(&ok))
		return ok
	}
	var reconnect func()
	var raising sync.WaitGroup
	defer raising.Wait()
	sending, stop := context.WithCancel(ctx)
	defer stop()
	raising.Go(func() { g.raiseLargeBatches(sending) })
	g.await(func() error { // a locked table stops a batch at its first alert
		exec("BEGIN; LOCK TABLE alerts IN SHARE MODE")
		check(g.t, backoff.Sleep(ctx, pollPause))
		if !waitsFor("relation") {
			exec("COMMIT")
			return fmt.Errorf("%s writes no batch", h.address)
		}
		reconnect = h.cutDatabase()
		exec("COMMIT")
		check(g.t, backoff.Sleep(ctx, pollPause))
		isHit := waitsFor("ClientRead")
		if !isHit {
			reconnect()
		}
		return expect(nil, isHit, "the batch of %s was complete", h.address)
	})
	h.end(syscall.SIGKILL)
	return func() {
		reconnect()
		h.serve()
	}
}

// raiseLargeBatches raises batches that exceed the buffers of a connection, until ctx ends. Their messages
// for the peer follow the alerts in the batch.
func (g grown) raiseLargeBatches(ctx context.Context) {
	for n := 0; backoff.Sleep(ctx, pollPause/4) == nil; n++ {
		batch := make([]federation.NewAlert, 20)
		for i := range batch {
			batch[i] = federation.NewAlert{
				Title: fmt.Sprintf("batch-%d-%d-%d", time.Now().Unix(), n, i), Source: "bulk", Severity: federation.High,
				RawLog: federation.RawLog(strings.Repeat("x", 20<<10)),
			}
		}
		_, _ = g.api.RaiseRecords(ctx, batch) // the fault makes some fail
	}
}
