package e2e_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// holdSeen returns the reason for which site i holds its alerts, as the site at knows it.
func (m mesh) holdSeen(t *testing.T, at, i int) federation.HoldReason {
	t.Helper()
	for _, s := range must(m.api[at].Sites(t.Context(), ask.Page{}))(t).Items {
		if s.ID == m.Sites[i].ID && s.Sharing != nil {
			return s.Sharing.Hold
		}
	}
	return ""
}

// hasOnlyMarker checks that site-c has a new critical alert of site-b, but none with the given title.
func (m mesh) hasOnlyMarker(t *testing.T, marker, excluded string) {
	t.Helper()
	m.raise(t, 1, from("edr", marker, federation.Critical))
	m.arrives(t, 2, marker)
	if got := m.titled(t, 2, excluded); len(got) > 0 {
		t.Errorf("site-c has the alert %q", excluded)
	}
}

func (in *installation) loseJetStream(t *testing.T, i int) {
	t.Helper()
	dir := filepath.Join(in.Sites[i].Dir, "jetstream")
	must(os.Stat(dir))(t)
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
}

func TestRestrictionsSurviveRestore(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	onEachDatabase(t, comparing, restoreRestrictions)
}

func restoreRestrictions(t *testing.T, in *installation) {
	critical := federation.GateSetting{MinSeverity: federation.Critical}
	var key, relabelled string
	phase(t, "before the backup", in.Mesh, func(t *testing.T, m mesh) {
		key = must(m.api[1].CreateKey(t.Context(), access.NewKey{Name: "old", Scopes: []access.Scope{access.Admin}}))(t).ID
		relabelled = m.raise(t, 1, from("edr", "relabelled", federation.High)).ID
		m.arrives(t, 0, "relabelled")
	})
	first, second := in.backUp(t, 1), in.backUp(t, 1)
	phase(t, "restrict", in.Mesh, func(t *testing.T, m mesh) {
		m.setGate(t, 1, "site-c", federation.Outbound, critical)
		must(m.api[1].RevokeKey(t.Context(), key))(t)
		m.change(t, 1, relabelled, federation.AlertPatch{TLP: federation.TLPRed})
		m.raise(t, 1, from("edr", "gated", federation.High))
		m.arrives(t, 0, "gated")
		natstest.Eventually(t, "JetStream has the copy", func() bool { return len(m.streamsWith(t, 1, "alert/"+relabelled)) > 0 })
		natstest.Eventually(t, "the peers have tokens", func() bool {
			db, _ := connect(t, m.Sites[1].Settings().DatabaseURL)
			defer closeOrFail(t, db)
			newest := cells(t, db, "SELECT max(number) FROM restrictions WHERE key NOT LIKE 'audience%'")[0]
			return len(m.tablesWith(t, 0, newest)) > 0 && len(m.tablesWith(t, 2, newest)) > 0
		})
	})
	in.databases[1] = first
	phase(t, "restore the database", in.Mesh, func(t *testing.T, m mesh) {
		if got := must(m.api[1].Keys(t.Context(), ask.Page{}))(t).Items[0]; got.RevokedAt == nil {
			t.Error("the revoked key is valid again")
		}
		if got := must(m.api[1].Alert(t.Context(), relabelled))(t).TLP; got != federation.TLPRed {
			t.Errorf("the label is %s again", got)
		}
		m.arrives(t, 1, "gated")
		m.hasOnlyMarker(t, "after the restore", "gated")
	})
	in.loseJetStream(t, 1)
	phase(t, "lose JetStream alone", in.Mesh, func(t *testing.T, m mesh) { m.hasOnlyMarker(t, "after the loss", "gated") })
	in.loseJetStream(t, 1)
	in.databases[1] = second
	phase(t, "lose both", in.Mesh, func(t *testing.T, m mesh) {
		m.raise(t, 1, from("edr", "held", federation.High))
		natstest.Eventually(t, "the peer shows the hold", func() bool { return m.holdSeen(t, 2, 1) == federation.HoldLost })
		natstest.Eventually(t, "/health names the hold", func() bool { // it omits the hold if the check times out
			_, health := get(t, m.Sites[1].API+"/health")
			return strings.Contains(health, federation.HoldLost.Cause())
		})
		m.arrives(t, 1, "gated")
		if got := m.titled(t, 0, "held"); len(got) > 0 {
			t.Error("the holding site has sent an alert")
		}
		m.setGate(t, 1, "site-c", federation.Outbound, critical)
		env := []string{"DATABASE_URL=" + second, "FEDERATION_SITE_ID=site-b"}
		if code, out := run(t, env, "sharing", "resume", "--yes").finish(t); code != 0 {
			t.Fatalf("exit code %d: %s", code, out)
		}
		m.arrives(t, 0, "held")
		m.hasOnlyMarker(t, "after the resumption", "gated")
		m.hasOnlyMarker(t, "later", "held")
	})
}

func TestOldPolicyAppliesUntilNewPublisherHasOne(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	sites := newMesh(t, meshtest.Options{Sites: 3, Settings: following})
	phase(t, "first publisher", sites, func(t *testing.T, m mesh) {
		m.publish(t, "gate: {except_sources: [hr]}\n", "")
		m.apply(t, 1)
	})
	sites.Options.Settings = slices.Concat(quick, comparing, []string{"FEDERATION_POLICY_PUBLISHER=site-c"})
	phase(t, "second publisher", sites, func(t *testing.T, m mesh) {
		m.raise(t, 1, from("hr", "excluded", federation.Critical))
		m.hasOnlyMarker(t, "marker", "excluded")
	})
}
