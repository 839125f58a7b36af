package sensor

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/auroramesh/auroramesh/internal/kit/reload"
)

// MappingDir is a directory with mappings. It is safe for concurrent use.
type MappingDir struct {
	dir string
	log *slog.Logger

	mu    sync.Mutex
	files map[string]*reload.Files[Mapping] // by name
}

// NewMappingDir returns the directory with the given path. An empty path is a directory without mappings.
func NewMappingDir(dir string, log *slog.Logger) *MappingDir { return &MappingDir{dir: dir, log: log} }

// Read returns the mappings in the order of their file names, and the name and the error of each invalid file. If a
// file becomes invalid, Read logs the error once and returns the last valid version, so that an error in one file does
// not affect other formats. An unchanged file gives the same pointer.
func (m *MappingDir) Read() (all []*Mapping, invalid []string) {
	if m.dir == "" {
		return nil, nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	names, err := filepath.Glob(filepath.Join(m.dir, "*.y*ml"))
	if err != nil {
		m.log.Error("reading the mappings failed", "dir", m.dir, "error", err)
		return nil, nil
	}
	slices.Sort(names)
	files := map[string]*reload.Files[Mapping]{}
	for _, name := range names {
		if files[name] = m.files[name]; files[name] == nil {
			files[name] = reload.New(func() (*Mapping, error) { return ReadMappingFile(name) }, name)
		}
		mapping, loaded, err := files[name].Read()
		if mapping != nil {
			all = append(all, mapping)
		}
		if err == nil || errors.Is(err, os.ErrNotExist) {
			continue
		}
		invalid = append(invalid, filepath.Base(name)+": "+err.Error())
		if loaded {
			m.log.Error("mapping is not valid, its last valid version stays in use", "file", name, "error", err)
		}
	}
	m.files = files
	return all, invalid
}
