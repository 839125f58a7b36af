package logfile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
)

// File reads one file of a log. If a rotation truncates the file, it continues in the copy. One goroutine may read it
// while another one calls the other methods.
type File struct {
	Name  string          // at the time when the file was opened
	Start sensor.Position // of the first byte that Read returns
	Size  int64           // in bytes; -1 if the file is followed, or was compressed by a rotation

	ctx  context.Context
	path string        // of the current file
	poll time.Duration // 0 if the file is not followed

	mu       sync.Mutex
	part     *part
	unpacked io.Reader // the content of a compressed part
	offset   int64
	end      int64       // the offset at which reading stops; 0: none
	hasData  bool        // the byte before offset is not NUL
	isLast   bool        // the log ends with this file
	isFinal  bool        // the next end of the file is its last one
	examined fs.FileInfo // the empty current file for which no newer rotated file was found
	caughtUp time.Time   // the last time at which this was the newest file that had to be read
	gap      error       // the reason why the rest of the file cannot be read
	head     string      // the hash of the first headSize bytes
	headSize int64
}

func (l Log) newFile(ctx context.Context, p *part, from sensor.Position) *File {
	f := &File{Name: p.name, Start: from, Size: -1, ctx: ctx, path: l.Path, poll: l.Poll, part: p, offset: from.Offset,
		hasData: from.Offset > 0 && !p.rotated, caughtUp: time.Now()}
	if p.format.Name != "" { // a compressed file does not grow
		f.poll = 0
	}
	if f.poll == 0 && !p.isPacked() {
		f.Size, f.isLast = p.info.Size(), !p.rotated
	}
	return f
}

// Read implements io.Reader. At the end of a followed file, it waits for more data, until a newer file has data or the
// context ends.
func (f *File) Read(p []byte) (int, error) {
	for len(p) > 0 {
		if n, err := f.read(p); n > 0 || err != nil {
			return n, err
		}
		if err := backoff.Sleep(f.ctx, f.poll); err != nil {
			return 0, err
		}
	}
	return 0, nil
}

// read returns 0 and no error if there is no data yet.
func (f *File) read(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.gap == nil {
		if f.part.isPacked() {
			return f.readPacked(p)
		}
		if f.end > 0 {
			p = p[:max(0, min(int64(len(p)), f.end-f.offset))]
		}
		n, err := f.part.file.ReadAt(p, f.offset)
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		// The check follows the read, because the data can come from after a truncation.
		switch truncated, err := f.refresh(); {
		case err != nil:
			return 0, err
		case truncated:
			if err := f.continueInCopy(); err != nil {
				return 0, err
			}
		case n > 0:
			f.offset, f.hasData = f.offset+int64(n), p[n-1] != 0
			return n, nil
		case f.poll == 0 || f.isFinal:
			return 0, io.EOF
		default:
			f.isFinal, err = f.hasSuccessor()
			return 0, err
		}
	}
	return 0, io.EOF
}

// readPacked reads a compressed file. A damaged file is a gap, so that it does not stop the newer records.
func (f *File) readPacked(p []byte) (n int, err error) {
	if f.unpacked == nil {
		f.unpacked, err = f.part.text(f.offset)
	}
	if err == nil {
		n, err = f.unpacked.Read(p)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		f.gap, err = fmt.Errorf("the last records of %s are missing: %w", f.part.name, err), io.EOF
	}
	return n, err
}

// refresh reads the head and the modification time again, and reports whether the file was truncated.
func (f *File) refresh() (truncated bool, err error) {
	p := f.part
	info, err := p.file.Stat()
	if err != nil {
		return false, err
	}
	head, err := readHead(p.raw(0))
	if err != nil {
		return false, err
	}
	// A copy can be shorter than offset: the sensor writes on between the copy and the truncation.
	if !p.rotated && (!bytes.HasPrefix(head, p.head) || info.Size() < f.offset ||
		f.hasData && !p.hasDataBefore(f.offset)) {
		return true, nil
	}
	p.head, p.info = head, info
	return false, nil
}

// continueInCopy replaces the truncated file by its copy, or sets gap.
func (f *File) continueInCopy() error {
	all, err := list(f.path)
	if err != nil {
		return err
	}
	defer all.close()
	i := all.find(f.mark(sensor.Position{}))
	if i < 0 {
		f.gap = fmt.Errorf("%s was truncated, and no rotated file has its content: records after its byte %d may be "+
			"missing", f.path, f.offset)
		return nil
	}
	f.part.close()
	f.part, f.isFinal = all.remove(i), true
	return nil
}

// hasSuccessor reports whether a newer file has data. Until then the sensor may write to this one, even after a
// rotation.
func (f *File) hasSuccessor() (bool, error) {
	current, err := os.Stat(f.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return false, err
	case os.SameFile(current, f.part.info):
		f.caughtUp = time.Now()
	case current.Size() > 0:
		return true, nil
	case f.examined == nil || !os.SameFile(current, f.examined) || !current.ModTime().Equal(f.examined.ModTime()):
		all, err := list(f.path)
		if err != nil {
			return false, err
		}
		defer all.close()
		if next, _ := all.after(f.part, f.mark(sensor.Position{})); next < len(all) && all[next].rotated {
			return true, nil
		}
		f.examined = current
	}
	if time.Since(f.caughtUp) <= maxPause { // a longer pause stays visible, because it can hide a rotation
		f.caughtUp = time.Now()
	}
	return false, nil
}

// Rotated reports whether the file is known not to be the current one any more.
func (f *File) Rotated() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.part.rotated || f.isFinal || f.gap != nil
}

// Mark returns the mark for a position in the file. If the current file is compressed, it is no log but an export, and
// the mark is zero.
func (f *File) Mark(at sensor.Position) Mark {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mark(at)
}

func (f *File) mark(at sensor.Position) Mark {
	if f.part.format.Name != "" && !f.part.rotated {
		return Mark{}
	}
	size := int64(len(f.part.head))
	if at.Offset > 0 { // the bytes after a position may change, such as the end of an array
		size = min(size, at.Offset)
	}
	if f.head == "" || f.headSize != size {
		f.head, f.headSize = hash(f.part.head[:size]), size
	}
	return Mark{Position: at, HeadBytes: size, Head: f.head, Modified: f.part.info.ModTime()}
}

// Fingerprint returns a hash of the first line of the file, or of its first 4,096 bytes. After the first record, it
// changes neither when the file grows nor when it is rotated.
func (f *File) Fingerprint() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	line := f.part.head
	if end := bytes.IndexByte(line, '\n'); end >= 0 {
		line = line[:end+1]
	}
	return hash(line)
}

func (f *File) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.part.close()
}
