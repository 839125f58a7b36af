package ingest

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// readIDs runs ingest once, and returns the title and the ID of each record that it sends.
func readIDs(t *testing.T, path, state string) (*ingestion, []string) {
	t.Helper()
	var sent []string
	in := newFakeSite().ingestion(t, state)
	in.raise = each(func(_ context.Context, n federation.NewAlert) raised {
		sent = append(sent, n.Title+" "+n.ExternalID)
		return raised{outcome: federation.Created}
	})
	check(t, in.files(t.Context(), []string{path}))
	return in, sent
}

func TestRestOfCompressedFileKeepsItsIDs(t *testing.T) {
	dir := t.TempDir()
	path, state := filepath.Join(dir, "eve.json"), filepath.Join(dir, "state")
	write(t, path, records("a"))
	readIDs(t, path, state)
	write(t, path, records("b"))
	_, before := readIDs(t, path, "")

	var packed strings.Builder
	w := gzip.NewWriter(&packed)
	_, err := fmt.Fprint(w, records("a", "b"))
	check(t, errors.Join(err, w.Close(), os.Truncate(path, 0)))
	write(t, path+".1.gz", packed.String())
	write(t, path, records("c", "d", "e"))
	in, sent := readIDs(t, path, state)
	if len(sent) != 4 || sent[0] != before[1] || !strings.HasPrefix(sent[0], "b file:") || in.summary.Gaps != nil {
		t.Errorf("sent %q with the gaps %q, want %q first", sent, in.summary.Gaps, before[1])
	}
}

func TestSummaryNamesGap(t *testing.T) {
	dir := t.TempDir()
	path, state := filepath.Join(dir, "eve.json"), filepath.Join(dir, "state")
	write(t, path, records("a", "b"))
	readIDs(t, path, state)
	check(t, os.WriteFile(path, []byte(records("c")), 0o600))
	in, sent := readIDs(t, path, state)
	var out strings.Builder
	check(t, in.report(&program.Env{Out: &out}, false, "here"))
	if len(sent) != 1 || !strings.Contains(out.String(), "gap: "+path) || !strings.Contains(out.String(), "line 2") {
		t.Errorf("sent %q, and printed %s", sent, &out)
	}
}

func TestRotationBeforeSiteAnswersLosesNothing(t *testing.T) {
	for _, restart := range []bool{false, true} {
		dir := t.TempDir()
		path, state := filepath.Join(dir, "eve.json"), ""
		if restart {
			state = filepath.Join(dir, "state")
		}
		write(t, path, records("a"))
		in := newFakeSite().ingestion(t, state)
		check(t, errors.Join(in.markStarts([]string{path}), os.Rename(path, path+".1")))
		if write(t, path, records("b")); restart {
			in = newFakeSite().ingestion(t, state)
		}
		if check(t, in.files(t.Context(), []string{path})); in.summary.New != 2 {
			t.Errorf("with the state %q: %+v", state, in.summary)
		}
	}
}

func TestSyntaxErrorInRotatedFileIsGap(t *testing.T) {
	dir := t.TempDir()
	path, state := filepath.Join(dir, "in.json"), filepath.Join(dir, "state")
	write(t, path, "["+records("a")+",{]")
	if err := newFakeSite().ingestion(t, state).files(t.Context(), []string{path}); err == nil {
		t.Error("the error in the current file is not returned")
	}
	check(t, os.Rename(path, path+".1"))
	write(t, path, records("b"))
	if in, sent := readIDs(t, path, state); len(sent) != 1 || len(in.summary.Gaps) != 1 {
		t.Errorf("sent %q with the gaps %q", sent, in.summary.Gaps)
	}
}

func TestRecordAfterLargeHoleIsRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "eve.json")
	write(t, path, strings.Repeat("\x00", 2*sensor.MaxRecord)+records("a", "b"))
	if in, sent := readIDs(t, path, ""); len(sent) != 2 {
		t.Errorf("sent %q, and rejected %v", sent, in.summary.Refusals)
	}
}

func TestPipeIsReadFromItsStart(t *testing.T) {
	r, w, err := os.Pipe()
	check(t, err)
	defer r.Close()
	_, err = w.WriteString(records("a", "b"))
	check(t, errors.Join(err, w.Close()))
	path := fmt.Sprint("/dev/fd/", r.Fd())
	c := Command{Format: "auto", Concurrency: 1, Line: 1, Record: 1, Follow: true, State: "s", Files: []string{path}}
	if _, err := c.options(); err == nil || strings.Count(err.Error(), "pipe") != 2 {
		t.Errorf("with --follow and --state: %v", err)
	}
	if _, sent := readIDs(t, path, ""); len(sent) != 2 {
		t.Errorf("sent %q", sent)
	}
}

func TestFollowPrintsRejectionsAgainAfterMinute(t *testing.T) {
	var out strings.Builder
	in := newFakeSite().ingestion(t, "")
	in.follow, in.bar = true, output.NewProgress(&out, "reading")
	for line := range 2 * maxRejections {
		in.reject("f", line, errors.New("early"))
	}
	in.rejections.since = in.rejections.since.Add(-2 * time.Minute)
	in.reject("f", 99, errors.New("late"))
	for part, want := range map[string]int{"early": maxRejections, "only counted": 1, "late": 1} {
		if n := strings.Count(out.String(), part); n != want {
			t.Errorf("%q is printed %d times, want %d", part, n, want)
		}
	}
}
