package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// storedAlerts is the size of the queue at scale 1. The alerts are spread evenly over storedDays.
	storedAlerts, storedDays = 1_000_000, 30
	// requestsPerRound is the number of requests per round. Workloads with slow requests use slowRequestsPerRound
	// instead. The scale does not change these numbers.
	requestsPerRound, slowRequestsPerRound = 200, 20
	// storeBatchSize is the number of alerts per transaction while the queue is filled.
	storeBatchSize = 1000
)

// queues measure requests to a site with many alerts, one request at a time.
var queues = []Workload{
	queueRequest("newest", requestsPerRound, "GET /api/v1/alerts: the newest 50", atMost(100),
		func(ctx context.Context, s *queueSite, _ int) error {
			return get(ctx, s.client, s.url+"/api/v1/alerts?limit=50")
		}),
	queueRequest("filtered", requestsPerRound,
		"GET /api/v1/alerts: the newest 50 critical ones, one in a hundred", atMost(100),
		func(ctx context.Context, s *queueSite, _ int) error {
			return get(ctx, s.client, s.url+"/api/v1/alerts?limit=50&severity=critical")
		}),
	queueRequest("search", requestsPerRound,
		"the first response to a search for a rare word", atMost(100),
		func(ctx context.Context, s *queueSite, _ int) error {
			_, err := s.search(ctx, federation.Cursor{})
			return err
		}),
	queueRequest("search-all", slowRequestsPerRound, "the same search, continued to the end of the queue", atMost(1000),
		func(ctx context.Context, s *queueSite, _ int) error {
			for from, more := (federation.Cursor{}), true; more; {
				page, err := s.search(ctx, from)
				if err != nil {
					return err
				}
				from, more = page.LookedTo, !page.LookedTo.IsZero()
			}
			return nil
		}),
	queueRequest("campaigns", requestsPerRound, "the campaigns of the last 24 hours or slightly more", atMost(100),
		func(ctx context.Context, s *queueSite, i int) error {
			// Each query is different, because the site caches the responses.
			query := ask.CampaignQuery{Hours: 24 + i/ask.MaxCampaigns, Limit: ask.MaxCampaigns - i%ask.MaxCampaigns}
			_, err := function.AskEncoded(ctx, s.sites[0].bus, s.sites[0].ID, ask.Campaigns, query)
			return err
		}),
}

func queueRequest(
	name string, n int, does string, goal Goal, request func(ctx context.Context, s *queueSite, i int) error,
) Workload {
	return Workload{
		Name: "queue-" + name, Unit: milliseconds, Goals: []Goal{goal},
		Does:     does + ", at a site with 1,000,000 alerts",
		Baseline: "a bare SELECT of one of them by its primary key",
		prepare: func(ctx context.Context, b *testbed) (sides, error) {
			s, err := b.startQueueSite(ctx, b.scaled(storedAlerts))
			if err != nil {
				return sides{}, err
			}
			var id string
			if err := s.db.QueryRow(ctx, "SELECT id FROM alerts LIMIT 1").Scan(&id); err != nil {
				return sides{}, fmt.Errorf("selecting an alert: %w", err)
			}
			return sides{
				own: func(ctx context.Context) (Sample, error) {
					return measureLatency(n, func(i int) error { return request(ctx, s, i) })
				},
				baseline: func(ctx context.Context) (Sample, error) {
					return measureLatency(n, func(int) error {
						rows, err := s.db.QueryContext(ctx, "SELECT * FROM alerts WHERE id = $1", id)
						if err != nil {
							return err
						}
						defer func() { _ = rows.Close() }() // rows.Err reports a failure
						rows.Next()
						return rows.Err()
					})
				},
			}, nil
		},
	}
}

// queueSite is a site with many alerts.
type queueSite struct {
	*deployment
	url      string // base URL of the API
	db       siteDB
	dsn      string
	client   *http.Client
	origins  []federation.Identity // sites from which the alerts come
	hasStorm bool                  // see [stormMillion]
}

// search requests the alerts that contain a rare word. There are fewer such alerts than fit on a page.
func (s *queueSite) search(ctx context.Context, from federation.Cursor) (ask.AlertPage, error) {
	query := ask.AlertQuery{Text: "a1b2c", After: from, Limit: ask.MaxLimit}
	return function.Ask(ctx, s.sites[0].bus, s.sites[0].ID, ask.PageAlerts, query)
}

