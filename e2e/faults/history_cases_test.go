//go:build linux

package faults_test

import (
	"slices"
	"uuid"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// This file contains the steps on cases and indicators.

func (r *run) openCase(s step) bool {
	id := uuid.New().String()
	body := ask.NewCase{ID: id, Title: s.text, Sites: []federation.SiteID{federation.SiteID(s.peer)}}
	if !r.send(s, request{body: body}) {
		return false
	}
	r.cases[s.text] = &knownCase{name: s.text, id: id, readers: siteSet{}}
	r.acceptInCase(s, r.cases[s.text])
	return true
}

// appendToCase sends an entry for the case of a step.
func (r *run) appendToCase(s step, input ask.CaseInput) bool {
	c := r.cases[s.inCase]
	input.ID = uuid.New().String()
	if c == nil || !r.send(s, request{route: postCaseEntry, path: []string{c.id}, body: input}) {
		return false
	}
	r.acceptInCase(s, c)
	return true
}

func (r *run) writeInCase(s step) bool {
	peer := federation.SiteID(s.peer)
	offer := &federation.OfferBody{
		To: peer, Assessment: "one host", LastAction: "isolated", NextStep: "image", Blockers: "none",
	}
	return r.appendToCase(s, map[string]ask.CaseInput{
		"say":       {Kind: federation.EntryNote, Text: s.text},
		"invite":    {Kind: federation.EntryInvited, Site: peer},
		"offer":     {Kind: federation.EntryOffered, Offer: offer},
		"accept":    {Kind: federation.EntryAccepted},
		"withdraw":  {Kind: federation.EntryWithdrawn},
		"take-over": {Kind: federation.EntryTakenOver, Confirm: true},
	}[s.kind.name])
}

func (r *run) addToCase(s step) bool {
	a, here, ok := r.find(s)
	if !ok || !r.appendToCase(s, ask.CaseInput{Kind: federation.EntryCaseAlert, Alerts: []string{here.ID}}) {
		return false
	}
	r.copyInto(r.cases[s.inCase], a)
	r.accept(s, a).sight = sightOf(here)
	return true
}

// closeCase closes a case with its alerts, also at their origins.
func (r *run) closeCase(s step) bool {
	c := r.cases[s.inCase]
	if c == nil || !r.decides(s.site) {
		return false
	}
	input := ask.CaseInput{
		Kind: federation.EntryChanged, Change: &federation.ChangedBody{Closed: new(true)}, CloseAlerts: true,
		CloseAtOrigins: true, Seen: map[string]federation.Seen{},
	}
	sights := map[*knownAlert]sight{}
	for _, here := range r.alertsOf(r.sites[s.site]) {
		if a := r.withID(idAtOrigin(here)); slices.Contains(c.alerts, a) {
			sights[a] = sightOf(here)
			input.Seen[here.ID] = *sights[a].asRequest()
		}
	}
	if !r.appendToCase(s, input) {
		return false
	}
	for a, saw := range sights {
		r.accept(s, a).sight = saw
	}
	return true
}

// watch adds an indicator, or adds it again with a label.
func (r *run) watch(s step) bool {
	name, label := s.text, s.label
	if s.is("rewatch") {
		name, label = s.value, s.choice
	}
	if s.is("rewatch") && !r.mayChangeValue(s) {
		return false
	}
	items := []ask.IndicatorInput{{Value: domain(name), Type: "domain", TLP: federation.TLP(label)}}
	q := request{body: ask.NewIndicators{Items: items, Reason: "an advisory", Confirm: true}}
	if s.is("import") {
		q.body = ask.IndicatorImport{List: uuid.New().String(), Items: items}
	}
	if !r.send(s, q) {
		return false
	}
	r.acceptValue(s, name, label != "red")
	return true
}

func (r *run) watchCase(s step) bool {
	value := federation.CaseValue{Type: "domain", Value: domain(s.text)}
	if !r.appendToCase(s, ask.CaseInput{Kind: federation.EntryNote, AddValues: []federation.CaseValue{value}}) {
		return false
	}
	body := ask.CaseIndicators{Values: []string{value.Value}, Confirm: true}
	if r.send(s, request{path: []string{r.cases[s.inCase].id}, body: body}) {
		r.acceptValue(s, s.text, true)
	}
	return true
}

// mayChangeValue reports whether the site of a step has added its value. Only rewatch is possible after an erasure.
func (r *run) mayChangeValue(s step) bool {
	facts := r.values[s.value]
	if len(facts) == 0 || facts[0].site != s.site {
		return false
	}
	isErased := facts[len(facts)-1].is("erase-value")
	return (!isErased || s.is("rewatch")) && r.decides(s.site)
}

func (r *run) unwatch(s step) bool {
	body := ask.WithdrawnIndicators{Items: []ask.IndicatorInput{{Value: domain(s.value), Type: "domain"}}}
	if !r.mayChangeValue(s) || !r.send(s, request{body: body}) {
		return false
	}
	r.acceptValue(s, s.value, false)
	return true
}

func (r *run) eraseValue(s step) bool {
	if !r.mayChangeValue(s) {
		return false
	}
	var list ask.List[federation.Indicator]
	r.mustGet(r.sites[s.site], "/api/v1/indicators?limit=200&state=all", &list)
	for _, i := range list.Items {
		erasure := ask.NewErasure{Target: federation.EraseIndicator, ID: i.STIXID, Reason: "personal data"}
		if i.Value == domain(s.value) && r.send(s, request{body: erasure}) {
			r.acceptValue(s, s.value, false)
			return true
		}
	}
	return false
}
