package bench

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/kit/localpostgres"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	startTimeout  = time.Minute
	stopTimeout   = 30 * time.Second
	settleTimeout = 5 * time.Minute // maximum time to empty the outboxes of the sites after a round
)

// The two sites of most workloads.
var primary, secondary = demo.SiteID(0), demo.SiteID(1)

// testbed contains the resources that the workloads share: PostgreSQL, running sites and baseline programs. Each is
// started when the first workload needs it. All functions of the sites run while a workload is measured, with gossip
// and echoes as usual.
type testbed struct {
	Options
	postgres    *localpostgres.Running
	baselineDB  *pgxpool.Pool // a database for baselines only, with the tables of a site
	pairs       map[pairOptions]*sitePair
	queueSite   *queueSite        // nil until a workload needs it
	programs    map[string]string // paths of the baseline programs by name
	programsDir string            // empty until a baseline program is built
	sqliteDirs  []string
}

// pairOptions select a pair of sites. The testbed has at most one pair for each combination of options.
type pairOptions struct {
	proxied    bool // a proxy between the sites can delay and limit the traffic; the proxy itself also costs time
	syncAlways bool // the NATS servers sync each write before they confirm it, like those of the shipped configuration
	policies   bool // each site publishes its own policy
	functions  bool // the primary gets an own function, which would slow down other workloads
	// sources is the path of the file with the sources of the primary, or empty.
	sources string
}

// sitePair is two running sites of the demo in this process, a primary and a secondary.
type sitePair struct {
	*demo.Demo
	db     map[federation.SiteID]siteDB
	conn   map[federation.SiteID]*nats.Conn
	client *http.Client // has enough connections for all workloads
}

// startPair returns the pair with these options. It starts the sites on the first call.
func (b *testbed) startPair(ctx context.Context, o pairOptions) (*sitePair, error) {
	o.syncAlways = o.syncAlways || b.SyncAlways
	if p := b.pairs[o]; p != nil {
		return p, nil
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := b.startPostgres(ctx); err != nil {
		return nil, err
	}
	dsns := map[federation.SiteID]string{}
	for _, id := range []federation.SiteID{primary, secondary} {
		name := fmt.Sprintf("%s_%t_%t_%t_%t", id, o.proxied, o.syncAlways, o.policies, o.functions)
		if o.sources != "" { // each run of its workload has another file
			name = fmt.Sprintf("%s_sources_%d", id, len(b.pairs))
		}
		dsn, err := b.createSiteDatabase(ctx, name)
		if err != nil {
			return nil, err
		}
		dsns[id] = dsn
	}
	p := &sitePair{
		db: map[federation.SiteID]siteDB{}, conn: map[federation.SiteID]*nats.Conn{}, client: newClient(128),
	}
	var err error
	if p.Demo, err = demo.Start(ctx, demo.Options{
		Sites: 2, Version: b.Version, Log: b.Log, Lines: o.proxied,
		Server: func(_ int, so *server.Options) { so.SyncAlways = o.syncAlways },
		Configure: func(i int, s *settings.Settings) {
			s.Enabled, s.MinSeverity = true, string(federation.High)
			s.DatabaseURL = dsns[demo.SiteID(i)]
			s.HTTPRate = 0 // the benchmark is a single client
			if s.SourcesFile = ""; i == 0 {
				s.SourcesFile = o.sources
			}
			if o.policies {
				s.PolicyPublisher = string(demo.SiteID(i))
			}
			// The workloads pause consumers, which must not cause alerts to be sent again.
			s.ReconcileSeconds, s.StalledSeconds = 3600, 3600
		},
	}); err != nil {
		return nil, err
	}
	if b.pairs == nil {
		b.pairs = map[pairOptions]*sitePair{}
	}
	b.pairs[o] = p // from here on, close stops the sites
	for _, s := range p.Sites {
		if p.db[s.ID().ID], err = openSiteDB(dsns[s.ID().ID]); err != nil {
			return nil, err
		}
		bus, err := function.Connect(ctx, s.ID(), "bench", s.NATS, b.Log)
		if err != nil {
			return nil, err
		}
		p.conn[s.ID().ID] = bus.Conn()
	}
	return p, nil
}

// setRoundTrip delays the traffic between proxied sites, half of d in each direction.
func (p *sitePair) setRoundTrip(ctx context.Context, d time.Duration) error {
	o := linkproxy.Setting{Mode: linkproxy.LineDelay, DelayMs: float64(d.Milliseconds()) / 2}
	_, err := p.Lines.Set(ctx, federation.LinkID(primary, secondary), o)
	return err
}

// waitForSubject waits until the secondary can reach a subscriber at the primary.
func (p *sitePair) waitForSubject(ctx context.Context, subj string) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		_, err := p.conn[secondary].RequestWithContext(ctx, subj, nil)
		if err == nil || !errors.Is(err, nats.ErrNoResponders) {
			return err
		}
		if err := backoff.Sleep(ctx, 5*time.Millisecond); err != nil {
			return err
		}
	}
}

