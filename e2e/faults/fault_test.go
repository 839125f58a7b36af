//go:build linux

package faults_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// fault is a fault that must not cause losses. begin starts it and returns a function that ends it.
type fault struct {
	name        string
	part        string
	least, most time.Duration
	possible    func(*node) bool
	begin       func(context.Context, *mesh, *node, *rand.Rand) (end func() error, err error)
}

// Parts of a site. Faults in different parts can overlap.
const (
	line     = "line"
	machine  = "machine"
	database = "database"
)

func always(*node) bool       { return true }
func leaf(n *node) bool       { return n.line != nil }
func hub(n *node) bool        { return n.line == nil }
func smallDisk(n *node) bool  { return n.ballast != "" }
func ownServer(n *node) bool  { return n.database != nil }
func sqliteFile(n *node) bool { return n.database == nil }

// catalogue contains all faults.
var catalogue = []fault{
	{"cut", line, 3 * time.Second, 15 * time.Second, leaf, setLine(linkproxy.Cut)},
	{"black-hole", line, 3 * time.Second, 15 * time.Second, leaf, setLine(linkproxy.BlackHole)},
	{"slow-line", line, 10 * time.Second, 20 * time.Second, leaf, slowLine},
	{"name-taken", line, 5 * time.Second, 15 * time.Second, leaf, nameTaken},
	{"slow-peer", machine, 4 * time.Second, 18 * time.Second, always, slowPeer},
	{"hub-killed", machine, time.Second, 6 * time.Second, hub, killed},
	{"leaf-killed", machine, time.Second, 6 * time.Second, leaf, killed},
	{"function-killed", machine, time.Second, 3 * time.Second, always, functionKilled},
	{"nats-killed", machine, time.Second, 4 * time.Second, always, natsKilled},
	{"jetstream-off", machine, 4 * time.Second, 12 * time.Second, always, jetStreamOff},
	{"jetstream-deleted", machine, time.Second, 3 * time.Second, always, jetStreamDeleted},
	{"power-lost", machine, 3 * time.Second, 20 * time.Second, always, powerLost},
	{"disk-full", machine, 6 * time.Second, 12 * time.Second, smallDisk, diskFull},
	{"disk-freed", machine, 6 * time.Second, 12 * time.Second, smallDisk, diskFreed},
	{"duplicates", machine, time.Second, 2 * time.Second, always, duplicates},
	{"clock-ahead", machine, 6 * time.Second, 14 * time.Second, settableClock, clockStep(time.Hour)},
	{"clock-behind", machine, 6 * time.Second, 14 * time.Second, settableClock, clockStep(-time.Hour)},
	{"exchange-switched", machine, 8 * time.Second, 15 * time.Second, always, exchangeSwitched},
	{"restored", machine, 5 * time.Second, 15 * time.Second, sqliteFile, restored},
	{"restored-server", database, 5 * time.Second, 15 * time.Second, ownServer, restoredServer},
	{"failover", database, 5 * time.Second, 10 * time.Second, ownServer, failover},
	{"database-stopped", database, 30 * time.Second, 30 * time.Second, ownServer, databaseStopped},
	{"database-locked", database, 6 * time.Second, 15 * time.Second, sqliteFile, databaseLocked},
	{"primary-lost", machine, 5 * time.Second, 15 * time.Second, hub, killed},
	{"primary-frozen", machine, 7 * time.Second, 12 * time.Second, hub, frozen},
	{"standby-lost", machine, 3 * time.Second, 10 * time.Second, standby, killed},
	{"hubs-cut", line, 3 * time.Second, 15 * time.Second, standby, setLine(linkproxy.Cut)},
}

// kindsOf returns the faults for a schedule, each with the sites at which it is possible.
func kindsOf(faults []fault, sites []*node) []kind {
	var kinds []kind
	for _, f := range faults {
		k := kind{name: f.name, part: f.part, least: f.least, most: f.most}
		for _, n := range sites {
			if f.possible(n) {
				k.sites = append(k.sites, n.id)
			}
		}
		if len(k.sites) > 0 {
			kinds = append(kinds, k)
		}
	}
	return kinds
}

// named returns the fault with the given name.
func named(name string) fault {
	return catalogue[slices.IndexFunc(catalogue, func(f fault) bool { return f.name == name })]
}

