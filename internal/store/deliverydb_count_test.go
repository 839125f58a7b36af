package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestCountOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		deliveriesAreCountedAlikeAtBothSites,
	)
}

func deliveriesAreCountedAlikeAtBothSites(t *testing.T, f dbtest.Fixture) {
	origin, receiver := f.Migrated(t), f.Migrated(t)
	since := dbtest.T0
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
		q := outboxdb.Queued{Outgoing: outboxdb.Outgoing{AlertID: a.ID, Version: version}}
		dbtest.Must(origin.Published(t.Context(), dbtest.T0, []outboxdb.Confirmed{{Queued: q, Sequence: sequence}}))(t)
	}
	raise("older", federation.High, "", dbtest.T0.Add(-time.Hour))
	raise("restricted", federation.High, federation.TLPRed, dbtest.After(time.Minute))
	low := raise("low", federation.Low, "", dbtest.After(time.Minute))
	changed, pending, rejected := raise("changed", federation.High, "", dbtest.After(time.Minute)), raise("pending",
		federation.High, "", dbtest.After(time.Minute)), raise("rejected", federation.High, "", dbtest.After(time.Minute))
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
	dbtest.Equal(t, "shareable", sum, map[federation.Severity]int{federation.High: 3, low.Severity: 1})
	dbtest.Equal(t, "withheld", withheld, 1)
	dbtest.Equal(t, "pending", dbtest.Must(origin.CountUnacknowledged(t.Context(), since, deliverydb.Acknowledged{
		Severities: []federation.Severity{federation.High}, Sequence: 2, Recipients: []federation.SiteID{"", "site-b"},
	}))(t),
		[]deliverydb.SharedGroup{{SharedSeverity: federation.High, TLP: federation.TLPAmber, Source: "edr", Alerts: 1}})
	if err := origin.RecordPeerRejections(t.Context(),
		[]deliverydb.PeerRejection{{Peer: "site-b", Sequence: 2, PublishedAt: dbtest.After(time.Minute), Subject: "s",
			AlertID: rejected.ID, At: dbtest.After(time.Minute)}}); err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "rejected by the peer", dbtest.Must(origin.CountRejectedByPeers(t.Context(), since))(t),
		map[federation.SiteID]int{"site-b": 1})

	there := federation.Share(changed, dbtest.Own).Received(dbtest.NewID(t), dbtest.After(time.Hour))
	old := federation.Share(federation.NewAlert{Title: "old", Severity: federation.High, Source: "edr"}.Alert("old",
		dbtest.T0.Add(-time.Hour)), dbtest.Own).Received(dbtest.NewID(t), dbtest.After(time.Hour))
	dbtest.Must(receiver.ReceiveAlerts(t.Context(), []federation.Alert{there, old}, nil, deliverydb.RejectedAlert{
		OriginSite: dbtest.Own.ID, OriginID: rejected.ID, Version: 1, RaisedAt: rejected.CreatedAt,
		At: dbtest.After(time.Hour),
	}))(t)
	dbtest.Equal(t, "at the receiver",
		dbtest.Must(receiver.CountReceived(t.Context(), since, []federation.SiteID{dbtest.Own.ID, "site-c"}))(t),
		map[federation.SiteID]deliverydb.ReceivedCount{dbtest.Own.ID: {Stored: 1, Rejected: 1}})
}
