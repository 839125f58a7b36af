package functions_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/alertquery"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

func mustAsk[Req, Res any](t *testing.T, bus *function.Bus, e ask.Endpoint[Req, Res], req Req) Res {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	res, err := function.Ask(ctx, bus, "site-a", e, req)
	if err != nil {
		t.Fatal(err)
	}
	return res
}

func TestAlertsHaveFieldsAndVerdictsInEveryAnswer(t *testing.T) {
	st := storetest.Open(t)
	bus := natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", "alertquery")
	natstest.Run(t, bus, alertquery.New(st, bus, time.Now))
	a := federation.NewAlert{Title: "Beacon", Severity: federation.High, Source: "edr"}.Alert("id-1", noon)
	if _, _, err := st.RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	if c := mustAsk(t, bus, ask.ExportAlerts, ask.ExportRequest{}).Columns; c.Verdicts || len(c.Fields) > 0 {
		t.Errorf("without results, an export has the columns %+v", c)
	}
	storetest.AddResult(t, st, "site-a", "owner", a.ID, federation.FunctionResult{
		Fields: federation.ResultFields{"team": "Finance"}, Report: "long",
		Verdicts: []federation.Verdict{{Value: "ws-1", Level: federation.VerdictSafe}},
	}, noon)

	id, export := ask.AlertID{ID: a.ID}, mustAsk(t, bus, ask.ExportAlerts, ask.ExportRequest{})
	for name, alerts := range map[string][]federation.Alert{
		"get":     {mustAsk(t, bus, ask.GetAlert, id)},
		"several": mustAsk(t, bus, ask.GetAlerts, ask.AlertsByID{IDs: []string{a.ID}}).Items,
		"list":    mustAsk(t, bus, ask.ListAlerts, ask.AlertFilter{}).Items,
		"work":    mustAsk(t, bus, ask.PageWork, ask.WorkRequest{}).Items,
		"query":   mustAsk(t, bus, ask.QueryAlerts, ask.QueryRequest{Query: "field.team:finance"}).Items,
		"export":  export.Items,
	} {
		if len(alerts) != 1 || fmt.Sprint(alerts[0].Fields, alerts[0].Verdicts) != "map[team:Finance] [{ws-1 safe  owner}]" {
			t.Errorf("%s: got %+v", name, alerts)
		}
	}
	if got := fmt.Sprint(export.Columns); got != "{[team] true}" {
		t.Errorf("the export has the columns %s", got)
	}
	if all := mustAsk(t, bus, ask.AlertResults, id).Items; len(all) != 1 || all[0].Report != "long" {
		t.Errorf("got the results %+v", all)
	}
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	if _, err := function.Ask(ctx, bus, "site-a", ask.AlertResults, ask.AlertID{ID: "id-2"}); !fault.Is(err, fault.NotFound) {
		t.Errorf("an unknown alert: got %v", err)
	}
}
