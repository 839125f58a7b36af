package sensor_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/alertcsv"
	"github.com/auroramesh/auroramesh/internal/alert/siemformat"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// lastAlert returns the last record of a text that is an alert.
func lastAlert(t *testing.T, text string, o sensor.Options) (last sensor.Record) {
	t.Helper()
	for rec, err := range sensor.Read(strings.NewReader(text), o) {
		if err != nil || rec.Refused != nil {
			t.Fatalf("%s: %v, %v", text, err, rec.Refused)
		}
		if rec.Alert != nil {
			last = rec
		}
	}
	if last.Alert == nil {
		t.Fatalf("%s has no alert", text)
	}
	return last
}

func TestStrictestLabelAtAnyLevelCounts(t *testing.T) {
	const own = "marking-definition--00000000-0000-4000-8000-000000000001"
	misp := func(fields string) string { return `{"Event":{"uuid":"1","info":"x",` + fields + `}}` }
	indicator := func(marking string) string {
		return `{"type":"indicator","spec_version":"2.1","id":"indicator--1","name":"x","object_marking_refs":["` + marking + `"]}`
	}
	bundle := func(definition string) string {
		return `{"type":"bundle","objects":[{"type":"marking-definition","spec_version":"2.1","id":"` + own + `",` + definition + `},` +
			indicator(own) + `]}`
	}
	for name, c := range map[string]struct {
		text       string
		want       federation.TLP
		unresolved string
	}{
		"red attribute":    {misp(`"Tag":[{"name":"tlp:green"}],"Attribute":[{"Tag":[{"name":"tlp:red"}]}]`), "red", ""},
		"green attribute":  {misp(`"Attribute":[{"Tag":[{"name":"tlp:green"}]}]`), "", ""},
		"own organisation": {misp(`"distribution":"0"`), "amber+strict", ""},
		"white":            {misp(`"distribution":"3","Tag":[{"name":"tlp:white"},{"name":"apt"}]`), "clear", ""},
		"envelope":         {`{"tags":["TLP:RED"],"event":` + misp(`"date":"2026-01-01"`) + `}`, "red", ""},
		"list of tags":     {misp(`"tags":"apt;TLP:RED"`), "red", ""},
		"tags with spaces": {misp(`"tags":"apt tlp:red c2"`), "amber+strict", "tlp:red c2"},
		"TLP 2.0":          {indicator("marking-definition--e828b379-4e03-4974-9ac4-e53a884c97c1"), "red", ""},
		"unknown marking":  {indicator(own), "amber+strict", own},
		"own definition":   {bundle(`"definition_type":"tlp","definition":{"tlp":"red"}`), "red", ""},
		"statement":        {bundle(`"definition_type":"statement","definition":{"statement":"Copyright"}`), "", ""},
		"text of an attacker": {
			`{"event_type":"alert","alert":{"signature":"x","severity":1},"http":{"http_user_agent":"tlp:red"}}`, "", "",
		},
	} {
		if got := lastAlert(t, c.text, sensor.Options{}); got.Alert.TLP != c.want || got.Unresolved != c.unresolved {
			t.Errorf("%s: label %q, unresolved %q, want %q and %q", name, got.Alert.TLP, got.Unresolved, c.want, c.unresolved)
		}
	}
	got := lastAlert(t, indicator(own), sensor.Options{Markings: map[string]federation.TLP{own: federation.TLPGreen}})
	if got.Alert.TLP != federation.TLPGreen || got.Unresolved != "" {
		t.Errorf("with a label for the marking: %+v", got)
	}
}

func TestEveryExportIsReadWithItsLabel(t *testing.T) {
	for _, label := range federation.TLPs() {
		a := federation.NewAlert{Title: "Insider", Severity: federation.High, Source: "edr", TLP: label}.Alert("1", time.Now())
		var csv, ocsf, cef bytes.Buffer
		table, err := alertcsv.NewWriter(&csv, "Site A", federation.ResultColumns{})
		if err != nil {
			t.Fatal(err)
		}
		ndjson, err := federation.Marshal(a)
		if err := errors.Join(err, table.Write(a), table.Flush(), siemformat.WriteOCSF(&ocsf, a, ""), siemformat.WriteCEF(&cef, a, "")); err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{csv.String(), ocsf.String(), cef.String(), string(ndjson)} {
			if got := lastAlert(t, text, sensor.Options{}).Alert; got.TLP != label || got.Title != a.Title || got.Severity != a.Severity {
				t.Errorf("%s is read as %+v", text, got)
			}
		}
	}
}
