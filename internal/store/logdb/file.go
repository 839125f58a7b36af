package logdb

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"errors"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type fileRow struct {
	bun.BaseModel `bun:"table:files,alias:fi"`
	ID            string          `bun:"id,pk"`
	SHA256        string          `bun:"sha256,nullzero"` // empty until the file is complete
	Size          int64           `bun:"size"`
	UsedAt        sqldb.Timestamp `bun:"used_at"`
}

type fileChunkRow struct {
	bun.BaseModel `bun:"table:file_chunks,alias:fc"`
	FileID        string `bun:"file_id,pk"`
	Number        int    `bun:"number,pk"`
	Data          []byte `bun:"data"`
}

// EntryFileRow says that an entry names a file. It is deleted together with the entry.
type EntryFileRow struct {
	bun.BaseModel `bun:"table:entry_files,alias:ef"`
	EntryID       string `bun:"entry_id,pk"`
	SHA256        string `bun:"sha256,pk"`
}

// FilePart is a part of a file: one or more chunks of [federation.FileChunk] bytes. Only the last chunk of the file can
// be smaller.
type FilePart struct {
	// File identifies an incomplete file: a UUID for an upload, or its SHA-256 if this site fetches it from a peer. So
	// several uploads of the same content can run at the same time.
	File  string
	First int // number of the first chunk, from 0
	Data  []byte
	Size  int64 // size of the whole file if it is known already, or 0
}

// StoreFilePart stores the chunks of a part that are not stored yet. It returns a Conflict error if the file is
// complete or has another size. isWhole reports whether all chunks of a file with a known size are stored.
func (s Tables) StoreFilePart(ctx context.Context, p FilePart, at time.Time) (isWhole bool, err error) {
	err = s.db.Write(ctx, "storing a part of a file", func(ctx context.Context, tx bun.Tx) error {
		file := fileRow{ID: p.File, Size: p.Size, UsedAt: sqldb.Stamp(at)}
		isOpen, err := sqldb.Changed(tx.NewInsert().Model(&file).On("CONFLICT (id) DO UPDATE").
			Set("used_at = EXCLUDED.used_at").Where("fi.sha256 IS NULL").Where("fi.size = EXCLUDED.size").Exec(ctx))
		if err != nil {
			return err
		}
		if !isOpen {
			return fault.New(fault.Conflict, "the file %s is already complete, or has another size than %d bytes", p.File,
				p.Size)
		}
		var rows []fileChunkRow
		for data := range slices.Chunk(p.Data, federation.FileChunk) {
			rows = append(rows, fileChunkRow{FileID: p.File, Number: p.First + len(rows), Data: data})
		}
		if len(rows) > 0 {
			if _, err := tx.NewInsert().Model(&rows).On("CONFLICT DO NOTHING").Exec(ctx); err != nil {
				return err
			}
		}
		if p.Size == 0 {
			return nil
		}
		stored, err := tx.NewSelect().Model((*fileChunkRow)(nil)).Where("file_id = ?", p.File).Count(ctx)
		isWhole = stored*federation.FileChunk >= p.Size
		return err
	})
	return isWhole, err
}

