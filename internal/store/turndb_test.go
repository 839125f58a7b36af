package store_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/notifydb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestWorstGoesFirstOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, rareRulePassesStormAndThreadsKeepTheirOrder, onlyFirstCriticalAlertOfRuleEndsPause,
		callsOfRareRuleGoFirst, eventOfCriticalAlertPassesFullOutbox)
}

// queueRule stores the notifications with the numbers from first to last about alerts of one rule.
func queueRule(t *testing.T, s *store.Store, rule string, severity federation.Severity, first, last int) {
	t.Helper()
	var all []federation.Notification
	for i := first; i <= last; i++ {
		n := notice(fmt.Sprint(rule, i), severity, 0)
		n.Rule, n.Thread, n.IsSummed = rule, n.About, true
		all = append(all, n)
	}
	must(0, s.QueueNotifications(t.Context(), dbtest.Own.ID, all))(t)
}

// sendNext sends a message, and returns its number of notifications and the first of them.
func sendNext(t *testing.T, s *store.Store, most int, pause time.Duration) string {
	t.Helper()
	now := dbtest.After(time.Second)
	m, _, err := s.NextNotifications(t.Context(), "chat", dbtest.NewID(t), now,
		notifydb.NotificationLimits{Before: now, Most: most, First: 4, Urgent: federation.Critical.Rank()})
	if must(0, err)(t); m.ID == "" {
		return "none"
	}
	must(0, s.FinishMessage(t.Context(), "chat", m.ID, now, func(state *federation.NotificationTarget) bool {
		state.NextAt = now.Add(pause)
		return true
	}))(t)
	words := []string{strconv.Itoa(m.Count)}
	for _, n := range m.First {
		words = append(words, n.About)
	}
	return strings.Join(words, " ")
}

func rareRulePassesStormAndThreadsKeepTheirOrder(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	queueRule(t, s, "low", federation.Low, 1, 1)
	queueRule(t, s, "storm", federation.High, 1, 8)
	dbtest.Equal(t, "message", sendNext(t, s, 4, 0), "4 storm1 storm2 storm3 storm4")
	queueRule(t, s, "storm", federation.High, 8, 10)
	queueRule(t, s, "rare", federation.High, 1, 1)
	queueRule(t, s, "critical", federation.Critical, 1, 1)
	dbtest.Equal(t, "message", sendNext(t, s, 4, 0), "4 critical1 rare1 storm5 storm6")
	assigned := notice("assigned", federation.Critical, 0)
	assigned.Thread = "storm10"
	must(0, s.AddNotifications(t.Context(), []federation.Notification{assigned}))(t)
	dbtest.Equal(t, "message", sendNext(t, s, 4, 0), "4 storm10 assigned storm7 storm8")
	dbtest.Equal(t, "message", sendNext(t, s, 4, 0), "2 storm9 low1")
}

func onlyFirstCriticalAlertOfRuleEndsPause(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	queueRule(t, s, "storm", federation.Critical, 1, 1)
	dbtest.Equal(t, "message", sendNext(t, s, 0, time.Minute), "1 storm1")
	queueRule(t, s, "storm", federation.Critical, 2, 600)
	queueRule(t, s, "storm", federation.Critical, 550, 700) // a repeated event is not counted again
	queueRule(t, s, "high", federation.High, 1, 1)
	dbtest.Equal(t, "message", sendNext(t, s, 0, time.Minute), "none")
	dbtest.Equal(t, "waiting", must(s.NotificationTargets(t.Context(), []string{"chat"}))(t)[0].Pending, 700)
	queueRule(t, s, "ransomware", federation.Critical, 1, 1)
	dbtest.Equal(t, "message", sendNext(t, s, 0, time.Minute), "701 ransomware1 storm2 storm3 high1")
}

func callsOfRareRuleGoFirst(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for i, id := range []string{"low", "storm1", "storm2", "storm3", "rare", "link"} {
		at, severity := dbtest.After(time.Duration(i)*time.Second), federation.Critical
		if id == "low" {
			severity = federation.Low
		}
		c := functiondb.Call{ID: id, Function: "f", Event: federation.FunctionEvent{Type: federation.EventLink}}
		if id != "link" {
			a := noise(t, alertrule.Rule{Origin: "site-b", Sensor: "ids", Title: id[:3]}, severity, "192.0.2.1", at)
			storeNoise(t, s, a)
			c.AlertID, c.Event.Type = a.ID, federation.EventAlertCreated
		}
		must(s.AddCalls(t.Context(), []functiondb.Call{c}, at))(t)
	}
	var order []string
	for _, c := range must(s.DueCalls(t.Context(), "f", dbtest.After(time.Minute), nil, 10))(t) {
		order = append(order, c.ID)
	}
	dbtest.Equal(t, "calls", order, []string{"link", "storm1", "rare", "storm2", "storm3", "low"})
}

func eventOfCriticalAlertPassesFullOutbox(t *testing.T, f dbtest.Fixture) {
	s, a := f.Migrated(t), dbtest.Received(t, "1")
	must(s.ReceiveAlerts(t.Context(), []federation.Alert{a}, func([]intake.ReceivedAlert) []outboxdb.Outgoing {
		storm := slices.Repeat([]outboxdb.Outgoing{{MsgID: "storm", Priority: federation.Critical.Rank()}}, 10)
		return append(storm, outboxdb.StoredMessages(dbtest.Own.ID, dbtest.T0, []federation.Alert{a})...)
	}))(t)
	if next := must(s.Outbox(t.Context(), 3))(t); !strings.Contains(next[2].MsgID, a.ID) {
		t.Errorf("the next messages are %+v", next)
	}
}
