// Package testlog keeps the logs of the sites and programs of a failed test.
//
// [testing.T.ArtifactDir] would keep them only with a flag, which is missing just when a rare failure occurs.
package testlog

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"testing"
)

// tailSize is the number of bytes at the end of each log that a failed test prints, for a machine whose files are gone.
const tailSize = 1000

// Log is a file to which a site or a program writes.
type Log struct {
	*os.File
}

// Open returns the log of a test with the given name, and creates it at the first call. The name may be a path, whose
// last two elements then name the file. If the test passes, its logs are deleted at its end. Otherwise they stay, and
// the test prints where. Call Open before registering the cleanup that stops the writer.
func Open(t testing.TB, name string) Log {
	t.Helper()
	mu.Lock()
	defer mu.Unlock()
	f := folderOf(t)
	if l, ok := f.logs[name]; ok {
		return l
	}
	short := filepath.Join(filepath.Base(filepath.Dir(name)), filepath.Base(name))
	path := filepath.Join(f.path, fmt.Sprintf("%02d-%s.log", len(f.logs)+1, fileName(short)))
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	f.logs[name] = Log{file}
	return f.logs[name]
}

// Logger returns a logger that writes to the log with the given name.
func Logger(t testing.TB, name string) *slog.Logger {
	t.Helper()
	return slog.New(slog.NewTextHandler(Open(t, name), nil))
}

// Text returns the content of the log.
func (l Log) Text(t testing.TB) string {
	t.Helper()
	text, err := os.ReadFile(l.Name())
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// folder contains the logs of one test.
type folder struct {
	path string
	logs map[string]Log // by name
}

var (
	mu      sync.Mutex
	folders = map[testing.TB]*folder{}
)

// folderOf returns the folder of a test, and creates it at the first call. The caller holds mu.
func folderOf(t testing.TB) *folder {
	t.Helper()
	if f := folders[t]; f != nil {
		return f
	}
	path, err := os.MkdirTemp("", "auroramesh-logs-"+fileName(t.Name())+"-")
	if err != nil {
		t.Fatal(err)
	}
	f := &folder{path: path, logs: map[string]Log{}}
	folders[t] = f
	t.Cleanup(func() {
		mu.Lock()
		delete(folders, t)
		mu.Unlock()
		if err := f.close(t); err != nil {
			t.Error(err)
		}
	})
	return f
}

// close deletes the folder, or prints its path and the end of each log if the test has failed.
func (f *folder) close(t testing.TB) error {
	var failed []error
	for _, l := range f.logs {
		failed = append(failed, l.Close())
	}
	if !t.Failed() {
		return errors.Join(append(failed, os.RemoveAll(f.path))...)
	}
	for _, name := range slices.Sorted(maps.Keys(f.logs)) {
		l := f.logs[name]
		if text := l.Text(t); text != "" {
			t.Logf("%s ends with:\n%s", filepath.Base(l.Name()), text[max(0, len(text)-tailSize):])
		}
	}
	t.Logf("the whole logs are in %s", f.path)
	return errors.Join(failed...)
}

var notInFileName = regexp.MustCompile(`[^\w.-]+`)

// fileName returns a text as a part of a file name.
func fileName(text string) string {
	const maxLength = 120
	name := notInFileName.ReplaceAllString(text, "_")
	return name[:min(len(name), maxLength)]
}
