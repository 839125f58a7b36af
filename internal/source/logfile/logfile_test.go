package logfile

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
)

// testLog writes numbered lines to a log, and reads them as a consumer with a saved mark does.
type testLog struct {
	*testing.T
	path    string
	written int
	gaps    []string
	mark    Mark
	next    func() (string, bool) // returns the next line of the running reader
	stop    func()
}

func newLog(t *testing.T) *testLog {
	l := &testLog{T: t, path: filepath.Join(t.TempDir(), "eve.json"), stop: func() {}}
	t.Cleanup(func() { l.stop() })
	return l
}

func (l *testLog) check(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func line(n int) string { return fmt.Sprintf("record %d %s\n", n, strings.Repeat("x", n%300)) }

func (l *testLog) write(n int) { l.writeTo(l.path, n) }

func (l *testLog) writeTo(path string, n int) {
	l.Helper()
	var text strings.Builder
	for range n {
		l.written++
		text.WriteString(line(l.written))
	}
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	l.check(err)
	_, err = f.WriteString(text.String())
	l.check(errors.Join(err, f.Close()))
}

// restart stops the reader, and starts one at the mark.
func (l *testLog) restart() {
	l.stop()
	ctx, cancel := context.WithTimeout(l.Context(), time.Minute)
	log := Log{Path: l.path, Poll: time.Millisecond, Gap: func(err error) { l.gaps = append(l.gaps, err.Error()) }}
	next, stop := iter.Pull(func(yield func(string) bool) {
		for f, err := range log.Files(ctx, l.mark) {
			for at, r := f.start(), bufio.NewReader(f); err == nil; {
				var text string
				if text, err = r.ReadString('\n'); err == nil {
					at.Offset, at.Line = at.Offset+int64(len(text)), at.Line+1
					if l.mark = f.Mark(at); !yield(strings.TrimLeft(text, "\x00")) {
						return
					}
				}
			}
			if !errors.Is(err, io.EOF) {
				yield(err.Error())
				return
			}
		}
	})
	l.next, l.stop = next, func() { cancel(); stop() }
}

// start returns the start of a file that may be nil.
func (f *File) start() sensor.Position {
	if f == nil {
		return sensor.Position{}
	}
	return f.Start
}

// expect reads the lines from first to last.
func (l *testLog) expect(first, last int) {
	l.Helper()
	for n := first; n <= last; n++ {
		if got, _ := l.next(); got != line(n) {
			l.Fatalf("got %.60q, want record %d; gaps: %q", got, n, l.gaps)
		}
	}
}

// skipTo reads lines up to the one with a number. The reader may have buffered some lines of a file that is lost.
func (l *testLog) skipTo(n int) {
	l.Helper()
	for got, ok := l.next(); got != line(n); got, ok = l.next() {
		if !ok {
			l.Fatalf("record %d is missing", n)
		}
	}
}

func (l *testLog) expectGaps(parts ...string) {
	l.Helper()
	if len(l.gaps) != len(parts) {
		l.Fatalf("the gaps are %q, want %q", l.gaps, parts)
	}
	for i, part := range parts {
		if !strings.Contains(l.gaps[i], part) {
			l.Errorf("the gap %q does not contain %q", l.gaps[i], part)
		}
	}
}

// rotate does what logrotate does. It compresses the rotated files from the number packFrom on, unless it is 0.
func (l *testLog) rotate(copyTruncate bool, packFrom int) {
	l.Helper()
	name := func(n int) string { return fmt.Sprint(l.path, ".", n) }
	for n := 40; n > 0; n-- {
		for _, ext := range []string{"", ".gz"} {
			if err := os.Rename(name(n)+ext, name(n+1)+ext); !errors.Is(err, fs.ErrNotExist) {
				l.check(err)
			}
		}
	}
	if copyTruncate {
		data, err := os.ReadFile(l.path)
		l.check(errors.Join(err, os.WriteFile(name(1), data, 0o600), os.Truncate(l.path, 0)))
	} else {
		l.check(errors.Join(os.Rename(l.path, name(1)), os.WriteFile(l.path, nil, 0o600)))
	}
	if _, err := os.Stat(name(packFrom)); err == nil {
		l.pack(name(packFrom))
	}
}

func (l *testLog) pack(name string) {
	l.Helper()
	info, err := os.Stat(name)
	l.check(err)
	data, err := os.ReadFile(name)
	l.check(err)
	var packed bytes.Buffer
	w, err := gzip.NewWriterLevel(&packed, gzip.HuffmanOnly)
	l.check(err)
	_, err = w.Write(data)
	l.check(errors.Join(err, w.Close()))
	l.check(errors.Join(os.WriteFile(name+".gz", packed.Bytes(), 0o600),
		os.Chtimes(name+".gz", info.ModTime(), info.ModTime()), os.Remove(name)))
}

func TestEveryLineIsReadOnceAcrossRotationsAndRestarts(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random, l := rand.New(rand.NewPCG(seed, 1)), newLog(t)
			copyTruncate, packFrom := seed%2 == 0, int(seed%3)
			l.write(3)
			l.rotate(copyTruncate, packFrom) // older than the first start, so it is not read
			l.write(1)
			l.restart()
			l.expect(4, 4)
			read := 4
			for range 40 {
				switch random.IntN(6) {
				case 0, 1:
					l.write(random.IntN(80))
				case 2:
					l.rotate(copyTruncate, packFrom)
				case 3:
					l.restart()
				default:
					last := read + random.IntN(l.written-read+1)
					l.expect(read+1, last)
					read = last
				}
			}
			l.write(1)
			l.expect(read+1, l.written)
			l.expectGaps()
		})
	}
}

