package e2e_test

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/absence"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// notifyEverything returns the setting for a webhook and an Alertmanager that get all alerts, and what each has got.
func notifyEverything(t *testing.T) (setting string, hook, pager *tap) {
	receiver := func(got *tap) string {
		s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if _, err := io.Copy(got.part(), r.Body); err != nil {
				t.Error(err)
			}
		}))
		t.Cleanup(s.Close)
		return s.URL
	}
	hook, pager = new(tap), new(tap)
	dir := t.TempDir()
	secret := "whsec_" + base64.StdEncoding.EncodeToString([]byte(rand.Text()))
	must(0, os.WriteFile(filepath.Join(dir, "hook.key"), []byte(secret), 0o600))(t)
	must(0, os.WriteFile(filepath.Join(dir, "notify.yaml"), fmt.Appendf(nil, `targets:
  hook: {kind: json, url: %q, secret_file: hook.key, group_for: 1s, alerts: {min_severity: low}}
  pager: {kind: alertmanager, url: %q, group_for: 1s, alerts: {min_severity: low}}
`, receiver(hook), receiver(pager)), 0o600))(t)
	return "NOTIFY_FILE=" + filepath.Join(dir, "notify.yaml"), hook, pager
}

// today runs two sites with the real clock and the given settings for site-b.
func today(t *testing.T, sites *meshtest.Mesh, settings ...string) mesh {
	sites.Options.Sites = 2
	sites.Options.Prepare = func(i int, s *meshtest.Site) {
		s.Now = nil
		onlyAt(1, settings...)(i, s)
	}
	return startSites(t, sites)
}

func TestSiteThatJoinsAfterMonthGetsOpenAlertsAndPagesForNone(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	sites := newMesh(t, meshtest.Options{Settings: comparing})
	ids := map[string]string{}
	onDay(t, sites, -30, 1, func(t *testing.T, m mesh) {
		for _, title := range []string{"old open", "old closed", "old retracted", "old red"} {
			ids[title] = m.raise(t, 0, from("edr", title, federation.High)).ID
			m.note(t, 0, ids[title], "about "+title)
		}
		m.note(t, 0, m.raise(t, 0, from("edr", "old medium", federation.Medium)).ID, "about old medium")
		m.change(t, 0, ids["old closed"], federation.AlertPatch{Status: federation.Resolved})
		m.change(t, 0, ids["old retracted"], federation.AlertPatch{Retraction: "a test"})
		m.change(t, 0, ids["old red"], federation.AlertPatch{TLP: federation.TLPRed})
	})
	targets, hook, pager := notifyEverything(t)
	sites.Options.Sites = 1
	m := today(t, sites, targets)
	m.awaitWork(t, 1, "old open")
	m.hasEntries(t, "old open", 1)

	m.setGate(t, 0, "site-b", federation.Outbound, federation.GateSetting{MinSeverity: federation.Medium})
	m.awaitWork(t, 1, "old medium", "old open")
	m.hasEntries(t, "old medium", 1)
	m.change(t, 0, ids["old open"], federation.AlertPatch{Description: new("a later version")})
	m.raise(t, 0, from("edr", "new alert", federation.High))
	natstest.Eventually(t, "the targets have the new alert", func() bool { return hook.has("new alert") && pager.has("new alert") })
	for name, got := range map[string]*tap{"webhook": hook, "pager": pager} {
		if got.has("old open") || got.has("old medium") {
			t.Errorf("the %s has got an old alert", name)
		}
	}
	if n := m.total(t, 1, ""); n != 3 {
		t.Errorf("site-b has %d alerts, want 3", n)
	}

	m.change(t, 0, ids["old open"], federation.AlertPatch{Severity: federation.Critical})
	natstest.Eventually(t, "a higher severity notifies", func() bool { return hook.has("old open") && pager.has("old open") })
}

func TestWiderGateEndsMarkAndReturnsNoDeletedCopy(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	sites := newMesh(t, meshtest.Options{Settings: comparing})
	onDay(t, sites, -30, 2, func(t *testing.T, m mesh) {
		m.raise(t, 0, from("edr", "deleted here", federation.High))
		m.change(t, 1, m.arrives(t, 1, "deleted here")[0].ID, federation.AlertPatch{Status: federation.Resolved})
		m.setGate(t, 1, "site-a", federation.Inbound, federation.GateSetting{ExceptSources: []string{"lab"}})
		m.raise(t, 0, from("lab", "rejected here", federation.High))
	})
	m := today(t, sites)
	st := m.storeOf(t, 1)
	natstest.Eventually(t, "retention deletes the copy", func() bool {
		n, err := st.DeleteClosedAlerts(t.Context(), time.Now(), time.Now(), 10)
		return n == 1 && err == nil
	})
	m.arrives(t, 1, m.raise(t, 0, from("hr", "excluded", federation.High)).Title)
	isMarked := func() bool { return m.titled(t, 1, "excluded")[0].Origin.ExcludedAt != nil }
	m.setGate(t, 0, "site-b", federation.Outbound, federation.GateSetting{ExceptSources: []string{"hr"}})
	natstest.Eventually(t, "the copy is marked", isMarked)
	succeeds(t)(m.api[0].ResetGate(t.Context(), ask.GateOf{Peer: "site-b", Direction: federation.Outbound}))
	natstest.Eventually(t, "the mark has ended", func() bool { return !isMarked() })

	succeeds(t)(m.api[1].ResetGate(t.Context(), ask.GateOf{Peer: "site-a", Direction: federation.Inbound}))
	m.awaitWork(t, 1, "excluded", "rejected here") // the deleted copy would have come with the same page
}

func TestDeliveriesCountOpenAlertsBeyondLimit(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	sites := newMesh(t, meshtest.Options{Settings: comparing})
	onDay(t, sites, -30, 1, func(t *testing.T, m mesh) {
		many := make([]federation.NewAlert, absence.MaxOpen+3)
		for i := range many {
			many[i] = from("edr", fmt.Sprint("alert ", i), federation.High)
		}
		for some := range slices.Chunk(many, 500) {
			succeeds(t)(m.api[0].RaiseRecords(t.Context(), some))
		}
	})
	m := today(t, sites)
	natstest.Eventually(t, "site-b has the newest alerts", func() bool { return m.total(t, 1, "") == absence.MaxOpen })
	natstest.Eventually(t, "site-b counts the others", func() bool {
		_, in := deliveries(t, m.api[1])
		return in.Gap != nil
	})
	if out := m.Sites[1].Run("deliveries"); !strings.Contains(out, "lacks up to 3 open alerts") {
		t.Errorf("deliveries prints:\n%s", out)
	}
}
