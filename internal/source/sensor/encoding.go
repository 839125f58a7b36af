package sensor

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// encoding is a further form in which a product writes its records, such as CEF. It only says where the fields are, so
// that the rules of its mapping apply to all forms.
type encoding struct {
	When []string `yaml:"when"`
	// Line divides a line of text into the fields that When and Fields read. It can be nil.
	Line *lineRule `yaml:"line"`
	// Prefixes are texts that the encoding puts before the names of fields.
	Prefixes []string   `yaml:"prefixes"`
	Fields   fieldRules `yaml:"fields"`

	when []condition
}

// UnmarshalYAML implements yaml.Unmarshaler.
func (e *encoding) UnmarshalYAML(node *yaml.Node) error {
	if err := checkKeys(node, "when", "line", "prefixes", "fields"); err != nil {
		return err
	}
	type plain encoding
	return node.Decode((*plain)(e))
}

// fieldRules defines fields by other fields. Its keys are in lower case.
type fieldRules map[string]fieldRule

// fieldRule gives a field the first value of its rule that matches the pattern.
type fieldRule struct {
	rule
	pattern pattern // its last group is the value; it can be zero
}

// UnmarshalYAML implements yaml.Unmarshaler.
func (all *fieldRules) UnmarshalYAML(node *yaml.Node) error {
	if node.Kind != yaml.MappingNode {
		return fmt.Errorf("line %d: fields must be an object, such as {user: suser}", node.Line)
	}
	*all = fieldRules{}
	for pair := range slices.Chunk(node.Content, 2) {
		f, err := readFieldRule(*pair[1])
		if err != nil {
			return err
		}
		(*all)[strings.ToLower(pair[0].Value)] = f
	}
	return nil
}

func readFieldRule(node yaml.Node) (f fieldRule, err error) {
	if node.Kind == yaml.MappingNode {
		if err := checkKeys(&node, "from", "pattern", "values", "otherwise"); err != nil {
			return f, err
		}
		var ofRule []*yaml.Node
		for pair := range slices.Chunk(node.Content, 2) {
			if pair[0].Value != "pattern" {
				ofRule = append(ofRule, pair...)
			} else if err := f.pattern.UnmarshalYAML(pair[1]); err != nil {
				return f, err
			}
		}
		node.Content = ofRule
	}
	err = f.UnmarshalYAML(&node)
	return f, err
}

// paths returns the fields that the rules read.
func (all fieldRules) paths() (paths []path) {
	for _, f := range all {
		for r := &f.rule; r != nil; r = r.Otherwise {
			paths = append(paths, r.paths()...)
		}
	}
	return paths
}

// text returns the value of the field, or an empty string.
func (f fieldRule) text(record node) string {
	for r := &f.rule; r != nil; r = r.Otherwise {
		for _, v := range r.values(record) {
			if f.pattern.re != nil {
				groups := f.pattern.re.FindStringSubmatch(v)
				if groups == nil {
					continue
				}
				v = groups[len(groups)-1]
			}
			if translated, ok := r.translate(v); ok {
				return translated
			}
			return v
		}
	}
	return ""
}

// view adds fields to a record. It computes a field only when a rule reads it, because most records are skipped.
type view struct {
	record   node
	fields   fieldRules
	prefixes []string
}

// withFields returns a record with further fields, which hide its own fields with the same names.
func withFields(record node, fields fieldRules, prefixes []string) node {
	if len(fields)+len(prefixes) > 0 {
		record.view = &view{record, fields, prefixes}
	}
	return record
}

// member implements [node.member].
func (v *view) member(name string) (found node, ok bool) {
	if f, ok := v.fields[strings.ToLower(name)]; ok {
		text := f.text(v.record)
		if text == "" {
			return found, false
		}
		data := appendString(make([]byte, 0, len(text)+len(`""`)), text)
		return node{tree: &tree{data: data, spans: []span{{end: int32(len(data)), next: 1}}}}, true
	}
	for _, prefix := range v.prefixes {
		if found, ok = v.record.member(prefix + name); ok {
			return found, true
		}
	}
	return v.record.member(name)
}

// view returns a record as the rules of the mapping see it. e is its encoding, or nil.
func (m *Mapping) view(record node, e *encoding) node {
	if e != nil {
		record = withFields(record, e.Fields, e.Prefixes)
	}
	return withFields(record, m.Fields, nil)
}

// encodedFormat returns the format for an encoding of the mapping.
func (m *Mapping) encodedFormat(e *encoding) format {
	return format{
		name: Format(m.Format), mapping: m, encoding: e, carries: m.Carries.paths(),
		fits:  func(r *record) bool { return matches(r.root, e.when) },
		apply: func(r *record, d *draft) string { return m.mapRecord(m.view(r.root, e), d) },
	}
}

// ofVendor returns the format of the vendor whose encoding a record has, or else its general format.
func (o Options) ofVendor(r *record, general format) format {
	if general.name != cefFormat && general.name != "leef" || slices.Contains(o.Mappings, general.mapping) {
		return general
	}
	for _, mappings := range [][]*Mapping{o.Mappings, builtIn()} {
		for _, m := range mappings {
			for _, f := range m.encoded {
				if f.fits(r) {
					return f
				}
			}
		}
	}
	return general
}

// searchEncoded is [Options.search] with the encodings of the formats. They come last, because the alert of a SIEM can
// have the fields of a firewall too.
func (o Options) searchEncoded(r *record, all []format) (*record, format, error) {
	found, f, err := o.search(r, all, maxEnvelopes)
	if err != nil || o.version >= version040 {
		return found, f, err
	}
	if f.apply != nil {
		return found, o.ofVendor(found, f), nil
	}
	var encoded []format
	for _, f := range all {
		if f.mapping != nil {
			encoded = append(encoded, f.mapping.encoded...)
		}
	}
	if len(encoded) == 0 {
		return found, f, nil
	}
	return o.search(r, encoded, maxEnvelopes)
}
