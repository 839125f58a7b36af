package late

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/alertsink/internal/inbound"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestNewStandbyStoresSignedMessagesAtOnce(t *testing.T) {
	t.Parallel()
	ctx, st := t.Context(), storetest.Open(t)
	own := federation.Identity{ID: "london", Name: "London", Tier: federation.Secondary, Version: "0.0.1"}
	l := New(own, st)
	batch := []inbound.Alert{{
		Said:  federation.SharedAlert{OriginSite: "madrid", Audience: &federation.AlertAudience{Rules: 1}},
		Proof: federation.Proof{Site: "madrid", Headers: map[string]string{}},
	}}
	if got, err := l.ForPeers(ctx, batch); err != nil || len(got) != 0 {
		t.Errorf("as a secondary: got %d messages (%v), want none", len(got), err)
	}
	if _, err := st.RecordOwnHeartbeat(ctx, own, time.Now()); err != nil {
		t.Fatal(err)
	}
	if err := st.ReplaceRoster(ctx, "", meshdb.Roster{ID: "1", Standby: own.ID}, time.Now()); err != nil {
		t.Fatal(err)
	}
	if got, err := l.ForPeers(ctx, batch); err != nil || len(got) != 1 {
		t.Errorf("as the standby: got %d messages (%v), want 1", len(got), err)
	}
}
