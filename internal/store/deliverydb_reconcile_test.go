package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestReconcileOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		reconciledAlertsAreReadInOrder,
		sharedAlertsAreCountedSinceTime,
		resendsBecomeLessFrequent,
		concurrentResendsSendEachAlertOnce,
		lastReconciliationIsStored,
		concurrentShortReconciliationKeepsMissingAlerts,
	)
}

func reconciledAlertsAreReadInOrder(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	local := func(title string, at time.Time, severity federation.Severity, tlp federation.TLP) federation.Alert {
		a := federation.NewAlert{Title: title, Severity: severity, TLP: tlp, Source: "suricata"}.Alert(title, at)
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
		return a
	}
	local("before", dbtest.After(-time.Microsecond), federation.High, "")
	second := local("b", dbtest.T0, federation.Low, federation.TLPGreen)
	first := local("Z", dbtest.T0, federation.High, federation.TLPAmber) // sorts before b by bytes
	local("c", dbtest.T0, federation.High, federation.TLPRed)            // must not leave the site
	third := local("a", dbtest.After(time.Microsecond), federation.Critical, "")
	local("at the end", dbtest.After(time.Second), federation.High, "")
	var held []federation.Held
	for _, h := range []federation.Held{
		{ID: "b", Version: 2, RaisedAt: dbtest.T0}, {ID: "Z", Version: 1, RaisedAt: dbtest.T0},
		{ID: "a", Version: 1, RaisedAt: dbtest.After(time.Second)},
	} {
		shared := federation.SharedAlert{
			Version: 1, OriginSite: "site-b", OriginID: h.ID, AlertVersion: h.Version, RaisedAt: h.RaisedAt,
			NewAlert: federation.NewAlert{Title: "t", Severity: federation.High, Source: "s"},
		}
		dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{shared.Received(dbtest.NewID(t), dbtest.T0)}, nil))(t)
		held = append(held, h)
	}

	shared := func(span federation.Span, limit int) []federation.Alert {
		t.Helper()
		var all []federation.Alert
		if err := s.EachShared(t.Context(), span, limit, func(a federation.Alert) { all = append(all, a) }); err != nil {
			t.Fatal(err)
		}
		return all
	}
	brief := func(as ...federation.Alert) []federation.Alert {
		var all []federation.Alert
		for _, a := range as {
			all = append(all, federation.Alert{
				ID: a.ID, Version: 1, CreatedAt: a.CreatedAt, Severity: a.Severity, SharedSeverity: a.Severity,
				TLP: a.TLP, Source: "suricata",
			})
		}
		return all
	}
	span := federation.Span{After: federation.Mark{At: dbtest.T0}, Until: dbtest.After(time.Second)}
	dbtest.Equal(t, "shared", shared(span, 0), brief(first, second, third))
	dbtest.Equal(t, "shared, a page", shared(span, 2), brief(first, second))
	span.After = second.Held().Mark()
	dbtest.Equal(t, "shared, after a mark", shared(span, 2), brief(third))

	received := func(span federation.Span, limit int) []federation.Held {
		t.Helper()
		var all []federation.Held
		if err := s.EachReceived(t.Context(), "site-b", span, limit,
			func(h federation.Held) { all = append(all, h) }); err != nil {
			t.Fatal(err)
		}
		return all
	}
	span = federation.Span{After: federation.Mark{At: dbtest.T0}, Until: dbtest.After(time.Minute)}
	dbtest.Equal(t, "received", received(span, 0), []federation.Held{held[1], held[0], held[2]})
	dbtest.Equal(t, "received, a page", received(span, 1), held[1:2])
	span.After = held[1].Mark()
	span.Until = dbtest.After(time.Second)
	dbtest.Equal(t, "received, after a mark", received(span, 9), held[:1])
	dbtest.Equal(t, "by id", dbtest.Must(s.ReceivedVersions(t.Context(), "site-b", []string{"b", "Z", "unknown"}))(t),
		map[string]deliverydb.ReceivedVersion{"b": {Version: 2}, "Z": {Version: 1}})
	dbtest.Equal(t, "of another site", dbtest.Must(s.ReceivedVersions(t.Context(), "site-c", []string{"b"}))(t),
		map[string]deliverydb.ReceivedVersion{})
	dbtest.Equal(t, "none", dbtest.Must(s.ReceivedVersions(t.Context(), "site-b", nil))(t),
		map[string]deliverydb.ReceivedVersion{})
	dbtest.Must(0, s.SaveRejectedAlerts(t.Context(),
		deliverydb.RejectedAlert{
			OriginSite: "site-b", OriginID: "b", Version: 3, Rule: deliverydb.RuleDeadLetter, Reason: "too new",
			RaisedAt: held[0].RaisedAt, At: dbtest.T0,
		},
		deliverydb.RejectedAlert{
			OriginSite: "site-b", OriginID: "Z", Version: 2, Rule: federation.RuleMinSeverity,
			Reason: "recorded while it was being stored", RaisedAt: held[1].RaisedAt, At: dbtest.T0,
		},
		deliverydb.RejectedAlert{
			OriginSite: "site-b", OriginID: "r", Version: 1, Reason: "not wanted", RaisedAt: dbtest.T0, At: dbtest.T0,
		}))(t)
	dbtest.Equal(t, "with rejected alerts",
		dbtest.Must(s.ReceivedVersions(t.Context(), "site-b", []string{"b", "Z", "r"}))(t), map[string]deliverydb.ReceivedVersion{
			"b": {Version: 3, Rejected: true, Reason: "too new"}, "Z": {Version: 1}, "r": {
				Version: 1, Rejected: true, Reason: "not wanted",
			},
		})
	dbtest.Equal(t, "received, with rejected alerts", received(federation.Span{
		After: federation.Mark{At: dbtest.T0}, Until: dbtest.After(time.Minute),
	}, 0),
		[]federation.Held{
			held[1], {ID: "b", Version: 3, RaisedAt: dbtest.T0, Refused: true},
			{ID: "r", Version: 1, RaisedAt: dbtest.T0, Refused: true}, held[2],
		})
}

