package sitedb

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/kit/owner"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
)

// A migration reports its progress first after firstReport, and then every reportInterval.
const firstReport, reportInterval = time.Second, 5 * time.Second

// Progress gets the present step of a long migration, and the time since its start.
type Progress func(step string, elapsed time.Duration)

// InLog returns the [Progress] of a service.
func InLog(log *slog.Logger) Progress {
	return func(step string, elapsed time.Duration) {
		log.Info("migrating the database", "step", step, "elapsed", elapsed.String())
	}
}

// Migrate applies the missing migrations to the database of a site and returns their names. progress may be nil.
func Migrate(ctx context.Context, s settings.Settings, progress Progress) (applied []string, err error) {
	if err := createFile(s.DatabaseURL); err != nil {
		return nil, fmt.Errorf("creating the database: %w", err)
	}
	st, err := site.OpenStore(ctx, s)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	all, err := st.Migrations(ctx)
	missing := slices.DeleteFunc(slices.Clone(all), func(m sqldb.MigrationState) bool { return m.AppliedAt != nil })
	if err != nil || progress == nil || len(missing) == 0 || len(missing) == len(all) { // Migrate reports the error too
		return st.Migrate(ctx)
	}
	var step atomic.Pointer[string]
	step.Store(new("waiting for another program that uses it"))
	running, stop := context.WithCancel(ctx)
	var reporting sync.WaitGroup
	defer reporting.Wait()
	defer stop()
	reporting.Go(func() {
		for start, wait := time.Now(), firstReport; backoff.Sleep(running, wait) == nil; wait = reportInterval {
			progress(*step.Load(), time.Since(start).Round(time.Second))
		}
	})
	begun := 0
	return st.MigrateReporting(ctx, func(name string) {
		begun++
		step.Store(new(fmt.Sprintf("%s (%d of %d)", name, begun, len(missing))))
	})
}

// createFile creates a missing SQLite file for root, so that it belongs to the owner of its directory.
func createFile(url string) error {
	path, isFile := strings.CutPrefix(url, "sqlite:")
	if !isFile || os.Geteuid() != 0 || path == "" || path == ":memory:" || strings.HasPrefix(path, "//") {
		return nil
	}
	if err := owner.MkdirAll(filepath.Dir(path)); err != nil {
		return err
	}
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return nil // the store reports other errors
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), owner.Inherit(path))
}
