package archive

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/klauspost/pgzip"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// maxFiles is the total size of the files of a directory that a backup may contain, in bytes.
const maxFiles = 1 << 30

// Backup is a backup that was checked.
type Backup struct {
	Manifest
	file  string
	files map[string][]byte // by their path within the directory of the site
}

// Read reads a whole backup, and checks that it is complete and that this version can use it.
func Read(ctx context.Context, file string, bar *output.Progress) (*Backup, error) {
	b := &Backup{file: file}
	if err := b.read(ctx, io.Discard, bar); err != nil {
		return nil, err
	}
	known, err := knowsMigration(ctx, b.Migration)
	if err != nil {
		return nil, err
	}
	if !known {
		return nil, b.tooNew()
	}
	for _, name := range []string{enrol.EnvFile, nats.SiteFile, authority.CertFile, identity.File} {
		if b.files[name] == nil {
			return nil, fault.New(fault.Malformed, "the backup %s lacks the file %s", file, name)
		}
	}
	return b, nil
}

func (b *Backup) tooNew() error {
	return fault.New(fault.Unsupported, "a newer version (%s) has written the backup %s: install that version first",
		output.Plain(b.Version), b.file)
}

// read reads the file to its end, and writes its copy of the database to a writer.
func (b *Backup) read(ctx context.Context, database io.Writer, bar *output.Progress) error {
	f, err := os.Open(b.file)
	if errors.Is(err, os.ErrNotExist) {
		return fault.New(fault.NotFound, "the backup %s does not exist", b.file)
	}
	if err != nil {
		return fmt.Errorf("reading the backup: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return fmt.Errorf("reading the backup: %w", err)
	}
	bar.Begin(info.Size())
	foreign := fault.New(fault.Malformed, "%s is not a file that `auroramesh backup` has written", b.file)
	plain, err := pgzip.NewReader(&progressReader{ctx: ctx, r: f, bar: bar})
	if err != nil {
		return errors.Join(foreign, ctx.Err())
	}
	defer func() { _ = plain.Close() }() // ends the reading ahead; each error was returned by a read
	r := tar.NewReader(plain)
	if h, err := r.Next(); err != nil || h.Name != manifestName ||
		json.NewDecoder(io.LimitReader(r, maxFile)).Decode(&b.Manifest) != nil || !b.Site.Valid() {
		if _, err := io.Copy(io.Discard, plain); err != nil && !errors.Is(err, io.EOF) { // damage can show this early
			return b.damaged(ctx, err)
		}
		return foreign
	}
	if b.Format != format {
		return b.tooNew()
	}
	if err = b.readEntries(r, database); err == nil {
		_, err = io.Copy(io.Discard, plain) // the checksum is at the end
	}
	return b.damaged(ctx, err)
}

// damaged explains an error of the content of the file. It returns other errors, and nil, as they are.
func (b *Backup) damaged(ctx context.Context, err error) error {
	if _, inFile := errors.AsType[*os.PathError](err); inFile || err == nil || ctx.Err() != nil {
		return err
	}
	return fault.New(fault.Malformed, "the backup %s is incomplete or damaged: %v", b.file, err)
}

// readEntries reads the entries after the manifest.
func (b *Backup) readEntries(r *tar.Reader, database io.Writer) error {
	b.files = map[string][]byte{}
	for total := int64(0); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return errors.New("it contains no database")
		}
		if err != nil {
			return err
		}
		if h.Name == b.Database {
			_, err := io.CopyN(database, r, h.Size)
			return err
		}
		name, inSite := strings.CutPrefix(h.Name, sitePrefix)
		if total += h.Size; !inSite || !filepath.IsLocal(name) || h.Typeflag != tar.TypeReg || total > maxFiles {
			return fmt.Errorf("unexpected entry %q", h.Name)
		}
		if b.files[name], err = io.ReadAll(r); err != nil {
			return err
		}
	}
}