func TestLogrotateDuringOutageLosesNothing(t *testing.T) {
	logrotate := testprogram.Find(t, "logrotate")
	for _, directives := range []string{"create", "copytruncate", "create, compress", "nocreate, compress, delaycompress",
		"copytruncate, compress", "create, compress, dateext, dateformat -%Y%m%dN"} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprint(directives, ", restart ", restart), func(t *testing.T) {
				l := newLog(t)
				l.write(100)
				l.restart()
				l.expect(1, 100)
				for i := range 3 {
					l.write(2000)
					config := filepath.Join(t.TempDir(), "logrotate.conf")
					lines := strings.NewReplacer(", ", "\n", "N", fmt.Sprint(i)).Replace(directives)
					l.check(os.WriteFile(config, fmt.Appendf(nil, "%q {\nrotate 5\n%s\n}\n", l.path, lines), 0o600))
					if out, err := exec.Command(logrotate, "--force", "--state", config+".state", config).CombinedOutput(); err != nil {
						t.Fatalf("%v: %s", err, out)
					}
				}
				if l.write(100); restart {
					l.restart()
				}
				l.expect(101, 6200)
				l.expectGaps()
			})
		}
	}
}

func TestRotatedFileIsFollowedUntilSensorWritesToNewOne(t *testing.T) {
	l := newLog(t)
	l.write(1)
	l.restart()
	l.expect(1, 1)
	l.rotate(false, 0)
	l.restart()
	for n := 2; n < 5; n++ {
		l.writeTo(l.path+".1", 1)
		l.expect(n, n)
	}
	l.write(1)
	l.expect(5, 5)
	l.expectGaps()
}

func TestRotatedFilesAreFoundThroughSymbolicLink(t *testing.T) {
	l := newLog(t)
	target, link := l.path, filepath.Join(t.TempDir(), "link")
	l.check(os.Symlink(target, link))
	for n := 1; n < 5; n += 2 {
		l.path = target
		if l.write(1); n > 1 {
			l.rotate(false, 1)
		}
		l.write(1)
		l.path = link
		l.restart()
		l.expect(n, n+1)
	}
	l.expectGaps()
}

func TestLostFileIsReportedAndNewerFilesAreRead(t *testing.T) {
	for restart, gap := range map[bool]string{true: "after its line 1 may be missing", false: "was truncated"} {
		l := newLog(t)
		l.write(1)
		past := time.Now().Add(-time.Hour)
		l.check(os.Chtimes(l.path, past, past))
		l.rotate(false, 0)
		l.write(100)
		l.check(os.Chtimes(l.path, past, past.Add(time.Minute)))
		l.restart()
		l.expect(2, 2)
		for range 2 {
			l.rotate(true, 0)
			l.write(1)
		}
		if l.check(os.Remove(l.path + ".2")); restart {
			l.restart()
			l.expect(102, 102)
		} else {
			l.skipTo(102)
		}
		l.expect(103, 103)
		l.expectGaps(gap)
	}
}

