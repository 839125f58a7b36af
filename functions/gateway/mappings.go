package gateway

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/auroramesh/auroramesh/internal/reload"
	"github.com/auroramesh/auroramesh/shared/sensor"
)

// mappingDir reads the site's own mappings of record formats from a directory. A changed file applies from the next
// request.
type mappingDir struct {
	dir string
	log *slog.Logger

	mu    sync.Mutex
	files map[string]*reload.Files[sensor.Mapping] // by name
}

func newMappingDir(dir string, log *slog.Logger) *mappingDir { return &mappingDir{dir: dir, log: log} }

// read returns the mappings in the order of their file names. If a file becomes invalid, read logs the error once and
// returns the last valid version, so that an error in one file does not affect other formats.
func (m *mappingDir) read() []*sensor.Mapping {
	all, _ := m.scan()
	return all
}

// health returns the health of the mappings, with the errors of all invalid files.
func (m *mappingDir) health() part {
	if _, invalid := m.scan(); len(invalid) > 0 {
		return part{"mappings", degraded, strings.Join(invalid, "; ")}
	}
	return part{Part: "mappings", Status: ok}
}

// scan returns the last valid version of each mapping, and the name and the error of each invalid file.
func (m *mappingDir) scan() (all []*sensor.Mapping, invalid []string) {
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
	files := map[string]*reload.Files[sensor.Mapping]{}
	for _, name := range names {
		if files[name] = m.files[name]; files[name] == nil {
			files[name] = reload.New(func() (*sensor.Mapping, error) { return sensor.ReadMappingFile(name) }, name)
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
