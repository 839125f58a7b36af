package sensor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
)

// Tail reads a growing file. At the end of the file, Read waits for more data. After the file was rotated or truncated,
// Read returns io.EOF, so that the caller opens the path again. When the context ends, Read returns its error.
// It does not look for records in rotated files, as "auroramesh ingest --follow" does.
type Tail struct {
	ctx     context.Context
	path    string
	poll    time.Duration
	file    *os.File
	offset  int64
	rotated bool // the path names another file with data, so the next end of this file is final
}

// NewTail follows file, which was opened at path, from its current position. poll is the time between two checks for
// new data.
func NewTail(ctx context.Context, path string, file *os.File, poll time.Duration) (*Tail, error) {
	at, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil, fmt.Errorf("following %s: %w", path, err)
	}
	return &Tail{ctx: ctx, path: path, poll: poll, file: file, offset: at}, nil
}

// Read implements io.Reader.
func (t *Tail) Read(p []byte) (int, error) {
	for {
		n, err := t.file.Read(p)
		if n > 0 {
			t.offset += int64(n)
			return n, nil
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, fmt.Errorf("following %s: %w", t.path, err)
		}
		if t.rotated {
			return 0, io.EOF
		}
		truncated, err := t.stat()
		if err != nil {
			return 0, err
		}
		if truncated {
			return 0, io.EOF
		}
		if err := backoff.Sleep(t.ctx, t.poll); err != nil {
			return 0, err
		}
	}
}

// stat checks whether the file was truncated or rotated. After a rotation, the sensor may write to the old file until
// it opens the new one. Therefore the old file is followed while the new one is empty, and then read once more.
func (t *Tail) stat() (truncated bool, err error) {
	open, err := t.file.Stat()
	if err != nil {
		return false, fmt.Errorf("following %s: %w", t.path, err)
	}
	if open.Size() < t.offset {
		return true, nil
	}
	if named, err := os.Stat(t.path); err == nil {
		t.rotated = !os.SameFile(open, named) && named.Size() > 0
	} else if !errors.Is(err, os.ErrNotExist) {
		return false, fmt.Errorf("following %s: %w", t.path, err)
	}
	return false, nil
}
