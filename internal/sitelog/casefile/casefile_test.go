package casefile_test

import (
	"archive/zip"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/sitelog/casefile"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
)

const (
	caseID  = "0195512a-f400-7000-8000-000000000001"
	noteID  = "0195512a-f400-7000-8000-000000000003"
	content = "the content of the memory image"
)

// image is the evidence in the case. Its name could leave the folder of the export.
func image() federation.EvidenceBody {
	sum := sha256.Sum256([]byte(content))
	return federation.EvidenceBody{Name: "..", SHA256: hex.EncodeToString(sum[:]), Size: int64(len(content))}
}

// sign signs an entry with the key of a site.
func sign(t *testing.T, e *federation.Entry, by federation.SiteID) {
	t.Helper()
	own := natstest.Key(t, by)
	statement := identity.Statement{Kind: identity.LogEntry, Site: string(e.Site), Body: e.Signed()}
	e.Key, e.Signature = own.Key(), base64.RawStdEncoding.EncodeToString(own.Sign(statement))
}

// step is a further entry of a [document].
type step struct {
	site federation.SiteID
	kind federation.EntryKind
	body any
}

// document returns a case of site-a and site-b. Each entry has the signature of its site.
func document(t *testing.T, more ...step) ask.CaseDocument {
	t.Helper()
	var timeline []ask.TimelineEntry
	add := func(site federation.SiteID, kind federation.EntryKind, body any) {
		data, err := federation.Marshal(body)
		if err != nil {
			t.Fatal(err)
		}
		n := len(timeline) + 1
		e := federation.Entry{
			ID: caseID[:35] + strconv.Itoa(n), Site: site, Kind: kind, About: federation.AboutCase(caseID), Order: int64(n),
			At: time.Date(2026, 3, 1, 12, n, 0, 0, time.UTC), Person: "ana", TLP: federation.TLPAmber, Body: data,
		}
		sign(t, &e, site)
		timeline = append(timeline, ask.TimelineEntry{Entry: e})
	}
	add("site-a", federation.EntryOpened, federation.OpenedBody{Title: "Beacons & more", Severity: federation.High})
	add("site-a", federation.EntryInvited, federation.InvitedBody{Site: "site-b"})
	add("site-b", federation.EntryNote, federation.NoteBody{Text: "the <host> is\u200b \"isolated\"\n\\ 👩‍💻"})
	add("site-b", federation.EntryEvidence, image())
	for _, s := range more {
		add(s.site, s.kind, s.body)
	}
	d, ok := ask.NewCaseDocument(timeline)
	if !ok {
		t.Fatal("the entries are no case")
	}
	return d
}

// encode returns a document with spaces and with escapes that the sites do not write, as other programs do.
func encode(t *testing.T, d ask.CaseDocument) string {
	t.Helper()
	data, err := json.MarshalIndent(d, "", "\t")
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(data), "\u200b", `\u200b`)
}

func write(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func check(t *testing.T, path string, keys casefile.Keys) casefile.Report {
	t.Helper()
	e, err := casefile.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	r, err := casefile.Check(e, keys)
	if err := errors.Join(err, e.Close()); err != nil {
		t.Fatal(err)
	}
	return r
}

func known(t *testing.T) casefile.Keys {
	return casefile.Keys{"site-a": {natstest.Key(t, "site-a").Key()}, "site-b": {"former", natstest.Key(t, "site-b").Key()}}
}

func TestUnchangedExportHasNoFaults(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, casefile.Document), encode(t, document(t)))
	write(t, filepath.Join(dir, casefile.FileName(image())), content)
	archive := filepath.Join(t.TempDir(), "case.zip")
	f, err := os.Create(archive)
	if err != nil {
		t.Fatal(err)
	}
	z := zip.NewWriter(f)
	if err := z.AddFS(os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	want := casefile.Report{
		ID: caseID, Title: "Beacons & more", Entries: 4, Files: 1, Faults: []casefile.Fault{}, MissingFiles: []string{},
		Sites: []casefile.Site{
			{Site: "site-a", Entries: 2, Keys: []string{natstest.Key(t, "site-a").Key()}, Known: true},
			{Site: "site-b", Entries: 2, Keys: []string{natstest.Key(t, "site-b").Key()}, Known: true},
		},
	}
	for _, path := range []string{dir, archive} {
		if diff := cmp.Diff(want, check(t, path, known(t))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", path, diff)
		}
	}
	want.Files, want.MissingFiles = 0, []string{".."}
	if diff := cmp.Diff(want, check(t, filepath.Join(dir, casefile.Document), known(t))); diff != "" {
		t.Errorf("only the document (-want +got):\n%s", diff)
	}
	if r := check(t, dir, nil); r.Sites[0].Known || r.Sites[1].Known {
		t.Error("a key is known only because the document contains it")
	}
}

