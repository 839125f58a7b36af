// Package reload reads files again after they have changed, and keeps their last valid content in memory.
package reload

import (
	"os"
	"slices"
	"sync"
)

// Files holds a value that is read from one or more files. It is safe for concurrent use.
type Files[T any] struct {
	paths []string
	load  func() (*T, error)

	mu    sync.Mutex
	stats []os.FileInfo // of the files before the last call of load; nil for a missing file
	valid *T
	err   error
}

// New returns the files with the given paths. The function load reads and checks them. New does not call it yet.
func New[T any](load func() (*T, error), paths ...string) *Files[T] {
	return &Files[T]{paths: paths, load: load}
}

// Read returns the last valid value, or nil if the files have never been valid. err is the reason why the present files
// are not valid, so both can be set.
//
// Read loads the files on its first call, and if one of them was written, replaced, created or deleted. It then sets
// loaded, so that the caller can log each change once.
func (f *Files[T]) Read() (valid *T, loaded bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	stats := make([]os.FileInfo, len(f.paths))
	for i, path := range f.paths {
		if info, err := os.Stat(path); err == nil { // otherwise load reports the error
			stats[i] = info
		}
	}
	if slices.EqualFunc(stats, f.stats, unchanged) {
		return f.valid, false, f.err
	}
	value, err := f.load()
	if f.stats, f.err = stats, err; err == nil {
		f.valid = value
	}
	return f.valid, true, err
}

// Invalidate makes the next call of [Files.Read] load the files, even if they have not changed.
func (f *Files[T]) Invalidate() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stats = nil
}

func unchanged(a, b os.FileInfo) bool {
	if a == nil || b == nil {
		return a == b
	}
	return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size() && a.Mode() == b.Mode()
}
