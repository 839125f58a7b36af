package reload_test

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/reload"
)

func TestReadLoadsEachChangeOnceAndKeepsLastValidValue(t *testing.T) {
	path, other := filepath.Join(t.TempDir(), "number"), filepath.Join(t.TempDir(), "other")
	noon := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	write := func(path, text string, at time.Time) error {
		return errors.Join(os.WriteFile(path, []byte(text), 0o600), os.Chtimes(path, at, at))
	}
	files := reload.New(func() (*int, error) {
		data, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		n, err := strconv.Atoi(string(data))
		return &n, err
	}, path, other)
	later := noon.Add(time.Second)
	for _, step := range []struct {
		name    string
		change  func() error
		want    int // 0: no value
		wantErr error
	}{
		{"missing", func() error { return nil }, 0, os.ErrNotExist},
		{"created", func() error { return write(path, "1", noon) }, 1, nil},
		{"only the size differs", func() error { return write(path, "22", noon) }, 22, nil},
		{"only the time differs", func() error { return write(path, "33", later) }, 33, nil},
		{"replaced by a file with the same size and time", func() error {
			return errors.Join(write(path+".new", "44", later), os.Rename(path+".new", path))
		}, 44, nil},
		{"second file created", func() error { return write(other, "", noon) }, 44, nil},
		{"invalid", func() error { return write(path, "five", noon) }, 44, strconv.ErrSyntax},
		{"deleted", func() error { return os.Remove(path) }, 44, os.ErrNotExist},
		{"valid again", func() error { return write(path, "6", noon) }, 6, nil},
		{"invalidated", func() error { files.Invalidate(); return nil }, 6, nil},
	} {
		if err := step.change(); err != nil {
			t.Fatal(err)
		}
		for _, wantLoaded := range []bool{true, false} {
			value, loaded, err := files.Read()
			got := 0
			if value != nil {
				got = *value
			}
			if got != step.want || loaded != wantLoaded || !errors.Is(err, step.wantErr) {
				t.Errorf("%s: got %d, %t, %v, want %d, %t, %v",
					step.name, got, loaded, err, step.want, wantLoaded, step.wantErr)
			}
		}
	}
}
