package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func init() {
	suite = append(suite, fileIsReadAsItWasStored, concurrentUploadsOfSameContentStoreOneFile, changedFileIsNotCompleted,
		damagedFileIsReplacedByNewUpload, unusedFilesAreDeleted,
		fileGoesOnlyToSitesThatMayHaveItsEntries, evidenceNeedsStoredFile)
	// These read a small part of the files.
	small = append(small, "StoreFilePart", "FinishFile", "DeleteIncompleteFile", "FileSize", "FileChunk", "FileHolders", "MayShareFile", "DeleteUnusedFiles")
}

// fileContent returns the same random bytes for the same seed, and their SHA-256.
func fileContent(seed byte, size int) (data []byte, sum string) {
	data = make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data) // always succeeds
	hash := sha256.Sum256(data)
	return data, hex.EncodeToString(hash[:])
}

// upload stores a file in parts of two chunks.
func upload(t *testing.T, s *Store, id string, data []byte, sum string, at time.Time) error {
	t.Helper()
	const part = 2 * federation.FileChunk
	for skip := 0; skip < len(data) || skip == 0; skip += part {
		must(s.StoreFilePart(t.Context(), FilePart{File: id, First: skip / federation.FileChunk, Data: data[skip:min(skip+part, len(data))]}, at))(t)
	}
	return s.FinishFile(t.Context(), id, sum, int64(len(data)), at)
}

func fileIsReadAsItWasStored(t *testing.T, f fixture) {
	s := f.migrated(t)
	for i, size := range []int{0, 1, federation.FileChunk, 40*federation.FileChunk + 7} {
		data, sum := fileContent(byte(i), size)
		if err := upload(t, s, newID(t), data, sum, t0); err != nil {
			t.Fatal(err)
		}
		var read []byte
		for len(read) < size {
			c := must(s.FileChunk(t.Context(), sum, len(read)/federation.FileChunk))(t)
			read = append(read, c.Data...)
			equal(t, "size", c.Size, int64(size))
		}
		if !bytes.Equal(read, data) {
			t.Errorf("a file of %d bytes was changed", size)
		}
		equal(t, "size", must(s.FileSize(t.Context(), sum))(t), int64(size))
	}
	_, missing := fileContent(9, 9)
	if _, err := s.FileSize(t.Context(), missing); !fault.Is(err, fault.NotFound) {
		t.Errorf("size of a missing file: got %v", err)
	}
}

func concurrentUploadsOfSameContentStoreOneFile(t *testing.T, f fixture) {
	s := f.migrated(t)
	data, sum := fileContent(1, 3*federation.FileChunk)
	var uploads sync.WaitGroup
	for range 4 {
		uploads.Go(func() {
			if err := upload(t, s, newID(t), data, sum, t0); err != nil {
				t.Error(err)
			}
		})
	}
	uploads.Wait()
	files := must(s.db.reader.NewSelect().Model((*fileRow)(nil)).Count(t.Context()))(t)
	chunks := must(s.db.reader.NewSelect().Model((*fileChunkRow)(nil)).Count(t.Context()))(t)
	if files != 1 || chunks != 3 {
		t.Errorf("got %d files with %d chunks, want 1 with 3", files, chunks)
	}
}

func changedFileIsNotCompleted(t *testing.T, f fixture) {
	s := f.migrated(t)
	data, sum := fileContent(1, 3*federation.FileChunk)
	changed := bytes.Clone(data)
	changed[70_000]++
	if err := upload(t, s, newID(t), changed, sum, t0); !fault.Is(err, fault.Conflict) {
		t.Errorf("changed content: got %v", err)
	}
	id := newID(t)
	must(s.StoreFilePart(t.Context(), FilePart{File: id, First: 1, Data: data[federation.FileChunk:]}, t0))(t)
	if err := s.FinishFile(t.Context(), id, sum, int64(len(data)), t0); !fault.Is(err, fault.Conflict) {
		t.Errorf("missing chunk: got %v", err)
	}
	if err := s.FinishFile(t.Context(), newID(t), hex.EncodeToString(sha256.New().Sum(nil)), 0, t0); !fault.Is(err, fault.Conflict) {
		t.Errorf("unknown upload: got %v", err)
	}
	if _, err := s.FileSize(t.Context(), sum); !fault.Is(err, fault.NotFound) {
		t.Errorf("the file counts as stored: %v", err)
	}
}

