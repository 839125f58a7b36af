package queueview_test

import (
	"context"
	"testing"

	"github.com/auroramesh/auroramesh/functions/internal/queueview"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestBatchIsReadFromOlderAlertquery(t *testing.T) {
	bus := natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", "alertquery")
	page := func(_ context.Context, r ask.QueryRequest) (federation.QueryPage, error) {
		return federation.QueryPage{Items: []federation.Alert{{ID: string(r.Sort)}}}, nil
	}
	natstest.Run(t, bus, function.Function{
		Name: "alertquery", Description: "Lacks batches.", Triggers: []function.Trigger{function.Reply(ask.QueryAlerts, page)},
	})
	batch, err := queueview.ReadBatch(t.Context(), bus, ask.QueryRequest{Query: "status:new"})
	if err != nil || len(batch.Items) != 1 || batch.Items[0].ID != string(federation.OldestFirst) {
		t.Errorf("got %+v, %v", batch, err)
	}
}