func sharedAlertsAreCountedSinceTime(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.Equal(t, "without alerts", dbtest.Must(s.NewestShared(t.Context(), dbtest.T0, federation.Severities()))(t),
		time.Time{})
	for i, a := range []struct {
		severity federation.Severity
		tlp      federation.TLP
	}{
		{federation.High, federation.TLPAmber}, {federation.Low, federation.TLPAmber}, {federation.Critical,
			federation.TLPGreen}, {federation.High, federation.TLPAmber}, {federation.High, federation.TLPRed},
	} {
		raised := federation.NewAlert{Title: fmt.Sprint(i), Severity: a.severity, TLP: a.tlp,
			Source: "s"}.Alert(dbtest.NewID(t), dbtest.After(time.Duration(i)*time.Minute))
		if _, _, err := s.RaiseAlert(t.Context(), raised, nil); err != nil {
			t.Fatal(err)
		}
		if i == 3 {
			none := func(_, _ federation.Alert) ([]outboxdb.Outgoing, error) { return nil, nil }
			if _, err := s.UpdateAlert(t.Context(), "", raised.ID, federation.AlertPatch{Retraction: "a test"},
				dbtest.After(time.Hour), none); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, c := range []struct {
		from, until time.Time
		severities  []federation.Severity
		n           int
		first       *time.Time
	}{
		{dbtest.T0, dbtest.After(time.Hour), federation.Severities(), 3, &dbtest.T0},
		{dbtest.T0, dbtest.After(2 * time.Minute), federation.Severities(), 3, &dbtest.T0},
		{dbtest.T0, dbtest.After(time.Minute), federation.Severities(), 2, &dbtest.T0},
		{dbtest.T0, dbtest.After(time.Hour), []federation.Severity{federation.Critical, federation.High}, 2, &dbtest.T0},
		{
			dbtest.After(time.Microsecond), dbtest.After(time.Hour), []federation.Severity{federation.Critical, federation.High},
			1, new(dbtest.After(2 * time.Minute)),
		},
		{dbtest.After(time.Hour), dbtest.After(2 * time.Hour), federation.Severities(), 0, nil},
		{dbtest.T0, dbtest.After(time.Hour), nil, 0, nil},
	} {
		n, first, err := s.CountSharedBetween(t.Context(), c.from, c.until, c.severities)
		if err != nil {
			t.Fatal(err)
		}
		dbtest.Equal(t, fmt.Sprintf("%v from %s to %s", c.severities, c.from, c.until), n, c.n)
		dbtest.Equal(t, "the first of them", first, c.first)
	}
	dbtest.Equal(t, "the newest", dbtest.Must(s.NewestShared(t.Context(), dbtest.T0, federation.Severities()))(t),
		dbtest.After(2*time.Minute))
	dbtest.Equal(t, "the newest of a severity",
		dbtest.Must(s.NewestShared(t.Context(), dbtest.T0, []federation.Severity{federation.High}))(t), dbtest.T0)
	dbtest.Equal(t, "without alerts", dbtest.Must(s.NewestShared(t.Context(), dbtest.T0, nil))(t), time.Time{})
}

// resend sends alerts to site-b again and returns the IDs of the new messages.
func resend(t *testing.T, s *store.Store, at time.Time, ids ...string) []string {
	t.Helper()
	dbtest.ClearOutbox(t, s)
	n := dbtest.Must(s.Resend(t.Context(), "site-b", ids, at, func(a federation.Alert) (outboxdb.Outgoing, bool, error) {
		return outboxdb.Outgoing{MsgID: fmt.Sprintf("%s/%d", a.Title, a.Version), AlertID: a.ID, Version: a.Version,
			Peer: "site-b"}, a.Title != "kept", nil
	}))(t)
	sent := dbtest.Messages(t, s)
	if len(sent) != n {
		t.Errorf("%d alerts were sent, but the outbox has %v", n, sent)
	}
	return sent
}

func resendsBecomeLessFrequent(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	a, b, kept, foreign := dbtest.AlertOf(t, "a", dbtest.T0), dbtest.AlertOf(t, "b", dbtest.T0),
		dbtest.AlertOf(t, "kept", dbtest.T0), dbtest.Received(t, "1")
	for _, x := range []federation.Alert{a, b, kept} {
		if _, _, err := s.RaiseAlert(t.Context(), x, nil); err != nil {
			t.Fatal(err)
		}
	}
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{foreign}, nil))(t)
	dbtest.Equal(t, "nothing", resend(t, s, dbtest.T0), []string(nil))
	dbtest.Equal(t, "no local alert", resend(t, s, dbtest.T0, foreign.ID, "unknown"), []string(nil))
	dbtest.Equal(t, "an alert that must not leave", resend(t, s, dbtest.T0, kept.ID), []string(nil))
	dbtest.Equal(t, "first", resend(t, s, dbtest.T0, a.ID, foreign.ID), []string{"a/1"})
	dbtest.Equal(t, "29 s later, with another alert", resend(t, s, dbtest.After(29*time.Second), a.ID, b.ID),
		[]string{"b/1"})
	dbtest.Equal(t, "after 30 s", resend(t, s, dbtest.After(30*time.Second), a.ID, b.ID), []string{"a/1"})
	dbtest.Equal(t, "after 30 s more", resend(t, s, dbtest.After(time.Minute), a.ID), []string(nil))
	dbtest.Equal(t, "by a replica whose clock is behind", resend(t, s, dbtest.After(20*time.Second), a.ID), []string(nil))
	dbtest.Equal(t, "after a clock that was an hour ahead", resend(t, s, dbtest.After(-time.Hour), b.ID), []string{"b/1"})
	dbtest.Equal(t, "after 2 min", resend(t, s, dbtest.After(150*time.Second), a.ID), []string{"a/1"})
	dbtest.Must(s.UpdateAlert(t.Context(), "", a.ID, federation.AlertPatch{Status: federation.Triaged}, dbtest.T0, nil))(t)
	dbtest.Equal(t, "the next version", resend(t, s, dbtest.After(151*time.Second), a.ID), []string{"a/2"})
	dbtest.Equal(t, "the next version after 30 s", resend(t, s, dbtest.After(181*time.Second), a.ID), []string{"a/2"})
	n := dbtest.Must(s.Resend(t.Context(), "site-c", []string{a.ID}, dbtest.After(181*time.Second),
		func(a federation.Alert) (outboxdb.Outgoing, bool, error) {
			return outboxdb.Outgoing{AlertID: a.ID, Version: a.Version}, true, nil
		}))(t)
	dbtest.Equal(t, "another peer", n, 1)
	if err := s.ForgetResends(t.Context(), dbtest.After(30*time.Second)); err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "after the older record was deleted", resend(t, s, dbtest.After(182*time.Second), a.ID, b.ID),
		[]string{"b/1"})
}

