package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	searchedSites = 4 // number of sites that one search asks
	// searchedValues is the number of domains and of networks that a round searches.
	searchedValues = 50
	// queryRepeats is how often a round sends each query.
	queryRepeats = 5
	// fillBatchSize is the number of alerts per transaction while the first database is filled.
	fillBatchSize = 10_000
)

// searchedQueries have a share of the alerts as matches: all, a fifth, a third, 1 in 10,000, and so on.
var searchedQueries = []string{
	"status:needs_work", "status:open", "severity:high",
	"source:wazuh", "source:honeypot", "status:open severity:>=high source:wazuh",
	"status:open ioc:d1.example", "asset:10.1.0.0/16", "source:honeypot technique:T1071", "mimikatz",
}

// searches measure a search of all sites, and queries at one of them.
var searches = []Workload{
	searchWorkload("search", "PostgreSQL", (*searchedMesh).fillPostgres),
	searchWorkload("search-sqlite", "SQLite", (*searchedMesh).fillSQLite),
}

func searchWorkload(name, database string, fill func(*searchedMesh, context.Context, *testbed) error) Workload {
	return Workload{
		Name: name, Unit: milliseconds, Goals: []Goal{atMost(150)},
		Does: "a search of 4 sites with 1,000,000 own alerts each in " + database + " for a domain or a network, " +
			"whichever is slower; also queries with their totals at one site",
		Baseline: "a search for a domain that no alert has",
		prepare: func(ctx context.Context, b *testbed) (_ sides, err error) {
			s := &searchedMesh{alerts: b.scaled(storedAlerts), dsns: map[federation.SiteID]string{}}
			b.Progress(fmt.Sprintf("%s: storing %d alerts ...", name, s.alerts))
			if err = fill(s, ctx, b); err == nil {
				s.deployment, err = b.deploy(ctx, searchedSites, s.dsns)
			}
			return sides{own: s.measure, end: s.close, baseline: func(ctx context.Context) (Sample, error) {
				return measureLatency(searchedValues, func(int) error { return s.search(ctx, "absent.example", false) })
			}}, err
		},
	}
}

// searchedMesh is a mesh whose sites have copies of the same database.
type searchedMesh struct {
	*deployment
	alerts int // per site
	dsns   map[federation.SiteID]string
	files  string // the directory of the SQLite databases, or empty
}

// searchedDomain and searchedNetwork return a value that the alert i has in common with about 200 in a million.
func searchedDomain(i int) string  { return fmt.Sprintf("d%d.example", i%5001) }
func searchedNetwork(i int) string { return fmt.Sprintf("100.%d.%d", 64+i%64, i/64%64) }

// searchedAlert returns the alert i. It is open, which is the worst case for the queue.
func searchedAlert(i int) federation.NewAlert {
	a := newAlert(federation.Severities()[i%5])
	a.Title = fmt.Sprint("Suspicious connection of the kind ", i%500)
	a.Source = []string{"wazuh", "suricata", "edr"}[i%3]
	if i%10_000 == 0 {
		a.Source, a.Title = "honeypot", "Mimikatz"
	}
	a.AffectedAssets = []string{fmt.Sprintf("10.%d.%d.9", i%200, i/200%250)}
	a.IOCs.Items = []federation.IOC{
		{Type: federation.Domain, Value: fmt.Sprintf("h%d.%s", i, searchedDomain(i))},
		{Type: federation.IP, Value: fmt.Sprintf("%s.%d", searchedNetwork(i), 1+i/4096%250)},
	}
	return a
}

// measure runs one round.
func (s *searchedMesh) measure(ctx context.Context) (slowest Sample, err error) {
	figures := map[string]float64{}
	for kind, value := range map[string]func(int) string{
		"domain": searchedDomain, "network": func(i int) string { return searchedNetwork(i) + ".0/24" },
	} {
		// Every fifth alert is critical, so each site shares it.
		sample, err := measureLatency(searchedValues, func(i int) error { return s.search(ctx, value(5*i), true) })
		if err != nil {
			return Sample{}, err
		}
		if figures[kind+" (ms)"] = sample.Value; sample.Value > slowest.Value {
			slowest = sample
		}
	}
	for _, text := range searchedQueries {
		sample, err := measureLatency(queryRepeats, func(int) error { return s.query(ctx, text) })
		if err != nil {
			return Sample{}, err
		}
		figures[text+" (ms)"] = sample.Value
	}
	slowest.More = figures
	return slowest, nil
}

