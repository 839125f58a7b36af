package functions_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/alertquery"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestCampaignsAreCachedForEqualRequests(t *testing.T) {
	server := natstest.Start(t, "site-a")
	st := storetest.Open(t)
	var elapsed atomic.Int64
	bus := natstest.Bus(t, server, "site-a", "alertquery")
	natstest.Run(t, bus, alertquery.New(st, bus, func() time.Time { return noon.Add(time.Duration(elapsed.Load())) }))
	client := natstest.Bus(t, server, "site-a", "test")
	campaigns := func(hours int) []ask.Campaign {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
		defer cancel()
		found, err := function.Ask(ctx, client, "site-a", ask.Campaigns, ask.CampaignQuery{Hours: hours, Limit: 5})
		if err != nil {
			t.Fatal(err)
		}
		return found.Items
	}
	if found := campaigns(24); len(found) != 0 {
		t.Fatalf("without alerts: got %v", found)
	}
	iocs := federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: "203.0.113.7"}}}
	n := federation.NewAlert{Title: "Beacon", Severity: federation.High, Source: "edr", IOCs: iocs}
	if _, _, err := st.RaiseAlert(t.Context(), n.Alert("a-1", noon), nil); err != nil {
		t.Fatal(err)
	}
	shared := federation.SharedAlert{Version: federation.SharedAlertVersion, OriginSite: "site-b", OriginName: "B",
		OriginID: "b-1", RaisedAt: noon, NewAlert: n}
	if _, err := st.ReceiveAlerts(t.Context(), []federation.Alert{shared.Received("a-2", noon)}, nil); err != nil {
		t.Fatal(err)
	}
	if found := campaigns(24); len(found) != 0 {
		t.Errorf("same request within the cache time: got the new result %v", found)
	}
	if found := campaigns(23); len(found) != 1 {
		t.Errorf("another request: got %v, want one campaign", found)
	}
	elapsed.Store(int64(alertquery.CampaignCacheTime))
	found := campaigns(24)
	if len(found) != 1 || found[0].Alerts != 2 || len(found[0].Sites) != 2 || found[0].Sites[0] != "site-a" {
		t.Errorf("after the cache time: got %+v, want one campaign with an alert of each site", found)
	}
}
