package logfile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
)

// Folder reads the files that match a pattern, and their rotated files. It recognises a file by its content, so it
// reads no record twice if a file is renamed, copied or compressed.
type Folder struct{ Pattern string }

// FolderAt returns the files that a path names. ok is false unless it is a folder or has the wildcard *.
func FolderAt(path string) (f Folder, ok bool) {
	escaped := strings.NewReplacer("[", "[[]", "?", "[?]").Replace(path)
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return Folder{filepath.Join(escaped, "*")}, true
	}
	return Folder{escaped}, strings.Contains(path, "*")
}

// Progress says how far the files of a [Folder] have been read.
type Progress struct {
	// Marks are the positions in the files that were read last, oldest first.
	Marks []folderMark `json:"marks,omitempty"`
	// Done has the [Entry.state] of each file that was read to its end.
	Done []string `json:"done,omitempty"`
}

// folderMark is a mark that also knows the bytes before its position, because two exports can have the same start.
type folderMark struct {
	Mark
	Tail string `json:"tail"`
}

// tail returns a hash of the last bytes before an offset.
func (p *part) tail(offset int64) (string, error) {
	size := min(offset, maxHead)
	text, err := p.text(offset - size)
	if err != nil {
		return "", err
	}
	data, err := io.ReadAll(io.LimitReader(text, size))
	return hash(data)[:shortHash], err
}

const (
	// shortHash is the length of the hashes in [Progress].
	shortHash = 12
	// maxMarks limits [Progress.Marks]. An older file is read from its start if it changes.
	maxMarks = 500
	// SettleTime is the time after its last change from which a file counts as complete.
	SettleTime = time.Minute
)

// Entry is a file of a [Folder].
type Entry struct {
	Path string
	info fs.FileInfo
}

// state returns a hash that changes with the file.
func (e Entry) state() string {
	return hash(fmt.Append(nil, e.Path, " ", e.info.Size(), " ", e.info.ModTime().UnixNano()))[:shortHash]
}

// IsSettled reports whether the file has not changed for [SettleTime].
func (e Entry) IsSettled() bool { return time.Since(e.info.ModTime()).Abs() >= SettleTime }

// packedSuffix matches the extension of a compressed file.
var packedSuffix = regexp.MustCompile(`^\.(gz|bz2|zst)$`)

// List returns the files, oldest first, except for hidden and empty ones. It is an error if the folder cannot be read.
func (f Folder) List() (all []Entry, err error) {
	start, _, _ := strings.Cut(f.Pattern, "*")
	dir, err := os.Open(filepath.Dir(strings.NewReplacer("[[]", "[", "[?]", "?").Replace(start) + "x"))
	if err != nil {
		return nil, err
	}
	if err := dir.Close(); err != nil {
		return nil, err
	}
	paths, err := filepath.Glob(f.Pattern + "*")
	for _, path := range paths {
		if strings.HasPrefix(filepath.Base(path), ".") || !f.includes(path) {
			continue
		}
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Size() > 0 { // it may be gone
			all = append(all, Entry{path, info})
		}
	}
	slices.SortStableFunc(all, func(a, b Entry) int { return a.info.ModTime().Compare(b.info.ModTime()) })
	return all, err
}

// includes reports whether a path matches the pattern, with or without the suffix of a rotation.
func (f Folder) includes(path string) bool {
	for end := len(path); end > len(filepath.Dir(path)); end-- {
		suffix := path[end:]
		if suffix != "" && !rotatedSuffix.MatchString(suffix) && !packedSuffix.MatchString(suffix) {
			continue
		}
		if isMatch, _ := filepath.Match(f.Pattern, path[:end]); isMatch { // Glob reports an invalid pattern
			return true
		}
	}
	return false
}

// Unread returns the files that have changed since they were read. It forgets those that are gone.
func (p *Progress) Unread(all []Entry) (unread []Entry) {
	isDone := map[string]bool{}
	for _, state := range p.Done {
		isDone[state] = true
	}
	p.Done = nil
	for _, e := range all {
		if state := e.state(); isDone[state] {
			p.Done = append(p.Done, state)
		} else {
			unread = append(unread, e)
		}
	}
	return unread
}

// Finish notes that a file needs no reading until it changes.
func (p *Progress) Finish(e Entry) { p.Done = append(p.Done, e.state()) }

// Move notes that the records of a file before a position are stored. For a compressed file, it reads up to there.
func (p *Progress) Move(f *File, to sensor.Position) {
	if to.Offset == 0 { // a file in UTF-16 has no positions
		return
	}
	mark := f.Mark(to)
	f.mu.Lock()
	defer f.mu.Unlock()
	tail, err := f.part.tail(to.Offset)
	if err != nil { // the file is read again from its earlier mark, and that reading reports the error
		return
	}
	p.Marks = append(slices.DeleteFunc(p.Marks, f.part.has), folderMark{mark, tail})
	p.Marks = p.Marks[max(0, len(p.Marks)-maxMarks):]
}

// has reports whether a file has the content that was read up to a mark.
func (p *part) has(m folderMark) bool {
	if !p.begins(m.Mark) {
		return false
	}
	tail, err := p.tail(m.Offset)
	return err == nil && tail == m.Tail
}

// Open returns a file once, from its mark on. Unless the file is settled, it ends after its last complete line. The
// sequence is empty if the file is gone, or must settle before it can be read.
func (p *Progress) Open(ctx context.Context, e Entry) iter.Seq2[*File, error] {
	return func(yield func(*File, error) bool) {
		opened, err := openPart(e.Path, false)
		if err == nil && opened.format.Name != "" {
			opened.close()
			if !e.IsSettled() {
				return
			}
			opened, err = openPart(e.Path, true)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return
		}
		if err != nil {
			yield(nil, err)
			return
		}
		f := Log{Path: e.Path}.newFile(ctx, opened, p.position(opened))
		defer f.close()
		if !e.IsSettled() {
			if f.end, err = opened.endOfLines(); err == nil && (f.end == 0 || textfile.IsUTF16(opened.head)) {
				return
			}
		}
		yield(f, err)
	}
}

// position returns where the reading of a file continues.
func (p *Progress) position(file *part) (from sensor.Position) {
	for _, m := range p.Marks {
		if m.Offset > from.Offset && file.has(m) {
			from = m.Position
		}
	}
	return from
}

// endOfLines returns the offset after the last line end of a file, or 0.
func (p *part) endOfLines() (int64, error) {
	block := make([]byte, 64<<10)
	for end := p.info.Size(); end > 0; end -= int64(len(block)) {
		start := max(0, end-int64(len(block)))
		n, err := p.file.ReadAt(block[:end-start], start)
		if i := bytes.LastIndexByte(block[:n], '\n'); i >= 0 {
			return start + int64(i) + 1, nil
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
	}
	return 0, nil
}

// IsRead reports whether the reading of a file from [Progress.Open] has reached the size that its entry had. The error
// is the reason why a part of the file is missing.
func (f *File) IsRead(e Entry) (bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.end == 0 || f.end >= e.info.Size(), f.gap
}
