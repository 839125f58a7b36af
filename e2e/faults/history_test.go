//go:build linux

package faults_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
)

// stepPause is the time between two steps. It lets most, but not all, messages arrive before the next one.
const stepPause = 60 * time.Millisecond

// outcome is the result of a history.
type outcome struct {
	wrong []string // the broken promises
	text  string   // the steps that have run, with their times and the reasons for those that were not possible
	done  history  // the steps that were possible
}

// play runs a history with a build of the command. If isStrict is set, each step waits until it is possible.
func play(t *testing.T, h history, build string, isStrict bool) (o outcome) {
	r := newRun(t, h, build)
	r.awaitMesh()
	var text strings.Builder
	defer func() {
		if t.Failed() {
			t.Logf("the history so far:\n%s", &text)
		}
	}()
	for i, s := range h {
		r.number = i + 1
		began := time.Now()
		isDone := r.do(s)
		for end := time.Now().Add(answerTime); isStrict && !isDone && len(r.wrong) == 0; isDone = r.do(s) {
			if time.Now().After(end) {
				t.Fatalf("the step %q is not possible: %s", s, r.remark)
			}
		}
		if took := time.Since(began); took > answerTime/2 {
			t.Logf("step %d, %q, took %.0f s: %.200s", r.number, s, took.Seconds(), r.remark)
		}
		fmt.Fprintf(&text, "%-48s # %s", s, r.now().UTC().Format("15:04:05.0"))
		if isDone {
			o.done = append(o.done, s)
		} else {
			fmt.Fprint(&text, " not possible")
		}
		if fmt.Fprintf(&text, " %.200s\n", strings.TrimSpace(r.remark)); len(r.wrong) > 0 {
			break
		}
	}
	slices.Sort(r.wrong)
	o.wrong = slices.Compact(r.wrong)
	o.text = text.String()
	return o
}

func (r *run) do(s step) (isDone bool) {
	r.remark = ""
	isDone = s.kind.do(r, s)
	r.spread()
	r.fatal(backoff.Sleep(r.t.Context(), stepPause))
	return isDone
}

// keepViews writes what the sites show to a log, which a failed test keeps.
func (r *run) keepViews(all views) {
	out := json.NewEncoder(testlog.Open(r.t, filepath.Join(r.dir, "alerts")))
	for _, a := range r.alerts {
		for _, site := range all.sites() {
			if here := all.copyAt(site, a); here != nil {
				r.fatal(out.Encode(map[string]any{"name": a.name, "site": site, "alert": here.Alert, "timeline": here.timeline}))
			}
		}
	}
}

// require fails the test if the history has broken a promise, and saves its text.
func (o outcome) require(t *testing.T) {
	t.Logf("%d steps were possible, of which %d are faults", len(o.done), o.done.count(step.isFault))
	if len(o.wrong) == 0 {
		return
	}
	file := testlog.Open(t, filepath.Join(t.TempDir(), "history"))
	fmt.Fprint(file, o.text)
	t.Errorf("broken promises:\n%s\n\nthe history:\n%s\nTo shorten it, run:\n"+
		"AURORAMESH_FAULTS=1 AURORAMESH_FAULTS_HISTORY=%s "+
		"go test -v -timeout 2h -parallel 4 -run ShortenHistory ./e2e/faults",
		strings.Join(o.wrong, "\n"), o.text, file.Name())
}

func readHistory(t *testing.T, path string) history {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	h, err := parseHistory(string(text))
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	return h
}

func TestRandomHistoriesKeepPromises(t *testing.T) {
	t.Parallel()
	build, first := wanted(t).auroramesh, wishes(t).seed
	count, err := strconv.ParseUint(cmp.Or(os.Getenv("AURORAMESH_FAULTS_HISTORIES"), "1"), 10, 64)
	if err != nil {
		t.Fatalf("AURORAMESH_FAULTS_HISTORIES: %v", err)
	}
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			o := play(t, drawHistory(seed), build, false)
			if o.require(t); !t.Failed() && (len(o.done) < 150 || o.done.count(step.isFault) < 10) {
				t.Errorf("want at least 150 possible steps with 10 faults:\n%s", o.text)
			}
		})
	}
}

// keptHistories returns the files of the histories that have found a fault.
func keptHistories(t *testing.T) []string {
	files, err := filepath.Glob("histories/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no kept histories (%v)", err)
	}
	return files
}

func TestKeptHistoriesKeepPromises(t *testing.T) {
	t.Parallel()
	build, files := wanted(t).auroramesh, keptHistories(t)
	if path := os.Getenv("AURORAMESH_FAULTS_HISTORY"); path != "" {
		h := readHistory(t, path)
		if len(h) == 0 || !h[len(h)-1].is("check", "lose") {
			t.Fatalf("%s proves nothing: end it with check", path)
		}
		o := play(t, h, build, false)
		if o.require(t); !t.Failed() && len(o.done) < len(h) {
			t.Logf("the promises hold, but some steps were not possible:\n%s", o.text)
		}
		return
	}
	for _, path := range files {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			t.Parallel()
			play(t, readHistory(t, path), build, true).require(t)
		})
	}
}

func TestKeptHistoriesHaveEachStepAndEndWithCheck(t *testing.T) {
	missing := kindNames()
	var all []history
	for _, path := range keptHistories(t) {
		h := readHistory(t, path)
		if !h[len(h)-1].is("check") {
			t.Errorf("%s does not end with a check", path)
		}
		all = append(all, h)
	}
	for _, c := range brokenPromises {
		all = append(all, parseLine(t, c.history))
	}
	for _, h := range all {
		missing = slices.DeleteFunc(missing, func(name string) bool {
			return slices.ContainsFunc(h, func(s step) bool { return s.is(name) })
		})
	}
	if len(missing) > 0 {
		t.Errorf("no kept history proves that these steps are possible: %v", missing)
	}
}
