package sensor

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// path names a field of a record. [Mapping] describes the notation.
type path struct {
	text         string
	alternatives [][]section
}

// section is a part of a path: names that are separated by dots, and a condition for the objects that have these names.
type section struct {
	names []string
	only  *condition // can be nil
}

// condition requires that a field of an object has one of the values or, if the condition is negated, none of them. If
// the field is a list, its elements are compared one by one, and one equal element is enough for a match.
type condition struct {
	field  path
	values []wildcard // if empty, any value is a match
	text   string     // the values as written
	not    bool
}

// wildcard has the parts of a value between its asterisks, in lower case.
type wildcard []string

// matches reports whether a text in lower case is the value, with any text in place of each asterisk. The values
// <general> and <number> stand for each text of their kind.
func (w wildcard) matches(text string) bool {
	if len(w) == 1 {
		switch w[0] {
		case "<general>":
			return generalName.MatchString(text)
		case "<number>":
			return isCode(strings.ToUpper(text))
		}
		return text == w[0]
	}
	text, ok := strings.CutPrefix(text, w[0])
	for i := 1; ok && i < len(w)-1; i++ {
		_, text, ok = strings.Cut(text, w[i])
	}
	return ok && strings.HasSuffix(text, w[len(w)-1])
}

// parsePath parses the notation of a field.
func parsePath(text string) (path, error) {
	p := path{text: unfolded(text)}
	for _, alternative := range splitAlternatives(text) {
		sections, err := parseSections(strings.TrimSpace(alternative))
		if err != nil {
			return path{}, err
		}
		p.alternatives = append(p.alternatives, sections)
	}
	return p, nil
}

// unfolded returns alternatives without the spaces that YAML puts in place of line breaks.
func unfolded(text string) string { return strings.ReplaceAll(strings.TrimSpace(text), "| ", "|") }

// splitAlternatives splits text at bars that are not in brackets.
func splitAlternatives(text string) []string {
	var all []string
	for more := true; more; {
		var alternative string
		alternative, text, more = cutOutsideBrackets(text, '|')
		all = append(all, alternative)
	}
	return all
}

// cutOutsideBrackets is [strings.Cut] at the first separator that is not in brackets.
func cutOutsideBrackets(text string, separator rune) (before, after string, found bool) {
	depth := 0
	for i, c := range text {
		switch c {
		case '[':
			depth++
		case ']':
			depth--
		case separator:
			if depth == 0 {
				return text[:i], text[i+1:], true
			}
		}
	}
	return text, "", false
}

func parseSections(text string) ([]section, error) {
	var sections []section
	first := true
	for {
		names, rest, conditional := strings.Cut(text, "[")
		s := section{names: strings.Split(names, ".")}
		if first && conditional && names == "" { // a condition for the record itself
			s.names = nil
		}
		first = false
		if slices.Contains(s.names, "") {
			return nil, errors.New("a name between the dots is missing")
		}
		if !conditional {
			return append(sections, s), nil
		}
		inside, after, closed := strings.Cut(rest, "]")
		if !closed {
			return nil, errors.New("the closing bracket is missing")
		}
		only, err := parseCondition(inside)
		if err != nil {
			return nil, err
		}
		s.only = &only
		sections = append(sections, s)
		if after == "" {
			return sections, nil
		}
		if after[0] == '[' { // another condition
			text, first = after, true
			continue
		}
		if text = strings.TrimPrefix(after, "."); text == after {
			return nil, fmt.Errorf("%q must begin with a dot", after)
		}
	}
}

// parseCondition parses "field", "field!", "field=value" or "field!=value". Several values are separated by vertical
// bars, and * in a value stands for any text.
func parseCondition(text string) (condition, error) {
	name, values, hasValues := cutOutsideBrackets(text, '=')
	c := condition{text: unfolded(values)}
	name, c.not = strings.CutSuffix(name, "!")
	var err error
	if c.field, err = parsePath(name); err != nil || !hasValues {
		return c, err
	}
	for value := range strings.SplitSeq(values, "|") {
		c.values = append(c.values, strings.Split(strings.ToLower(strings.TrimSpace(value)), "*"))
	}
	return c, nil
}

