package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/enrol"
	"github.com/auroramesh/auroramesh/internal/owner"
	"github.com/auroramesh/auroramesh/shared/authority"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/settings"
)

// Restored is the result of a restore.
type Restored struct {
	// Replaced are the paths at which the replaced data is kept.
	Replaced []string
	// Authority is set if the list of sites is that of the backup.
	Authority bool
}

// Restore restores the backup to dir, whose site must not run. It replaces the database and migrates it. If dir
// contains the same site, its files and the data of JetStream stay, because they may contain newer restrictions. Only
// missing files are restored then. A single site, which `serve` creates in an empty directory, is moved aside.
func (b *Backup) Restore(ctx context.Context, dir enrol.Dir, now time.Time, bar *output.Progress) (done Restored,
	err error) {
	was, err := dir.Read()
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a site that lacks files needs them from the backup
		return done, err
	}
	ca, err := os.ReadFile(dir.File(authority.CertFile))
	sameMesh := errors.Is(err, fs.ErrNotExist) || bytes.Equal(ca, b.files[authority.CertFile])
	displace := was.Single && !sameMesh
	if was.ID != "" && was.ID != b.Site && !displace {
		return done, fault.New(fault.Conflict, "%s contains the site %s, but the backup is of %s: use another "+
			"directory with --dir", dir, was.ID, b.Site)
	}
	text, err := os.ReadFile(dir.File(enrol.EnvFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return done, err
	}
	if err == nil {
		if err := checkStopped(string(text), dir); err != nil {
			return done, err
		}
	}
	if err != nil || displace {
		text = b.content(enrol.EnvFile, dir)
	}
	s, err := loadSettings(string(text))
	if err != nil {
		return done, err
	}
	db := databaseAt(s.DatabaseURL)
	if db.entry() != b.Database {
		return done, fault.New(fault.Conflict, "the backup contains %s, which does not fit the database %s: "+
			"set DATABASE_URL to a database of that kind", b.Database, settings.Redact(s.DatabaseURL))
	}
	stamp := replacedMark + now.UTC().Format("20060102T150405Z")
	if displace {
		if done.Replaced, err = b.moveAside(dir, was, stamp); err != nil {
			return done, fmt.Errorf("moving the single site %s aside: %w", was.ID, err)
		}
	}
	kept, err := db.replace(ctx, dir, stamp, func(w io.Writer) error { return b.read(ctx, w, bar) })
	if kept != "" {
		done.Replaced = append(done.Replaced, kept)
	}
	if err != nil {
		return done, fmt.Errorf("restoring the database: %w", err)
	}
	if sameMesh || displace { // the files of another mesh would not fit
		hadAuthority := dir.Authority() != ""
		if err := b.writeMissing(dir, s.IdentityDir, hadAuthority); err != nil {
			return done, err
		}
		done.Authority = !hadAuthority && dir.Authority() != ""
	}
	_, err = sitestore.Migrate(ctx, s)
	return done, err
}

// loadSettings returns the settings of a site.env that a restore needs. Others may name files that are still missing.
func loadSettings(text string) (settings.Settings, error) {
	all, err := sitedir.Merge(text, program.Environ())
	if err != nil {
		return settings.Settings{}, fmt.Errorf("%s: %w", enrol.EnvFile, err)
	}
	maps.DeleteFunc(all, func(name, _ string) bool {
		return !strings.HasPrefix(name, "DATABASE_") && name != "FEDERATION_IDENTITY_DIR" && name != "HTTP_LISTEN"
	})
	all["HTTP_AUTH"] = "required" // fits every address
	return settings.Load(all)
}

// checkStopped returns an error if a program listens at the address of the API in the text of a site.env.
func checkStopped(text string, dir enrol.Dir) error {
	s, err := loadSettings(text)
	if err != nil {
		return err
	}
	conn, err := net.DialTimeout("tcp", s.HTTPListen, time.Second)
	if err != nil {
		return nil
	}
	conn.Close()
	stop := "stop it first"
	if sitedir.HasService(dir) {
		stop += " with `sudo systemctl stop auroramesh auroramesh.target`"
	}
	return fault.New(fault.Conflict, "the site is running at %s: %s", s.HTTPListen, stop)
}

// content returns a file of the backup, with the paths that it needs in dir.
func (b *Backup) content(name string, dir enrol.Dir) []byte {
	if base := filepath.Base(name); base != enrol.EnvFile && base != nats.SiteFile || string(dir) == b.Dir {
		return b.files[name]
	}
	text := string(b.files[name])
	if data := sitedir.DataDir(enrol.Dir(b.Dir)); data != b.Dir {
		text = enrol.MovePaths(text, data, b.Dir)
	}
	if data := sitedir.DataDir(dir); data != string(dir) {
		for _, name := range []string{"/jetstream", "/auroramesh.db"} {
			text = enrol.MovePaths(text, b.Dir+name, data+name)
		}
	}
	return []byte(enrol.MovePaths(text, b.Dir, string(dir)))
}

// writeMissing writes the files of the backup that do not exist. site.conf is the last one, so that a directory
// contains a site only when it is complete.
func (b *Backup) writeMissing(dir enrol.Dir, identityDir string, hasAuthority bool) error {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(b.files)), func(name string) bool {
		return name == nats.SiteFile || hasAuthority && strings.HasPrefix(name, enrol.AuthorityDir+"/")
	})
	for _, name := range append(names, nats.SiteFile) {
		path := dir.File(name)
		if isIdentity(name) {
			path = filepath.Join(identityDir, name)
		}
		if _, err := os.Lstat(path); err == nil {
			continue
		}
		if err := owner.MkdirAll(filepath.Dir(path)); err != nil {
			return err
		}
		if err := authority.Write(path, b.content(name, dir), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// moveAside moves the files of a site and its data of JetStream, and returns their new paths.
func (b *Backup) moveAside(dir enrol.Dir, s enrol.Site, stamp string) (kept []string, err error) {
	entries, err := os.ReadDir(string(dir))
	if err != nil {
		return nil, err
	}
	if err := owner.MkdirAll(dir.File(stamp)); err != nil {
		return nil, err
	}
	kept = []string{dir.File(stamp)}
	for _, e := range entries {
		if strings.Contains(e.Name(), replacedMark) || strings.HasPrefix(b.file, dir.File(e.Name())) {
			continue
		}
		if err := os.Rename(dir.File(e.Name()), filepath.Join(dir.File(stamp), e.Name())); err != nil {
			return kept, err
		}
	}
	switch err := os.Rename(s.StoreDir, s.StoreDir+"."+stamp); {
	case err == nil:
		kept = append(kept, s.StoreDir+"."+stamp)
	case !errors.Is(err, fs.ErrNotExist):
		return kept, err
	}
	return kept, nil
}
