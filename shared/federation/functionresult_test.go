package federation_test

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestInvalidResultNamesItsFault(t *testing.T) {
	f, about := federation.OwnFunction{Name: "f"}, federation.FunctionEvent{Type: federation.EventAlertCreated, Alert: &federation.Alert{}}
	for answer, want := range map[string]string{
		"Traceback \xff":                                 "one JSON object",
		`{"fields":{}} {}`:                               "one JSON object",
		`{"team":"finance"}`:                             "own names belong into fields",
		`{"fields":["a"]}`:                               "an object",
		`{"fields":{"team":{}}}`:                         "fields.team",
		`{"fields":{"My Team":"a"}}`:                     "My Team",
		`{"fields":{"team":"a\u0000"}}`:                  "U+0000",
		`{"verdicts":"bad"}`:                             "verdicts",
		`{"verdicts":[{"value":"a","level":"bad"}]}`:     "suspicious or malicious",
		`{"links":[{"url":"javascript:alert(1)"}]}`:      "https://",
		`{"status":"resolved"}`:                          "--allow triage",
		`{"alerts":[{"title":"a","severity":"low"}]}`:    "--allow raise",
		`{"cursor":"1"}`:                                 "schedule",
		strings.Repeat(" ", federation.MaxResultBytes+1): "allowed are 524288",
	} {
		if _, err := f.ParseResult(about, []byte(answer)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.50s: got %v, want an error with %q", answer, err, want)
		}
	}
	if _, err := f.ParseResult(federation.FunctionEvent{Type: federation.EventLink}, []byte(`{"note":"a"}`)); err == nil {
		t.Error("a note for an event without an alert is accepted")
	}
}

func TestResultMayBeEmptyOrHaveNumbers(t *testing.T) {
	f, about := federation.OwnFunction{Name: "f"}, federation.FunctionEvent{Alert: &federation.Alert{}}
	for _, answer := range []string{"", "\n", "{}", "null", `{"fields":null}`, `{"fields":{"team":null}}`} {
		if r, err := f.ParseResult(about, []byte(answer)); err != nil || !r.IsEmpty() {
			t.Errorf("%q: got %+v, %v", answer, r, err)
		}
	}
	r, err := f.ParseResult(about, []byte(`{"fields":{"score": 12 ,"vip":true},"report":{"a":1}}`))
	if err != nil || r.Fields["score"] != "12" || r.Fields["vip"] != "true" || r.Report != `{"a":1}` {
		t.Errorf("got %+v, %v", r, err)
	}
}

func TestRaisedAlertStaysAtSiteUnlessFunctionMayShareItsCause(t *testing.T) {
	t.Parallel()
	own, ofPeer := &federation.Alert{}, &federation.Alert{Origin: &federation.Origin{SiteID: "site-b"}}
	for name, c := range map[string]struct {
		event         federation.FunctionEvent
		without, with federation.TLP // the right to share
	}{
		"own alert":       {federation.FunctionEvent{TLP: "amber", Alert: own}, "amber+strict", "amber"},
		"red alert":       {federation.FunctionEvent{TLP: "red", Alert: own}, "red", "red"},
		"alert of a peer": {federation.FunctionEvent{TLP: "green", Alert: ofPeer}, "amber+strict", "amber+strict"},
		"case":            {federation.FunctionEvent{TLP: "amber", Case: &federation.Case{}}, "amber+strict", "amber+strict"},
		"sighting":        {federation.FunctionEvent{TLP: "green", Sighting: &federation.SightedIndicator{}}, "amber+strict", "green"},
		"schedule":        {federation.FunctionEvent{Type: federation.EventSchedule}, "clear", "clear"},
	} {
		f := federation.OwnFunction{Name: "f", Allow: []federation.FunctionRight{federation.MayRaise}}
		for _, want := range []federation.TLP{c.without, c.with} {
			r, err := f.ParseResult(c.event, []byte(`{"alerts":[{"title":"a","severity":"high","tlp":"clear"}]}`))
			if err != nil || r.Alerts[0].TLP != want {
				t.Errorf("%s with the rights %v: got %+v, %v, want the label %s", name, f.Allow, r.Alerts, err, want)
			}
			f.Allow = append(f.Allow, federation.MayShare)
		}
	}
}
