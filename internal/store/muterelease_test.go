package store_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/internal/alert/mute"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestMutereleaseOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		alertStaysMutedUntilItsLastRuleIsDeleted,
		extendedMuteRuleOfPolicyKeepsItsAlerts,
		endedMuteRuleHidesNoOpenAlerts,
		policyTrialKeepsAlertsThatStayMuted,
	)
}

func alertStaysMutedUntilItsLastRuleIsDeleted(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	first := s.Mute(federation.NewMuteRule{Source: "suricata"})
	a := s.Report(dbtest.Scan("noise", "scan-02"))
	closed := s.Report(dbtest.Scan("closed", "scan-02"))
	s.Edit(closed.ID, federation.AlertPatch{Status: federation.Resolved})
	second := s.Mute(federation.NewMuteRule{Asset: "scan-02"})
	dbtest.ClearOutbox(t, s.Store)

	dbtest.Must(s.DeleteMuteRule(t.Context(), first.ID, s.Now))(t)
	s.Apply()
	dbtest.Equal(t, "events and versions after the first rule", s.Released(), []int{0, 0})
	for _, id := range []string{a.ID, closed.ID} {
		dbtest.Equal(t, "rule of the alert", dbtest.Must(s.Alert(t.Context(), id))(t).MutedBy, second.ID)
	}
	dbtest.Equal(t, "hidden by the second rule", dbtest.Must(s.MuteRules(t.Context()))(t)[0].Hidden, 2)

	dbtest.Must(s.DeleteMuteRule(t.Context(), second.ID, s.Now))(t)
	s.Apply()
	dbtest.Equal(t, "events and versions after the last rule", s.Released(), []int{1, 1})
}

func extendedMuteRuleOfPolicyKeepsItsAlerts(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	s.FollowPolicy(dbtest.Own.ID, false)
	publishUntil := func(until time.Time) {
		s.PublishMutes(federation.NewMuteRule{Asset: "scan-1", Reason: until.String(), Until: until},
			federation.NewMuteRule{Asset: "scan-2", Reason: "scan", Until: until})
	}
	publishUntil(dbtest.After(time.Hour))
	s.Report(dbtest.Scan("one host", "scan-1"))
	s.Report(dbtest.Scan("two hosts", "scan-1"))
	s.Report(dbtest.Scan("two hosts", "scan-2")) // joins, so that neither rule matches the whole alert

	for _, until := range []time.Time{dbtest.After(2 * time.Hour), dbtest.T0} { // extended, then ended early
		publishUntil(until)
		dbtest.Equal(t, "events and versions", s.Released(), []int{0, 0})
		dbtest.Equal(t, "muted alerts", s.Queue(federation.WorkMuted), []string{"two hosts", "one host"})
	}
	s.Report(dbtest.Scan("after the end", "scan-1"))
	dbtest.Equal(t, "open alerts after the end", s.Open(), 1)
	publishUntil(dbtest.After(3 * time.Hour))
	dbtest.Equal(t, "events and versions after the renewal", s.Released(), []int{0, 0})
	dbtest.Equal(t, "open alerts after the renewal", s.Open(), 0)

	s.PublishMutes()
	dbtest.Equal(t, "open alerts without the rules", s.Open(), 3)
	dbtest.Equal(t, "alerts in events", alertsInEvents(t, s.Store), 2) // the third had its event when it arrived
}

// alertsInEvents returns the number of new alerts about which the outbox has an event.
func alertsInEvents(t *testing.T, s *store.Store) (n int) {
	t.Helper()
	for _, q := range dbtest.Must(s.Outbox(t.Context(), 100))(t) {
		var event federation.StoredTogether
		if err := json.Unmarshal(q.Payload, &event); err != nil {
			t.Fatal(err)
		}
		n += max(len(event.IDs), 1) // an event about one alert has no list
	}
	return n
}

func endedMuteRuleHidesNoOpenAlerts(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	s.FollowPolicy(dbtest.Own.ID, false)
	s.Report(dbtest.Scan("early", "scan-1"))
	s.PublishMutes(federation.NewMuteRule{Asset: "scan-1", Reason: "scan", Until: s.Now.Add(time.Second)})
	dbtest.Equal(t, "open alerts after a policy with an ended rule", s.Queue(federation.WorkOpen), []string{"early"})

	rule := federation.NewMuteRule{Asset: "scan-1", Reason: "scan", Until: s.Now.Add(time.Second)}
	dbtest.Must(s.AddMuteRule(t.Context(), dbtest.NewID(t), rule, s.Now))(t)
	s.Report(dbtest.Scan("late", "scan-1"))
	s.Apply()
	dbtest.Equal(t, "open alerts after a rule that was applied late", s.Queue(federation.WorkOpen), []string{"late"})
}

