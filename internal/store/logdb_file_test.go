package store_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"sync"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestFileOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		fileIsReadAsItWasStored,
		concurrentUploadsOfSameContentStoreOneFile,
		changedFileIsNotCompleted,
		damagedFileIsReplacedByNewUpload,
		evidenceNeedsStoredFile,
		unusedFilesAreDeleted,
	)
}

func fileIsReadAsItWasStored(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for i, size := range []int{0, 1, federation.FileChunk, 40*federation.FileChunk + 7} {
		data, sum := dbtest.FileContent(byte(i), size)
		if err := dbtest.Upload(t, s, dbtest.NewID(t), data, sum, dbtest.T0); err != nil {
			t.Fatal(err)
		}
		var read []byte
		for len(read) < size {
			c := dbtest.Must(s.FileChunk(t.Context(), sum, len(read)/federation.FileChunk))(t)
			read = append(read, c.Data...)
			dbtest.Equal(t, "size", c.Size, int64(size))
		}
		if !bytes.Equal(read, data) {
			t.Errorf("a file of %d bytes was changed", size)
		}
		dbtest.Equal(t, "size", dbtest.Must(s.FileSize(t.Context(), sum))(t), int64(size))
	}
	_, missing := dbtest.FileContent(9, 9)
	if _, err := s.FileSize(t.Context(), missing); !fault.Is(err, fault.NotFound) {
		t.Errorf("size of a missing file: got %v", err)
	}
}

func concurrentUploadsOfSameContentStoreOneFile(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	data, sum := dbtest.FileContent(1, 3*federation.FileChunk)
	var uploads sync.WaitGroup
	for range 4 {
		uploads.Go(func() {
			if err := dbtest.Upload(t, s, dbtest.NewID(t), data, sum, dbtest.T0); err != nil {
				t.Error(err)
			}
		})
	}
	uploads.Wait()
	files := dbtest.Must(dbtest.DB(s).Reader.NewSelect().Table("files").Count(t.Context()))(t)
	chunks := dbtest.Must(dbtest.DB(s).Reader.NewSelect().Table("file_chunks").Count(t.Context()))(t)
	if files != 1 || chunks != 3 {
		t.Errorf("got %d files with %d chunks, want 1 with 3", files, chunks)
	}
}

func changedFileIsNotCompleted(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	data, sum := dbtest.FileContent(1, 3*federation.FileChunk)
	changed := bytes.Clone(data)
	changed[70_000]++
	if err := dbtest.Upload(t, s, dbtest.NewID(t), changed, sum, dbtest.T0); !fault.Is(err, fault.Conflict) {
		t.Errorf("changed content: got %v", err)
	}
	id := dbtest.NewID(t)
	dbtest.Must(s.StoreFilePart(t.Context(), logdb.FilePart{File: id, First: 1, Data: data[federation.FileChunk:]},
		dbtest.T0))(t)
	if err := s.FinishFile(t.Context(), id, sum, int64(len(data)), dbtest.T0); !fault.Is(err, fault.Conflict) {
		t.Errorf("missing chunk: got %v", err)
	}
	if err := s.FinishFile(t.Context(), dbtest.NewID(t), hex.EncodeToString(sha256.New().Sum(nil)), 0,
		dbtest.T0); !fault.Is(err, fault.Conflict) {
		t.Errorf("unknown upload: got %v", err)
	}
	if _, err := s.FileSize(t.Context(), sum); !fault.Is(err, fault.NotFound) {
		t.Errorf("the file counts as stored: %v", err)
	}
}

func damagedFileIsReplacedByNewUpload(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	data, sum := dbtest.FileContent(1, 3*federation.FileChunk)
	if err := dbtest.Upload(t, s, dbtest.NewID(t), data, sum, dbtest.T0); err != nil {
		t.Fatal(err)
	}
	dbtest.Must(dbtest.DB(s).Writer.NewUpdate().Table("file_chunks").Set("data = ?", []byte("damaged")).
		Where("number = 1").Exec(t.Context()))(t)
	changed := bytes.Clone(data)
	changed[0]++
	if err := dbtest.Upload(t, s, dbtest.NewID(t), changed, sum, dbtest.T0); !fault.Is(err, fault.Conflict) {
		t.Errorf("upload with other content: got %v", err)
	}
	if err := dbtest.Upload(t, s, dbtest.NewID(t), data, sum, dbtest.T0); err != nil {
		t.Fatal(err)
	}
	if c := dbtest.Must(s.FileChunk(t.Context(), sum, 1))(t); !bytes.Equal(c.Data,
		data[federation.FileChunk:2*federation.FileChunk]) {
		t.Error("the file is still damaged")
	}
}

func evidenceNeedsStoredFile(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	a := dbtest.AlertOf(t, "mine", dbtest.T0)
	if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	_, sum := dbtest.FileContent(1, 9)
	if _, err := dbtest.Attach(t, s, a.ID, sum, dbtest.T0); !fault.Is(err, fault.Invalid) {
		t.Errorf("got %v, want an invalid field", err)
	}
}

func unusedFilesAreDeleted(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	a := dbtest.AlertOf(t, "mine", dbtest.T0)
	if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	sums := map[string]string{}
	for i, name := range []string{"used", "unused", "new"} {
		data, sum := dbtest.FileContent(byte(i), 9)
		at := dbtest.T0
		if name == "new" {
			at = dbtest.After(time.Hour)
		}
		if err := dbtest.Upload(t, s, dbtest.NewID(t), data, sum, at); err != nil {
			t.Fatal(err)
		}
		sums[name] = sum
	}
	dbtest.Must(s.StoreFilePart(t.Context(), logdb.FilePart{File: dbtest.NewID(t), Data: []byte("incomplete")},
		dbtest.T0))(t)
	dbtest.Must(dbtest.Attach(t, s, a.ID, sums["used"], dbtest.T0))(t)
	dbtest.Equal(t, "deleted files",
		dbtest.Must(s.DeleteUnusedFiles(t.Context(), dbtest.After(time.Minute), dbtest.After(time.Hour), 10))(t), 2)
	for name, stored := range map[string]bool{"used": true, "unused": false, "new": true} {
		if _, err := s.FileSize(t.Context(), sums[name]); (err == nil) != stored {
			t.Errorf("the file %s is stored: %t, want %t", name, err == nil, stored)
		}
	}
	// The entry is deleted with its alert, so the file is no longer used.
	closed := federation.AlertPatch{Status: federation.Resolved}
	dbtest.Must(s.UpdateAlert(t.Context(), dbtest.Own.ID, a.ID, closed, dbtest.T0,
		func(_, _ federation.Alert) ([]outboxdb.Outgoing, error) { return nil, nil }))(t)
	dbtest.Equal(t, "deleted alerts",
		dbtest.Must(s.DeleteClosedAlerts(t.Context(), dbtest.After(time.Hour), dbtest.After(time.Hour), 10))(t), 1)
	dbtest.Equal(t, "deleted files",
		dbtest.Must(s.DeleteUnusedFiles(t.Context(), dbtest.After(2*time.Hour), dbtest.After(2*time.Hour), 10))(t), 2)
	dbtest.Equal(t, "chunks",
		dbtest.Must(dbtest.DB(s).Reader.NewSelect().Table("file_chunks").Count(t.Context()))(t), int64(0))
}