// startPostgres starts PostgreSQL on the first call. Like a production server, it syncs each commit.
func (b *testbed) startPostgres(ctx context.Context) (err error) {
	if b.postgres != nil {
		return nil
	}
	b.postgres, err = localpostgres.Run(ctx, "max_connections=300", "shared_buffers=256MB", "max_wal_size=4GB")
	if err != nil {
		return err
	}
	dsn, err := b.createDatabase(ctx, "plain")
	if err != nil {
		return err
	}
	config, err := pgxpool.ParseConfig(dsn)
	if err != nil {
		return err
	}
	config.MaxConns = int32(store.DefaultLimits.MaxOpen) // as many as a site has
	b.baselineDB, err = pgxpool.NewWithConfig(ctx, config)
	return err
}

// createDatabase creates an empty database with the tables of a site. It replaces a database of the same name.
func (b *testbed) createDatabase(ctx context.Context, name string) (dsn string, err error) {
	if dsn, err = b.cloneDatabase(ctx, "template1", name); err != nil {
		return "", err
	}
	return dsn, migrate(ctx, dsn)
}

// cloneDatabase creates or replaces a copy of a database without connections.
func (b *testbed) cloneDatabase(ctx context.Context, from, name string) (dsn string, err error) {
	quoted := pgx.Identifier{name}.Sanitize()
	err = withConnection(ctx, b.postgres.DSN(), func(admin *pgx.Conn) error {
		if _, err := admin.Exec(ctx, "DROP DATABASE IF EXISTS "+quoted+" WITH (FORCE)"); err != nil {
			return err
		}
		_, err := admin.Exec(ctx, "CREATE DATABASE "+quoted+" TEMPLATE "+pgx.Identifier{from}.Sanitize())
		return err
	})
	if err != nil {
		return "", fmt.Errorf("creating a database: %w", err)
	}
	u, err := url.Parse(b.postgres.DSN())
	if err != nil {
		return "", err
	}
	u.Path = "/" + name
	return u.String(), nil
}

// migrate creates the tables of a site.
func migrate(ctx context.Context, dsn string) error {
	st, err := store.Open(ctx, dsn)
	if err != nil {
		return err
	}
	_, err = st.Migrate(ctx)
	return errors.Join(err, st.Close())
}

// withConnection calls use with a new connection to a database and closes it afterwards.
func withConnection(ctx context.Context, dsn string, use func(*pgx.Conn) error) error {
	db, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return err
	}
	return errors.Join(use(db), db.Close(ctx))
}

// database is a connection or a pool.
type database interface {
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

// alertTables contain the alerts of a site.
var alertTables = []string{"alerts", "alert_marks", "signed_alerts"}

// deleteAlerts deletes all alerts in a database.
func deleteAlerts(ctx context.Context, db database) error {
	return emptyTables(ctx, db, alertTables...)
}

// checkStored returns an error unless the database has exactly n alerts of the origin.
func checkStored(ctx context.Context, db database, origin federation.SiteID, n int) error {
	var found int
	err := db.QueryRow(ctx, "SELECT count(*) FROM alerts WHERE origin_site = $1", string(origin)).Scan(&found)
	if err != nil || found != n {
		return errors.Join(err, fmt.Errorf("%d alerts are stored, want %d", found, n))
	}
	return nil
}

// settle waits until the outboxes of all pairs are empty. Otherwise the next measurement would include work that the
// previous measurement has left.
func (b *testbed) settle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for _, p := range b.pairs {
		for id, db := range p.db {
			if err := waitForOutbox(ctx, db, 20*time.Millisecond); err != nil {
				return fmt.Errorf("waiting until %s has published everything: %w", id, err)
			}
		}
	}
	return nil
}

// waitForOutbox checks the outbox of a site at the interval until the outbox is empty.
func waitForOutbox(ctx context.Context, db database, interval time.Duration) error {
	for {
		var waiting int
		if err := db.QueryRow(ctx, "SELECT count(*) FROM outbox").Scan(&waiting); err != nil {
			return err
		}
		if waiting == 0 {
			return nil
		}
		if err := backoff.Sleep(ctx, interval); err != nil {
			return fmt.Errorf("%d messages are in the outbox: %w", waiting, err)
		}
	}
}

func (b *testbed) close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	var failed []error
	for _, p := range b.pairs {
		for _, nc := range p.conn {
			nc.Close()
		}
		failed = append(failed, p.Stop(ctx))
		for _, db := range p.db {
			if db.DB != nil {
				failed = append(failed, db.Close())
			}
		}
	}
	failed = append(failed, b.queueSite.close())
	if b.baselineDB != nil {
		b.baselineDB.Close()
	}
	if b.postgres != nil {
		failed = append(failed, b.postgres.Stop())
	}
	for _, dir := range b.sqliteDirs {
		failed = append(failed, os.RemoveAll(dir))
	}
	if b.programsDir != "" {
		failed = append(failed, os.RemoveAll(b.programsDir))
	}
	return errors.Join(failed...)
}

// waitFor calls check at the interval until check returns nil. If ctx ends first, the returned error also contains the
// last error of check.
func waitFor(ctx context.Context, interval time.Duration, check func() error) error {
	for {
		err := check()
		if err == nil {
			return nil
		}
		if ended := backoff.Sleep(ctx, interval); ended != nil {
			return fmt.Errorf("%w: %w", ended, err)
		}
	}
}