func setLine(m linkproxy.Mode) func(context.Context, *mesh, *node, *rand.Rand) (func() error, error) {
	return func(_ context.Context, _ *mesh, n *node, _ *rand.Rand) (func() error, error) {
		n.line.Set(m)
		return func() error { n.line.Set(linkproxy.Pass); return nil }, nil
	}
}

// slowLine delays the line to a round trip of 200 ms and stalls one in twenty reads for a second.
func slowLine(_ context.Context, _ *mesh, n *node, _ *rand.Rand) (func() error, error) {
	n.line.Delay(100 * time.Millisecond)
	n.line.Stall(0.05, time.Second)
	return func() error {
		n.line.Delay(0)
		n.line.Stall(0, 0)
		return nil
	}, nil
}

// nameTaken connects another server with the name of the site to the hub, four times per second. Each time, the hub
// closes the connection of the site.
func nameTaken(ctx context.Context, m *mesh, n *node, _ *rand.Rand) (func() error, error) {
	hello := fmt.Sprintf(`CONNECT {"name":%[1]q,"cluster":%[1]q,"domain":%[1]q,"remote_account":"AURORA","headers":true}`+
		"\r\nPING\r\n", n.id)
	ctx, stop := context.WithCancel(ctx)
	var connecting sync.WaitGroup
	connecting.Go(func() {
		for ctx.Err() == nil {
			conn, err := net.Dial("tcp", address(m.sites[0].ports.leaf))
			if err != nil { // another fault has stopped the hub
				_ = backoff.Sleep(ctx, 250*time.Millisecond)
				continue
			}
			_, _ = conn.Write([]byte(hello))
			_ = backoff.Sleep(ctx, 250*time.Millisecond)
			_ = conn.Close()
		}
	})
	return func() error { stop(); connecting.Wait(); return nil }, nil
}

// slowPeer suspends the processes of alertsink. They keep their connections and the received alerts.
func slowPeer(_ context.Context, _ *mesh, n *node, _ *rand.Rand) (func() error, error) {
	return suspend(n.sinks)
}

// away kills programs. The returned function starts them again.
func away(ps ...*program) (func() error, error) {
	return func() error { return each(ps, start) }, each(ps, (*program).kill)
}

func killed(_ context.Context, _ *mesh, n *node, _ *rand.Rand) (func() error, error) {
	return away(n.everything()...)
}

func natsKilled(_ context.Context, _ *mesh, n *node, _ *rand.Rand) (func() error, error) {
	return away(n.nats)
}

// functionKilled kills a process of functions during a burst of alerts, so that it has unfinished work.
func functionKilled(ctx context.Context, m *mesh, n *node, r *rand.Rand) (func() error, error) {
	victim := n.functions()[r.IntN(len(n.functions()))]
	before, _ := m.load.sum()
	burst := make(chan struct{})
	go func() {
		defer close(burst)
		for _, s := range m.sites {
			m.load.burst(ctx, s, 300/len(m.sites), m.load.next)
		}
	}()
	for enough := before + 50 + r.IntN(200); ; {
		if now, _ := m.load.sum(); now >= enough {
			break
		}
		select {
		case <-burst: // no site has accepted an alert
		case <-time.After(5 * time.Millisecond):
			continue
		}
		break
	}
	end, err := away(victim)
	return func() error {
		<-burst
		return end()
	}, err
}

// restarted kills the NATS server, calls change and starts the server again.
func restarted(n *node, change func() error) error {
	if err := n.nats.kill(); err != nil {
		return err
	}
	err := change()
	n.nats.start()
	return err
}

// jetStreamOff restarts the NATS server without JetStream. The site accepts alerts but cannot publish them.
func jetStreamOff(_ context.Context, _ *mesh, n *node, _ *rand.Rand) (func() error, error) {
	set := func(bare bool) error {
		return restarted(n, func() error { n.bare.Store(bare); return nil })
	}
	return func() error { return set(false) }, set(true)
}

func jetStreamDeleted(_ context.Context, _ *mesh, n *node, _ *rand.Rand) (func() error, error) {
	end, err := away(n.nats)
	return end, errors.Join(err, emptied(n.storeDir, ""))
}