// search returns an error unless all sites have searched completely, with the expected result.
func (s *searchedMesh) search(ctx context.Context, value string, occurs bool) error {
	at := s.sites[0]
	r, err := function.Ask(ctx, at.bus, at.ID, ask.FindValue, ask.SearchQuery{Value: value, Site: ask.AllSites})
	if err != nil {
		return fmt.Errorf("searching %s: %w", value, err)
	}
	for _, f := range r.Items {
		if f.State != federation.SearchComplete || occurs != (f.Alerts > 0) {
			return fmt.Errorf("searching %s: %s found %d alerts and is %s", value, f.Site, f.Alerts, f.State)
		}
	}
	return nil
}

// query requests the first page of a query with its total. If the site stops at its limit of time, query continues.
func (s *searchedMesh) query(ctx context.Context, text string) error {
	at, r, total := s.sites[0], ask.QueryRequest{Query: text, Brief: true}, 0
	for {
		page, err := function.Ask(ctx, at.bus, at.ID, ask.QueryAlerts, r)
		if err != nil {
			return fmt.Errorf("querying %s: %w", text, err)
		}
		if total += page.Total; page.SearchedTo == nil {
			break
		}
		r.After = federation.Cursor{At: *page.SearchedTo, ID: uuid.Nil().String()}
	}
	if total == 0 {
		return fmt.Errorf("no alert matches %s", text)
	}
	return nil
}

// fill stores the alerts, spread over storedDays.
func (s *searchedMesh) fill(ctx context.Context, dsn string) error {
	st, err := store.Open(ctx, dsn)
	if err != nil {
		return err
	}
	step := storedDays * 24 * time.Hour / time.Duration(s.alerts)
	first := time.Now().Add(-storedDays * 24 * time.Hour).UTC()
	for from := 0; from < s.alerts && err == nil; from += fillBatchSize {
		var batch []intake.NewRecord
		for i := from; i < min(from+fillBatchSize, s.alerts); i++ {
			a := searchedAlert(i).Alert(uuid.NewV7().String(), first.Add(time.Duration(i)*step))
			a.SharedSeverity = "" // so that reconciliation does not send it
			batch = append(batch, intake.NewRecord{Record: federation.Record{Alert: a}})
		}
		_, err = st.RaiseAlerts(ctx, "", federation.Gate{}, batch)
	}
	if err == nil {
		err = indexWords(ctx, st)
	}
	return errors.Join(err, st.Close())
}

// indexWords fills the index of words at once. A site does this slowly in the background.
func indexWords(ctx context.Context, st *store.Store) error {
	for {
		if n, err := st.IndexWords(ctx, 20); err != nil || n == 0 {
			return err
		}
	}
}

func (s *searchedMesh) fillPostgres(ctx context.Context, b *testbed) error {
	if err := b.startPostgres(ctx); err != nil {
		return err
	}
	first, err := b.createDatabase(ctx, "searched-0")
	if err != nil {
		return err
	}
	if err := s.fill(ctx, first); err != nil {
		return err
	}
	s.dsns[primary] = first
	err = withConnection(ctx, first, func(db *pgx.Conn) error {
		_, err := db.Exec(ctx, "VACUUM ANALYZE") // as autovacuum would
		return err
	})
	for i := 1; i < searchedSites && err == nil; i++ {
		s.dsns[demo.SiteID(i)], err = b.cloneDatabase(ctx, "searched-0", "searched-"+strconv.Itoa(i))
	}
	return err
}

func (s *searchedMesh) fillSQLite(ctx context.Context, _ *testbed) (err error) {
	if s.files, err = os.MkdirTemp("", "auroramesh-bench-"); err != nil {
		return fmt.Errorf("creating a directory: %w", err)
	}
	path := func(i int) string { return filepath.Join(s.files, strconv.Itoa(i)+".db") }
	for i := range searchedSites {
		s.dsns[demo.SiteID(i)] = "sqlite:" + path(i)
	}
	if err = migrate(ctx, s.dsns[primary]); err == nil {
		err = s.fill(ctx, s.dsns[primary])
	}
	for i := 1; i < searchedSites && err == nil; i++ {
		err = copyFile(path(0), path(i))
	}
	return err
}

func copyFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	copied, err := os.Create(to)
	if err != nil {
		return errors.Join(err, source.Close())
	}
	_, err = io.Copy(copied, source)
	return errors.Join(err, copied.Sync(), copied.Close(), source.Close())
}

func (s *searchedMesh) close() (err error) {
	if s.deployment != nil {
		err = s.deployment.close()
	}
	return errors.Join(err, os.RemoveAll(s.files))
}