func TestChangesAreFound(t *testing.T) {
	resign := func(d *ask.CaseDocument, i int, change func(*federation.Entry)) {
		change(&d.Entries[i].Entry)
		sign(t, &d.Entries[i].Entry, "an attacker")
		*d, _ = ask.NewCaseDocument(d.Entries)
	}
	for name, c := range map[string]struct {
		change func(*ask.CaseDocument)
		text   [2]string // replaced in the document
		want   []string  // places of the faults
	}{
		"word of a note":    {text: [2]string{"isolated", "infected"}, want: []string{"entry " + noteID}},
		"person of a note":  {text: [2]string{`"ana"`, `"tom"`}, want: []string{"entry " + caseID, "entry " + caseID[:35] + "2", "entry " + noteID, "entry " + caseID[:35] + "4"}},
		"title of the case": {change: func(d *ask.CaseDocument) { d.Title = "Nothing" }, want: []string{"field title"}},
		"added verdict":     {change: func(d *ask.CaseDocument) { d.Verdict = federation.CaseBenign }, want: []string{"field verdict"}},
		"note with a new signature": {
			change: func(d *ask.CaseDocument) {
				resign(d, 2, func(e *federation.Entry) { e.Body = []byte(`{"text":"x"}`) })
			}, want: []string{"entry " + noteID},
		},
		"removed signature": {change: func(d *ask.CaseDocument) { d.Entries[2].Signature = "" }, want: []string{"entry " + noteID}},
		"repeated entry":    {change: func(d *ask.CaseDocument) { d.Entries = append(d.Entries, d.Entries[2]) }, want: []string{"entry " + noteID}},
		"entry of another case": {
			change: func(d *ask.CaseDocument) {
				e := &d.Entries[2].Entry
				e.About = federation.AboutCase(noteID)
				sign(t, e, "site-b")
			}, want: []string{"entry " + noteID},
		},
		"removed first entry": {change: func(d *ask.CaseDocument) { d.Entries = d.Entries[1:] }, want: []string{"entry " + caseID}},
	} {
		d := document(t)
		if c.change != nil {
			c.change(&d)
		}
		text := encode(t, d)
		if c.text[0] != "" {
			text = strings.ReplaceAll(text, c.text[0], c.text[1])
		}
		var got []string
		for _, f := range check(t, write(t, filepath.Join(t.TempDir(), "case.json"), text), known(t)).Faults {
			got = append(got, f.Place)
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestRemovedEntryLeavesGap(t *testing.T) {
	d := document(t)
	d, _ = ask.NewCaseDocument(slices.Delete(d.Entries, 2, 3))
	if r := check(t, write(t, filepath.Join(t.TempDir(), "case.json"), encode(t, d)), known(t)); r.MissingEntries != 1 || len(r.Faults) > 0 {
		t.Errorf("got %+v, want one missing entry", r)
	}
}

func TestChangedAndMissingEvidenceIsFound(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, casefile.Document), encode(t, document(t)))
	if r := check(t, dir, known(t)); !slices.Equal(r.MissingFiles, []string{".."}) {
		t.Errorf("without the file: %+v", r)
	}
	path := casefile.FileName(image())
	write(t, filepath.Join(dir, path), content+".")
	if r := check(t, dir, known(t)); len(r.Faults) != 1 || r.Faults[0].Place != "file "+path {
		t.Errorf("with a changed file: %+v", r)
	}
}

func TestOtherFilesAreNoExport(t *testing.T) {
	for name, text := range map[string]string{"empty": "", "text": "hello", "another document": `{"id":"x","title":"an alert"}`} {
		if _, err := casefile.Open(write(t, filepath.Join(t.TempDir(), "f"), text)); !fault.Is(err, fault.Invalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// takenOver returns a case with each entry and field that version 0.2.0 ignores.
func takenOver(t *testing.T) ask.CaseDocument {
	t.Helper()
	alert := federation.CaseAlertBody{Origin: "site-a", ID: "1"}
	return document(t,
		step{"site-a", federation.EntryCaseAlert, alert},
		step{"site-a", federation.EntryChanged, federation.ChangedBody{
			Summary: new("One host"), Verdict: new(federation.CaseBenign),
		}},
		step{"site-b", federation.EntryTakenOver, federation.TakeOverBody{From: "site-a"}},
		step{"site-b", federation.EntryChanged, federation.ChangedBody{
			Term: caseID[:35] + "7", Closed: new(true), Assignee: new("ana"),
		}},
		step{"site-b", federation.EntryAlertRemoved, alert},
	)
}

func TestExportOfOlderVersionIsValidUnlessChanged(t *testing.T) {
	t.Parallel()
	dropNewFields := func(d *ask.CaseDocument) {
		d.Rules, d.Summary, d.Verdict, d.Assignee, d.RemovedAlerts = 0, "", "", "", nil
	}
	for name, c := range map[string]struct {
		write    func(*ask.CaseDocument)
		outdated []string
	}{
		"this version": {write: func(*ask.CaseDocument) {}},
		"0.3.0":        {write: func(d *ask.CaseDocument) { d.Rules = 0 }},
		"command of 0.2.0 at a newer site": {
			write: dropNewFields, outdated: []string{"assignee", "removed_alerts", "summary", "verdict"},
		},
		"0.2.0": {
			write: func(d *ask.CaseDocument) {
				d.Alerts, d.Owner, d.Term, d.Closed = d.RemovedAlerts, "site-a", "", false
				dropNewFields(d)
			},
			outdated: []string{"alerts", "assignee", "closed", "owner_site_id", "removed_alerts", "summary", "term", "verdict"},
		},
	} {
		d := takenOver(t)
		c.write(&d)
		if r := checkDocument(t, d); len(r.Faults) > 0 || !slices.Equal(r.Outdated, c.outdated) {
			t.Errorf("%s: got the faults %+v and the outdated fields %v, want none and %v", name, r.Faults, r.Outdated, c.outdated)
		}
		d.Title = "Nothing"
		if r := checkDocument(t, d); len(r.Faults) != 1 || r.Faults[0].Place != "field title" || r.NewerRules {
			t.Errorf("%s with a changed title: got %+v", name, r.Faults)
		}
	}
}

func TestExportIsCheckedByTheRulesThatItNames(t *testing.T) {
	t.Parallel()
	d := takenOver(t)
	d.Summary, d.Verdict, d.Assignee, d.RemovedAlerts = "", "", "", nil
	if r := checkDocument(t, d); len(r.Faults) != 4 || r.NewerRules {
		t.Errorf("without four fields: got %+v", r)
	}
	d = takenOver(t)
	d.Rules++
	if r := checkDocument(t, d); len(r.Faults) > 0 || r.NewerRules {
		t.Errorf("newer rules with the same result: got %+v", r)
	}
	d.Title = "Nothing"
	if r := checkDocument(t, d); len(r.Faults) != 1 || !r.NewerRules {
		t.Errorf("newer rules with another result: got %+v", r)
	}
}

func checkDocument(t *testing.T, d ask.CaseDocument) casefile.Report {
	t.Helper()
	return check(t, write(t, filepath.Join(t.TempDir(), "case.json"), encode(t, d)), known(t))
}