func TestUnreadableFilesAreReportedAndSkipped(t *testing.T) {
	l := newLog(t)
	l.write(1)
	l.restart()
	l.expect(1, 1)
	for _, n := range []int{1, 1000, 1} {
		l.rotate(false, 1)
		l.write(n)
	}
	info, err := os.Stat(l.path + ".2.gz")
	l.check(errors.Join(err, os.Remove(l.path+".2.gz"), os.WriteFile(l.path+".2.xz", []byte("\xFD7zXZ\x00"), 0o600)))
	l.check(errors.Join(os.Chtimes(l.path+".2.xz", info.ModTime(), info.ModTime()), os.Truncate(l.path+".1.gz", 20_000)))
	l.expect(3, 10)
	l.skipTo(l.written)
	l.expectGaps("eve.json.2.xz are missing: xz is not supported", "eve.json.1.gz are missing: damaged or incomplete")
}

func TestSensorWithoutAppendLosesNothingAtTruncation(t *testing.T) {
	for _, restart := range []bool{false, true} {
		l := newLog(t)
		f, err := os.Create(l.path)
		l.check(err)
		t.Cleanup(func() { l.check(f.Close()) })
		write := func() {
			for range 100 {
				l.written++
				_, err := f.WriteString(line(l.written))
				l.check(err)
			}
		}
		write()
		l.restart()
		for range 3 { // from the second round on, the head of each file has only NUL bytes
			read := l.written
			l.expect(read-99, read)
			write()
			l.rotate(true, 0)
			if write(); restart {
				l.restart()
			}
			l.expect(read+1, read+100)
			// The clock of the file system is coarse, and only the time tells the copies apart.
			past := time.Now().Add(-time.Minute)
			l.check(os.Chtimes(l.path+".1", past, past))
		}
		l.expectGaps()
	}
}

func TestOnlyNamesOfRotationsBelongToLog(t *testing.T) {
	l := newLog(t)
	now := time.Now()
	for _, suffix := range []string{"", ".1", ".1.gz", ".2.gz", ".10.zst", "-20261225", "-2026-12-26.bz2", ".state",
		".1.state", "l", ".old", "-2", "-10.0.0.1"} {
		l.check(errors.Join(os.WriteFile(l.path+suffix, nil, 0o600), os.Chtimes(l.path+suffix, now, now)))
	}
	l.check(os.Link(l.path+".1", l.path+".3"))
	var got []string
	for _, f := range scan(l.path) {
		got = append(got, strings.TrimPrefix(f.info.Name(), "eve.json"))
	}
	if want := ".10.zst .2.gz .1 -2026-12-26.bz2 -20261225"; strings.Join(got, " ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}

func TestRotationToOtherDirectoryIsReportedOnlyAfterPause(t *testing.T) {
	for pause, gaps := range map[time.Duration]int{0: 0, time.Hour: 1} {
		l := newLog(t)
		l.write(1)
		log := Log{Path: l.path, Poll: time.Millisecond, Gap: func(err error) { l.gaps = append(l.gaps, err.Error()) }}
		var text []byte
		for f, err := range log.Files(t.Context(), Mark{}) {
			if l.check(err); text != nil {
				break
			}
			l.write(1)
			l.check(os.Rename(l.path, filepath.Join(t.TempDir(), "old")))
			l.write(0)
			f.caughtUp = f.caughtUp.Add(-pause)
			_, err = f.hasSuccessor() // while the current file is empty
			l.check(err)
			l.write(1)
			text, err = io.ReadAll(f)
			l.check(err)
		}
		if string(text) != line(1)+line(2) || len(l.gaps) != gaps {
			t.Errorf("after a pause of %v: read %q with the gaps %q", pause, text, l.gaps)
		}
	}
}
