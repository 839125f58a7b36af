package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestPeerrejectionOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		peerRejectionIsStoredOnce,
		countPeerRejectionsSelectsStreamPart,
		oldPeerRejectionsAreDeleted,
	)
}

func refusalOf(peer federation.SiteID, sequence uint64, alertID string) deliverydb.PeerRejection {
	return deliverydb.PeerRejection{
		Peer: peer, Sequence: sequence, PublishedAt: dbtest.After(time.Duration(sequence) * time.Second),
		Subject: "alerts.high", AlertID: alertID, Reason: "no: " + alertID, At: dbtest.After(time.Minute),
	}
}

func peerRejectionIsStoredOnce(t *testing.T, f dbtest.Fixture) {
	replicas := f.Replicas(t, 4)
	first, other, lost := refusalOf("site-b", 3, "one"), refusalOf("site-c", 3, "one"), deliverydb.PeerRejection{
		Peer: "site-b", Sequence: 4, Reason: "?", At: dbtest.T0,
	}
	dbtest.AtOnce(t, len(replicas), func(i int) (any, error) {
		return nil, replicas[i].RecordPeerRejections(t.Context(), []deliverydb.PeerRejection{first, other, lost})
	})
	s := replicas[0]
	again := first
	again.Reason, again.At = "reported again", dbtest.After(time.Hour)
	if err := s.RecordPeerRejections(t.Context(), []deliverydb.PeerRejection{again}); err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "rejections of one alert", dbtest.Must(s.PeerRejections(t.Context(), "one", 3))(t),
		[]deliverydb.PeerRejection{first, other})
	dbtest.Equal(t, "rejections since it was shared again", dbtest.Must(s.PeerRejections(t.Context(), "one", 5))(t),
		[]deliverydb.PeerRejection{})
	dbtest.Equal(t, "rejections of a deleted message", dbtest.Must(s.PeerRejections(t.Context(), "", 4))(t),
		[]deliverydb.PeerRejection{lost})
}

func countPeerRejectionsSelectsStreamPart(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	low := refusalOf("site-b", 4, "low")
	low.Subject = "alerts.low"
	if err := s.RecordPeerRejections(t.Context(),
		[]deliverydb.PeerRejection{refusalOf("site-b", 2, "a"), refusalOf("site-b", 3, "b"), low, refusalOf("site-c", 3, "b"),
			{Peer: "site-b", Sequence: 3, Reason: "?", At: dbtest.T0}}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		what string
		held deliverydb.StreamPart
		want int
	}{
		{
			"the whole stream", deliverydb.StreamPart{
				Subjects: []string{"alerts.high", "alerts.low"}, First: 1, Last: 9, Since: dbtest.T0,
			}, 3,
		},
		{"one subject", deliverydb.StreamPart{Subjects: []string{"alerts.low"}, First: 1, Last: 9, Since: dbtest.T0}, 1},
		{"no subject", deliverydb.StreamPart{Subjects: nil, First: 1, Last: 9, Since: dbtest.T0}, 0},
		{
			"without the first two", deliverydb.StreamPart{Subjects: []string{"alerts.high"}, First: 3, Last: 9, Since: dbtest.T0}, 1,
		},
		{"up to the second", deliverydb.StreamPart{Subjects: []string{"alerts.high"}, First: 1, Last: 2, Since: dbtest.T0}, 1},
		{
			"a new stream", deliverydb.StreamPart{
				Subjects: []string{"alerts.high"}, First: 1, Last: 9, Since: dbtest.After(time.Hour),
			}, 0,
		},
	} {
		dbtest.Equal(t, c.what, dbtest.Must(s.CountPeerRejections(t.Context(), "site-b", c.held))(t), c.want)
	}
}

func oldPeerRejectionsAreDeleted(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	old, young := refusalOf("site-b", 1, "old"), refusalOf("site-b", 2, "young")
	young.At = old.At.Add(deliverydb.PeerRejectionAge)
	for _, r := range []deliverydb.PeerRejection{old, young} {
		if err := s.RecordPeerRejections(t.Context(), []deliverydb.PeerRejection{r}); err != nil {
			t.Fatal(err)
		}
	}
	dbtest.Equal(t, "at the limit", len(dbtest.Must(s.PeerRejections(t.Context(), "old", 1))(t)), 1)
	young.Sequence, young.At = 3, young.At.Add(time.Microsecond)
	if err := s.RecordPeerRejections(t.Context(), []deliverydb.PeerRejection{young}); err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "past the limit", len(dbtest.Must(s.PeerRejections(t.Context(), "old", 1))(t)), 0)
	dbtest.Equal(t, "the young one", len(dbtest.Must(s.PeerRejections(t.Context(), "young", 2))(t)), 1)
}
