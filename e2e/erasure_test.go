package e2e_test

import (
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const password = "hunter2-of-the-admin"

// attachText attaches a file with a text to an alert at site i, and returns the ID of the entry and the file.
func (m mesh) attachText(t *testing.T, i int, alertID, text string, thisSiteOnly bool) (id, sum string) {
	t.Helper()
	file := must(m.api[i].UploadFile(t.Context(), strings.NewReader(text), int64(len(text))))(t)
	return must(m.api[i].AppendTimeline(t.Context(), alertID, ask.TimelineInput{
		Kind: federation.EntryEvidence, ThisSiteOnly: thisSiteOnly,
		File: &federation.EvidenceBody{Name: text + ".txt", SHA256: file.SHA256, Size: file.Size},
	}))(t).ID, file.SHA256
}

// isConfirmed reports whether site i knows that the given sites, and no others, have confirmed an erasure.
func (m mesh) isConfirmed(t *testing.T, i int, id string, sites ...federation.SiteID) bool {
	t.Helper()
	var confirmed []federation.SiteID
	for _, s := range must(m.api[i].Erasure(t.Context(), id))(t).Sites {
		if s.State == federation.ErasureConfirmed {
			confirmed = append(confirmed, s.Site)
		}
	}
	return slices.Equal(confirmed, sites)
}

func TestErasedPasswordIsAtNoSiteAfterCutAndRestore(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	onEachDatabase(t, comparing, erasePassword)
}

func erasePassword(t *testing.T, in *installation) {
	logged, whole := alert("Login", federation.High), from("edr", "Found "+password, federation.High)
	logged.RawLog, whole.Description, whole.AffectedAssets = password, password, []string{password}
	whole.ObservedAt = new(time.Now().Add(-time.Hour))
	var orders []ask.NewErasure
	var caseID string
	phase(t, "spread", in.Mesh, func(t *testing.T, m mesh) {
		a := m.raise(t, 0, logged)
		m.arrives(t, 1, a.Title) // alone, because the event about a batch has only the IDs of its alerts
		m.arrives(t, 2, a.Title)
		b := m.raise(t, 0, whole)
		m.raise(t, 0, logged) // a further record
		note := m.note(t, 1, m.arrives(t, 1, a.Title)[0].ID, "I tried "+password)
		file, sum := m.attachText(t, 0, a.ID, password, false)
		m.note(t, 0, b.ID, password)
		caseID = m.openCase(t, 0, ask.NewCase{Title: "Leak", Alerts: []string{b.ID}, Sites: []federation.SiteID{"site-b", "site-c"}})
		m.addToCase(t, 2, caseID, ask.CaseInput{Kind: federation.EntryNote, ID: caseNote, Text: password})
		m.hasEntries(t, a.Title, 2)
		m.hasEntries(t, b.Title, 1)
		for i := range m.Sites {
			download := must(m.api[i].OpenFile(t.Context(), sum))(t)
			must(must(io.ReadAll(download))(t), download.Close())(t)
			natstest.Eventually(t, "the site has the note in the case", func() bool {
				d, err := m.api[i].Case(t.Context(), caseID)
				return err == nil && slices.ContainsFunc(d.Entries, func(e ask.TimelineEntry) bool { return e.ID == caseNote })
			})
			if tables, streams := m.tablesWith(t, i, password), m.streamsWith(t, i, password); len(tables) < 4 || len(streams) == 0 {
				t.Fatalf("site %d has the password only in %v and %v", i, tables, streams)
			}
		}
		// The erasures must pass the gate that now excludes the alerts.
		m.setGate(t, 0, "site-c", federation.Outbound, federation.GateSetting{MinSeverity: federation.Critical})
		orders = []ask.NewErasure{
			{Target: federation.EraseEntry, ID: note}, {Target: federation.EraseEntry, ID: file},
			{Target: federation.EraseEntry, ID: caseNote}, {Target: federation.EraseRawLog, ID: a.ID},
			{Target: federation.EraseAlert, ID: b.ID},
		}
	})
	backup := in.backUp(t, 1)
	var erasures []string
	phase(t, "erase while site-c is cut off", in.Mesh, func(t *testing.T, m mesh) {
		m.Sites[2].Line.Set(linkproxy.Cut)
		for _, n := range orders {
			n.Reason = "a secret"
			id := must(m.api[0].Erase(t.Context(), n))(t).ID
			natstest.Eventually(t, "site-b confirms", func() bool { return m.isConfirmed(t, 0, id, "site-a", "site-b") })
			if again := must(m.api[0].Erase(t.Context(), n))(t); again.ID != id {
				t.Errorf("a repeated order has written the second erasure %s", again.ID)
			}
			erasures = append(erasures, id)
		}
	})
	in.databases[1] = backup
	phase(t, "restore site-b", in.Mesh, func(t *testing.T, m mesh) {
		for _, id := range erasures {
			natstest.Eventually(t, "all sites confirm", func() bool { return m.isConfirmed(t, 0, id, "site-a", "site-b", "site-c") })
		}
		must(m.api[0].RaiseRecords(t.Context(), []federation.NewAlert{logged, whole}))(t) // the log is read again
		m.raise(t, 0, from("edr", "marker", federation.Critical))
		for i := range m.Sites {
			m.arrives(t, i, "marker")
			natstest.Eventually(t, "the site has erased the copy in the case", func() bool {
				return must(m.api[i].Case(t.Context(), caseID))(t).Alerts[0].Copy == nil
			})
			if found := append(m.tablesWith(t, i, password), m.streamsWith(t, i, password)...); len(found) > 0 {
				t.Errorf("site %d has the password in %v", i, found)
			}
		}
		export := filepath.Join(t.TempDir(), "case.zip")
		command(t, "cases", "export", caseID, export, "--api-base", m.Sites[2].API)
		if out := command(t, "cases", "verify", export, "--api-base", m.Sites[2].API); !strings.Contains(out, caseNote+" was erased by site-a") {
			t.Errorf("the check does not name the erased note:\n%s", out)
		}
	})
}

const caseNote = "0195512a-f400-7000-8000-000000000001"

func TestSiteWithoutRightErasesOnlyItsOwnCopy(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{})
	n := alert("Login", federation.High)
	n.RawLog = password
	a := m.raise(t, 0, n)
	order := ask.NewErasure{Target: federation.EraseRawLog, ID: m.arrives(t, 1, a.Title)[0].ID, Reason: "a secret"}
	if _, err := m.api[1].Erase(t.Context(), order); !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "site-a") {
		t.Errorf("got %v, want a conflict that names the origin", err)
	}
	denied := run(t, nil, "erase", "raw-log", order.ID, "--reason", order.Reason, "--api-base", m.Sites[1].API)
	if code, out := denied.finish(t); code != fault.Conflict.ExitCode() || !strings.Contains(out, "with --this-site-only") {
		t.Errorf("exit code %d, want a conflict that names the flag: %s", code, out)
	}
	out := command(t, "erase", "raw-log", order.ID, "--reason", order.Reason, "--this-site-only", "--api-base", m.Sites[1].API)
	if !strings.Contains(out, "confirmed") || strings.Contains(out, "site-a") {
		t.Errorf("got:\n%s\nwant only the confirmation of site-b", out)
	}
	m.change(t, 0, a.ID, federation.AlertPatch{Title: new("Changed")})
	if got := m.arrives(t, 1, "Changed")[0]; got.RawLog != "" || got.Erased != federation.EraseRawLog {
		t.Errorf("the next version has brought back the raw log %q", got.RawLog)
	}
	if got := must(m.api[0].Alert(t.Context(), a.ID))(t); got.RawLog != password {
		t.Errorf("the origin has the raw log %q, want it unchanged", got.RawLog)
	}
}
