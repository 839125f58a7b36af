// Package archive writes and restores the backup of a site.
//
// A backup is a tar file, compressed with gzip, whose checksum covers all content. Its entries are, in this order:
// backup.json ([Manifest]), the files of the directory of the site below site/, and a copy of the database. The data of
// JetStream is not included: an older copy of it would hide from the site that it has lost restrictions.
package archive

import (
	"archive/tar"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/pgzip"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
)

const (
	format       = 1
	manifestName = "backup.json"
	sitePrefix   = "site/"
	// maxFile is the size of the largest file of a directory that a backup contains, in bytes.
	maxFile = 16 << 20
	// replacedMark is in the names of the files and directories that a restore has replaced.
	replacedMark = "replaced-"
)

// Manifest describes a backup.
type Manifest struct {
	Format    int               `json:"format"`
	Site      federation.SiteID `json:"site_id"`
	Version   string            `json:"version"`
	CreatedAt time.Time         `json:"created_at"`
	// Dir is the path of the directory of the site.
	Dir string `json:"directory"`
	// Migration is the newest migration that was applied to the database.
	Migration string `json:"migration"`
	// Database is the name of the entry with the database.
	Database string `json:"database"`
	// Machine is set in the file for a further machine, whose database is empty.
	Machine string `json:"machine,omitempty"`
	// Record is the head of the audit log, by which that machine recognises the database.
	Record access.Head `json:"record,omitzero"`
}

// Write writes the backup of the site in dir to a file with mode 0600. It returns the files that it has omitted, each
// with the reason.
func Write(ctx context.Context, file string, dir enrol.Dir, version string, bar *output.Progress) (omitted []string,
	err error) {
	variables, err := sitedir.Read(dir)
	if err != nil {
		return nil, err
	}
	s, _, err := settings.LoadForData(variables)
	if err != nil {
		return nil, err
	}
	if !mayReplace(file) {
		return nil, fault.New(fault.Conflict, "%s exists and is not a backup: use a name such as %s.tar.gz", file, s.SiteID)
	}
	m := Manifest{Format: format, Site: federation.SiteID(s.SiteID), Version: version, Dir: string(dir),
		CreatedAt: time.Now().UTC().Truncate(time.Second)}
	if m.Migration, err = lastMigration(ctx, s); err != nil {
		return nil, err
	}
	files, omitted, err := siteFiles(dir, s, file)
	if err != nil {
		return nil, err
	}
	return append(omitted, filesOutside(dir, variables)...), write(ctx, file, m, files, s.DatabaseURL, bar)
}

