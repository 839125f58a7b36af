package dbtest

import (
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// MuteSite is a SensorSite that shares every alert with one message per version.
type MuteSite struct{ *SensorSite }

// NewMuteSite returns a site with a migrated database.
func NewMuteSite(t *testing.T, f Fixture) MuteSite {
	return MuteSite{&SensorSite{t, f.Migrated(t), "suricata", T0}}
}

// share returns a message for the peers if the gate admits the alert.
func share(g federation.Gates, a federation.Alert) (out []outboxdb.Outgoing, err error) {
	for _, r := range g.Routes(a) {
		out = append(out, outboxdb.Outgoing{MsgID: fmt.Sprint(a.Title, " v", a.Version), AlertID: r.Alert.ID})
	}
	return out, nil
}

// Report stores a sensor record one minute after the last action, and returns its alert.
func (s MuteSite) Report(n federation.NewAlert) federation.Alert {
	s.Helper()
	s.Now = s.Now.Add(time.Minute)
	n.Source = s.Source
	record := SensorRecord(s.T, n, s.Now)
	record.Share = share
	return Raise(s.T, s.Store, record).Records[0].Alert
}

// Mute adds a mute rule for 30 days and applies it.
func (s MuteSite) Mute(n federation.NewMuteRule) federation.MuteRule {
	s.Helper()
	s.Now = s.Now.Add(time.Minute)
	n.Reason, n.Until = "weekly scan", s.Now.AddDate(0, 0, 30)
	rule := Must(s.AddMuteRule(s.Context(), NewID(s.T), n, s.Now))(s.T)
	s.Apply()
	return rule
}

// Apply applies the mute rules until nothing is left to do.
func (s MuteSite) Apply() {
	s.Helper()
	for Must(s.ApplyMuteRules(s.Context(), Own.ID, s.Now))(s.T) {
	}
}

// ShareDue returns the titles and versions of the alerts that are shared because a new version is due.
func (s MuteSite) ShareDue() []string {
	s.Helper()
	ClearOutbox(s.T, s.Store)
	Must(s.ShareDueAlerts(s.Context(), Own.ID, EveryGate, s.Now, 100, share))(s.T)
	return Messages(s.T, s.Store)
}

// Queue returns the titles of the alerts in a state, newest first.
func (s MuteSite) Queue(state federation.WorkState) (titles []string) {
	s.Helper()
	for _, a := range Must(s.PageWork(s.Context(), federation.WorkQuery{State: state}))(s.T).Items {
		titles = append(titles, a.Title)
	}
	return titles
}

// Open returns the number of open alerts.
func (s MuteSite) Open() int {
	s.Helper()
	n := 0
	for _, c := range Must(s.CountWork(s.Context()))(s.T).Items {
		n += c.Open
	}
	return n
}

// Scan returns an alert about a host that contacts one address.
func Scan(title, host string) federation.NewAlert {
	n := Hostile("", host, federation.High)
	n.Title = title
	return n
}

// Released returns the number of events and of new versions since the outbox was cleared.
func (s MuteSite) Released() []int {
	s.Helper()
	return []int{len(Messages(s.T, s.Store)), len(s.ShareDue())}
}

// PublishMutes applies a policy with the given mute rules to the open alerts.
func (s MuteSite) PublishMutes(rules ...federation.NewMuteRule) {
	s.Helper()
	s.Now = s.Now.Add(time.Minute)
	Publish(s.T, s.Store, federation.Policy{Mute: rules}, s.Now)
	ClearOutbox(s.T, s.Store)
	s.Apply()
}

// EmptyTables deletes all rows of the tables, which is much faster than migrating a new database.
func EmptyTables(t *testing.T, s *store.Store, tables ...string) {
	t.Helper()
	for _, table := range tables {
		Must(DB(s).Writer.ExecContext(t.Context(), "DELETE FROM "+table))(t)
	}
}
