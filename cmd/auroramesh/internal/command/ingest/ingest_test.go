package ingest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// fakeSite accepts each title once, like a site, and sends the title of every new alert to fresh.
type fakeSite struct {
	mu    sync.Mutex
	seen  map[string]bool
	fresh chan string
}

func newFakeSite() *fakeSite {
	return &fakeSite{seen: map[string]bool{}, fresh: make(chan string, 1000)}
}

func (q *fakeSite) raise(ctx context.Context, n federation.NewAlert) raised {
	if ctx.Err() != nil {
		return raised{err: ctx.Err()}
	}
	if n.Title == "bad" {
		return raised{err: fault.New(fault.Invalid, "no")}
	}
	if n.Title == "stop" {
		return raised{err: fault.New(fault.NotFound, "no such path")}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	created := !q.seen[n.Title]
	q.seen[n.Title] = true
	if created {
		q.fresh <- n.Title
	}
	if created {
		return raised{outcome: federation.Created}
	}
	return raised{outcome: federation.Occurred}
}

// each returns a function that raises records one after the other.
func each(raise func(context.Context, federation.NewAlert) raised) func(context.Context, []federation.NewAlert) []raised {
	return func(ctx context.Context, records []federation.NewAlert) []raised {
		var all []raised
		for _, r := range records {
			all = append(all, raise(ctx, r))
		}
		return all
	}
}

func (q *fakeSite) ingestion(t *testing.T, state string) *ingestion {
	t.Helper()
	in := &ingestion{raise: each(q.raise), bar: output.NewProgress(io.Discard, "reading"),
		summary: summary{Skipped: map[string]int{}}}
	var err error
	if in.positions, err = openPositions(state); err != nil {
		t.Fatal(err)
	}
	return in
}

func records(titles ...string) string {
	var b strings.Builder
	for _, title := range titles {
		fmt.Fprintf(&b, "{\"title\":%q,\"severity\":\"low\",\"source\":\"t\"}\n", title)
	}
	return b.String()
}

func write(t *testing.T, path, text string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString(text); err != nil {
		t.Fatal(err)
	}
}

func TestIngestSummaryCountsEachOutcome(t *testing.T) {
	path := filepath.Join(t.TempDir(), "in.json")
	write(t, path, records("a", "a", "bad")+"broken\n{\"event_type\":\"flow\"}\n"+records("b"))
	in := newFakeSite().ingestion(t, "")
	if err := in.files(t.Context(), []string{path}); err != nil {
		t.Fatal(err)
	}
	want := summary{Read: 6, New: 2, Occurrences: 1, Duplicates: 1, Skipped: map[string]int{"suricata flow": 1},
		Refused: 2, Refusals: []rejection{
			{path, 3, "no"}, {path, 4, "unknown text: a record is a JSON object, a line of CEF, LEEF or fast.log, " +
				"or a row of CSV after a header with the names of the columns; a mapping with the key line can describe other text"},
		}}
	if diff := cmp.Diff(want, in.summary); diff != "" {
		t.Error(diff)
	}
}

func TestIngestSummaryListsOnlyFirstRejections(t *testing.T) {
	in := newFakeSite().ingestion(t, "")
	in.in = strings.NewReader(strings.Repeat("x\n", 1000))
	if err := in.files(t.Context(), []string{"-"}); err != nil {
		t.Fatal(err)
	}
	if in.summary.Refused != 1000 || len(in.summary.Refusals) != maxRejections {
		t.Errorf("%d refused, %d kept", in.summary.Refused, len(in.summary.Refusals))
	}
	var out strings.Builder
	if err := in.report(&program.Env{Out: &out}, false, "http://x"); err != nil || !strings.Contains(out.String(),
		"    and 980 more\n") {
		t.Errorf("%v\n%s", err, out.String())
	}
}

func TestIngestContinuesAfterBrokenFile(t *testing.T) {
	dir := t.TempDir()
	broken, good := filepath.Join(dir, "broken.json"), filepath.Join(dir, "good.json")
	write(t, broken, "["+strings.TrimSpace(records("a"))+",\n{]")
	write(t, good, records("b"))
	in := newFakeSite().ingestion(t, "")
	err := in.files(t.Context(), []string{broken, filepath.Join(dir, "none"), good})
	if err == nil || in.summary.New != 2 {
		t.Errorf("%+v, %v", in.summary, err)
	}
}

func TestIngestStopsIfAlertAPIIsNotFound(t *testing.T) {
	path := filepath.Join(t.TempDir(), "in.json")
	write(t, path, records("a", "stop", "b"))
	err := newFakeSite().ingestion(t, "").files(t.Context(), []string{path, path})
	if !errors.Is(err, errStop) || !fault.Is(err, fault.NotFound) {
		t.Errorf("got %v", err)
	}
}

func TestIngestContinuesWhereLastRunStopped(t *testing.T) {
	dir := t.TempDir()
	path, state := filepath.Join(dir, "in.json"), filepath.Join(dir, "state")
	read := func() int {
		t.Helper()
		in := newFakeSite().ingestion(t, state)
		if err := in.files(t.Context(), []string{path}); err != nil {
			t.Fatal(err)
		}
		return in.summary.Read
	}
	write(t, path, records("a", "b"))
	if n := read(); n != 2 {
		t.Errorf("first %d", n)
	}
	if n := read(); n != 0 {
		t.Errorf("nothing new: %d", n)
	}
	write(t, path, records("c"))
	if n := read(); n != 1 {
		t.Errorf("one more: %d", n)
	}
	if err := os.Rename(path, path+".1"); err != nil {
		t.Fatal(err)
	}
	write(t, path, records("d", "e", "f", "g"))
	if n := read(); n != 4 {
		t.Errorf("another file at the path: %d", n)
	}
	if err := os.Truncate(path, 0); err != nil {
		t.Fatal(err)
	}
	write(t, path, records("h"))
	if n := read(); n != 1 {
		t.Errorf("a file cut short: %d", n)
	}
}

func TestNextIngestRunRepeatsUnacknowledgedRecords(t *testing.T) {
	dir := t.TempDir()
	path, state := filepath.Join(dir, "in.json"), filepath.Join(dir, "state")
	titles := make([]string, 40)
	for i := range titles {
		titles[i] = fmt.Sprintf("t%02d", i)
	}
	write(t, path, records(titles...))
	q := newFakeSite()
	ctx, cancel := context.WithCancel(t.Context())
	in := q.ingestion(t, state)
	in.raise = each(func(ctx context.Context, n federation.NewAlert) raised {
		if n.Title == "t20" { // the site goes away: this one and all after it stay unanswered
			cancel()
			<-ctx.Done()
			return raised{err: ctx.Err()}
		}
		return q.raise(ctx, n)
	})
	if err := in.files(ctx, []string{path}); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	again := q.ingestion(t, state)
	if err := again.files(t.Context(), []string{path}); err != nil {
		t.Fatal(err)
	}
	if len(q.seen) != len(titles) {
		t.Errorf("%d of %d were taken", len(q.seen), len(titles))
	}
	if again.summary.Read < 20 {
		t.Errorf("the second run read only %d", again.summary.Read)
	}
}

func TestIngestContinuesAfterLogRotation(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "eve.json")
	q := newFakeSite()
	in := q.ingestion(t, filepath.Join(dir, "state"))
	var messages strings.Builder // read only after the end
	in.follow, in.bar = true, output.NewProgress(&messages, "reading")
	ctx, cancel := context.WithCancel(t.Context())
	write(t, path, records("a"))
	done := make(chan error)
	go func() { done <- in.files(ctx, []string{path}) }()
	next := func(want string) {
		t.Helper()
		if got := <-q.fresh; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	next("a")
	write(t, path, "{\"title\":\"x\",\"severity\":\"hgh\",\"source\":\"t\"}\n"+records("b"))
	next("b")
	if err := os.Rename(path, path+".1"); err != nil {
		t.Fatal(err)
	}
	write(t, path, records("c"))
	next("c")
	if err := os.Truncate(path, 0); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path, path+".2"); err != nil {
		t.Fatal(err)
	}
	write(t, path, records("d"))
	next("d")
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	for _, part := range []string{"Following " + path, "rejected: " + path + `, line 2: `, `"hgh"`} {
		if !strings.Contains(messages.String(), part) {
			t.Errorf("the output does not contain %q:\n%s", part, &messages)
		}
	}
}

