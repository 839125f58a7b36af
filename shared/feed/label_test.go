package feed_test

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/feed"
)

func TestValueHasStrictestLabelOfItsSource(t *testing.T) {
	const own, red = "marking-definition--1", "marking-definition--5e57c739-391a-4eb3-b6be-7d15ca92d5ed"
	indicator := func(id, markings string) string {
		return `{"type":"indicator","id":"` + id + `","pattern":"[domain-name:value = 'a.example']","object_marking_refs":[` + markings + `]}`
	}
	marked := func(definition string) string {
		return `{"objects":[` + indicator("1", `"`+own+`"`) + `,{"type":"marking-definition","id":"` + own + `",` + definition + `}]}`
	}
	const attribute = `{"type":"domain","value":"a.example","to_ids":true}`
	for name, c := range map[string]struct {
		format, text string
		want         federation.TLP
		unresolved   string
	}{
		"name of a definition": {"", marked(`"definition_type":"TLP","name":"TLP:AMBER+STRICT"`), "amber+strict", ""},
		"own definition":       {"", marked(`"definition_type":"tlp","definition":{"tlp":"red"}`), "red", ""},
		"extension":            {"", marked(`"extensions":{"x":{"tlp_2_0":"red"}}`), "red", ""},
		"statement":            {"", marked(`"definition_type":"statement"`), "", ""},
		"no definition":        {"", `{"objects":[` + indicator("1", `"`+own+`"`) + `]}`, "amber+strict", own},
		"twice":                {"", `{"objects":[` + indicator("1", `"`+red+`"`) + `,` + indicator("2", "") + `]}`, "red", ""},
		"own organisation":     {"", `{"Event":{"Object":[{"distribution":"0","Attribute":[` + attribute + `]}]}}`, "amber+strict", ""},
		"column":               {"csv", "value,tlp\na.example,TLP:RED\na.example,green\n", "red", ""},
		"tags":                 {"csv", "value,tags\na.example,\"apt,tlp:red\"\n", "red", ""},
		"tags with spaces":     {"csv", "value,tags\na.example,apt TLP:RED\n", "red", ""},
		"long name":            {"csv", "value,Traffic_Light_Protocol\na.example,red\n", "red", ""},
		"name with a space":    {"csv", "value,TLP Marking\na.example,red\n", "red", ""},
		"unknown word":         {"csv", "value,tlp\na.example,secret\n", "amber+strict", "secret"},
		"empty column":         {"csv", "value,tlp\na.example,\n", "", ""},
	} {
		list, err := feed.Source{Location: "-", Stdin: strings.NewReader(c.text), Format: c.format}.Read(t.Context())
		if err != nil || len(list.Items) != 1 || list.Items[0].TLP != c.want || strings.Join(list.Unresolved, " ") != c.unresolved {
			t.Errorf("%s: got %+v, %v, want the label %q and unresolved %q", name, list, err, c.want, c.unresolved)
		}
	}
}