// failure returns why the condition does not hold.
func (c condition) failure() string {
	switch {
	case len(c.values) == 0 && c.not:
		return c.field.String() + " has a value"
	case len(c.values) == 0:
		return c.field.String() + " is missing"
	case c.not:
		return c.field.String() + " is " + c.text
	}
	return c.field.String() + " is not " + c.text
}

// holds reports whether the record fulfils the condition.
func (c condition) holds(record node) bool {
	for _, sections := range c.field.alternatives {
		if slices.ContainsFunc(find(record, sections), c.accepts) {
			return !c.not
		}
	}
	return c.not
}

// accepts reports whether a field has one of the values of the condition.
func (c condition) accepts(field node) bool {
	if len(c.values) == 0 {
		return !field.isEmpty()
	}
	text := strings.ToLower(field.scalar())
	return slices.ContainsFunc(c.values, func(w wildcard) bool { return w.matches(text) })
}

// values returns the strings, numbers and booleans of the field as strings, without empty ones. If the path has
// alternatives, it uses the first one that has a value.
func (p path) values(record node) []string {
	for _, sections := range p.alternatives {
		var texts []string
		for _, v := range find(record, sections) {
			if s := v.scalar(); s != "" {
				texts = append(texts, s)
			}
		}
		if len(texts) > 0 {
			return texts
		}
	}
	return nil
}

// value returns the first result of [path.values], or an empty string if there is none.
func (p path) value(record node) string {
	if all := p.values(record); len(all) > 0 {
		return all[0]
	}
	return ""
}

// find returns all values of a field. It looks into each element of a list.
func find(v node, sections []section) []node {
	for len(sections) > 0 && sections[0].names == nil && sections[0].only != nil && v.isObject() {
		if !sections[0].only.holds(v) { // a condition for the record itself needs no list
			return nil
		}
		sections = sections[1:]
	}
	if len(sections) == 1 && sections[0].only == nil { // most paths
		return appendValues(nil, v, sections[0].names)
	}
	found := []node{v}
	for _, s := range sections {
		var next []node
		for _, v := range found {
			next = appendValues(next, v, s.names)
		}
		if found = next; s.only != nil {
			found = nil
			for _, v := range next {
				found = appendValues(found, v.parsed(), nil)
			}
			found = slices.DeleteFunc(found, func(v node) bool { return !s.only.holds(v) })
		}
	}
	return found
}

// appendValues appends the values at a path of names inside v. One key can consist of several names that are joined by
// dots, as in documents of Elasticsearch. A path can lead into a string that contains JSON.
func appendValues(all []node, v node, names []string) []node {
	if len(names) > 0 {
		v = v.parsed()
	}
	switch {
	case v.isList():
		for e := range v.children() {
			all = appendValues(all, e, names)
		}
	case len(names) == 0:
		all = append(all, v)
	case !v.isObject():
	case names[0] == "*":
		fields := map[string]node{}
		for field := range v.children() {
			fields[field.name()] = field
		}
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			all = appendValues(all, fields[name], names[1:])
		}
	case names[0][0] == '*':
		suffix := names[0][1:]
		for field := range v.children() {
			name := bytes.Trim(field.rawName(), `"`)
			if len(name) >= len(suffix) && strings.EqualFold(string(name[len(name)-len(suffix):]), suffix) {
				all = appendValues(all, field, names[1:])
			}
		}
	default:
		for n, before := len(names), len(all); n > 0 && len(all) == before; n-- {
			if inner, ok := v.member(strings.Join(names[:n], ".")); ok {
				all = appendValues(all, inner, names[n:])
			}
		}
	}
	return all
}
