package logfile

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/compression"
)

// part is an open file of a log.
type part struct {
	name    string
	file    *os.File // nil if it cannot be opened
	info    fs.FileInfo
	head    []byte // the first bytes; decompressed if the file is rotated
	rotated bool
	// format is the compression of the file. Its name is empty if there is none.
	format compression.Format
	err    error // the reason why a rotated file cannot be read
}

// openPart opens a file and reads its head.
func openPart(name string, rotated bool) (*part, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	p := &part{name: name, file: file, rotated: rotated}
	if p.info, err = file.Stat(); err == nil {
		p.head, err = readHead(p.raw(0))
	}
	if p.format, _ = compression.Detect(p.head); err == nil && p.isPacked() {
		var text io.Reader
		if text, err = p.text(0); err == nil {
			p.head, err = readHead(text)
		}
	}
	if err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

// openCurrent opens the current file of a log. It returns nil if there is none.
func openCurrent(path string) (*part, error) {
	p, err := openPart(path, false)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil //nolint:nilnil // a rotation removes the file for a while
	}
	return p, err
}

func readHead(r io.Reader) ([]byte, error) {
	return io.ReadAll(io.LimitReader(r, maxHead))
}

// isPacked reports whether a rotation has compressed the file.
func (p *part) isPacked() bool { return p.rotated && p.format.Name != "" }

// raw returns the bytes of the file from an offset on.
func (p *part) raw(offset int64) io.Reader {
	return io.NewSectionReader(p.file, offset, math.MaxInt64-offset)
}

// text returns the content that the file had before its rotation, from an offset on.
func (p *part) text(offset int64) (io.Reader, error) {
	if !p.isPacked() {
		return p.raw(offset), nil
	}
	r, err := p.format.NewReader(p.raw(0), compression.LargeWindow)
	if err != nil {
		return nil, err
	}
	if _, err := io.CopyN(io.Discard, r, offset); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return r, nil
}

// begins reports whether the file has the head of a mark. No file has an empty head.
func (p *part) begins(m Mark) bool {
	return 0 < m.HeadBytes && m.HeadBytes <= int64(len(p.head)) && hash(p.head[:m.HeadBytes]) == m.Head
}

// continues reports whether the current file is the file of a mark.
func (p *part) continues(m Mark) bool {
	return p.begins(m) && (m.Offset == 0 || p.hasDataBefore(m.Offset))
}

// hasDataBefore reports whether the byte before an offset exists and is not NUL. If a program writes without O_APPEND,
// NUL bytes replace the truncated data, so that neither the size nor the head show a second truncation.
func (p *part) hasDataBefore(offset int64) bool {
	var b [1]byte
	n, _ := p.file.ReadAt(b[:], offset-1) // after an error, the file is read again from its start
	return n == 1 && b[0] != 0
}

func (p *part) close() {
	if p != nil && p.file != nil {
		_ = p.file.Close() // the file was only read
	}
}

// parts are the files of a log, oldest first. The current file is the last one, if it exists.
type parts []*part

// list opens the files of a log, except for empty rotated files.
func list(path string) (parts, error) {
	const maxAttempts = 10
	rotated := path // the name that the rotation knows
	if target, err := filepath.EvalSymlinks(path); err == nil && target != path && len(scan(path)) == 0 {
		rotated = target
	}
	for attempt := 1; ; attempt++ {
		// The current file comes first: if it is rotated from now on, its head shows this.
		current, err := openCurrent(path)
		if err != nil {
			return nil, err
		}
		before := scan(rotated)
		all := openRotated(before)
		if current != nil { // it can be a link to a file with a date
			all = slices.DeleteFunc(all, func(p *part) bool {
				same := os.SameFile(p.info, current.info)
				if same {
					p.close()
				}
				return same
			})
			all = append(all, current)
		}
		// A rotation renames one file after the other, and a list from that time can lack one of them.
		if attempt == maxAttempts || slices.EqualFunc(before, scan(rotated), rotatedFile.same) {
			return all, nil
		}
		all.close()
	}
}

