package ingest

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/sensor"
)

// positions stores how far each file was read, so that the next run continues from there. The site has acknowledged all
// records before this position. After a crash, the records after the position are raised again, and the site detects
// them as duplicates.
type positions struct {
	path  string
	files map[string]filePosition
	dirty bool
	saved time.Time
}

// filePosition is the position in one file. The hash of the first bytes shows whether rotation has replaced the file.
type filePosition struct {
	sensor.Position
	HeadBytes int64  `json:"head_bytes"`
	Head      string `json:"head_sha256"`
}

// maxHead is the maximum number of bytes at the start of a file that identify the file.
const maxHead = 4096

// saveInterval is the minimum time between two saves. After a crash, all records since the last save are raised again.
const saveInterval = time.Second

// openPositions reads the state file, or creates it if it does not exist.
func openPositions(path string) (*positions, error) {
	m := &positions{path: path, files: map[string]filePosition{}}
	data, err := os.ReadFile(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return m, m.write() // fail before the work if the file cannot be written
	case err != nil:
		return nil, fmt.Errorf("reading the state: %w", err)
	}
	if err := json.Unmarshal(data, &m.files); err != nil {
		return nil, fault.New(fault.Invalid, "%s is not a state file of ingest (%v): use another file, or delete this one",
			path, err)
	}
	if m.files == nil {
		m.files = map[string]filePosition{}
	}
	return m, nil
}

// find returns the position from which to continue in f. If the saved position belongs to another file, find deletes
// the saved position, and the result replaced is true.
func (m *positions) find(path string, f *os.File) (from sensor.Position, replaced bool, err error) {
	mk, ok := m.files[absolutePath(path)]
	if !ok || mk.Offset == 0 {
		return sensor.Position{}, false, nil
	}
	info, err := f.Stat()
	if err != nil {
		return sensor.Position{}, false, err
	}
	head, err := hashHead(f, mk.HeadBytes)
	if err != nil {
		return sensor.Position{}, false, err
	}
	if info.Size() < mk.Offset || head != mk.Head {
		delete(m.files, absolutePath(path))
		return sensor.Position{}, true, nil
	}
	return mk.Position, false, nil
}

// set updates the position in f to p. All records before p have been raised.
func (m *positions) set(path string, f *os.File, p sensor.Position) {
	k := absolutePath(path)
	mk := m.files[k]
	if n := min(p.Offset, maxHead); mk.HeadBytes != n {
		head, err := hashHead(f, n)
		if err != nil {
			return // the old position stays, which is always safe
		}
		mk.HeadBytes, mk.Head = n, head
	}
	mk.Position = p
	m.files[k] = mk
	m.dirty = true
}

// saveIfDue saves the positions if the last save was at least saveInterval ago.
func (m *positions) saveIfDue() error {
	if time.Since(m.saved) < saveInterval {
		return nil
	}
	return m.save()
}

// save saves the positions if they have changed.
func (m *positions) save() error {
	if !m.dirty {
		return nil
	}
	return m.write()
}

// write replaces the state file atomically.
func (m *positions) write() error {
	data, err := json.MarshalIndent(m.files, "", "  ")
	if err != nil {
		return fmt.Errorf("saving the state: %w", err)
	}
	tmp, err := os.CreateTemp(filepath.Dir(m.path), filepath.Base(m.path)+".*")
	if err != nil {
		return fmt.Errorf("saving the state: %w", err)
	}
	_, err = tmp.Write(append(data, '\n'))
	if serr := tmp.Sync(); err == nil {
		err = serr
	}
	if cerr := tmp.Close(); err == nil {
		err = cerr
	}
	if err == nil {
		err = os.Rename(tmp.Name(), m.path)
	}
	if err != nil {
		return fmt.Errorf("saving the state: %w", errors.Join(err, os.Remove(tmp.Name())))
	}
	m.dirty, m.saved = false, time.Now()
	return nil
}

// absolutePath returns the absolute path of a file, by which the state file identifies it.
func absolutePath(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// hashHead returns the SHA-256 hash of the first n bytes of f, or of the whole file if it is shorter.
func hashHead(f *os.File, n int64) (string, error) {
	buf := make([]byte, n)
	got, err := f.ReadAt(buf, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("reading the head of %s: %w", f.Name(), err)
	}
	sum := sha256.Sum256(buf[:got])
	return hex.EncodeToString(sum[:]), nil
}
