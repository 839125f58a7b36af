package bench

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// searchedSites is the number of sites that one search asks.
const searchedSites = 4

// search measures a search of all sites.
var search = Workload{
	Name: "search", Unit: milliseconds, Goals: []Goal{atMost(150)},
	Does:     "a search of 4 sites with 1,000,000 own alerts each for a value that one alert of each site has",
	Baseline: "a bare SELECT of this alert in each of the 4 databases, one after the other",
	prepare: func(ctx context.Context, b *testbed) (sides, error) {
		s, err := b.startSearchedSites(ctx, b.scaled(storedAlerts))
		if err != nil {
			return sides{end: s.close}, err
		}
		request := func(i int) error {
			q := ask.SearchQuery{Value: s.values[i%len(s.values)], Site: ask.AllSites}
			r, err := function.Ask(ctx, s.sites[0].bus, s.sites[0].ID, ask.FindValue, q)
			if err != nil {
				return err
			}
			for _, f := range r.Items {
				if f.State != federation.SearchComplete || f.Alerts == 0 {
					return fmt.Errorf("searching %s: %s found %d alerts and is %s", q.Value, f.Site, f.Alerts, f.State)
				}
			}
			return nil
		}
		baseline := func(i int) error {
			for _, db := range s.databases {
				var title string
				err := db.QueryRow(ctx, "SELECT title FROM alerts WHERE id IN (SELECT alert_id FROM alert_marks WHERE head = $1)",
					s.values[i%len(s.values)]).Scan(&title)
				if err != nil {
					return err
				}
			}
			return nil
		}
		return sides{
			own:      func(context.Context) (Sample, error) { return measureLatency(requestsPerRound, request) },
			baseline: func(context.Context) (Sample, error) { return measureLatency(requestsPerRound, baseline) },
			end:      s.close,
		}, nil
	},
}

// searchedMesh is a mesh whose sites have copies of the same database.
type searchedMesh struct {
	*deployment
	databases []*pgxpool.Pool
	values    []string // each occurs in one alert of each site
}

// startSearchedSites starts sites with n own alerts each.
func (b *testbed) startSearchedSites(ctx context.Context, n int) (*searchedMesh, error) {
	s, dsns := &searchedMesh{}, map[federation.SiteID]string{}
	if err := b.startPostgres(ctx); err != nil {
		return s, err
	}
	first, err := b.fillSearched(ctx, n)
	if err != nil {
		return s, err
	}
	for i := range searchedSites {
		dsn := first
		if i > 0 {
			if dsn, err = b.cloneDatabase(ctx, "searched-0", "searched-"+strconv.Itoa(i)); err != nil {
				return s, err
			}
		}
		dsns[demo.SiteID(i)] = dsn
	}
	for i := range searchedSites {
		db, err := pgxpool.New(ctx, dsns[demo.SiteID(i)])
		if err != nil {
			return s, err
		}
		s.databases = append(s.databases, db)
	}
	rows, err := s.databases[0].Query(ctx, "SELECT head FROM alert_marks WHERE kind = 'domain' LIMIT 1000")
	if err != nil {
		return s, fmt.Errorf("reading the values to search: %w", err)
	}
	if s.values, err = pgx.CollectRows(rows, pgx.RowTo[string]); err != nil {
		return s, fmt.Errorf("reading the values to search: %w", err)
	}
	s.deployment, err = b.deploy(ctx, searchedSites, dsns)
	return s, err
}

// fillSearched creates the database of the first searched site, stores n local alerts in it, and returns its DSN. The
// other sites get copies of this database.
func (b *testbed) fillSearched(ctx context.Context, n int) (dsn string, err error) {
	if dsn, err = b.createDatabase(ctx, "searched-0"); err != nil {
		return "", err
	}
	b.Progress(fmt.Sprintf("search: storing %d alerts ...", n))
	s := &queueSite{dsn: dsn, origins: []federation.Identity{{ID: "site-z", Name: "site-z"}}}
	if err := s.storeAlerts(ctx, n); err != nil {
		return "", fmt.Errorf("storing alerts: %w", err)
	}
	return dsn, withConnection(ctx, dsn, func(db *pgx.Conn) error {
		// The alerts were stored as those of a peer. Turn them into local alerts that were never sent, so that
		// reconciliation ignores them.
		for _, statement := range []string{
			"UPDATE alerts SET origin_site = NULL", "UPDATE alert_marks SET site = ''", "VACUUM FULL ANALYZE",
		} {
			if _, err := db.Exec(ctx, statement); err != nil {
				return fmt.Errorf("%s: %w", statement, err)
			}
		}
		return nil
	})
}

