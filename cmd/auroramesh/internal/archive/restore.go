package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/kit/owner"
	"github.com/auroramesh/auroramesh/internal/kit/redact"
	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// Restored is the result of a restore.
type Restored struct {
	// Replaced are the paths at which the replaced data is kept.
	Replaced []string
	// Authority is set if the list of sites is that of the backup.
	Authority bool
	// Access says who can use the site.
	Access Access
	// Warnings name the data of the directory that is damaged or does not fit the backup.
	Warnings []string
}

// Plan is a restore that was checked, but has not changed anything.
type Plan struct {
	// Database is the URL of the database that the restore replaces, without secrets. It is empty if the database stays.
	Database string

	backup   *Backup
	dir      enrol.Dir
	was      enrol.Site
	settings settings.Settings
	sameMesh bool // the directory is empty or has the authority of the backup
	displace bool // the directory contains a new site, which is moved aside
}

// Plan checks that the backup can be restored to dir. If dir contains the same site, its files and the data of
// JetStream stay, because they may contain newer restrictions. Only missing files are restored then. A site without
// peers, which `serve` or `init` has created on a new machine, is moved aside.
func (b *Backup) Plan(ctx context.Context, dir enrol.Dir, keepDatabase bool) (*Plan, error) {
	if b.Machine != "" {
		return nil, fault.New(fault.Invalid, "%s is no backup, but the file of a machine: use `auroramesh join`", b.file)
	}
	was, err := dir.Read()
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a site that lacks files needs them from the backup
		return nil, err
	}
	p := &Plan{backup: b, dir: dir, was: was, sameMesh: !b.differs(dir.File(authority.CertFile))}
	p.displace = !p.sameMesh && (was.Single || was.Alone && was.ID == b.Site)
	if was.ID != "" && was.ID != b.Site && !p.displace {
		return nil, fault.New(fault.Conflict, "%s contains the site %s, but the backup is of %s", dir, was.ID, b.Site)
	}
	text, err := enrol.ReadSettings(dir.File(enrol.EnvFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	exists := err == nil
	if exists {
		if p.settings, err = b.loadSettings(text, dir); err != nil {
			return nil, err
		}
		if err := CheckStopped(p.settings, dir); err != nil {
			return nil, err
		}
	}
	if !exists || p.displace {
		if p.settings, err = b.loadSettings(b.content(enrol.EnvFile, dir), dir); err != nil {
			return nil, err
		}
	}
	if keepDatabase {
		return p, nil
	}
	if err := CheckOthersStopped(ctx, dir); err != nil {
		return nil, err
	}
	p.Database = redact.Secrets(p.settings.DatabaseURL)
	if b.Database == dumpEntry && sqlitePath(p.settings.DatabaseURL) != "" {
		return nil, fault.New(fault.Conflict, "the backup contains a file of pg_dump, which does not fit the database %s: "+
			"set DATABASE_URL to a PostgreSQL database. A new backup of that database also fits SQLite", p.Database)
	}
	if (!exists || p.displace) && os.Getenv("DATABASE_URL") == "" {
		return p, p.checkUnused(ctx)
	}
	return p, nil
}

// differs reports whether a file exists and has another content than the file with the same name in the backup.
func (b *Backup) differs(path string) bool {
	content, err := os.ReadFile(path)
	return !errors.Is(err, fs.ErrNotExist) && !bytes.Equal(content, b.files[filepath.Base(path)])
}

// checkUnused returns an error if the database that the backup names contains data, and is not that of a site which is
// moved aside. The original site may still use it.
func (p *Plan) checkUnused(ctx context.Context) error {
	if p.displace && filepath.Dir(sqlitePath(p.settings.DatabaseURL)) == sitedir.DataDir(p.dir) {
		return nil
	}
	last, err := lastMigration(ctx, p.settings)
	if fault.Is(err, fault.NotFound) || err == nil && last == "" {
		return nil
	}
	if err != nil {
		return fmt.Errorf("checking the database %s, which the backup names: %w", p.Database, err)
	}
	return fault.New(fault.Conflict, "the backup names the database %s, which contains data that may be newer. To use "+
		"this data, add --keep-database. To replace it, or to restore to another database, set DATABASE_URL", p.Database)
}

// Restore replaces the database, writes the missing files and migrates the database. The restrictions of the replaced
// database stay in force.
func (p *Plan) Restore(ctx context.Context, now time.Time, bar *output.Progress) (done Restored, err error) {
	b, dir, stamp := p.backup, p.dir, replacedMark+now.UTC().Format("20060102T150405Z")
	var old replaced
	var log replacedLog
	if p.Database != "" {
		if old, err = p.readReplaced(ctx); err != nil { // a damaged database is a reason for a restore
			done.Warnings = append(done.Warnings, "the replaced database cannot be read, so repeat the changes of "+
				"people and keys that were made while the site was stopped: "+err.Error())
		}
		if log, err = p.readReplacedLog(ctx); err != nil {
			done.Warnings = append(done.Warnings, "the audit records since the backup cannot be read: "+err.Error())
		}
	}
	if p.displace {
		if done.Replaced, err = b.moveAside(dir, p.was, stamp); err != nil {
			return done, fmt.Errorf("moving the site %s aside: %w", p.was.ID, err)
		}
	}
	if p.Database != "" {
		kept, err := p.replaceDatabase(ctx, stamp, bar)
		if kept != "" {
			done.Replaced = append(done.Replaced, kept)
		}
		if err != nil {
			return done, fmt.Errorf("restoring the database: %w", err)
		}
		if done.Access, err = p.prepareDatabase(ctx, old, now, bar); err != nil {
			return done, fmt.Errorf("preparing the restored database, which may let removed people and keys in: %w", err)
		}
		p.record(ctx, log, &done)
	}
	if p.sameMesh || p.displace {
		hadAuthority := dir.Authority() != ""
		if err := b.writeMissing(dir, p.settings.IdentityDir, hadAuthority); err != nil {
			return done, err
		}
		done.Authority = !hadAuthority && dir.Authority() != ""
	} else {
		done.Warnings = append(done.Warnings, "the site is part of another mesh than at the time of the backup, so no "+
			"keys, settings or authority were restored. To restore them, move "+string(dir)+" away and restore again")
	}
	if key := filepath.Join(p.settings.IdentityDir, identity.File); b.differs(key) {
		done.Warnings = append(done.Warnings, key+" is not the signing key in the backup. Unless you have replaced it "+
			"on purpose, delete it and restore again, so that the site recognises its alerts. Then pin it at the peers")
	}
	if p.Database != "" {
		return done, nil
	}
	if _, err := sitedb.Migrate(ctx, p.settings, sitestore.InLines(bar)); err != nil {
		return done, err
	}
	p.record(ctx, log, &done)
	return done, nil
}

// loadSettings returns the settings of a site.env that a restore needs. Others may name files that are still missing.
func (b *Backup) loadSettings(text []byte, dir enrol.Dir) (settings.Settings, error) {
	all, err := sitedir.Merge(string(text), sitedir.OwnVariables())
	if err != nil {
		return settings.Settings{}, fmt.Errorf("%s: %w", enrol.EnvFile, err)
	}
	maps.DeleteFunc(all, func(name, _ string) bool {
		return !strings.HasPrefix(name, "DATABASE_") &&
			!slices.Contains([]string{"FEDERATION_IDENTITY_DIR", "HTTP_LISTEN", "NATS_URL"}, name)
	})
	const urlFile = "DATABASE_URL" + settings.FileSuffix
	if _, err := os.Stat(all[urlFile]); errors.Is(err, fs.ErrNotExist) {
		if url, ok := b.files[strings.TrimPrefix(all[urlFile], string(dir)+"/")]; ok {
			all["DATABASE_URL"], all[urlFile] = strings.TrimSpace(string(textfile.Convert(url))), ""
		}
	}
	all["HTTP_AUTH"] = "required" // fits every address
	return settings.Load(all)
}

// CheckStopped returns an error if a program listens at the address of the API or of the NATS server.
func CheckStopped(s settings.Settings, dir enrol.Dir) error {
	addresses := []string{s.HTTPListen}
	if u, err := url.Parse(s.NATSURL); err == nil && settings.Loopback(u.Host) {
		addresses = append(addresses, u.Host)
	}
	for _, address := range addresses {
		conn, err := net.DialTimeout("tcp", address, time.Second)
		if err != nil {
			continue
		}
		conn.Close()
		stop := "stop it first"
		if sitedir.HasService(dir) {
			stop += " with `sudo systemctl stop auroramesh auroramesh.target auroramesh-nats`"
		}
		return fault.New(fault.Conflict, "the site is running at %s: %s", address, stop)
	}
	return nil
}

// databaseLine matches the lines of site.env that name the database.
var databaseLine = regexp.MustCompile(`(?m)^\s*(export\s+)?DATABASE_URL(_FILE)?=.*$`)

// content returns a file of the backup, with the paths that it needs in dir, and with the database in DATABASE_URL.
func (b *Backup) content(name string, dir enrol.Dir) []byte {
	text := string(b.files[name])
	if filepath.Base(name) == enrol.EnvFile {
		text = string(enrol.WithNewlines(textfile.Convert(b.files[name])))
	}
	if base := filepath.Base(name); (base == enrol.EnvFile || base == nats.SiteFile) && string(dir) != b.Dir {
		text = b.movePaths(text, dir)
	}
	if url := os.Getenv("DATABASE_URL"); name == enrol.EnvFile && url != "" {
		quoted := strings.NewReplacer(`\`, `\\`, `"`, `\"`, `$`, `\$`).Replace(url)
		text = databaseLine.ReplaceAllLiteralString(text, "") + "\nDATABASE_URL=\"" + quoted + "\"\n"
	}
	return []byte(text)
}

// movePaths returns the text of a site.env or site.conf of the backup with the paths for dir.
func (b *Backup) movePaths(text string, dir enrol.Dir) string {
	if data := sitedir.DataDir(enrol.Dir(b.Dir)); data != b.Dir {
		text = enrol.MovePaths(text, data, b.Dir)
	}
	if data := sitedir.DataDir(dir); data != string(dir) {
		for _, name := range []string{"/jetstream", "/auroramesh.db"} {
			text = enrol.MovePaths(text, b.Dir+name, data+name)
		}
	}
	return enrol.MovePaths(text, b.Dir, string(dir))
}

// writeMissing writes the files of the backup that do not exist. site.conf is the last one, so that a directory
// contains a site only when it is complete.
func (b *Backup) writeMissing(dir enrol.Dir, identityDir string, hasAuthority bool) error {
	_, noKey := os.Stat(filepath.Join(identityDir, identity.File))
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(b.files)), func(name string) bool {
		if name == identity.FormerFile { // a site that has its key has deleted the replaced ones on purpose
			return noKey == nil
		}
		return name == nats.SiteFile || hasAuthority && strings.HasPrefix(name, enrol.AuthorityDir+"/")
	})
	for _, name := range append(names, nats.SiteFile) {
		path := pathOf(name, dir, identityDir)
		if _, err := os.Lstat(path); err == nil {
			continue
		}
		if err := b.writeFile(name, path, dir); err != nil {
			return err
		}
	}
	return nil
}

// pathOf returns the path to which a file of a backup belongs.
func pathOf(name string, dir enrol.Dir, identityDir string) string {
	if isIdentity(name) {
		return filepath.Join(identityDir, name)
	}
	return dir.File(name)
}

func (b *Backup) writeFile(name, path string, dir enrol.Dir) error {
	if err := owner.MkdirAll(filepath.Dir(path)); err != nil {
		return err
	}
	return authority.Write(path, b.content(name, dir), 0o600)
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
