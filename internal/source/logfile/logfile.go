// Package logfile reads a log across its rotations.
//
// A log consists of the current file and of the rotated files in the same directory. The name of a rotated file is that
// of the current file with a number or a date, as in eve.json.1 and eve.json-20261226.gz. A file is recognised by its
// first bytes, because a rotation may rename, copy or compress it. Wazuh keeps its rotated files in subdirectories.
package logfile

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"iter"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
)

// Log describes how to read a log.
type Log struct {
	Path string // of the current file
	// Poll is the interval between checks for new data. If it is 0, the log ends at the end of the current file.
	Poll time.Duration
	// Gap is called with the reason if a part of the log cannot be read. [Log.Files] calls it between two files.
	Gap func(reason error)
}

// Mark is a position in a log. It stays valid after a rotation. The zero Mark is the start of the current file.
type Mark struct {
	sensor.Position
	// Head is the hash of the first HeadBytes bytes of the file.
	HeadBytes int64  `json:"head_bytes"`
	Head      string `json:"head_sha256"`
	// Modified is the modification time that the file had when it was read. If the file is lost, it shows which rotated
	// files are newer. Version 0.2.0 did not store it.
	Modified time.Time `json:"modified,omitzero"`
}

// maxHead is the maximum number of bytes at the start of a file that identify the file.
const maxHead = 4096

// maxPause is the time in which a log is assumed to be rotated at most once.
const maxPause = time.Minute

// Start returns the mark of the start of the file that is the current one now.
func (l Log) Start() (Mark, error) {
	current, err := openPart(l.Path, false)
	if err != nil {
		return Mark{}, err
	}
	defer current.close()
	m := (&File{part: current}).Mark(sensor.Position{})
	if m.HeadBytes == 0 && m.Head != "" { // only the time tells later rotations of an empty file from earlier ones
		m.Modified = time.Now()
	}
	return m, nil
}

// Files returns the files of the log from a mark on, oldest first. The caller reads each file to its end, unless it is
// [File.Rotated], and does not use it after the next one. The sequence ends after an error.
func (l Log) Files(ctx context.Context, from Mark) iter.Seq2[*File, error] {
	return func(yield func(*File, error) bool) {
		f, err := l.resume(ctx, from)
		for f != nil {
			var next *File
			if yield(f, nil) {
				next, err = l.after(ctx, f)
			}
			f.close()
			f = next
		}
		if err != nil {
			yield(nil, err)
		}
	}
}

// resume opens the file that has the mark, or else the oldest newer file.
func (l Log) resume(ctx context.Context, from Mark) (*File, error) {
	current, err := openPart(l.Path, false)
	if err != nil {
		return nil, err
	}
	if from.Head == "" || current.continues(from) {
		return l.newFile(ctx, current, from.Position), nil
	}
	current.close()
	all, err := list(l.Path)
	if err != nil {
		return nil, err
	}
	defer all.close()
	if i := all.find(from); i >= 0 {
		return l.newFile(ctx, all.remove(i), from.Position), nil
	}
	if from.HeadBytes > 0 {
		l.Gap(fmt.Errorf("%s is not the file that was read before, and no rotated file is: records after its line %d "+
			"may be missing", l.Path, from.Line))
	}
	return l.first(ctx, all, all.newerThan(from.Modified))
}

// after opens the file that follows f. It returns nil at the end of the log.
func (l Log) after(ctx context.Context, f *File) (*File, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.gap != nil {
		l.Gap(f.gap)
	}
	if f.isLast {
		return nil, nil //nolint:nilnil // the end is no error
	}
	all, err := list(l.Path)
	if err != nil {
		return nil, err
	}
	defer all.close()
	next, found := all.after(f.part, f.mark(sensor.Position{}))
	if !found && f.gap == nil && time.Since(f.caughtUp) > maxPause {
		l.Gap(fmt.Errorf("the rotated files of %s are not in its directory: records are missing if it was rotated "+
			"more than once since %s", l.Path, f.caughtUp.UTC().Format(time.RFC3339)))
	}
	return l.first(ctx, all, next)
}

// first opens the first file from index i on that can be read.
func (l Log) first(ctx context.Context, all parts, i int) (*File, error) {
	for ; i < len(all); i++ {
		if err := all[i].err; err != nil {
			l.Gap(fmt.Errorf("the records of %s are missing: %w", all[i].name, err))
			continue
		}
		return l.newFile(ctx, all.remove(i), sensor.Position{}), nil
	}
	if l.Poll == 0 {
		return nil, nil //nolint:nilnil // the end is no error
	}
	// A rotation has removed the current file, and the sensor has not created the next one yet.
	for {
		if err := backoff.Sleep(ctx, l.Poll); err != nil {
			return nil, err
		}
		current, err := openCurrent(l.Path)
		if err != nil {
			return nil, err
		}
		if current != nil {
			return l.newFile(ctx, current, sensor.Position{}), nil
		}
	}
}

func hash(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}
