package store

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func init() {
	suite = append(suite, alertStaysMutedUntilItsLastRuleIsDeleted, extendedMuteRuleOfPolicyKeepsItsAlerts,
		endedMuteRuleHidesNoOpenAlerts, policyTrialKeepsAlertsThatStayMuted)
}

// released returns the number of events and of new versions since the outbox was cleared.
func (s muteSite) released() []int {
	s.Helper()
	return []int{len(messages(s.T, s.Store)), len(s.shareDue())}
}

// publishMutes applies a policy with the given mute rules to the open alerts.
func (s muteSite) publishMutes(rules ...federation.NewMuteRule) {
	s.Helper()
	s.now = s.now.Add(time.Minute)
	publish(s.T, s.Store, federation.Policy{Mute: rules}, s.now)
	clearOutbox(s.T, s.Store)
	s.apply()
}

func alertStaysMutedUntilItsLastRuleIsDeleted(t *testing.T, f fixture) {
	s := newMuteSite(t, f)
	first := s.mute(federation.NewMuteRule{Source: "suricata"})
	a := s.report(scan("noise", "scan-02"))
	closed := s.report(scan("closed", "scan-02"))
	s.edit(closed.ID, federation.AlertPatch{Status: federation.Resolved})
	second := s.mute(federation.NewMuteRule{Asset: "scan-02"})
	clearOutbox(t, s.Store)

	must(s.DeleteMuteRule(t.Context(), first.ID, s.now))(t)
	s.apply()
	equal(t, "events and versions after the first rule", s.released(), []int{0, 0})
	for _, id := range []string{a.ID, closed.ID} {
		equal(t, "rule of the alert", must(s.Alert(t.Context(), id))(t).MutedBy, second.ID)
	}
	equal(t, "hidden by the second rule", must(s.MuteRules(t.Context()))(t)[0].Hidden, 2)

	must(s.DeleteMuteRule(t.Context(), second.ID, s.now))(t)
	s.apply()
	equal(t, "events and versions after the last rule", s.released(), []int{1, 1})
}

func extendedMuteRuleOfPolicyKeepsItsAlerts(t *testing.T, f fixture) {
	s := newMuteSite(t, f)
	s.FollowPolicy(own.ID, false)
	publishUntil := func(until time.Time) {
		s.publishMutes(federation.NewMuteRule{Asset: "scan-1", Reason: until.String(), Until: until},
			federation.NewMuteRule{Asset: "scan-2", Reason: "scan", Until: until})
	}
	publishUntil(after(time.Hour))
	s.report(scan("one host", "scan-1"))
	s.report(scan("two hosts", "scan-1"))
	s.report(scan("two hosts", "scan-2")) // joins, so that neither rule matches the whole alert

	for _, until := range []time.Time{after(2 * time.Hour), t0} { // extended, then ended early
		publishUntil(until)
		equal(t, "events and versions", s.released(), []int{0, 0})
		equal(t, "muted alerts", s.queue(federation.WorkMuted), []string{"two hosts", "one host"})
	}
	s.report(scan("after the end", "scan-1"))
	equal(t, "open alerts after the end", s.open(), 1)
	publishUntil(after(3 * time.Hour))
	equal(t, "events and versions after the renewal", s.released(), []int{0, 0})
	equal(t, "open alerts after the renewal", s.open(), 0)

	s.publishMutes()
	equal(t, "open alerts without the rules", s.open(), 3)
	equal(t, "alerts in events", alertsInEvents(t, s.Store), 2) // the third had its event when it arrived
}

// alertsInEvents returns the number of new alerts about which the outbox has an event.
func alertsInEvents(t *testing.T, s *Store) (n int) {
	t.Helper()
	for _, q := range must(s.Outbox(t.Context(), 100))(t) {
		var event federation.StoredTogether
		if err := json.Unmarshal(q.Payload, &event); err != nil {
			t.Fatal(err)
		}
		n += max(len(event.IDs), 1) // an event about one alert has no list
	}
	return n
}

func endedMuteRuleHidesNoOpenAlerts(t *testing.T, f fixture) {
	s := newMuteSite(t, f)
	s.FollowPolicy(own.ID, false)
	s.report(scan("early", "scan-1"))
	s.publishMutes(federation.NewMuteRule{Asset: "scan-1", Reason: "scan", Until: s.now.Add(time.Second)})
	equal(t, "open alerts after a policy with an ended rule", s.queue(federation.WorkOpen), []string{"early"})

	rule := federation.NewMuteRule{Asset: "scan-1", Reason: "scan", Until: s.now.Add(time.Second)}
	must(s.AddMuteRule(t.Context(), newID(t), rule, s.now))(t)
	s.report(scan("late", "scan-1"))
	s.apply()
	equal(t, "open alerts after a rule that was applied late", s.queue(federation.WorkOpen), []string{"late"})
}