// cloneDatabase creates a copy of a database to which nobody is connected.
func (b *testbed) cloneDatabase(ctx context.Context, from, name string) (dsn string, err error) {
	err = withConnection(ctx, b.postgres.DSN(), func(admin *pgx.Conn) error {
		_, err := admin.Exec(ctx, "CREATE DATABASE "+pgx.Identifier{name}.Sanitize()+" TEMPLATE "+
			pgx.Identifier{from}.Sanitize())
		return err
	})
	if err != nil {
		return "", fmt.Errorf("copying a database: %w", err)
	}
	u, err := url.Parse(b.postgres.DSN())
	if err != nil {
		return "", err
	}
	u.Path = "/" + name
	return u.String(), nil
}

func (s *searchedMesh) close() error {
	for _, db := range s.databases {
		db.Close()
	}
	if s.deployment == nil {
		return nil
	}
	return s.deployment.close()
}

// note measures how long a note needs to another site.
var note = Workload{
	Name: "note", Unit: milliseconds, fixed: true, Goals: []Goal{atMost(3000)},
	Does:     "from the request with a note about an alert until the other site shows the note",
	Baseline: "the same until the site of the request shows it",
	prepare: func(ctx context.Context, b *testbed) (sides, error) {
		d, err := b.deploy(ctx, 2, nil)
		if err != nil {
			return sides{end: d.close}, err
		}
		from, to := d.sites[1], d.sites[0]
		raised, err := function.Ask(ctx, from.bus, from.ID, ask.RaiseAlert, newAlert(federation.High))
		if err != nil {
			return sides{end: d.close}, fmt.Errorf("raising an alert: %w", err)
		}
		var copied federation.Alert
		if err := waitFor(ctx, 10*time.Millisecond, func() error {
			page, err := function.Ask(ctx, to.bus, to.ID, ask.ListAlerts, ask.AlertFilter{})
			if err == nil && len(page.Items) == 0 {
				return errors.New("the alert has not arrived")
			}
			if err == nil {
				copied = page.Items[0]
			}
			return err
		}); err != nil {
			return sides{end: d.close}, err
		}
		until := func(site *deployedSite, alertID string) func(context.Context) (Sample, error) {
			return func(ctx context.Context) (Sample, error) {
				return measureLatency(notesPerRound, func(int) error {
					return writeAndFind(ctx, from, raised.Alert.ID, site, alertID)
				})
			}
		}
		return sides{own: until(to, copied.ID), baseline: until(from, raised.Alert.ID), end: d.close}, nil
	},
}

const notesPerRound = 20

// writeAndFind writes a note at one site and waits until another site shows it.
func writeAndFind(ctx context.Context, from *deployedSite, alertID string, to *deployedSite, copyID string) error {
	id := uuid.NewString()
	n := ask.NewTimelineEntry{
		AlertID: alertID, Input: ask.TimelineInput{ID: id, Kind: federation.EntryNote, Text: "checked"},
	}
	if _, err := function.Ask(ctx, from.bus, from.ID, ask.AppendTimeline, n); err != nil {
		return fmt.Errorf("writing a note: %w", err)
	}
	return waitFor(ctx, 10*time.Millisecond, func() error {
		t, err := function.Ask(ctx, to.bus, to.ID, ask.Timeline, ask.AlertID{ID: copyID})
		if err == nil && (len(t.Items) == 0 || t.Items[len(t.Items)-1].ID != id) {
			err = errors.New("the note has not arrived")
		}
		return err
	})
}
