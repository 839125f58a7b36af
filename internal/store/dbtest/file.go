package dbtest

import (
	"crypto/sha256"
	"encoding/hex"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// FileContent returns the same random bytes for the same seed, and their SHA-256.
func FileContent(seed byte, size int) (data []byte, sum string) {
	data = make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data) // always succeeds
	hash := sha256.Sum256(data)
	return data, hex.EncodeToString(hash[:])
}

// Upload stores a file in parts of two chunks.
func Upload(t *testing.T, s *store.Store, id string, data []byte, sum string, at time.Time) error {
	t.Helper()
	const part = 2 * federation.FileChunk
	for skip := 0; skip < len(data) || skip == 0; skip += part {
		Must(s.StoreFilePart(t.Context(),
			logdb.FilePart{File: id, First: skip / federation.FileChunk, Data: data[skip:min(skip+part, len(data))]}, at))(t)
	}
	return s.FinishFile(t.Context(), id, sum, int64(len(data)), at)
}

// Attach adds an entry about an alert that names a file.
func Attach(t *testing.T, s *store.Store, alertID, sum string, at time.Time) (federation.Entry, error) {
	t.Helper()
	return s.AppendEntry(t.Context(), Own.ID, alertID, at, func([]federation.Entry) (logdb.NewEntry, error) {
		return logdb.NewEntry{
			Kind: federation.EntryEvidence, Body: federation.EvidenceBody{Name: "memory.dmp", SHA256: sum, Size: 9},
		}, nil
	})
}
