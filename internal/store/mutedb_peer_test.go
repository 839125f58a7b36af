package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestMutesOfPeersOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, ruleWithOriginHidesOnlyThatPeer, newVersionEndsMuteOnlyIfRuleStopsMatching)
}

func scanOf(t *testing.T, s dbtest.MuteSite, origin federation.SiteID) federation.Alert {
	t.Helper()
	s.Now = s.Now.Add(time.Minute)
	a := noise(t, alertrule.Rule{Origin: origin, Sensor: "ids", Title: "scan"}, federation.High, "192.0.2.1", s.Now)
	storeNoise(t, s.Store, a)
	return a
}

func ruleWithOriginHidesOnlyThatPeer(t *testing.T, f dbtest.Fixture) {
	s, pattern := dbtest.NewMuteSite(t, f), federation.NewMuteRule{Source: "IDS", Title: "sc*"}
	open, _ := scanOf(t, s, "site-b"), scanOf(t, s, "site-c")
	dbtest.Equal(t, "peers with matches", must(s.PreviewMuteRule(t.Context(), pattern, dbtest.T0))(t).OnlyAt,
		[]federation.SiteID{"site-b", "site-c"})
	pattern.Origin = "site-b"
	rule := s.Mute(pattern)
	later, _ := scanOf(t, s, "site-b"), scanOf(t, s, "")
	dbtest.Equal(t, "muted alerts", idsMatching(t, s.Store, "status:muted"), []string{open.ID, later.ID})
	dbtest.Equal(t, "hidden", must(s.MuteRules(t.Context()))(t)[0].Hidden, 2)
	dbtest.Equal(t, "rules that a released version finds",
		int(must(dbtest.DB(s.Store).Reader.NewSelect().Table("mutes").Count(t.Context()))(t)), 0)

	dbtest.ClearOutbox(t, s.Store)
	must(s.DeleteMuteRule(t.Context(), rule.ID, s.Now))(t)
	s.Apply()
	dbtest.Equal(t, "open alerts", s.Open(), 4)
	dbtest.Equal(t, "events, and alerts of the peer that this site shares", s.Released(), []int{1, 0})
}

func newVersionEndsMuteOnlyIfRuleStopsMatching(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	s.Mute(federation.NewMuteRule{Origin: "site-b", Title: "scan"})
	a := scanOf(t, s, "site-b")
	for _, step := range []struct {
		name    string
		change  func()
		isMuted bool
	}{
		{"another asset", func() { a.AffectedAssets = []string{"ws-1"} }, true},
		{"a record after the end of the rule", func() { a.UpdatedAt = a.UpdatedAt.AddDate(0, 2, 0) }, true},
		{"a higher severity after its end", func() { a.Severity = federation.Critical }, false},
	} {
		a.Version, a.AssetsTotal = a.Version+1, 1
		step.change()
		storeNoise(t, s.Store, a)
		dbtest.Equal(t, "muted after "+step.name, must(s.Alert(t.Context(), a.ID))(t).IsMuted(), step.isMuted)
	}
}
