package functions_test

import (
	"context"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/alertquery"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestAlertOfPeerIsFoundByItsIDThere(t *testing.T) {
	server := natstest.Start(t, "site-a")
	st := storetest.Open(t)
	bus := natstest.Bus(t, server, "site-a", "alertquery")
	natstest.Run(t, bus, alertquery.New(st, bus, time.Now))
	shared := federation.SharedAlert{
		Version: federation.SharedAlertVersion, OriginSite: "site-b", OriginName: "Site B", OriginID: "there", RaisedAt: noon,
		NewAlert: federation.NewAlert{Title: "Beacon", Severity: federation.High, Source: "edr"},
	}
	if _, err := st.ReceiveAlerts(t.Context(), []federation.Alert{shared.Received("here", noon)}, nil); err != nil {
		t.Fatal(err)
	}
	client := natstest.Bus(t, server, "site-a", "test")
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	for peer, want := range map[federation.SiteID]int{"site-b": 1, "site-c": 0, "": 0} {
		page, err := function.Ask(ctx, client, "site-a", ask.PageWork, ask.WorkRequest{IDs: []string{"there", "unknown"}, IDsAt: peer})
		if err != nil || len(page.Items) != want || want > 0 && page.Items[0].ID != "here" {
			t.Errorf("with the ID at %q: got %+v, %v", peer, page.Items, err)
		}
	}
}