// powerLost simulates a power failure with a NATS server that does not sync its files. At the end of the fault, the
// server is killed and its store is replaced by a copy from the start of the fault. All messages confirmed in between
// are lost, and they are no longer in the outbox.
func powerLost(_ context.Context, m *mesh, n *node, _ *rand.Rand) (func() error, error) {
	disk := filepath.Join(m.dir, n.id, "disk")
	return func() error {
		return restarted(n, func() error {
			return errors.Join(emptied(n.storeDir, n.ballast), copyTree(disk, n.storeDir), os.RemoveAll(disk))
		})
	}, copyTree(n.storeDir, disk, n.ballast)
}

// emptied deletes the content of a directory except for one file.
func emptied(dir, but string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if path := filepath.Join(dir, e.Name()); path != but {
			err = errors.Join(err, os.RemoveAll(path))
		}
	}
	return err
}

// copyTree copies a directory that is in use, except for the given files.
func copyTree(from, to string, but ...string) error {
	return filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) || slices.Contains(but, path) {
			return nil
		}
		if err != nil {
			return err
		}
		target := filepath.Join(to, strings.TrimPrefix(path, from))
		if d.IsDir() {
			return os.MkdirAll(target, 0o700)
		}
		data, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return errors.Join(err, os.WriteFile(target, data, 0o600))
	})
}

// diskFull fills the disk of JetStream. After a failed write the server disables JetStream, so the end of the fault
// also restarts it.
func diskFull(_ context.Context, _ *mesh, n *node, _ *rand.Rand) (func() error, error) {
	return func() error {
		return restarted(n, func() error { return os.Remove(n.ballast) })
	}, fillDisk(n)
}

// diskFreed fills the disk of JetStream and frees it again without a restart. Streams that failed to write then reject
// messages until the server restarts, so the server must report that it is not healthy. Like the probe of a deployed site,
// the end of the fault restarts the server only if it does.
func diskFreed(ctx context.Context, _ *mesh, n *node, _ *rand.Rand) (func() error, error) {
	return func() error {
		err := os.Remove(n.ballast)
		for range 10 {
			if !n.isServerHealthy(ctx) {
				return errors.Join(err, restarted(n, func() error { return nil }))
			}
			if err := backoff.Sleep(ctx, time.Second); err != nil {
				return err
			}
		}
		return err
	}, fillDisk(n)
}

// isServerHealthy returns the answer of the NATS server to the request that the probes of a deployed site send.
func (n *node) isServerHealthy(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address(n.ports.monitor)+"/healthz", nil)
	if err != nil {
		return false
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false
	}
	return errors.Join(response.Body.Close()) == nil && response.StatusCode == http.StatusOK
}

// fillDisk writes to the disk of JetStream until it is full.
func fillDisk(n *node) error {
	f, err := os.Create(n.ballast)
	if err != nil {
		return err
	}
	zeros := make([]byte, 1<<20)
	for err == nil {
		_, err = f.Write(zeros)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		return errors.Join(err, f.Close())
	}
	return f.Close()
}

// duplicates publishes the latest alerts of the site again, half of them with a new message ID and half without one.
func duplicates(ctx context.Context, _ *mesh, n *node, _ *rand.Rand) (func() error, error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	for {
		// Without a deadline, each request has a timeout of its own. A server that is killed never answers its last one.
		err := republish(context.WithoutCancel(ctx), n)
		if err == nil {
			return func() error { return nil }, nil
		}
		if backoff.Sleep(ctx, 100*time.Millisecond) != nil { // the server may have just started
			return nil, err
		}
	}
}

// connect connects to the NATS server of the site with the credentials of its functions.
func (n *node) connect(opts ...natsgo.Option) (*natsgo.Conn, error) {
	secure, err := site.NATSOptions(settings.Settings{
		NATSCA: sitetest.Setting(n.env, "NATS_CA"), NATSNkey: sitetest.Setting(n.env, "NATS_NKEY"),
	})
	if err != nil {
		return nil, err
	}
	opts = append(opts, natsgo.CustomInboxPrefix(subject.Inbox(federation.SiteID(n.id))))
	return natsgo.Connect(address(n.ports.nats), append(secure, opts...)...)
}

