package e2e_test

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestNewOwnerHasEvidenceWhileLinkIsCut(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{})
	m.awaitPeers(t)
	attach := func(id, content string) string {
		t.Helper()
		f := must(m.api[0].UploadFile(t.Context(), strings.NewReader(content), int64(len(content))))(t)
		m.addToCase(t, 0, id, ask.CaseInput{Kind: federation.EntryEvidence,
			File: &federation.EvidenceBody{Name: "dump", SHA256: f.SHA256, Size: f.Size}})
		return f.SHA256
	}
	await := func(id, sum string, isMissing bool) {
		t.Helper()
		natstest.Eventually(t, "the timeline at site-b says where the file is", func() bool {
			c, err := m.api[1].Case(t.Context(), id)
			return err == nil && slices.ContainsFunc(c.Entries, func(e ask.TimelineEntry) bool {
				return slices.Contains(e.Files(), sum) && e.FileMissing == isMissing
			})
		})
	}
	open := func(path string) (int, string) {
		t.Helper()
		req := must(http.NewRequestWithContext(t.Context(), http.MethodGet, m.Sites[1].API+path, nil))(t)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		return resp.StatusCode, string(must(io.ReadAll(resp.Body))(t))
	}

	// Site-b only takes part in one case, and is offered the other.
	shared, offered := m.openCase(t, 0, ask.NewCase{Title: "Scan"}), m.openCase(t, 0, ask.NewCase{Title: "Ransomware"})
	m.addToCase(t, 0, shared, ask.CaseInput{Kind: federation.EntryInvited, Site: "site-b"})
	elsewhere := attach(shared, "not fetched")
	await(shared, elsewhere, true)
	large := strings.Repeat("memory", federation.FileChunk)
	files := map[string]string{attach(offered, large): large, attach(offered, ""): ""}
	m.addToCase(t, 0, offered, offerTo(1))
	for sum := range files {
		await(offered, sum, false)
	}
	later := attach(offered, "attached later")
	files[later] = "attached later"
	await(offered, later, false)

	m.Sites[1].Line.Set(linkproxy.Cut)
	m.addToCase(t, 1, offered, ask.CaseInput{Kind: federation.EntryAccepted})
	for sum, want := range files {
		if status, got := open("/files/" + sum); status != http.StatusOK || got != want {
			t.Errorf("got the status %d and %d bytes, want %d bytes", status, len(got), len(want))
		}
	}
	for id, want := range map[string]string{offered: "Stored here", shared: "Still at"} {
		if _, got := open("/cases/" + id); !strings.Contains(got, want) {
			t.Errorf("the page of the case lacks %q", want)
		}
	}
	const cause = "the link to site-a is down"
	for _, path := range []string{"/files/" + elsewhere, "/api/v1/files/" + elsewhere, "/cases/" + shared + "/export"} {
		status, got := open(path)
		if status != http.StatusServiceUnavailable || !strings.Contains(got, cause) ||
			strings.Contains(got, "auroramesh run") || strings.Contains(got, "data-refresh") {
			t.Errorf("%s: got %d, want only the link as the cause: %s", path, status, got)
		}
	}
	api := "--api-base=" + m.Sites[1].API
	code, out := run(t, nil, "files", "get", elsewhere, "-o", "-", api).finish(t)
	if code != fault.Unavailable.ExitCode() || !strings.Contains(out, cause) {
		t.Errorf("the command ended with %d: %s", code, out)
	}
	_, archive := open("/cases/" + offered + "/export")
	export, keys := filepath.Join(t.TempDir(), "case.zip"), filepath.Join(t.TempDir(), "keys.json")
	for path, content := range map[string]string{export: archive, keys: command(t, "peer-key", "--json", api)} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	command(t, "cases", "verify", export, "--keys", keys)
	out = command(t, "report", api)
	for _, want := range []string{"2 opened, 1 handed over, 0 closed, 2 still open", "site-a to site-b", "Ransomware"} {
		if !strings.Contains(out, want) {
			t.Errorf("the shift report lacks %q:\n%s", want, out)
		}
	}
}
