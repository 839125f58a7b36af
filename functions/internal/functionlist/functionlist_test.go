package functionlist_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/functionlist"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestErrorOfCallIsListedOnlyForReadersOfAlerts(t *testing.T) {
	bus := natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", ask.Invoke)
	list := func(context.Context, ask.FunctionsRequest) (ask.FunctionList, error) {
		s := federation.FunctionStatus{Name: "owner", Replicas: 1, LastError: "classified", LastErrorAt: new(time.Now())}
		s.Assess(time.Now())
		return ask.FunctionList{Items: []federation.FunctionStatus{s}}, nil
	}
	natstest.Run(t, bus, function.Function{
		Name: ask.Invoke, Description: "a fake", Triggers: []function.Trigger{function.Reply(ask.OwnFunctions, list)},
	})
	for scope, want := range map[access.Scope]bool{access.SitesRead: false, access.AlertsRead: true} {
		ctx := access.WithPrincipal(t.Context(), access.Principal{Scopes: []access.Scope{scope}})
		all, err := functionlist.New(bus, nil).All(ctx, time.Now())
		if err != nil || len(all.Items) != 2 || strings.Contains(fmt.Sprint(all), "classified") != want {
			t.Errorf("with %s: got %+v, %v", scope, all, err)
		}
	}
}

func TestFunctionThatIsNotExpectedIsListedWhileItRuns(t *testing.T) {
	bus := natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", "added")
	idle := function.On("idle", func(context.Context, struct{}) error { return nil })
	natstest.Run(t, bus, function.Function{Name: "added", Description: "a fake", Triggers: []function.Trigger{idle}})
	all, err := functionlist.New(bus, nil).All(t.Context(), time.Now())
	if err != nil || len(all.Items) != 2 || all.Items[0].Name != "added" || all.Items[0].Replicas != 1 {
		t.Errorf("got %+v, %v, want added and invoke", all, err)
	}
}
