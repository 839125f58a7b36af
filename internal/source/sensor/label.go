package sensor

import (
	"bytes"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// addLabels adds the labels at any level of a record and of its envelopes to those around it in the stream. They can
// only restrict the alert, because a wide label on one part says nothing about the other parts.
func (d *draft) addLabels(r *record, f format, around label.Found) {
	if !d.TLP.OrDefault().Valid() {
		return // the record is rejected
	}
	s := labelSearch{Found: around, markings: d.markings, isMISP: f.name == "misp" || r.has("Event")}
	if d.unresolved != "" {
		s.Unresolved = d.unresolved
	}
	if f.mapping != nil {
		s.rule = f.mapping.TLP
	}
	if f.name == Native { // its raw log is not read
		for field := range r.root.children() {
			if !strings.EqualFold(field.name(), "raw_log") {
				s.addSpans(field)
			}
		}
		r = r.envelope
	}
	for ; r != nil; r = r.envelope {
		s.addTree(r.root.tree)
	}
	if d.unresolved = s.Unresolved; s.TLP.Stricter(d.TLP.OrDefault()) {
		if d.TLP = s.TLP; d.trace != nil {
			d.trace("tags and markings at any level")
		}
	}
}

// labelSearch collects the labels of a record.
type labelSearch struct {
	label.Found
	markings label.Markings
	rule     rule // the rule tlp of the mapping
	isMISP   bool
}

// addTree adds the labels in all fields, and in the JSON inside those texts that the mapping has read. Other texts are
// not searched, because an attacker can write them, such as the body of a request.
func (s *labelSearch) addTree(t *tree) {
	s.addSpans(node{tree: t})
	if len(t.embedded) == 0 {
		return
	}
	for _, i := range slices.Sorted(maps.Keys(t.embedded)) {
		if inner := t.embedded[i]; inner != nil {
			s.addTree(inner)
		}
	}
}

// addSpans adds the labels in a value and in all fields inside it.
func (s *labelSearch) addSpans(n node) {
	t := n.tree
	for i := n.index; i < t.spans[n.index].next; i++ {
		field := node{tree: t, index: i}
		name := bytes.Trim(field.rawName(), `"`)
		if t.hasEscapedName && len(name) > 0 {
			name = []byte(field.name())
		}
		last := name[bytes.LastIndexByte(name, '.')+1:]
		switch kind := label.FieldOf(name); {
		case kind != label.Other:
			s.addField(field, kind, string(last))
		case s.isMISP && bytes.EqualFold(last, []byte("distribution")):
			s.AddDistribution(field.scalar())
		case bytes.EqualFold(last, []byte("customFields")): // of TheHive
			for pair := range field.children() {
				s.addPair(pair)
			}
		}
	}
}

// addField adds the value of a field, or all values inside it.
func (s *labelSearch) addField(field node, kind label.Field, name string) {
	for i := field.index; i < field.tree.spans[field.index].next; i++ {
		switch inner := (node{tree: field.tree, index: i}); inner.raw()[0] {
		case '{':
			if kind == label.Tags {
				s.addPair(inner)
			}
		case 't': // a set such as {"tlp:red": true}
			if i > field.index {
				s.Add(min(kind, label.Hint), inner.name(), s.markings)
			}
		case '[', 'f', 'n':
		case '"':
			s.addValue(kind, name, inner.scalar(), strings.Trim(inner.scalar(), "0123456789") == "")
		default:
			s.addValue(kind, name, strings.TrimSuffix(inner.scalar(), ".0"), true)
		}
	}
}

// addPair adds a tag such as {"name": "tlp", "value": "red"}, as OCSF and AWS write it, or the parts of a taxonomy of
// MISP, such as {"namespace": "tlp", "predicate": "red"}.
func (s *labelSearch) addPair(tag node) {
	for _, key := range []string{"name", "key", "namespace"} {
		kind := label.FieldOf(tag.text(key))
		if kind < label.Hint {
			continue
		}
		for _, name := range []string{"value", "values", "predicate"} {
			if value, ok := tag.member(name); ok {
				s.addField(value, kind, tag.text(key))
			}
		}
	}
}

// addValue adds one value of a field. The translations of the mapping apply at any level to fields with the name that
// its rule reads.
func (s *labelSearch) addValue(kind label.Field, name, text string, isNumber bool) {
	translation, isTranslated := s.rule.translate(text)
	isTranslated = isTranslated &&
		slices.ContainsFunc(s.rule.paths(), func(p path) bool { return p.endsWith(name) })
	if isTranslated {
		s.AddValue(translation, nil)
	}
	switch {
	case isNumber && isTranslated:
	case isNumber && kind == label.Level:
		s.AddNumber(text, s.markings)
	default:
		s.Add(kind, text, s.markings)
	}
}

// endsWith reports whether an alternative of the path ends with a name. Letter case does not matter.
func (p path) endsWith(name string) bool {
	return slices.ContainsFunc(p.alternatives, func(sections []section) bool {
		names := sections[len(sections)-1].names
		return len(names) > 0 && strings.EqualFold(names[len(names)-1], name)
	})
}

// labelsBeforeList returns the labels in the start of an object, which ends with the bracket that opens its list of
// records. depth is the number of objects around the list.
func labelsBeforeList(start []byte, depth int, markings label.Markings) label.Found {
	s := labelSearch{markings: markings}
	if data := slices.Concat(start, []byte("]"), bytes.Repeat([]byte("}"), depth)); checkObject(data) == nil {
		if root, err := parseTree(data); err == nil { // only the records must be valid
			s.addTree(root.tree)
		}
	}
	return s.Found
}

// syslogParameter matches a parameter in the structured data of RFC 5424.
var syslogParameter = regexp.MustCompile(` ([^ ="\]]+)="((?:[^"\\]|\\.)*)"`)

// labelInHeader returns the strictest label in the structured data of a syslog header if it forbids sharing, and an
// empty text otherwise. An unknown marking is returned as it is.
func labelInHeader(header string) string {
	if !strings.Contains(header, `="`) {
		return ""
	}
	var found label.Found
	for _, m := range syslogParameter.FindAllStringSubmatch(header, -1) {
		found.AddField(m[1], m[2])
	}
	switch {
	case found.TLP.OrDefault().Shareable():
		return ""
	case found.Unresolved != "" && found.TLP != federation.TLPRed:
		return found.Unresolved
	}
	return string(found.TLP)
}

// withLabelOfHeader returns a JSON object with the result of [labelInHeader] as its first field. The object may have
// a further field with that name, because the strictest counts.
func withLabelOfHeader(header, object []byte) []byte {
	text := labelInHeader(string(header))
	if text == "" || !bytes.Contains(object, []byte(":")) { // an empty object is no record
		return object
	}
	value, err := json.Marshal(text)
	if err != nil { // any text can be encoded
		return object
	}
	return slices.Concat([]byte(`{"tlp":`), value, []byte(","), object[1:])
}

// setField sets a field of a line or row. If a field with labels is repeated, the strictest value stays.
func setField(fields map[string]string, name, value string) {
	fields[name] = label.StricterValue(name, fields[name], value)
}

// defineMarking adds the record to markings if it is a marking definition of STIX.
func (r *record) defineMarking(markings label.Markings) {
	text := r.root.text
	if markings == nil || string(r.fields["type"]) != `"marking-definition"` {
		return
	}
	d := label.Definition{ID: text("id"), Type: text("definition_type"), Texts: []string{text("name")}, JSON: r.data}
	for i := range r.root.tree.spans {
		if field := (node{tree: r.root.tree, index: int32(i)}); bytes.HasPrefix(field.rawName(), []byte(`"tlp`)) {
			d.Texts = append(d.Texts, field.scalar())
		}
	}
	markings.Define(d)
}