func concurrentResendsSendEachAlertOnce(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 2)
	var ids []string
	for i := range 20 {
		a := dbtest.AlertOf(t, fmt.Sprint(i), dbtest.T0)
		if _, _, err := stores[0].RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
		ids = append(ids, a.ID)
	}
	for round := range 2 {
		total := 0
		for _, n := range dbtest.AtOnce(t, 6, func(i int) (int, error) {
			return stores[i%2].Resend(t.Context(), "site-b", ids, dbtest.After(time.Duration(round)*time.Minute),
				func(a federation.Alert) (outboxdb.Outgoing, bool, error) {
					return outboxdb.Outgoing{AlertID: a.ID, Version: a.Version}, true, nil
				})
		}) {
			total += n
		}
		if total != len(ids) {
			t.Errorf("round %d: %d alerts were sent %d times", round, len(ids), total)
		}
	}
}

func lastReconciliationIsStored(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	found := func() map[deliverydb.PeerDirection]federation.Reconciliation {
		return dbtest.Must(s.Reconciliations(t.Context()))(t)
	}
	dbtest.Equal(t, "at first", found(), map[deliverydb.PeerDirection]federation.Reconciliation{})
	r := federation.Reconciliation{
		At: dbtest.T0, From: dbtest.After(-time.Hour), Until: dbtest.After(-time.Second), Compared: 9, Lost: 1, Resent: 2,
		Pending: 3, Duplicated: 4, Refused: 5, Extra: 6,
	}
	next := federation.Reconciliation{
		At: dbtest.After(time.Minute), From: dbtest.T0, Until: dbtest.After(time.Second), Compared: 10,
	}
	// by a clock that was ahead
	ahead := federation.Reconciliation{
		At: dbtest.After(time.Hour), From: dbtest.T0, Until: dbtest.After(time.Hour), Compared: 8,
	}
	for _, c := range []struct {
		d federation.Direction
		r federation.Reconciliation
	}{{federation.Inbound, r}, {federation.Outbound, ahead}, {federation.Outbound, r}, {federation.Outbound, next}} {
		if err := s.RecordReconciliation(t.Context(), "site-b", c.d, c.r); err != nil {
			t.Fatal(err)
		}
	}
	r.MissingSince = r.Until
	if diff := cmp.Diff(map[deliverydb.PeerDirection]federation.Reconciliation{{Peer: "site-b",
		Direction: federation.Inbound}: r, {Peer: "site-b", Direction: federation.Outbound}: next}, found()); diff != "" {
		t.Error(diff)
	}
	for i, c := range []struct {
		lost, pending int
		since         time.Time
	}{
		{1, 0, dbtest.After(2 * time.Minute)}, {0, 1, dbtest.After(2 * time.Minute)}, {2, 0, dbtest.After(2 * time.Minute)},
		{0, 0, time.Time{}}, {0, 3, dbtest.After(6 * time.Minute)},
	} {
		until := dbtest.After(time.Duration(i+2) * time.Minute)
		if err := s.RecordReconciliation(t.Context(), "site-b", federation.Outbound,
			federation.Reconciliation{At: until, From: dbtest.T0, Until: until, Lost: c.lost, Pending: c.pending}); err != nil {
			t.Fatal(err)
		}
		if since := found()[deliverydb.PeerDirection{Peer: "site-b",
			Direction: federation.Outbound}].MissingSince; !since.Equal(c.since) {
			t.Errorf("with %d lost and %d pending in minute %d MissingSince is %s, want %s", c.lost, c.pending,
				i+2, since, c.since)
		}
	}
}

func concurrentShortReconciliationKeepsMissingAlerts(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	// record stores a reconciliation of the given length and returns the number of pending alerts in the stored result.
	record := func(at, length time.Duration, pending int) int {
		t.Helper()
		r := federation.Reconciliation{
			At: dbtest.After(at), From: dbtest.After(at - length), Until: dbtest.After(at - 10*time.Second), Pending: pending,
		}
		if err := s.RecordReconciliation(t.Context(), "site-b", federation.Inbound, r); err != nil {
			t.Fatal(err)
		}
		all := dbtest.Must(s.Reconciliations(t.Context()))(t)
		return all[deliverydb.PeerDirection{Peer: "site-b", Direction: federation.Inbound}].Pending
	}
	record(0, dbtest.Day, 1)
	dbtest.Equal(t, "after a short one at the same time", record(time.Second, time.Hour, 0), 1)
	dbtest.Equal(t, "after one of the same period", record(2*time.Second, dbtest.Day+2*time.Second, 2), 2)
	dbtest.Equal(t, "after a later short one", record(time.Minute, time.Hour, 0), 0)
	record(12*time.Minute, dbtest.Day, 3)
	dbtest.Equal(t, "after the clock was set back", record(2*time.Minute, time.Hour, 0), 0)
}
