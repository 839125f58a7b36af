package label_test

import (
	"testing"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestTagsAreReadInEverySpelling(t *testing.T) {
	for tag, want := range map[string]federation.TLP{
		"tlp:white": "clear", "TLP:CLEAR": "clear", "TLP_GREEN": "green", "tlp-red": "red", "TLP RED": "red",
		"TLP:AMBER+STRICT": "amber+strict", "tlp:amber-strict": "amber+strict", `tlp:"red"`: "red",
		label.STIXID(federation.TLPRed):                            "red",
		"marking-definition--5e57c739-391a-4eb3-b6be-7d15ca92d5ed": "red",
		"red": "", "tlpdb": "", "tlp:ex:chr": "", "malware": "",
	} {
		var f label.Found
		if f.AddTag(tag, nil); f != (label.Found{TLP: want}) {
			t.Errorf("%q: got %+v, want %q", tag, f, want)
		}
	}
}

func TestUnknownMarkingStaysUntilItIsDefinedOrOverridden(t *testing.T) {
	const id = "marking-definition--00000000-0000-4000-8000-000000000001"
	var wrong fault.Fields
	for name, c := range map[string]struct {
		flags []string
		label.Definition
		want label.Found
	}{
		"no definition": {want: label.Found{TLP: "amber+strict", Unresolved: id}},
		"own red":       {nil, label.Definition{ID: id, Type: "tlp", Texts: []string{"red"}}, label.Found{TLP: "red"}},
		"statement":     {nil, label.Definition{ID: id, Type: "statement"}, label.Found{TLP: "green"}},
		"unknown level": {nil, label.Definition{ID: id, Texts: []string{"TLP:BLACK"}}, label.Found{TLP: "amber+strict", Unresolved: id}},
		"override":      {[]string{id + "=amber"}, label.Definition{ID: id, Texts: []string{"red"}}, label.Found{TLP: "amber"}},
		"harmless":      {flags: []string{id + "=none"}, want: label.Found{TLP: "green"}},
	} {
		m := label.ParseMarkings(&wrong, c.flags)
		m.Define(c.Definition)
		var f label.Found
		f.AddTag(id, m)
		if f.AddTag("tlp:green", m); f != c.want {
			t.Errorf("%s: got %+v, want %+v", name, f, c.want)
		}
	}
	if label.ParseMarkings(&wrong, []string{"red", id + "=black"}); len(wrong) != 2 {
		t.Errorf("invalid flags: got %+v, want two", wrong)
	}
}

func TestSourceCannotRedefineStandardMarking(t *testing.T) {
	m, red := label.Markings{}, label.STIXID(federation.TLPRed)
	m.Define(label.Definition{ID: red, Type: "statement"})
	var f label.Found
	if f.AddValue(red, m); f.TLP != federation.TLPRed {
		t.Errorf("got %+v, want red", f)
	}
}
