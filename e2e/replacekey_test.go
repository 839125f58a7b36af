package e2e_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Site-b replaces its key while an alert with the old signature waits. Later it restores a backup from before.
func TestReplacedKeyKeepsOlderEntriesAndWaitingAlerts(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	const b = 1
	ctx, dir := t.Context(), t.TempDir()
	m := start(t, meshtest.Options{Settings: comparing})
	var c federation.Case
	natstest.Eventually(t, "site-b knows its peer and opens a case", func() bool {
		var err error
		c, err = m.api[b].OpenCase(ctx, ask.NewCase{Title: "Beacons", Sites: []federation.SiteID{"site-a"}})
		return err == nil
	})
	copyDatabase(t, databaseFile(m.Sites[b]), filepath.Join(dir, "backup.db"))
	note := func(text string) {
		t.Helper()
		if _, err := m.api[b].AppendToCase(ctx, c.ID, ask.CaseInput{Kind: federation.EntryNote, Text: text}); err != nil {
			t.Fatal(err)
		}
	}
	verified := func(i, entries int) {
		t.Helper()
		natstest.Eventually(t, "the case has all entries, with verified signatures", func() bool {
			got, err := m.api[i].Case(ctx, c.ID)
			return err == nil && len(got.Entries) == entries &&
				!slices.ContainsFunc(got.Entries, func(e ask.TimelineEntry) bool { return !e.SignatureVerified })
		})
	}
	note("with the old key")
	m.raise(t, b, alert("before", federation.High))
	m.arrives(t, 0, "before")
	verified(0, 3)
	export := filepath.Join(dir, "case.zip")
	command(t, "cases", "export", c.ID, export, "--api-base", m.Sites[0].API)

	meshtest.StopFunctions(t, m.Sites[0].Functions())
	m.published(t, b, m.raise(t, b, alert("waiting", federation.High)))
	meshtest.StopFunctions(t, m.Sites[b].Functions())
	out := command(t, "identity", "replace", "--dir", m.Sites[b].Settings().IdentityDir)
	key := m.key(t, b).Key()
	if !strings.Contains(out, "peer-key pin SITE "+key) {
		t.Errorf("the command prints %s", out)
	}
	pinning := m.Sites[0].StartFunctions("access", "trust", "gateway") // site-a pins the key before it pulls the alert
	command(t, "peer-key", "pin", "site-b", key, "--api-base", "http://"+pinning.Addr())
	api := "http://" + m.Sites[0].StartFunctions().Addr()
	replaced := m.Sites[b].StartFunctions()
	m.api[0], m.api[b] = client(t, api), client(t, "http://"+replaced.Addr())
	command(t, "peer-key", "pin", "site-b", key, "--api-base", "http://"+replaced.Addr())
	m.arrives(t, 0, "waiting")
	note("with the new key")
	verified(0, 4)
	verified(b, 4)
	keys := filepath.Join(dir, "keys.json")
	if err := os.WriteFile(keys, []byte(command(t, "peer-key", "--json", "--api-base", api)), 0o600); err != nil {
		t.Fatal(err)
	}
	command(t, "cases", "verify", export, "--keys", keys)

	meshtest.StopFunctions(t, replaced)
	replaceDatabase(t, m.Sites[b], filepath.Join(dir, "backup.db"))
	m.api[b] = client(t, "http://"+m.Sites[b].StartFunctions().Addr())
	m.arrives(t, b, "before")
	verified(b, 4)
}
