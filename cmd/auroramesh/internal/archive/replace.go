package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/internal/kit/owner"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
)

// replaceDatabase replaces the database with that of the backup. It returns the path at which it keeps the replaced
// data, whose name contains the stamp.
func (p *Plan) replaceDatabase(ctx context.Context, stamp string, bar *output.Progress) (kept string, err error) {
	dir, path := string(p.dir), sqlitePath(p.settings.DatabaseURL)
	if path != "" {
		dir = filepath.Dir(path)
	}
	if err := owner.MkdirAll(dir); err != nil {
		return "", err
	}
	work, err := os.MkdirTemp(dir, ".auroramesh-restore-")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	f, err := os.CreateTemp(work, "copy")
	if err != nil {
		return "", err
	}
	if err := errors.Join(p.backup.read(ctx, f, bar), f.Sync(), f.Close()); err != nil {
		return "", err
	}
	switch {
	case path == "":
		return p.replacePostgres(ctx, f.Name(), stamp, bar)
	case p.backup.Database == sqliteEntry:
		return replaceFile(path, f.Name(), stamp)
	}
	loaded := filepath.Join(work, "loaded")
	if err := store.CopyFromFile(ctx, "sqlite:"+loaded, f.Name(), bar.BeginRows()); err != nil {
		return "", err
	}
	return replaceFile(path, loaded, stamp)
}

// replaceFile replaces the SQLite database at path with another one.
func replaceFile(path, with, stamp string) (kept string, err error) {
	for _, suffix := range []string{"", "-wal", "-shm"} {
		switch err := os.Rename(path+suffix, path+"."+stamp+suffix); {
		case err == nil:
			kept = path + "." + stamp
		case !errors.Is(err, fs.ErrNotExist):
			return kept, err
		}
	}
	if err := os.Rename(with, path); err != nil {
		return kept, err
	}
	return kept, owner.Inherit(path)
}

// replacePostgres keeps the present rows as a backup, so that another restore can undo this one.
func (p *Plan) replacePostgres(ctx context.Context, with, stamp string, bar *output.Progress) (kept string, err error) {
	m := p.backup.Manifest
	if m.Migration, err = lastMigration(ctx, p.settings); err != nil {
		return "", err
	}
	if m.Migration != "" {
		kept, m.CreatedAt = p.dir.File(stamp+".tar.gz"), time.Now().UTC().Truncate(time.Second)
		if _, err := os.Stat(kept); err == nil {
			return "", fmt.Errorf("another restore has just written %s: try again", kept)
		}
		if err := write(ctx, kept, m, p.backup.files, p.settings.DatabaseURL, bar); err != nil {
			return "", fmt.Errorf("keeping the present data: %w", err)
		}
		if err := owner.Inherit(kept); err != nil {
			return kept, err
		}
	}
	return kept, store.CopyFromFile(ctx, p.settings.DatabaseURL, with, bar.BeginRows())
}

// Replaced returns the data that restores have kept in the directory of a site and next to its SQLite database.
func Replaced(s settings.Settings) (paths []string) {
	dirs := []string{s.Dir}
	if file, ok := strings.CutPrefix(s.DatabaseURL, "sqlite:"); ok {
		dirs = append(dirs, filepath.Dir(file))
	} else if s.Dir != "" {
		old := filepath.Join(s.Dir, "auroramesh.db")
		if _, err := os.Stat(old); err == nil { // the site has moved to PostgreSQL
			paths = append(paths, old)
		}
	}
	for _, dir := range dirs {
		entries, _ := os.ReadDir(dir) // the caller may run on another machine, or without the right to read it
		for _, e := range entries {
			if path := filepath.Join(dir, e.Name()); strings.Contains(e.Name(), replacedMark) && !slices.Contains(paths, path) {
				paths = append(paths, path)
			}
		}
	}
	return paths
}