func TestAddressInHomeNetIsAsset(t *testing.T) {
	o, err := (&Command{Format: "suricata", Concurrency: 1, Line: 1, Record: 1, HomeNet: []string{"203.0.113.7/24"},
		Files: []string{"-"}}).options()
	if err != nil {
		t.Fatal(err)
	}
	n, _, err := sensor.Map([]byte(`{"event_type":"alert","src_ip":"203.0.113.200","alert":{"signature":"s","severity":1}}`), o)
	if err != nil || !slices.Equal(n.AffectedAssets, []string{"203.0.113.200"}) {
		t.Errorf("%+v, %v", n, err)
	}
}

func TestIngestSummaryReportsStricterLabelOfDuplicate(t *testing.T) {
	in := newFakeSite().ingestion(t, "")
	taking := ingested{Record: sensor.Record{Line: 3, Alert: &federation.NewAlert{}},
		raised: raised{warnings: []fault.Field{
			{Name: "tlp", Value: "red", Allowed: "green, with which the alert was raised first"}, {Name: "iocs", Value: "x"},
		}}}
	if err := in.count("f.json", taking); err != nil {
		t.Fatal(err)
	}
	if in.summary.Duplicates != 1 || in.summary.KeptLabels != 1 || in.summary.UnreadableIOCs != 1 {
		t.Errorf("the summary is %+v", in.summary)
	}
	var out strings.Builder
	if err := in.report(&program.Env{Out: &out}, false, "here"); err != nil {
		t.Fatal(err)
	}
	want := "1 records have a stricter label than their alert\n    f.json, line 3: tlp red was not applied: the label is green, with which the alert was raised first\n"
	if !strings.Contains(out.String(), want) {
		t.Errorf("the report says %s", out.String())
	}
}

func TestIngestSummaryCountsCutTitles(t *testing.T) {
	in := newFakeSite().ingestion(t, "")
	for _, title := range []string{"short…", strings.Repeat("x", federation.MaxTitle+1)} {
		n, _, err := sensor.Map([]byte(`{"event_type":"alert","alert":{"signature":"`+title+`","severity":1}}`), sensor.Options{})
		check(t, err)
		check(t, in.count("f.json", ingested{Record: sensor.Record{Alert: n}}))
	}
	var out strings.Builder
	check(t, in.report(&program.Env{Out: &out}, false, "here"))
	if in.summary.Shortened != 1 || !strings.Contains(out.String(), "title was cut") {
		t.Errorf("the report says %s", out.String())
	}
}