func policyTrialKeepsAlertsThatStayMuted(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	s.FollowPolicy(dbtest.Own.ID, false)
	rule := func(asset string) federation.NewMuteRule {
		return federation.NewMuteRule{Asset: asset, Reason: "scan", Until: dbtest.After(time.Hour)}
	}
	s.PublishMutes(rule("stays"), rule("muted-here"), rule("released"))
	for _, host := range []string{"stays", "muted-here", "released"} {
		s.Report(dbtest.Scan(host, host))
	}
	s.Mute(rule("muted-here"))
	s.Now = dbtest.After(2 * time.Hour)
	next := federation.Policy{Mute: []federation.NewMuteRule{rule("stays")}}
	effect := dbtest.Must(s.TryPolicy(t.Context(), dbtest.Own.ID, dbtest.EveryGate, next, s.Now))(t)
	dbtest.Equal(t, "shared in the trial", effect.WithPolicy, 1)
	s.PublishMutes(next.Mute...)
	dbtest.Equal(t, "released", s.Queue(federation.WorkOpen), []string{"released"})
}

// The test adds and deletes rules, publishes policies and lets time pass, while the rules are applied step by step.
func TestAlertThatActiveRuleMatchesIsNeverReleased(t *testing.T) {
	s := dbtest.NewMuteSite(t, dbtest.Fixture{DSN: "sqlite::memory:"})
	s.FollowPolicy(dbtest.Own.ID, false)
	ctx := t.Context()
	rules := rapid.Custom(func(rt *rapid.T) federation.NewMuteRule {
		n := rapid.SampledFrom([]federation.NewMuteRule{
			{Source: "suricata"}, {Asset: "scan-1"}, {Asset: "scan-*"}, {Title: "a"},
		}).Draw(rt, "pattern")
		n.Reason, n.Until = "scan", s.Now.Add(time.Duration(rapid.IntRange(1, 3).Draw(rt, "hours"))*time.Hour)
		return n
	})
	rapid.Check(t, func(rt *rapid.T) {
		dbtest.Must(s.EndPolicy(ctx, s.Now))(t)
		dbtest.EmptyTables(t, s.Store, "mutes", "alerts", "outbox", "site_log")
		ids := []string{"none"}
		step := func() bool {
			before := dbtest.Must(s.AlertsOf(ctx, ids))(t)
			more := dbtest.Must(s.ApplyMuteRules(ctx, dbtest.Own.ID, s.Now))(t)
			active := mute.Rules(slices.DeleteFunc(dbtest.Must(s.MuteRules(ctx))(t),
				func(r federation.MuteRule) bool { return !r.Until.After(s.Now) }))
			for id, a := range dbtest.Must(s.AlertsOf(ctx, ids))(t) {
				if before[id].IsMuted() && !a.IsMuted() && active.Match(a) != "" {
					rt.Fatalf("the alert %q of %v was released although a rule matches", a.Title, a.AffectedAssets)
				}
			}
			return more
		}
		for range rapid.IntRange(4, 12).Draw(rt, "steps") {
			s.Now = s.Now.Add(time.Second)
			switch rapid.SampledFrom([]string{"report", "add", "policy", "delete", "apply", "wait"}).Draw(rt, "step") {
			case "report":
				title, host := rapid.SampledFrom([]string{"a", "b"}).Draw(rt, "title"), rapid.IntRange(1, 2).Draw(rt, "host")
				ids = append(ids, s.Report(dbtest.Scan(title, fmt.Sprint("scan-", host))).ID)
			case "add":
				dbtest.Must(s.AddMuteRule(ctx, dbtest.NewID(t), rules.Draw(rt, "rule"), s.Now))(t)
			case "policy":
				dbtest.Publish(t, s.Store, federation.Policy{Mute: rapid.SliceOfN(rules, 0, 2).Draw(rt, "rules")}, s.Now)
			case "delete":
				local := slices.DeleteFunc(dbtest.Must(s.MuteRules(ctx))(t),
					func(r federation.MuteRule) bool { return r.Policy > 0 })
				if len(local) > 0 {
					dbtest.Must(s.DeleteMuteRule(ctx, local[rapid.IntRange(0, len(local)-1).Draw(rt, "rule")].ID, s.Now))(t)
				}
			case "apply":
				step()
			case "wait":
				s.Now = s.Now.Add(time.Hour)
			}
		}
		for step() {
		}
		remaining := dbtest.Must(s.MuteRules(ctx))(t)
		for _, a := range dbtest.Must(s.AlertsOf(ctx, ids))(t) {
			if a.IsMuted() && !slices.ContainsFunc(remaining, func(r federation.MuteRule) bool { return r.ID == a.MutedBy }) {
				rt.Fatalf("a deleted rule hides the alert %q", a.Title)
			}
		}
	})
}