// FinishFile completes a file. It returns a Conflict error if the stored chunks do not have the given SHA-256 and size.
// If the same file is already stored but its content is damaged, the new content replaces it.
func (s Tables) FinishFile(ctx context.Context, file, sum string, size int64, at time.Time) error {
	damaged := ""
	stored, err := s.file(ctx, "sha256", sum)
	if err == nil {
		if err = s.verifyFile(ctx, stored.ID, sum, size); fault.Is(err, fault.Conflict) {
			damaged = stored.ID
		}
	}
	if fault.Is(err, fault.NotFound) || fault.Is(err, fault.Conflict) {
		err = s.verifyFile(ctx, file, sum, size)
	}
	if err != nil {
		return err
	}
	finish := func() error {
		return s.db.Write(ctx, "completing a file", func(ctx context.Context, tx bun.Tx) error {
			if damaged != "" {
				if _, err := tx.NewDelete().Model(&fileRow{ID: damaged}).WherePK().Exec(ctx); err != nil {
					return err
				}
			}
			// Another upload of the same content may be complete already.
			isStored, err := sqldb.Changed(tx.NewUpdate().Model((*fileRow)(nil)).Set("used_at = ?", sqldb.Stamp(at)).
				Where("sha256 = ?", sum).Exec(ctx))
			switch {
			case err != nil:
				return err
			case isStored:
				return deleteIncomplete(ctx, tx, file)
			}
			exists, err := sqldb.Changed(tx.NewUpdate().
				Model(&fileRow{ID: file, SHA256: sum, Size: size, UsedAt: sqldb.Stamp(at)}).WherePK().Exec(ctx))
			if err == nil && !exists {
				return fault.New(fault.Conflict, "the upload %s does not exist", file)
			}
			return err
		})
	}
	err = finish()
	if sqldb.IsConflict(err) {
		err = finish()
	}
	return err
}

// verifyFile returns a Conflict error if the chunks of an incomplete file do not have the given SHA-256 and size.
func (s Tables) verifyFile(ctx context.Context, file, sum string, size int64) error {
	hash, stored := sha256.New(), int64(0)
	for number := 0; stored < size; {
		const atOnce = 16 // 1 MiB
		var rows []fileChunkRow
		err := s.db.Reader.NewSelect().Model(&rows).Where("file_id = ?", file).Where("number >= ?", number).Order("number").
			Limit(atOnce).Scan(ctx)
		if err != nil {
			return sqldb.Failed("reading a file", err)
		}
		for _, r := range rows {
			if r.Number != number {
				break // a chunk is missing
			}
			hash.Write(r.Data)
			stored, number = stored+int64(len(r.Data)), number+1
		}
		if len(rows) == 0 || rows[len(rows)-1].Number >= number {
			return fault.New(fault.Conflict, "the file is incomplete: chunk %d is missing", number)
		}
	}
	if got := hex.EncodeToString(hash.Sum(nil)); got != sum || stored != size {
		return fault.New(fault.Conflict, "the stored content has %d bytes and the SHA-256 %s, not %d bytes and %s",
			stored, got, size, sum)
	}
	return nil
}

func deleteIncomplete(ctx context.Context, tx bun.IDB, file string) error {
	_, err := tx.NewDelete().Model((*fileRow)(nil)).Where("id = ?", file).Where("sha256 IS NULL").Exec(ctx)
	return err
}

// DeleteIncompleteFile deletes an upload or the chunks that were fetched from peers. It does not delete a complete
// file.
func (s Tables) DeleteIncompleteFile(ctx context.Context, file string) error {
	return sqldb.Failed("deleting an incomplete file", deleteIncomplete(ctx, s.db.Writer, file))
}

// FileSize returns the size of a complete file in bytes. The error is NotFound if the file is not stored.
func (s Tables) FileSize(ctx context.Context, sum string) (int64, error) {
	f, err := s.file(ctx, "sha256", sum)
	return f.Size, err
}

func (s Tables) file(ctx context.Context, column, value string) (fileRow, error) {
	var f fileRow
	err := s.db.Reader.NewSelect().Model(&f).Where("? = ?", bun.Ident(column), value).Scan(ctx)
	return f, sqldb.Failed("looking for a file", fileNotFound(err, value))
}

func fileNotFound(err error, sum string) error {
	if errors.Is(err, sql.ErrNoRows) {
		return fault.New(fault.NotFound, "the file %s is not stored at this site", sum)
	}
	return err
}

// FileChunk is one chunk of a file.
type FileChunk struct {
	Data []byte
	Size int64 // of the whole file
}

