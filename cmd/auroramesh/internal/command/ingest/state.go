package ingest

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/atomicfile"
	"github.com/auroramesh/auroramesh/internal/source/logfile"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// positions stores how far each file was read, so that the next run continues from there. The site has acknowledged all
// records before this position. After a crash, the records after the position are raised again, and the site detects
// them as duplicates.
type positions struct {
	path  string // of the state file; empty without --state
	files map[string]logfile.Mark
	dirty bool
	saved time.Time
}

// saveInterval is the minimum time between two saves. After a crash, all records since the last save are raised again.
const saveInterval = time.Second

// openPositions reads the state file, or creates it if it does not exist.
func openPositions(path string) (*positions, error) {
	m := &positions{path: path, files: map[string]logfile.Mark{}}
	if path == "" {
		return m, nil
	}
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
		m.files = map[string]logfile.Mark{}
	}
	return m, nil
}

// get returns the position in a log, or the zero mark.
func (m *positions) get(path string) logfile.Mark { return m.files[absolutePath(path)] }

// set updates the position in a log. All records before it have been raised.
func (m *positions) set(path string, mark logfile.Mark) {
	m.files[absolutePath(path)], m.dirty = mark, true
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
	if !m.dirty || m.path == "" {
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
	if err := atomicfile.Write(m.path, append(data, '\n')); err != nil {
		return fmt.Errorf("saving the state: %w", err)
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
