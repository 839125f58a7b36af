package feed_test

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
	"github.com/auroramesh/auroramesh/shared/federation"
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
		"name of a definition":       {"", marked(`"definition_type":"TLP","name":"TLP:AMBER+STRICT"`), "amber+strict", ""},
		"own definition":             {"", marked(`"definition_type":"tlp","definition":{"tlp":"red"}`), "red", ""},
		"extension":                  {"", marked(`"extensions":{"x":{"tlp_2_0":"red"}}`), "red", ""},
		"statement":                  {"", marked(`"definition_type":"statement"`), "", ""},
		"no definition":              {"", `{"objects":[` + indicator("1", `"`+own+`"`) + `]}`, "amber+strict", own},
		"twice":                      {"", `{"objects":[` + indicator("1", `"`+red+`"`) + `,` + indicator("2", "") + `]}`, "red", ""},
		"own organisation":           {"", `{"Event":{"Object":[{"distribution":"0","Attribute":[` + attribute + `]}]}}`, "amber+strict", ""},
		"list of event tags":         {"", `{"Event":{"EventTag":[{"Tag":{"name":"tlp:red"}}],"Attribute":[` + attribute + `]}}`, "red", ""},
		"list of attribute tags":     {"", `{"Event":{"Attribute":[{"AttributeTag":[{"Tag":{"name":"tlp:red"}}],` + attribute[1:] + `]}}`, "red", ""},
		"label in a statement":       {"", marked(`"definition_type":"statement","definition":{"statement":"TLP:RED"}`), "red", ""},
		"own property":               {"", `{"objects":[{"x_acme_tlp":"red",` + indicator("1", "")[1:] + `]}`, "red", ""},
		"number in an extension":     {"", `{"objects":[{"extensions":{"x":{"tlp":4}},` + indicator("1", "")[1:] + `]}`, "red", ""},
		"wide label in an extension": {"", `{"objects":[{"extensions":{"x":{"tlp":"green"}},` + indicator("1", "")[1:] + `]}`, "", ""},
		"repeated property":          {"", `{"objects":[{"x_tlp":"red","x_tlp":"green",` + indicator("1", "")[1:] + `]}`, "red", ""},
		"property of a bundle":       {"", `{"x_tlp":"red","objects":[` + indicator("1", "") + `]}`, "red", ""},
		"other object of a bundle":   {"", `{"objects":[{"type":"note","x_tlp":"red"},` + indicator("1", "") + `]}`, "", ""},
		"tag of IEP":                 {"", `{"Event":{"Tag":[{"name":"iep:traffic-light-protocol=\"RED\""}],"Attribute":[` + attribute + `]}}`, "red", ""},
		"field of an attribute":      {"", `{"Event":{"Attribute":[{"tlp":4,` + attribute[1:] + `]}}`, "red", ""},
		"field inside an object":     {"", `{"Event":{"Object":[{"Attribute":[{"tlp":4,` + attribute[1:] + `]}]}}`, "red", ""},
		"field of an object":         {"", `{"Event":{"Object":[{"tlp":4,"Attribute":[` + attribute + `]}]}}`, "red", ""},
		"field of an event":          {"", `{"tlp":"red","Attribute":[` + attribute + `]}`, "red", ""},
		"field of another attribute": {"", `{"Event":{"Attribute":[{"type":"text","tlp":4},` + attribute + `]}}`, "", ""},
		"related event":              {"", `{"Event":{"RelatedEvent":[{"tlp":4}],"Attribute":[` + attribute + `]}}`, "", ""},
		"two columns":                {"csv", "value,tlp,tlp\na.example,red,green\n", "red", ""},
		"wide classification":        {"csv", "value,classification\na.example,TLP:GREEN\n", "", ""},
		"column of TheHive":          {"csv", "value,tlpLabel\na.example,RED\n", "red", ""},
		"column with a prefix":       {"csv", "value,Indicator TLP\na.example,red\n", "red", ""},
		"number":                     {"csv", "value,tlp\na.example,3\n", "amber+strict", "3"},
		"tag with a dot":             {"csv", "value,label\na.example,['tlp.red']\n", "red", ""},
		"column of MISP":             {"csv", "value,to_ids,event_distribution\na.example,1,Your organisation only\n", "amber+strict", ""},
		"column":                     {"csv", "value,tlp\na.example,TLP:RED\na.example,green\n", "red", ""},
		"tags":                       {"csv", "value,tags\na.example,\"apt,tlp:red\"\n", "red", ""},
		"tags with spaces":           {"csv", "value,tags\na.example,apt TLP:RED\n", "red", ""},
		"long name":                  {"csv", "value,Traffic_Light_Protocol\na.example,red\n", "red", ""},
		"name with a space":          {"csv", "value,TLP Marking\na.example,red\n", "red", ""},
		"unknown word":               {"csv", "value,tlp\na.example,secret\n", "amber+strict", "secret"},
		"empty column":               {"csv", "value,tlp\na.example,\n", "", ""},
	} {
		list, err := feed.Source{Location: "-", Stdin: strings.NewReader(c.text), Format: c.format}.Read(t.Context())
		if err != nil || len(list.Items) != 1 || list.Items[0].TLP != c.want || strings.Join(list.Unresolved, " ") != c.unresolved {
			t.Errorf("%s: got %+v, %v, want the label %q and unresolved %q", name, list, err, c.want, c.unresolved)
		}
	}
}