// write writes a backup with files and the database at dsn. The file appears when it is complete.
func write(ctx context.Context, file string, m Manifest, files map[string][]byte, dsn string,
	bar *output.Progress) (err error) {
	if m.Database = rowsEntry; sqlitePath(dsn) != "" {
		m.Database = sqliteEntry
	}
	work, err := os.MkdirTemp(filepath.Dir(file), ".auroramesh-backup-")
	if err != nil {
		return fmt.Errorf("writing the backup: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	copied, packed := filepath.Join(work, m.Database), filepath.Join(work, "archive")
	if err := store.CopyToFile(ctx, dsn, copied, bar.BeginRows()); err != nil {
		return err
	}
	if err := pack(ctx, packed, m, files, copied, bar); err != nil {
		return fmt.Errorf("writing the backup: %w", err)
	}
	return os.Rename(packed, file)
}

// mayReplace reports whether a file is missing, empty or a backup.
func mayReplace(file string) bool {
	info, err := os.Stat(file)
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return err != nil || info.Mode().IsRegular()
	}
	f, err := os.Open(file)
	if err != nil {
		return false
	}
	defer f.Close()
	plain, err := pgzip.NewReader(f)
	if err != nil {
		return false
	}
	defer func() { _ = plain.Close() }() // ends the reading ahead
	first, err := tar.NewReader(plain).Next()
	return err == nil && first.Name == manifestName
}

// filesOutside describes the files that the settings name outside the directory of the site.
func filesOutside(dir enrol.Dir, variables map[string]string) (all []string) {
	for _, v := range settings.Variables() {
		paths := []string{variables[v.Name+settings.FileSuffix]}
		if strings.HasSuffix(v.Name, settings.FileSuffix) ||
			slices.Contains([]string{"NATS_CREDS", "NATS_NKEY", "NATS_CA", "INGEST_MAPPINGS_DIR"}, v.Name) {
			paths = append(paths, variables[v.Name])
		}
		for _, p := range paths {
			if rel, err := filepath.Rel(string(dir), p); p != "" && (err != nil || !filepath.IsLocal(rel)) {
				all = append(all, p+" is outside the directory of the site")
			}
		}
	}
	return all
}

// pack writes the archive. files contains the content of the files of the site, and database is the path of the copy.
func pack(ctx context.Context, file string, m Manifest, files map[string][]byte, database string,
	bar *output.Progress) (err error) {
	manifest, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	in, err := os.Open(database)
	if err != nil {
		return err
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil {
		return err
	}
	out, err := os.OpenFile(file, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	compressed, err := pgzip.NewWriterLevel(out, pgzip.BestSpeed)
	if err != nil {
		return errors.Join(err, out.Close())
	}
	w := tar.NewWriter(compressed)
	defer func() { err = errors.Join(err, w.Close(), compressed.Close(), out.Sync(), out.Close()) }()
	add := func(name string, size int64, content io.Reader) error {
		if err := w.WriteHeader(&tar.Header{Name: name, Size: size, Mode: 0o600, ModTime: m.CreatedAt}); err != nil {
			return err
		}
		_, err := io.Copy(w, content)
		return err
	}
	if err := add(manifestName, int64(len(manifest)), strings.NewReader(string(manifest))); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := add(sitePrefix+name, int64(len(files[name])), strings.NewReader(string(files[name]))); err != nil {
			return err
		}
	}
	bar.Begin(info.Size())
	return add(m.Database, info.Size(), &progressReader{ctx: ctx, r: in, bar: bar})
}

// siteFiles returns the content of the files of a site by their paths within its directory. The signing key and the
// authority get their default paths, also if they are elsewhere. backup is the path of the file that is being written.
func siteFiles(dir enrol.Dir, s settings.Settings, backup string) (files map[string][]byte, omitted []string,
	err error) {
	site, err := dir.Read()
	if err != nil {
		return nil, nil, err
	}
	// A site that has moved to PostgreSQL may still have its old database, whose log would damage a restored one.
	database, files := cmp.Or(sqlitePath(s.DatabaseURL), dir.File("auroramesh.db")), map[string][]byte{}
	collect := func(root, prefix string, wanted func(name string, isDir bool) bool) error {
		return fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
			full := filepath.Join(root, name)
			if err != nil || name == "." {
				return err
			}
			if full == filepath.Clean(site.StoreDir) || full == backup || strings.HasPrefix(full, database) ||
				strings.HasPrefix(entry.Name(), ".") || strings.Contains(entry.Name(), replacedMark) ||
				strings.HasSuffix(name, MachineSuffix) || !wanted(name, entry.IsDir()) {
				if entry.IsDir() {
					return fs.SkipDir
				}
				return nil
			}
			info, err := os.Stat(full) // follows a symbolic link
			switch {
			case entry.IsDir():
			case err != nil || !info.Mode().IsRegular():
				omitted = append(omitted, full+" is not a regular file")
			case info.Size() > maxFile || strings.HasSuffix(name, ".gz"):
				omitted = append(omitted, fmt.Sprintf("%s is an archive or larger than %d MiB", full, maxFile>>20))
			default:
				files[path.Join(prefix, name)], err = os.ReadFile(full)
				return err
			}
			return nil
		})
	}
	// Of the directories within an authority, only those of the relays are needed. The others belong to other sites.
	inAuthority := func(root string) func(string, bool) bool {
		return func(name string, isDir bool) bool {
			_, err := os.Stat(filepath.Join(root, name, nats.RelayFile))
			return !isDir || err == nil
		}
	}
	authority := cmp.Or(dir.Authority(), dir.File(enrol.AuthorityDir))
	err = collect(string(dir), "", func(name string, _ bool) bool { return !strings.HasPrefix(name, enrol.AuthorityDir) })
	if _, missing := os.Stat(authority); err == nil && missing == nil {
		err = collect(authority, enrol.AuthorityDir, inAuthority(authority))
	} else if s.Primary == s.SiteID {
		omitted = append(omitted, "the authority is not in "+authority)
	}
	if err == nil {
		err = collect(s.IdentityDir, "", func(name string, isDir bool) bool { return !isDir && isIdentity(name) })
	}
	if err != nil {
		return nil, nil, fmt.Errorf("reading the files of the site: %w", err)
	}
	return files, omitted, nil
}

// isIdentity reports whether a file belongs to the signing key of the site.
func isIdentity(name string) bool {
	return strings.HasPrefix(name, strings.TrimSuffix(identity.File, ".nk"))
}

// progressReader moves a progress bar, and fails when ctx ends.
type progressReader struct {
	ctx  context.Context
	r    io.Reader
	bar  *output.Progress
	read int64
}

func (p *progressReader) Read(b []byte) (int, error) {
	if err := p.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := p.r.Read(b)
	p.read += int64(n)
	p.bar.Set(p.read)
	return n, err
}
