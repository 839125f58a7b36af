package store

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func openAlertsAreCountedBySite(t *testing.T, f fixture) {
	s := f.migrated(t)
	equal(t, "without alerts", must(s.OpenAlerts(t.Context(), own.ID))(t), federation.OpenAlertsList{Items: []federation.OpenAlerts{}})
	raise := func(severity federation.Severity, status federation.AlertStatus, at time.Time) {
		t.Helper()
		a := federation.NewAlert{Title: string(severity) + string(status), Severity: severity, Source: "edr"}.Alert(newID(t), at)
		a.Status = status
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
	}
	raise(federation.Critical, federation.Resolved, t0)
	raise(federation.Critical, federation.New, after(time.Minute))
	raise(federation.Critical, federation.Investigating, after(time.Hour))
	raise(federation.High, federation.Escalated, t0)
	raise(federation.Medium, federation.New, t0)
	for id, change := range map[string]func(*federation.Alert){
		"open":      func(a *federation.Alert) { a.Status = federation.Resolved }, // closed only here
		"closed":    func(a *federation.Alert) { a.Origin.Status = federation.FalsePositive },
		"retracted": func(a *federation.Alert) { a.Retraction = &federation.Retraction{Reason: "test", At: t0} },
	} {
		a := received(t, id)
		a.Severity = federation.Critical
		change(&a)
		must(s.ReceiveAlerts(t.Context(), []federation.Alert{a}, nil))(t)
	}
	list := must(s.OpenAlerts(t.Context(), own.ID))(t)
	oldest, raised := after(time.Minute), received(t, "open").Origin.RaisedAt
	equal(t, "by site", list, federation.OpenAlertsList{Items: []federation.OpenAlerts{
		{Site: own.ID, Critical: 2, High: 1, OldestCritical: &oldest}, {Site: "site-b", Critical: 1, OldestCritical: &raised},
	}})
	s.db.searchLimits.counted = 3
	if !must(s.OpenAlerts(t.Context(), own.ID))(t).More {
		t.Error("the list does not say that older alerts are missing")
	}
}

func deliveriesAreCountedAlikeAtBothSites(t *testing.T, f fixture) {
	origin, receiver := f.migrated(t), f.migrated(t)
	since := t0
	raise := func(title string, severity federation.Severity, label federation.TLP, at time.Time) federation.Alert {
		t.Helper()
		a := federation.NewAlert{Title: title, Severity: severity, TLP: label, Source: "edr"}.Alert(title, at)
		if _, _, err := origin.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
		return a
	}
	publish := func(a federation.Alert, version int, sequence uint64) {
		t.Helper()
		q := Queued{Outgoing: Outgoing{AlertID: a.ID, Version: version}}
		must(origin.Published(t.Context(), t0, []Confirmed{{Queued: q, Sequence: sequence}}))(t)
	}
	raise("older", federation.High, "", t0.Add(-time.Hour))
	raise("restricted", federation.High, federation.TLPRed, after(time.Minute))
	low := raise("low", federation.Low, "", after(time.Minute))
	changed, pending, rejected := raise("changed", federation.High, "", after(time.Minute)), raise("pending", federation.High, "", after(time.Minute)), raise("rejected", federation.High, "", after(time.Minute))
	publish(changed, 1, 1)
	publish(rejected, 1, 2)
	publish(changed, 2, 3) // a change that the peer has not acknowledged yet
	publish(pending, 1, 4)

	groups, withheld, err := origin.CountShareable(t.Context(), since)
	if err != nil {
		t.Fatal(err)
	}
	sum := map[federation.Severity]int{}
	for _, g := range groups {
		sum[g.Alert().SharedSeverity] += g.Alerts
	}
	equal(t, "shareable", sum, map[federation.Severity]int{federation.High: 3, low.Severity: 1})
	equal(t, "withheld", withheld, 1)
	equal(t, "pending", must(origin.CountUnacknowledged(t.Context(), since, Acknowledged{[]federation.Severity{federation.High}, 2, []federation.SiteID{"", "site-b"}}))(t),
		[]SharedGroup{{federation.High, federation.TLPAmber, "edr", 1}})
	if err := origin.RecordPeerRejections(t.Context(), []PeerRejection{{Peer: "site-b", Sequence: 2, PublishedAt: after(time.Minute), Subject: "s", AlertID: rejected.ID, At: after(time.Minute)}}); err != nil {
		t.Fatal(err)
	}
	equal(t, "rejected by the peer", must(origin.CountRejectedByPeers(t.Context(), since))(t), map[federation.SiteID]int{"site-b": 1})

	there := federation.Share(changed, own).Received(newID(t), after(time.Hour))
	old := federation.Share(federation.NewAlert{Title: "old", Severity: federation.High, Source: "edr"}.Alert("old", t0.Add(-time.Hour)), own).Received(newID(t), after(time.Hour))
	must(receiver.ReceiveAlerts(t.Context(), []federation.Alert{there, old}, nil, RejectedAlert{OriginSite: own.ID, OriginID: rejected.ID, Version: 1, RaisedAt: rejected.CreatedAt, At: after(time.Hour)}))(t)
	equal(t, "at the receiver", must(receiver.CountReceived(t.Context(), since, []federation.SiteID{own.ID, "site-c"}))(t),
		map[federation.SiteID]ReceivedCount{own.ID: {Stored: 1, Rejected: 1}})
}
