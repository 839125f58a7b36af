package gateway_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const callID = "0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f"

// answerFunctions registers a fake invoke with the own function owner.
func answerFunctions(t *testing.T, s *site) {
	t.Helper()
	owner := federation.OwnFunction{Name: "owner", On: []federation.FunctionTrigger{federation.OnAlert}}.WithDefaults()
	answers(t, s, ask.OwnFunctions, func(ask.FunctionsRequest) (ask.FunctionList, error) {
		return ask.FunctionList{Items: []federation.FunctionStatus{{
			Name: "owner", Definition: &owner, State: federation.FunctionFailing, LastError: "classified",
			Problem: "the last call has failed: classified",
		}}}, nil
	})
	answers(t, s, ask.SaveFunction, func(d ask.FunctionDefinition) (federation.OwnFunction, error) {
		return d.WithDefaults(), nil
	})
	answers(t, s, ask.RemoveFunction, func(ask.FunctionName) (ask.None, error) { return ask.None{}, nil })
	answers(t, s, ask.CallFunction, func(c ask.FunctionTarget) (federation.FunctionCall, error) {
		return federation.FunctionCall{ID: callID, Function: c.Name, State: federation.CallWaiting}, nil
	})
	answers(t, s, ask.GetFunctionCall, func(c ask.FunctionCallID) (federation.FunctionCall, error) {
		return federation.FunctionCall{ID: c.ID, Function: c.Name, State: federation.CallSucceeded}, nil
	})
	answers(t, s, ask.SampleFunctionEvent, func(c ask.FunctionTarget) (federation.FunctionEvent, error) {
		return federation.FunctionEvent{Alert: &federation.Alert{ID: c.AlertID}}, nil
	})
	answers(t, s, ask.ReplayFunction, func(ask.FunctionReplay) (ask.FunctionReplayed, error) {
		return ask.FunctionReplayed{Queued: 3}, nil
	})
	answers(t, s, ask.AlertResults, func(ask.AlertID) (ask.AlertResultList, error) {
		return ask.AlertResultList{Items: []federation.StoredResult{}}, nil
	})
}

func TestFunctionRoutesUseNameInPathAndAuditChanges(t *testing.T) {
	s := newWholeSite(t)
	for _, c := range []struct {
		method, path, body string
		status             int
		want               string
	}{
		{"GET", "/owner", "", 200, `"max_tlp":"amber"`},
		{"GET", "/nobody", "", 404, "no own function"},
		{"GET", "/Owner", "", 422, "a small letter"},
		{"PUT", "/owner", `{"on":["alert"]}`, 200, `"name":"owner"`},
		{"PUT", "/owner", `{"name":"owner","on":["alert"]}`, 200, `"name":"owner"`},
		{"PUT", "/owner", `{"name":"other","on":["alert"]}`, 422, "the name in the path"},
		{"PUT", "/owner", `{"on":["alerts"]}`, 422, "alert.changed"},
		{"POST", "/owner/calls", `{"alert_id":"alert-1"}`, 202, `"function":"owner"`},
		{"POST", "/owner/calls", `{"name":"other"}`, 422, "the name in the path"},
		{"GET", "/owner/calls/" + callID, "", 200, "succeeded"},
		{"GET", "/owner/calls/7", "", 422, "a UUID"},
		{"GET", "/owner/event?alert_id=alert-1", "", 200, "alert-1"},
		{"POST", "/owner/replay", `{"query":"status:all"}`, 200, `"queued":3`},
		{"POST", "/owner/replay", `{"query":""}`, 422, "at least one term"},
		{"DELETE", "/owner", "", 204, ""},
	} {
		r := s.do(t, c.method, "/api/v1/functions"+c.path, c.body)
		if r.status != c.status || !strings.Contains(string(r.body), c.want) {
			t.Errorf("%s %s %s: %d %s, want %d with %s", c.method, c.path, c.body, r.status, r.body, c.status, c.want)
		}
		s.mu.Lock()
		isAudited := slices.ContainsFunc(s.audit, func(e access.Entry) bool { return e.Result == c.status })
		s.audit = nil
		s.mu.Unlock()
		if isAudited != (c.method != "GET") {
			t.Errorf("%s %s: audited is %t", c.method, c.path, isAudited)
		}
	}
}

func TestConsoleWithoutScriptsAsksBeforeCallAndShowsItsState(t *testing.T) {
	s := newWholeSite(t)
	post := func(form string) response {
		return s.do(t, "POST", "/functions/calls", form, "Content-Type", "application/x-www-form-urlencoded")
	}
	if r := post("ask=block&id=alert-1&ioc=a.example"); r.status != http.StatusOK ||
		!strings.Contains(string(r.body), "Run block for a.example?") {
		t.Errorf("without a confirmation: %d %s", r.status, r.body)
	}
	if r := post("name=Block"); r.status != http.StatusUnprocessableEntity {
		t.Errorf("with an invalid name: %d %s", r.status, r.body)
	}
	next := post("name=block&id=alert-1&confirmed=1&back=//other.example").header.Get("Location")
	if page := string(s.do(t, "GET", next, "").body); !strings.Contains(page, "block has finished") ||
		strings.Contains(page, "other.example") {
		t.Errorf("%s: %s", next, page)
	}
}

func TestFunctionListCountsReplicasOfThisSiteAlsoWithoutInvoke(t *testing.T) {
	s := newSite(t, ":8000", "alertquery")
	for _, of := range [][2]string{{"site-a", "1"}, {"site-a", "1"}, {"site-a", "2"}, {"site-b", "3"}, {"site-a", "own"}} {
		svc, err := micro.AddService(s.bus.Conn(), micro.Config{
			Name: "alertquery", Version: "1.0.0", Metadata: map[string]string{"site": of[0], function.MetadataReplica: of[1]},
		})
		if err == nil && of[1] == "own" { // an own function with the same name
			err = svc.AddEndpoint("call", micro.HandlerFunc(func(micro.Request) {}),
				micro.WithEndpointSubject("aurora.site.site-a.fn.alertquery"))
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := svc.Stop(); err != nil {
				t.Error(err)
			}
		})
	}
	r := s.do(t, "GET", "/api/v1/functions", "")
	all := decode[ask.FunctionList](t, r).Items
	if r.status != http.StatusOK || len(all) != 2 || all[0].Replicas != 2 || all[0].State != federation.FunctionOK ||
		all[1].State != federation.FunctionNoReplica || !strings.Contains(all[1].Problem, "own functions cannot be listed") {
		t.Errorf("without invoke: %d %s", r.status, r.body)
	}
	answerFunctions(t, s)
	if all := decode[ask.FunctionList](t, s.do(t, "GET", "/api/v1/functions", "")).Items; len(all) != 3 ||
		all[0].Name != "owner" || all[0].LastError == "" {
		t.Errorf("with invoke: %+v", all)
	}
}
