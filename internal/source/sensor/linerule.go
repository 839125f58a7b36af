package sensor

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// lineRule says how a line of text is divided into fields.
type lineRule struct {
	// Contains has texts of which a line must contain one, unless it is empty.
	Contains []string `yaml:"contains"`
	// Pattern must match the message or the whole line, unless it is nil. Its named groups are fields.
	Pattern *pattern `yaml:"pattern"`
	// Pairs is the text between a key and its value, or empty if the message has no such pairs.
	Pairs string `yaml:"pairs"`
	// Columns has the position of each field, from 1.
	Columns map[string]int `yaml:"columns"`
	// Separators are the texts between two pairs or columns.
	Separators []string `yaml:"separators"`
	// Extract has patterns that may match the message. Their named groups are fields.
	Extract []pattern `yaml:"extract"`

	columns         []string  // the keys of Columns, by position
	beginsSeparator [256]bool // by byte
}

// UnmarshalYAML implements yaml.Unmarshaler.
func (l *lineRule) UnmarshalYAML(node *yaml.Node) error {
	if err := checkKeys(node, "contains", "pattern", "pairs", "columns", "separators", "extract"); err != nil {
		return err
	}
	type plain lineRule
	if err := node.Decode((*plain)(l)); err != nil {
		return err
	}
	l.columns = slices.SortedFunc(maps.Keys(l.Columns), func(a, b string) int {
		return cmp.Or(cmp.Compare(l.Columns[a], l.Columns[b]), cmp.Compare(a, b))
	})
	switch hasColumns := len(l.columns) > 0; {
	case l.Pattern == nil && l.Pairs == "" && !hasColumns:
		return fmt.Errorf("line %d: one of pattern, pairs and columns is required", node.Line)
	case l.Pairs != "" && hasColumns:
		return fmt.Errorf("line %d: use either pairs or columns", node.Line)
	case hasColumns && l.Columns[l.columns[0]] < 1:
		return fmt.Errorf("line %d: invalid position %d of the column %q: the first column is 1", node.Line,
			l.Columns[l.columns[0]], l.columns[0])
	case slices.Contains(l.Separators, ""):
		return fmt.Errorf(`line %d: invalid separator "": use at least one character`, node.Line)
	case len(l.Separators) > 0:
	case hasColumns:
		l.Separators = []string{","}
	default:
		l.Separators = []string{" ", "\t"}
	}
	for _, s := range l.Separators {
		l.beginsSeparator[s[0]] = true
	}
	return nil
}

// extracts reports whether a condition reads a field of Extract.
func (l *lineRule) extracts(c condition) bool {
	for _, field := range c.field.fields() {
		isField := func(name string) bool {
			return strings.EqualFold(name, strings.Trim(field, ".")) && name != "" || strings.Contains(field, "*")
		}
		if slices.ContainsFunc(l.Extract, func(p pattern) bool { return slices.ContainsFunc(p.re.SubexpNames(), isField) }) {
			return true
		}
	}
	return false
}

// pattern is a regular expression whose named groups are fields.
type pattern struct{ re *regexp.Regexp }

// UnmarshalYAML implements yaml.Unmarshaler.
func (p *pattern) UnmarshalYAML(node *yaml.Node) (err error) {
	if node.Kind != yaml.ScalarNode {
		return fmt.Errorf("line %d: a pattern is a regular expression in single quotes", node.Line)
	}
	if p.re, err = regexp.Compile(node.Value); err != nil {
		return fmt.Errorf("line %d: invalid pattern: %w", node.Line, err)
	}
	return nil
}

// addGroups adds the named groups, and reports whether the pattern matches.
func (p pattern) addGroups(to *lineFields, text string) bool {
	groups := p.re.FindStringSubmatch(text)
	for i, value := range groups {
		if name := p.re.SubexpNames()[i]; name != "" && value != "" {
			to.add(name, value)
		}
	}
	return groups != nil
}

// separatorAt returns the length of the separator with which a text begins, or 0.
func (l *lineRule) separatorAt(text string) int {
	for _, s := range l.Separators {
		if text != "" && text[0] == s[0] && strings.HasPrefix(text, s) {
			return len(s)
		}
	}
	return 0
}

// addColumns adds the columns that the text has. As in CSV, a column in quotes can contain separators.
func (l *lineRule) addColumns(to *lineFields, text string) {
	value, position := "", 0
	for _, name := range l.columns {
		for wanted := l.Columns[name]; position < wanted; position++ {
			if text == "" {
				return
			}
			var end int
			if value, end = l.quoted(text, '"'); end == 0 {
				end = l.nextSeparator(text)
				value = text[:end]
			}
			text = text[end+l.separatorAt(text[end:]):]
		}
		to.add(name, value)
	}
}

// nextSeparator returns the position of the first separator in a text, or the length of the text.
func (l *lineRule) nextSeparator(text string) int {
	for i := range len(text) {
		if l.beginsSeparator[text[i]] && l.separatorAt(text[i:]) > 0 {
			return i
		}
	}
	return len(text)
}

// quoted returns the value in quotes with which a text begins, and its length with the quotes. The length is 0 unless a
// separator or nothing follows. escape is the character before a quote that is part of the value.
func (l *lineRule) quoted(text string, escape byte) (value string, size int) {
	if !strings.HasPrefix(text, `"`) {
		return "", 0
	}
	var before []byte // the value up to the last escape
	for start, i := 1, 1; i < len(text); i++ {
		switch {
		case text[i] == escape && i+1 < len(text) && (text[i+1] == '"' || text[i+1] == escape):
			before, start = append(before, text[start:i]...), i+1
			i++
		case text[i] != '"':
		case i+1 == len(text) || l.separatorAt(text[i+1:]) > 0:
			return string(before) + text[start:i], i + 1
		default:
			return "", 0
		}
	}
	return "", 0
}

// addPairs adds the keys and values of a text, and ignores the words before the first key. A value without quotes ends
// before the next key. Only after an equals sign can quotes hide a key: products that write "key: value" do not escape
// the quotes of an attacker.
func (l *lineRule) addPairs(to *lineFields, text string) {
	key := l.keyAt(text)
	for ; key == "" && text != ""; key = l.keyAt(text) {
		_, text, _ = strings.Cut(text, " ")
	}
	for key != "" && !to.isFull() {
		text = text[len(key)+len(l.Pairs):]
		value, size := l.quoted(text, '\\')
		end, rest, next := 0, "", ""
		if l.Pairs == "=" {
			end = size
		}
		for ; end < len(text); end++ {
			if end += l.nextSeparator(text[end:]); end == len(text) {
				break
			}
			rest = strings.TrimPrefix(text[end+l.separatorAt(text[end:]):], " ")
			if next = l.keyAt(rest); next != "" {
				break
			}
		}
		if size == 0 || end < size {
			value = text[:end]
			if n := len(value); n > 0 && l.separatorAt(value[n-1:]) > 0 {
				value = value[:n-1]
			}
		}
		to.add(key, value)
		key, text = next, rest
	}
}

// keyAt returns the key with which a text begins, or an empty string. A key can contain spaces if they separate no
// pairs.
func (l *lineRule) keyAt(text string) string {
	const maxKey = 64
	for i := range min(len(text), maxKey) {
		if text[i] == l.Pairs[0] && strings.HasPrefix(text[i:], l.Pairs) {
			return text[:i]
		}
		if !isKeyCharacter(text[i], i == 0) && (i == 0 || text[i] != ' ' || l.separatorAt(" ") > 0) {
			break
		}
	}
	return ""
}