func damagedFileIsReplacedByNewUpload(t *testing.T, f fixture) {
	s := f.migrated(t)
	data, sum := fileContent(1, 3*federation.FileChunk)
	if err := upload(t, s, newID(t), data, sum, t0); err != nil {
		t.Fatal(err)
	}
	must(s.db.writer.NewUpdate().Model((*fileChunkRow)(nil)).Set("data = ?", []byte("damaged")).Where("number = 1").Exec(t.Context()))(t)
	changed := bytes.Clone(data)
	changed[0]++
	if err := upload(t, s, newID(t), changed, sum, t0); !fault.Is(err, fault.Conflict) {
		t.Errorf("upload with other content: got %v", err)
	}
	if err := upload(t, s, newID(t), data, sum, t0); err != nil {
		t.Fatal(err)
	}
	if c := must(s.FileChunk(t.Context(), sum, 1))(t); !bytes.Equal(c.Data, data[federation.FileChunk:2*federation.FileChunk]) {
		t.Error("the file is still damaged")
	}
}

// attach adds an entry about an alert that names a file.
func attach(t *testing.T, s *Store, alertID, sum string, at time.Time) (federation.Entry, error) {
	t.Helper()
	return s.AppendEntry(t.Context(), own.ID, alertID, at, func([]federation.Entry) (NewEntry, error) {
		return NewEntry{Kind: federation.EntryEvidence, Body: federation.EvidenceBody{Name: "memory.dmp", SHA256: sum, Size: 9}}, nil
	})
}

func evidenceNeedsStoredFile(t *testing.T, f fixture) {
	s := f.migrated(t)
	a := alertOf(t, "mine", t0)
	if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	_, sum := fileContent(1, 9)
	if _, err := attach(t, s, a.ID, sum, t0); !fault.Is(err, fault.Invalid) {
		t.Errorf("got %v, want an invalid field", err)
	}
}

func unusedFilesAreDeleted(t *testing.T, f fixture) {
	s := f.migrated(t)
	a := alertOf(t, "mine", t0)
	if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	sums := map[string]string{}
	for i, name := range []string{"used", "unused", "new"} {
		data, sum := fileContent(byte(i), 9)
		at := t0
		if name == "new" {
			at = after(time.Hour)
		}
		if err := upload(t, s, newID(t), data, sum, at); err != nil {
			t.Fatal(err)
		}
		sums[name] = sum
	}
	must(s.StoreFilePart(t.Context(), FilePart{File: newID(t), Data: []byte("incomplete")}, t0))(t)
	must(attach(t, s, a.ID, sums["used"], t0))(t)
	equal(t, "deleted files", must(s.DeleteUnusedFiles(t.Context(), after(time.Minute), after(time.Hour), 10))(t), 2)
	for name, stored := range map[string]bool{"used": true, "unused": false, "new": true} {
		if _, err := s.FileSize(t.Context(), sums[name]); (err == nil) != stored {
			t.Errorf("the file %s is stored: %t, want %t", name, err == nil, stored)
		}
	}
	// The entry is deleted with its alert, so the file is no longer used.
	closed := federation.AlertPatch{Status: federation.Resolved}
	must(s.UpdateAlert(t.Context(), own.ID, a.ID, closed, t0, func(_, _ federation.Alert) ([]Outgoing, error) { return nil, nil }))(t)
	equal(t, "deleted alerts", must(s.DeleteClosedAlerts(t.Context(), after(time.Hour), after(time.Hour), 10))(t), 1)
	equal(t, "deleted files", must(s.DeleteUnusedFiles(t.Context(), after(2*time.Hour), after(2*time.Hour), 10))(t), 2)
	equal(t, "chunks", must(s.db.reader.NewSelect().Model((*fileChunkRow)(nil)).Count(t.Context()))(t), int64(0))
}

func fileGoesOnlyToSitesThatMayHaveItsEntries(t *testing.T, f fixture) {
	s := f.migrated(t)
	a := federation.NewAlert{Title: "mine", Severity: federation.Medium, Source: "suricata"}.Alert(newID(t), t0)
	if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	data, sum := fileContent(1, 9)
	if err := upload(t, s, newID(t), data, sum, t0); err != nil {
		t.Fatal(err)
	}
	may := func(min federation.Severity) bool {
		return must(s.MayShareFile(t.Context(), own.ID, "site-b", federation.Gate{MinSeverity: min}, sum))(t)
	}
	if may(federation.Low) {
		t.Error("a peer may have a file that no entry names")
	}
	must(attach(t, s, a.ID, sum, t0))(t)
	if !may(federation.Low) || may(federation.High) {
		t.Errorf("with a gate that admits the alert: %t; with another gate: %t", may(federation.Low), may(federation.High))
	}
}
