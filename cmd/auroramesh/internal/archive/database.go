package archive

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/enrol"
	"github.com/auroramesh/auroramesh/internal/owner"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/settings"
	"github.com/auroramesh/auroramesh/shared/store"
)

// database copies and replaces the database of a site.
type database interface {
	// entry returns the name of the copy in a backup.
	entry() string
	// copyTo writes a consistent copy to a new file, while the site may run.
	copyTo(ctx context.Context, file string) error
	// replace replaces the database with the copy that read writes. It returns the path at which it keeps the replaced
	// data, whose name contains the stamp.
	replace(ctx context.Context, dir enrol.Dir, stamp string, read func(io.Writer) error) (kept string, err error)
}

func databaseAt(url string) database {
	if path := sqlitePath(url); path != "" {
		return sqlite(path)
	}
	return postgres(url)
}

// sqlitePath returns the absolute path of an SQLite database, or an empty text for another database.
func sqlitePath(url string) string {
	path, ok := strings.CutPrefix(url, "sqlite:")
	if !ok {
		return ""
	}
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// lastMigration returns the name of the newest migration that was applied to a database.
func lastMigration(ctx context.Context, s settings.Settings) (last string, err error) {
	if err := store.CheckExists(s.DatabaseURL); err != nil {
		return "", err
	}
	all, err := migrations(ctx, s.DatabaseURL)
	for _, m := range all {
		if m.AppliedAt != nil {
			last = m.Name
		}
	}
	return last, err
}

// knowsMigration reports whether this version has a migration. An empty name stands for an empty database.
func knowsMigration(ctx context.Context, name string) (bool, error) {
	all, err := migrations(ctx, "sqlite::memory:")
	return name == "" || slices.ContainsFunc(all, func(m store.MigrationState) bool { return m.Name == name }), err
}

func migrations(ctx context.Context, url string) ([]store.MigrationState, error) {
	st, err := store.Open(ctx, url)
	if err != nil {
		return nil, err
	}
	all, err := st.Migrations(ctx)
	return all, errors.Join(err, st.Close())
}

// stage writes the copy of a database to a new file in dir, and returns its path.
func stage(dir string, read func(io.Writer) error) (string, error) {
	if err := owner.MkdirAll(dir); err != nil {
		return "", err
	}
	f, err := os.CreateTemp(dir, ".auroramesh-restore-")
	if err != nil {
		return "", err
	}
	if err := errors.Join(read(f), f.Sync(), f.Close(), owner.Inherit(f.Name())); err != nil {
		return "", errors.Join(err, os.Remove(f.Name()))
	}
	return f.Name(), nil
}

// sqlite is the path of an SQLite database.
type sqlite string

func (sqlite) entry() string { return "database.sqlite" }

func (s sqlite) copyTo(ctx context.Context, file string) error {
	// Package store registers the driver.
	db, err := sql.Open("sqlite", "file://"+(&url.URL{Path: string(s)}).EscapedPath()+"?_pragma=busy_timeout(10000)")
	if err != nil {
		return err
	}
	_, err = db.ExecContext(ctx, "VACUUM INTO ?", file)
	return errors.Join(err, db.Close())
}

func (s sqlite) replace(_ context.Context, _ enrol.Dir, stamp string, read func(io.Writer) error) (kept string,
	err error) {
	path := string(s)
	staged, err := stage(filepath.Dir(path), read)
	if err != nil {
		return "", err
	}
	for _, suffix := range []string{"", "-wal", "-shm"} {
		switch err := os.Rename(path+suffix, path+"."+stamp+suffix); {
		case err == nil:
			kept = path + "." + stamp
		case !errors.Is(err, fs.ErrNotExist):
			return kept, errors.Join(err, os.Remove(staged))
		}
	}
	return kept, os.Rename(staged, path)
}

// postgres is the URL of a PostgreSQL database.
type postgres string

func (postgres) entry() string { return "database.pgdump" }

func (p postgres) copyTo(ctx context.Context, file string) error {
	return p.run(ctx, "pg_dump", "--format=custom", "--compress=0", "--file="+file)
}

// replace changes the database in one transaction, so that it stays as it is after an error.
func (p postgres) replace(ctx context.Context, dir enrol.Dir, stamp string, read func(io.Writer) error) (kept string,
	err error) {
	staged, err := stage(string(dir), read)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.Remove(staged)) }()
	script, err := stage(string(dir), func(w io.Writer) error {
		return runTool(ctx, w, nil, "pg_restore", "--no-owner", "--no-privileges", "--file=-", staged)
	})
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.Remove(script)) }()
	old, err := stage(string(dir), func(io.Writer) error { return nil }) // pg_dump keeps the mode of the file
	if err != nil {
		return "", err
	}
	if err := p.run(ctx, "pg_dump", "--format=custom", "--compress=1", "--file="+old); err != nil {
		return "", errors.Join(err, os.Remove(old))
	}
	kept = dir.File(stamp + ".pgdump")
	if err := os.Rename(old, kept); err != nil {
		return "", err
	}
	return kept, p.run(ctx, "psql", "--no-psqlrc", "--quiet", "--single-transaction", "--set=ON_ERROR_STOP=1",
		"--command=DROP SCHEMA public CASCADE", "--command=CREATE SCHEMA public", "--file="+script)
}

// run runs a client of PostgreSQL with the database. The password is not in its arguments, which other users can see.
func (p postgres) run(ctx context.Context, tool string, args ...string) error {
	u, err := url.Parse(string(p))
	if err != nil {
		return fault.New(fault.Invalid, "DATABASE_URL is not a valid URL")
	}
	var env []string
	if password, ok := u.User.Password(); ok {
		env, u.User = []string{"PGPASSWORD=" + password}, url.User(u.User.Username())
	}
	if query := u.Query(); query.Has("password") {
		env = []string{"PGPASSWORD=" + query.Get("password")}
		query.Del("password")
		u.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20")
	}
	return runTool(ctx, io.Discard, env, tool, append(args, "--no-password", "--dbname="+u.String())...)
}

func runTool(ctx context.Context, out io.Writer, env []string, tool string, args ...string) error {
	var messages strings.Builder
	cmd := exec.CommandContext(ctx, tool, args...) //nolint:gosec // the names of the tools are constants
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), env...), out, &messages
	switch err := cmd.Run(); {
	case errors.Is(err, exec.ErrNotFound):
		return fault.New(fault.NotFound, "%s is missing: install the client of PostgreSQL, on Debian the package "+
			"postgresql-client", tool)
	case err != nil && ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return fmt.Errorf("%s failed (%w): %s", tool, err, strings.TrimSpace(messages.String()))
	}
	return nil
}