// FileChunk returns a chunk of a file, which may be incomplete. The content of an incomplete file is not verified. The
// error is NotFound if the chunk is not stored.
func (s Tables) FileChunk(ctx context.Context, sum string, number int) (FileChunk, error) {
	f, err := s.file(ctx, "sha256", sum)
	if fault.Is(err, fault.NotFound) {
		f, err = s.file(ctx, "id", sum)
	}
	if err != nil || f.Size == 0 {
		return FileChunk{}, err
	}
	var row fileChunkRow
	err = s.db.Reader.NewSelect().Model(&row).Where("file_id = ?", f.ID).Where("number = ?", number).Scan(ctx)
	return FileChunk{row.Data, f.Size}, sqldb.Failed("reading a file", fileNotFound(err, sum))
}

// nameFiles records which files the new entries name.
func nameFiles(ctx context.Context, tx bun.IDB, entries ...federation.Entry) error {
	var rows []EntryFileRow
	for _, e := range entries {
		for _, sum := range sqldb.Distinct(e.Files()) {
			rows = append(rows, EntryFileRow{EntryID: e.ID, SHA256: sum})
		}
	}
	if len(rows) == 0 {
		return nil
	}
	_, err := tx.NewInsert().Model(&rows).On("CONFLICT DO NOTHING").Exec(ctx)
	return err
}

// useFiles returns an Invalid error if an entry of this site names a file that is not stored. It keeps the files from
// being deleted before the transaction ends.
func useFiles(ctx context.Context, tx bun.IDB, e federation.Entry, at time.Time) error {
	var wrong fault.Fields
	for _, sum := range sqldb.Distinct(e.Files()) {
		isStored, err := sqldb.Changed(tx.NewUpdate().Model((*fileRow)(nil)).Set("used_at = ?", sqldb.Stamp(at)).
			Where("sha256 = ?", sum).Exec(ctx))
		if err != nil {
			return err
		}
		if !isStored {
			wrong.Add("sha256", sum, "the SHA-256 of a file that was uploaded to this site")
		}
	}
	return wrong.Err("the file is not stored at this site")
}

// DeleteUnusedFiles deletes up to limit files that no entry names, and incomplete files, if they were not used since
// the given time.
func (s Tables) DeleteUnusedFiles(ctx context.Context, before, at time.Time, limit int) (n int, err error) {
	for ; n < limit; n++ { // each file in its own transaction, because a file is large
		deleted, err := s.deleteUnusedFile(ctx, before, at)
		if err != nil || !deleted {
			return n, err
		}
	}
	return n, nil
}

func (s Tables) deleteUnusedFile(ctx context.Context, before, at time.Time) (deleted bool, err error) {
	err = s.db.Write(ctx, "deleting unused files", func(ctx context.Context, tx bun.Tx) error {
		var rows []fileRow
		q := tx.NewSelect().Model(&rows).Where("used_at < ?", sqldb.Stamp(before)).Order("used_at").Limit(100)
		if err := sqldb.ForUpdateSkipping(q).Scan(ctx); err != nil {
			return err
		}
		for _, f := range rows {
			isUsed, err := tx.NewSelect().Model((*EntryFileRow)(nil)).Where("sha256 = ?", f.SHA256).Exists(ctx)
			if err != nil {
				return err
			}
			if !isUsed {
				deleted = true
				_, err := tx.NewDelete().Model(&f).WherePK().Exec(ctx)
				return err
			}
			f.UsedAt = sqldb.Stamp(at)
			if _, err := tx.NewUpdate().Model(&f).Column("used_at").WherePK().Exec(ctx); err != nil {
				return err
			}
		}
		return nil
	})
	return deleted, err
}

// FileBytes returns the size of all complete files, and of those that are being fetched.
func (s Tables) FileBytes(ctx context.Context) (size int64, err error) {
	err = s.db.Reader.NewSelect().Model((*fileRow)(nil)).ColumnExpr("COALESCE(SUM(size), 0)").Scan(ctx, &size)
	return size, sqldb.Failed("measuring the files", err)
}
