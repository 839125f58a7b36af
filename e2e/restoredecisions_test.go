package e2e_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// muteRule returns a rule that hides all alerts of a sensor, also the critical ones.
func muteRule(source, reason string) federation.NewMuteRule {
	return federation.NewMuteRule{
		Source: source, Reason: reason, Until: time.Now().Add(time.Hour), MaxSeverity: federation.Critical,
	}
}

func TestRestoreUndoesNoChangeOfMuteRules(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m, ctx := start(t, meshtest.Options{Settings: comparing}), t.Context()
	mute := func(source string, origin federation.SiteID) string {
		rule := muteRule(source, "noise")
		rule.Origin = origin
		return must(m.api[0].AddMuteRule(ctx, rule))(t).ID
	}
	m.awaitPeers(t)
	deleted := []string{mute("edr", ""), mute("edr", "site-b")}
	m.raise(t, 0, from("edr", "muted in the backup", federation.Critical))
	backup := filepath.Join(t.TempDir(), "backup.db")
	copyDatabase(t, databaseFile(m.Sites[0]), backup)
	for _, id := range deleted {
		succeeds(t)(m.api[0].DeleteMuteRule(ctx, id))
	}
	mute("scanner", "")
	mute("scanner", "site-b")

	m.restore(t, 0, backup)
	m.raise(t, 0, from("scanner", "own noise", federation.Critical))
	m.raise(t, 0, from("edr", "own attack", federation.Critical))
	m.raise(t, 1, from("scanner", "noise of the peer", federation.Critical))
	m.raise(t, 1, from("edr", "attack at the peer", federation.Critical))
	m.awaitWork(t, 0, "attack at the peer", "muted in the backup", "own attack")
	m.awaitWork(t, 1, "attack at the peer", "muted in the backup", "noise of the peer", "own attack")
}

// watch adds an indicator with a label at site i.
func (m mesh) watch(t *testing.T, i int, value string, label federation.TLP) {
	t.Helper()
	n := ask.NewIndicators{Items: []ask.IndicatorInput{{Value: value}}, Reason: "a test", TLP: label}
	succeeds(t)(m.api[i].AddIndicators(t.Context(), n))
}

// watched returns the labels of the active indicators at site i by their value.
func (m mesh) watched(t *testing.T, i int) map[string]federation.TLP {
	t.Helper()
	labels := map[string]federation.TLP{}
	for _, indicator := range must(m.api[i].Indicators(t.Context(), federation.IndicatorQuery{}))(t).Items {
		if !indicator.Withdrawn {
			labels[indicator.Value] = indicator.TLP
		}
	}
	return labels
}

// Site-b has all indicators before the decisions, learns of none, and returns those that the backup lacks. Site-c joins
// after the restore.
func TestRestoreUndoesNoDecisionAboutIndicators(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m, ctx := start(t, meshtest.Options{Settings: comparing}), t.Context()
	backup := filepath.Join(t.TempDir(), "backup.db")
	periods := []string{"before", "after"}
	for n, period := range periods {
		m.watch(t, 0, "red-"+period+".example", federation.TLPAmber)
		m.watch(t, 0, "withdrawn-"+period+".example", federation.TLPAmber)
		m.watch(t, 1, "ended-"+period+".example", federation.TLPAmber)
		natstest.Eventually(t, "both sites have the indicators", func() bool {
			return len(m.watched(t, 0)) == 3*(n+1) && len(m.watched(t, 1)) == 3*(n+1)
		})
		if period == "before" {
			copyDatabase(t, databaseFile(m.Sites[0]), backup)
		}
	}
	m.Sites[1].Stop()
	for _, period := range periods {
		m.watch(t, 0, "red-"+period+".example", federation.TLPRed)
		for value, site := range map[string]federation.SiteID{"withdrawn-": "", "ended-": "site-b"} {
			items := []ask.IndicatorInput{{Value: value + period + ".example"}}
			succeeds(t)(m.api[0].WithdrawIndicators(ctx, ask.WithdrawnIndicators{Items: items, Site: site}))
		}
	}
	m.Sites[0].Stop()
	replaceDatabase(t, m.Sites[0], backup)
	m.Options.Sites = 3
	m = startSites(t, m.Mesh)

	const amber, red = federation.TLPAmber, federation.TLPRed
	m.watch(t, 0, "control.example", amber)
	m.watch(t, 1, "last.example", amber)
	atPeers := map[string]federation.TLP{
		"control.example": amber, "last.example": amber, "ended-before.example": amber, "ended-after.example": amber,
	}
	for i, want := range []map[string]federation.TLP{
		{"control.example": amber, "last.example": amber, "red-before.example": red, "red-after.example": red},
		atPeers, atPeers,
	} {
		natstest.Eventually(t, string(m.Sites[i].ID)+" follows the decisions", func() bool {
			return cmp.Equal(m.watched(t, i), want)
		})
	}
	m.Sites[2].Stop()
	found := filesWith(t, m.Sites[2:], []string{"red-before.example", "red-after.example", "control.example"})
	if len(found) != 1 || len(found["control.example"]) == 0 {
		t.Errorf("want only the control in the files of the new site: %v", found)
	}
}