// rotatedFile is a rotated file that is not open yet.
type rotatedFile struct {
	path string
	info fs.FileInfo
}

func (f rotatedFile) same(other rotatedFile) bool { return os.SameFile(f.info, other.info) }

// rotatedSuffix matches the number or date of a rotated file, and the extension of its compression.
var rotatedSuffix = regexp.MustCompile(`^(?:\.(\d{1,4})|[._-]\d{4}[\d._:T-]+?)(\.(?:gz|bz2|zst|xz|lz4|zip))?$`)

// scan returns the rotated files of a log, oldest first. If it cannot read the directory, it returns none: the caller
// then reports the gap.
func scan(path string) []rotatedFile {
	dir, base := filepath.Dir(path), filepath.Base(path)
	entries, _ := os.ReadDir(dir)
	var found []rotatedFile
	numbers := map[string]int{}
	for _, e := range entries {
		suffix, ok := strings.CutPrefix(e.Name(), base)
		match := rotatedSuffix.FindStringSubmatch(suffix)
		if !ok || match == nil {
			continue
		}
		// Entries are sorted by name. If a file exists with and without compression, the compression is not done yet.
		if _, ok := numbers[strings.TrimSuffix(e.Name(), match[2])]; ok {
			continue
		}
		name := filepath.Join(dir, e.Name())
		info, err := os.Stat(name)
		f := rotatedFile{name, info}
		if err != nil || !info.Mode().IsRegular() || slices.ContainsFunc(found, f.same) {
			continue
		}
		found = append(found, f)
		numbers[e.Name()], _ = strconv.Atoi(match[1]) // 0 for a date
	}
	if len(found) == 0 {
		return scanWazuh(path)
	}
	// Among files of the same time, a higher number or an earlier date is older.
	slices.SortStableFunc(found, func(a, b rotatedFile) int {
		return cmp.Or(a.info.ModTime().Compare(b.info.ModTime()), numbers[b.info.Name()]-numbers[a.info.Name()])
	})
	return found
}

// openRotated opens the rotated files that are not empty.
func openRotated(files []rotatedFile) (all parts) {
	for _, f := range files {
		switch p, err := openPart(f.path, true); {
		case err != nil:
			all = append(all, &part{name: f.path, info: f.info, rotated: true, err: err})
		case len(p.head) == 0:
			p.close()
		default:
			all = append(all, p)
		}
	}
	return all
}

// find returns the index of the rotated file that has a mark, or -1. If several files have its head, find prefers the
// oldest one that is not older than the mark.
func (all parts) find(m Mark) int {
	found := -1
	for i, p := range all {
		if p.rotated && p.begins(m) {
			if found = i; !p.info.ModTime().Before(m.Modified) {
				break
			}
		}
	}
	return found
}

// newerThan returns the index of the first file that was modified after t, or else of the current file. If t is zero,
// it skips all rotated files.
func (all parts) newerThan(t time.Time) int {
	for i, p := range all {
		if !p.rotated || !t.IsZero() && p.info.ModTime().After(t) {
			return i
		}
	}
	return len(all)
}

// after returns the index of the file that follows p, whose mark is m. It reports whether p is among the rotated files.
func (all parts) after(p *part, m Mark) (next int, found bool) {
	i := slices.IndexFunc(all, func(other *part) bool { return other.rotated && os.SameFile(other.info, p.info) })
	if i < 0 {
		i = all.find(m)
	}
	if i < 0 {
		return all.newerThan(m.Modified), false
	}
	return i + 1, true
}

// remove returns a file and removes it from the list, so that close leaves it open.
func (all parts) remove(i int) *part {
	p := all[i]
	all[i] = nil
	return p
}

func (all parts) close() {
	for _, p := range all {
		p.close()
	}
}