func republish(ctx context.Context, n *node) error {
	nc, err := n.connect()
	if err != nil {
		return err
	}
	defer nc.Close()
	js, err := jetstream.New(nc)
	if err != nil {
		return err
	}
	s, err := js.Stream(ctx, subject.AlertStream(federation.SiteID(n.id)))
	if err != nil {
		return err
	}
	state := s.CachedInfo().State
	again := 0
	for i := state.LastSeq; i >= state.FirstSeq && i > 0 && again < 100; i-- {
		msg, err := s.GetMsg(ctx, i)
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		var opts []jetstream.PublishOpt
		if again++; i%2 == 0 {
			opts = append(opts, jetstream.WithMsgID(fmt.Sprintf("again %d %d", i, time.Now().UnixNano())))
		}
		// with the signature, because it is required
		copied := &natsgo.Msg{Subject: msg.Subject, Data: msg.Data, Header: msg.Header}
		copied.Header.Del(natsgo.MsgIdHdr)
		if _, err := js.PublishMsg(ctx, copied, opts...); err != nil {
			return err
		}
	}
	if again == 0 {
		return errors.New("the stream contains no alert")
	}
	return nil
}

// exchangeSwitched restarts the functions of the site with the other exchange mode.
func exchangeSwitched(_ context.Context, _ *mesh, n *node, _ *rand.Rand) (func() error, error) {
	was, other := n.exchange.Load().(federation.Exchange), federation.ExchangeHub
	if was == other {
		other = federation.ExchangeDirect
	}
	return func() error { return n.switchTo(was) }, n.switchTo(other)
}

// switchTo restarts the functions of the site with an exchange mode.
func (n *node) switchTo(way federation.Exchange) error {
	return each(n.functions(), func(p *program) error {
		err := p.kill()
		n.exchange.Store(way)
		p.start()
		return err
	})
}

// restored replaces the database of the site by a backup from the start of the fault.
func restored(ctx context.Context, m *mesh, n *node, _ *rand.Rand) (func() error, error) {
	path := strings.TrimPrefix(n.dsn, "sqlite:")
	backup := path + ".backup"
	m.load.backedUp(n.id)
	n.backups.phase.Add(1)
	db, err := sql.Open("sqlite", "file:"+path+"?_pragma=busy_timeout(60000)")
	if err != nil {
		return nil, err
	}
	_, err = db.ExecContext(ctx, "VACUUM INTO ?", backup)
	if err := errors.Join(err, db.Close()); err != nil {
		return nil, err
	}
	return func() error {
		start, err := away(n.functions()...)
		return errors.Join(err, n.backups.replace(func() error {
			return errors.Join(os.RemoveAll(path+"-wal"), os.RemoveAll(path+"-shm"), os.Rename(backup, path))
		}), start())
	}, nil
}

// restoredServer does the same as [restored] for PostgreSQL. It copies the files while the server is stopped.
func restoredServer(_ context.Context, m *mesh, n *node, _ *rand.Rand) (func() error, error) {
	data := n.cluster.Data()
	backup := data + ".backup"
	m.load.backedUp(n.id)
	n.backups.phase.Add(1)
	start, err := away(n.database)
	copied := exec.Command("cp", "-a", data, backup) // keeps the owner, as which the server runs
	if err := errors.Join(err, os.RemoveAll(backup), copied.Run(), start()); err != nil {
		return nil, err
	}
	return func() error {
		start, err := away(append(n.functions(), n.database)...)
		return errors.Join(err, n.replaceData(backup), start())
	}, nil
}

// replaceData replaces the data directory of the killed PostgreSQL server.
func (n *node) replaceData(with string) error {
	return n.backups.replace(func() error {
		// Children of the killed server can still write to its directory, so that deleting it could fail.
		data := n.cluster.Data()
		return errors.Join(os.Rename(data, data+time.Now().Format(".150405.000")), os.Rename(with, data))
	})
}

func databaseStopped(_ context.Context, _ *mesh, n *node, _ *rand.Rand) (func() error, error) {
	return away(n.database)
}

// databaseLocked holds the lock that every write needs.
func databaseLocked(ctx context.Context, _ *mesh, n *node, _ *rand.Rand) (func() error, error) {
	db, err := sql.Open("sqlite", "file:"+strings.TrimPrefix(n.dsn,
		"sqlite:")+"?_txlock=immediate&_pragma=busy_timeout(60000)")
	if err != nil {
		return nil, err
	}
	tx, err := db.BeginTx(context.WithoutCancel(ctx), nil)
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return func() error { return errors.Join(tx.Rollback(), db.Close()) }, nil
}
