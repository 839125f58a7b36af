//go:build linux

package faults_test

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// This file contains the steps on gates, policies, mute rules and own functions.

// gateSettings has the gates by the choice of a step. The empty name is the default gate.
var gateSettings = map[string]federation.GateSetting{
	"":         {},
	"low":      {MinSeverity: federation.Low},
	"critical": {MinSeverity: federation.Critical},
	"no-hr":    {MinSeverity: federation.High, ExceptSources: []string{"hr"}},
	"no-iocs":  {StripIOCs: []federation.IOCType{"domain"}},
}

func (r *run) setGate(s step) bool {
	g, setting := gateOf{s.site, s.peer, "outbound"}, gateSettings[s.choice]
	var body any
	switch {
	case s.is("inbound"):
		g.direction = "inbound"
		body = federation.GatePatch{
			MinSeverity: &setting.MinSeverity, ExceptSources: new(append([]string{}, setting.ExceptSources...)),
		}
	case s.is("gate"):
		body = setting
	}
	if !r.decides(s.site) || !r.send(s, request{path: []string{g.peer, g.direction}, body: body}) {
		return false
	}
	r.gates[g] = s.choice
	r.acceptRule(s)
	return true
}

// openGates makes all gates of a site admit each severity.
func (r *run) openGates(s step) bool {
	if !r.decides(s.site) {
		return false
	}
	for _, peer := range historySites {
		if peer != s.site {
			r.gates[gateOf{s.site, peer, "outbound"}] = "low"
			r.gates[gateOf{s.site, peer, "inbound"}] = "low"
		}
	}
	r.acceptRule(s)
	r.repeatGates(s)
	return true
}

// repeatGates sets the gates of the model at the site of a step.
func (r *run) repeatGates(s step) {
	for g, choice := range r.gates {
		q := request{route: putGate, path: []string{g.peer, g.direction}, body: gateSettings[choice]}
		if g.site == s.site && !r.send(s, q) {
			r.t.Fatalf("%s rejects its gate for %s: %s", g.site, g.peer, r.remark)
		}
	}
}

func (r *run) publish(s step) bool {
	s.site = primarySite
	rules := "name: " + s.text + "\n"
	if s.choice == "no-lab" {
		rules += "gate: {except_sources: [lab]}\n"
	}
	var file ask.File
	if !r.send(s, request{route: postFile, body: []byte(rules), answer: &file}) {
		return false
	}
	files := []federation.PolicyFile{{Path: "policy.yaml", SHA256: file.SHA256, Size: file.Size}}
	if !r.send(s, request{body: ask.PolicyFiles{Files: files}}) {
		return false
	}
	r.acceptRule(s)
	r.restored.lostPolicy = nil
	r.isLabExcluded = r.isLabExcluded && s.choice == "no-lab"
	return true
}

func (r *run) mute(s step) bool {
	rule := federation.NewMuteRule{
		Source: "scan", Reason: "noise", Until: time.Now().AddDate(0, 0, 30), MaxSeverity: federation.Severity(s.choice),
	}
	if !r.decides(s.site) || !r.send(s, request{body: rule}) {
		return false
	}
	r.mutedUpTo[s.site] = max(r.mutedUpTo[s.site], rank[s.choice])
	r.acceptRule(s)
	return true
}

// unmute deletes all mute rules of a site.
func (r *run) unmute(s step) bool {
	if !r.decides(s.site) {
		return false
	}
	var rules ask.MuteRuleList
	r.mustGet(r.sites[s.site], "/api/v1/mutes", &rules)
	muted := slices.DeleteFunc(r.alertsOf(r.sites[s.site]), func(a federation.Alert) bool { return a.MutedBy == "" })
	for _, rule := range rules.Items {
		if !r.send(s, request{route: deleteMute, path: []string{rule.ID}}) {
			r.t.Fatalf("%s does not delete its mute rule: %s", s.site, r.remark)
		}
	}
	r.unmuted(s.site, muted)
	r.acceptRule(s)
	return len(rules.Items) > 0
}

// historyFunction is the name of an own function that adds a note to each new alert, and closes one on demand.
const historyFunction = "triage"

func (r *run) withClockOfSites(o *nats.Options) error {
	o.TLSConfig.Time = r.now
	return nil
}

// serveFunction answers the calls of the own function until the test ends, also after restarts of the site.
func (r *run) serveFunction(s *historySite) {
	nc, err := s.connect(nats.MaxReconnects(-1), nats.ReconnectWait(250*time.Millisecond), r.withClockOfSites)
	r.fatal(err)
	r.t.Cleanup(nc.Close)
	handler := micro.HandlerFunc(func(msg micro.Request) {
		var e federation.FunctionEvent
		if err := json.Unmarshal(msg.Data(), &e); err != nil {
			r.t.Errorf("the function at %s cannot read its event: %v", s.id, err)
			return
		}
		result := `{"note":"checked"}`
		if e.Type == federation.EventDemand {
			result = `{"status":"resolved"}`
			r.closedByFunction(s.id, *e.Alert)
		}
		_ = msg.Respond([]byte(result)) // the site repeats the call
	})
	_, err = micro.AddService(nc, micro.Config{Name: historyFunction, Version: "1.0.0", Endpoint: &micro.EndpointConfig{
		Subject: "aurora.site." + s.id + ".fn." + historyFunction, Handler: handler,
	}})
	r.fatal(err)
}

func (r *run) saveFunction(s step) bool {
	return r.decides(s.site) && r.send(s, request{path: []string{historyFunction}, body: federation.OwnFunction{
		Name: historyFunction, On: []federation.FunctionTrigger{federation.OnAlert, federation.OnDemand},
		Allow:  []federation.FunctionRight{federation.MayTriage, federation.MayShare},
		MaxTLP: federation.TLPRed, TimeoutSeconds: 5,
	}})
}

func (r *run) removeFunction(s step) bool { return r.send(s, request{path: []string{historyFunction}}) }

func (r *run) callFunction(s step) bool {
	a, here, ok := r.find(s)
	q := request{path: []string{historyFunction}, body: ask.FunctionTarget{Name: historyFunction, AlertID: here.ID}}
	if s.is("replay") {
		q.body = ask.FunctionReplay{Name: historyFunction, Query: "status:all id:" + here.ID}
	}
	if !ok || !r.send(s, q) {
		return false
	}
	r.accept(s, a)
	return true
}
