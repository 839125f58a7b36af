// Package sources brings records to the site: it follows files, receives syslog, polls products and imports lists of
// indicators. It also stores and reports the state of each source, and of each key that sends records by HTTP.
//
// Each replica reads the file with the sources and has a worker for each of them. Only the worker that has claimed a
// source in the database runs it, except for listeners, which run in each replica. A claim only avoids double work: a
// cursor is stored after its records, and the site recognises records that arrive twice.
package sources

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/kit/reload"
	"github.com/auroramesh/auroramesh/internal/recovery/clock"
	"github.com/auroramesh/auroramesh/internal/source"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// Config contains the settings of the function.
type Config struct {
	// File is the path of the file with the sources. If it is empty, the function only reports the senders of requests.
	File string
	// Mappings is the directory with the site's own mappings of record formats, or empty.
	Mappings string
	// Home lists the public networks and the domains of the site, separated by commas.
	Home string
}

// New returns the function for the site to which bus is connected.
func New(c Config, st *store.Store, bus *function.Bus, reg prometheus.Registerer, log *slog.Logger,
	now func() time.Time) function.Function {
	s := &sources{
		Config: c, store: st.SourceTables, bus: bus, log: log, now: now, mappings: sensor.NewMappingDir(c.Mappings, log),
		recovery: st.RecoveryTables, clock: clock.New(st, now), startedAt: now(),
		file: reload.New(func() (*source.File, error) { return source.Read(c.File) }, c.File),
	}
	reg.MustRegister(s.metrics())
	f := function.Function{
		Name:        ask.Sources,
		Description: "Follows files, receives syslog, polls products, imports lists, and reports the state of each source.",
		Triggers: []function.Trigger{
			function.Reply(ask.ListSources, s.list, function.Parallel(2)),
			function.Reply(ask.RejectedRecords, s.rejected, function.Parallel(1)),
			function.Reply(admin.TestSource, s.testSource, function.Parallel(1), function.Timeout(2*admin.TestTime)),
			function.Reply(ask.ReportSender, s.reportSender, function.Parallel(1)),
		},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
	if c.File != "" {
		f.Triggers = append(f.Triggers, function.Background(s.supervise, function.Named("workers")))
	}
	return f
}

type sources struct {
	Config
	store     store.SourceTables
	recovery  store.RecoveryTables
	clock     clock.Clock
	startedAt time.Time
	bus       *function.Bus
	log       *slog.Logger
	now       func() time.Time
	file      *reload.Files[source.File]
	mappings  *sensor.MappingDir
}

// configured returns the sources in the last valid version of the file, and the error of its present version.
func (s *sources) configured() ([]source.Source, error) {
	if s.File == "" {
		return nil, nil
	}
	valid, loaded, err := s.file.Read()
	consequence := "its last valid version stays in force until a restart"
	if valid == nil {
		valid, consequence = &source.File{}, "no source runs"
	}
	if err != nil {
		if err = fmt.Errorf("%w; %s", err, consequence); loaded {
			s.log.Error("invalid file with sources", "file", s.File, "error", err)
		}
	}
	return valid.Sources, err
}

func (s *sources) rejected(ctx context.Context, q ask.RejectedQuery) (ask.RejectedRecordList, error) {
	all, err := s.store.RejectedRecords(ctx, q.Source, s.now())
	return ask.RejectedRecordList{Items: all}, err
}

func (s *sources) reportSender(ctx context.Context, r federation.SourceReport) (ask.None, error) {
	return ask.None{}, s.store.ReportSource(ctx, r, "", s.now())
}