func policyTrialKeepsAlertsThatStayMuted(t *testing.T, f fixture) {
	s := newMuteSite(t, f)
	s.FollowPolicy(own.ID, false)
	rule := func(asset string) federation.NewMuteRule {
		return federation.NewMuteRule{Asset: asset, Reason: "scan", Until: after(time.Hour)}
	}
	s.publishMutes(rule("stays"), rule("muted-here"), rule("released"))
	for _, host := range []string{"stays", "muted-here", "released"} {
		s.report(scan(host, host))
	}
	s.mute(rule("muted-here"))
	s.now = after(2 * time.Hour)
	next := federation.Policy{Mute: []federation.NewMuteRule{rule("stays")}}
	effect := must(s.TryPolicy(t.Context(), own.ID, everyGate, next, s.now))(t)
	equal(t, "shared in the trial", effect.WithPolicy, 1)
	s.publishMutes(next.Mute...)
	equal(t, "released", s.queue(federation.WorkOpen), []string{"released"})
}

// The test adds and deletes rules, publishes policies and lets time pass, while the rules are applied step by step.
func TestAlertThatActiveRuleMatchesIsNeverReleased(t *testing.T) {
	s := newMuteSite(t, fixture{"sqlite::memory:"})
	s.FollowPolicy(own.ID, false)
	ctx := t.Context()
	rules := rapid.Custom(func(rt *rapid.T) federation.NewMuteRule {
		n := rapid.SampledFrom([]federation.NewMuteRule{
			{Source: "suricata"}, {Asset: "scan-1"}, {Asset: "scan-*"}, {Title: "a"},
		}).Draw(rt, "pattern")
		n.Reason, n.Until = "scan", s.now.Add(time.Duration(rapid.IntRange(1, 3).Draw(rt, "hours"))*time.Hour)
		return n
	})
	rapid.Check(t, func(rt *rapid.T) {
		must(s.EndPolicy(ctx, s.now))(t)
		emptyTables(t, s.Store, "mutes", "alerts", "outbox", "site_log")
		ids := []string{"none"}
		step := func() bool {
			before := must(s.AlertsOf(ctx, ids))(t)
			more := must(s.ApplyMuteRules(ctx, own.ID, s.now))(t)
			active := federation.NewMuteRules(slices.DeleteFunc(must(s.MuteRules(ctx))(t),
				func(r federation.MuteRule) bool { return !r.Until.After(s.now) }))
			for id, a := range must(s.AlertsOf(ctx, ids))(t) {
				if before[id].IsMuted() && !a.IsMuted() && active.Match(a) != "" {
					rt.Fatalf("the alert %q of %v was released although a rule matches", a.Title, a.AffectedAssets)
				}
			}
			return more
		}
		for range rapid.IntRange(4, 12).Draw(rt, "steps") {
			s.now = s.now.Add(time.Second)
			switch rapid.SampledFrom([]string{"report", "add", "policy", "delete", "apply", "wait"}).Draw(rt, "step") {
			case "report":
				title, host := rapid.SampledFrom([]string{"a", "b"}).Draw(rt, "title"), rapid.IntRange(1, 2).Draw(rt, "host")
				ids = append(ids, s.report(scan(title, fmt.Sprint("scan-", host))).ID)
			case "add":
				must(s.AddMuteRule(ctx, newID(t), rules.Draw(rt, "rule"), s.now))(t)
			case "policy":
				publish(t, s.Store, federation.Policy{Mute: rapid.SliceOfN(rules, 0, 2).Draw(rt, "rules")}, s.now)
			case "delete":
				local := slices.DeleteFunc(must(s.MuteRules(ctx))(t), func(r federation.MuteRule) bool { return r.Policy > 0 })
				if len(local) > 0 {
					must(s.DeleteMuteRule(ctx, local[rapid.IntRange(0, len(local)-1).Draw(rt, "rule")].ID, s.now))(t)
				}
			case "apply":
				step()
			case "wait":
				s.now = s.now.Add(time.Hour)
			}
		}
		for step() {
		}
		remaining := must(s.MuteRules(ctx))(t)
		for _, a := range must(s.AlertsOf(ctx, ids))(t) {
			if a.IsMuted() && !slices.ContainsFunc(remaining, func(r federation.MuteRule) bool { return r.ID == a.MutedBy }) {
				rt.Fatalf("a deleted rule hides the alert %q", a.Title)
			}
		}
	})
}

// emptyTables deletes all rows of the tables, which is much faster than migrating a new database.
func emptyTables(t *testing.T, s *Store, tables ...string) {
	t.Helper()
	for _, table := range tables {
		must(s.db.writer.ExecContext(t.Context(), "DELETE FROM "+table))(t)
	}
}