// startQueueSite returns the site with n alerts. It starts the site on the first call.
func (b *testbed) startQueueSite(ctx context.Context, n int) (*queueSite, error) {
	if b.queueSite == nil {
		b.queueSite = new(queueSite) // from here on, close stops the site
		if err := b.queueSite.start(ctx, b, "full"); err != nil {
			return nil, err
		}
	}
	return b.queueSite, b.queueSite.resize(ctx, n, b.Progress)
}

// start starts the site with an empty database. Even after an error, the caller must close it.
func (s *queueSite) start(ctx context.Context, b *testbed, database string) error {
	if err := b.startPostgres(ctx); err != nil {
		return err
	}
	dsn, err := b.createSiteDatabase(ctx, database)
	if err != nil {
		return err
	}
	s.dsn = dsn
	for i := range 4 {
		id := numberedSite(i)
		s.origins = append(s.origins, federation.Identity{ID: id, Name: string(id), Tier: federation.Secondary})
	}
	if s.db, err = openSiteDB(dsn); err != nil {
		return err
	}
	s.client = newClient(1)
	listen, err := freeAddress()
	if err != nil {
		return err
	}
	s.url = "http://" + listen
	if s.deployment, err = b.deploy(ctx, 1, map[federation.SiteID]string{primary: dsn},
		"HTTP_LISTEN="+listen, "HTTP_RATE_LIMIT_PER_SECOND=0"); err != nil {
		return err
	}
	return nil
}

// resize adds alerts until the site has n. If the site has more than n, resize first deletes all alerts.
func (s *queueSite) resize(ctx context.Context, n int, progress func(string)) error {
	var stored int
	if err := s.db.QueryRow(ctx, "SELECT count(*) FROM alerts").Scan(&stored); err != nil {
		return fmt.Errorf("counting the alerts: %w", err)
	}
	if stored > n {
		if err := deleteAlerts(ctx, s.db); err != nil {
			return err
		}
		stored = 0
	}
	if stored == n {
		return nil
	}
	progress(fmt.Sprintf("storing %d alerts ...", n-stored))
	if err := s.storeAlerts(ctx, n-stored); err != nil {
		return fmt.Errorf("storing alerts: %w", err)
	}
	if s.db.isSQLite { // has no autovacuum to imitate
		return nil
	}
	if _, err := s.db.Exec(ctx, "VACUUM ANALYZE"); err != nil {
		return fmt.Errorf("updating the statistics of the query planner: %w", err)
	}
	return nil
}

// storeAlerts stores n alerts over two connections.
func (s *queueSite) storeAlerts(ctx context.Context, n int) error {
	st, err := store.Open(ctx, s.dsn)
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // all transactions are committed
	now := time.Now()
	var next atomic.Int64
	var failed error
	var once sync.Once
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			for {
				from := int(next.Add(storeBatchSize)) - storeBatchSize
				if from >= n || ctx.Err() != nil {
					return
				}
				batch := make([]federation.Alert, 0, storeBatchSize)
				for i := from; i < min(from+storeBatchSize, n); i++ {
					batch = append(batch, s.oldAlert(now, i, n))
				}
				if _, err := st.ReceiveAlerts(ctx, batch, nil); err != nil {
					once.Do(func() { failed = err })
					return
				}
			}
		})
	}
	wg.Wait()
	if err := cmp.Or(failed, ctx.Err()); err != nil {
		return err
	}
	return indexWords(ctx, st)
}

// oldAlert returns alert i of n, received within the last storedDays. One in a hundred is critical.
func (s *queueSite) oldAlert(now time.Time, i, n int) federation.Alert {
	severity := federation.High
	if i%100 == 0 {
		severity = federation.Critical
	}
	at := now.Add(-time.Duration(float64(i) / float64(n) * storedDays * 24 * float64(time.Hour))).UTC()
	a := newAlert(severity).Alert(uuid.NewV7().String(), at)
	origin := s.origins[i%len(s.origins)]
	if s.hasStorm {
		a.Severity, a.Title = federation.High, fmt.Sprint("Finding of rule ", i%oldRules)
		if i < n/10 {
			a.Title, origin = "Possible exploit of the web shop from "+a.IOCs[0].Value, s.origins[0]
		}
	}
	return federation.Share(a, origin).Received(uuid.NewV7().String(), at)
}

func (s *queueSite) close() error {
	if s == nil || s.client == nil {
		return nil
	}
	s.client.CloseIdleConnections()
	if s.deployment == nil {
		return s.db.Close()
	}
	return errors.Join(s.db.Close(), s.deployment.close())
}

// freeAddress returns a loopback address with a free port.
func freeAddress() (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", fmt.Errorf("finding a free port: %w", err)
	}
	return l.Addr().String(), l.Close()
}
