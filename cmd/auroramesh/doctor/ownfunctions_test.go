package doctor

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestOwnFunctionsWithProblemsAreReportedWithNextStep(t *testing.T) {
	bus := natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", ask.Invoke)
	list := func(context.Context, ask.FunctionsRequest) (ask.FunctionList, error) {
		return ask.FunctionList{Items: []federation.FunctionStatus{
			{Name: "good", State: federation.FunctionOK, Expired: 9, LastExpiredAt: new(time.Now().Add(-25 * time.Hour))},
			{Name: "dead", State: federation.FunctionNoReplica, Waiting: 7},
			{Name: "broken", State: federation.FunctionFailing, LastError: "exit status 1"},
			{Name: "slow", State: federation.FunctionBehind},
			{Name: "back", State: federation.FunctionOK, Expired: 3, LastExpiredAt: new(time.Now().Add(-23 * time.Hour))},
		}}, nil
	}
	natstest.Run(t, bus, function.Function{
		Name: ask.Invoke, Description: "a fake", Triggers: []function.Trigger{function.Reply(ask.OwnFunctions, list)},
	})
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	findings := ownFunctions(ctx, &probe{Config: Config{Now: time.Now}, bus: bus})
	wants := [][2]string{
		{"dead has no replica: waiting events: 7", "functions run dead"}, {"broken has failed", "functions try broken"},
		{"slow is behind", "more replicas"}, {"back has missed events", "functions replay back"},
	}
	if len(findings) != len(wants) {
		t.Fatalf("got %+v", findings)
	}
	for i, want := range wants {
		if f := findings[i]; !strings.Contains(f.Problem, want[0]) || !strings.Contains(f.Solution, want[1]) {
			t.Errorf("got %+v, want %q", f, want)
		}
	}
}

func TestMissingInvokeIsReportedOnlyWithOwnFunctions(t *testing.T) {
	p := &probe{bus: natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", "doctor"), store: storetest.Open(t)}
	p.Settings.SiteID = "site-a"
	if findings := ownFunctions(t.Context(), p); len(findings) != 0 {
		t.Errorf("a site without own functions has the findings %v", findings)
	}
	if _, err := p.store.SaveFunction(t.Context(), federation.OwnFunction{Name: "owner"}, time.Now()); err != nil {
		t.Fatal(err)
	}
	if findings := ownFunctions(t.Context(), p); len(findings) != 1 {
		t.Errorf("the findings are %v, want one about invoke", findings)
	}
}
