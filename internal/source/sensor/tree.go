package sensor

import (
	"bytes"
	"encoding/json"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"
)

// tree is an index of the values in a JSON text. It needs 20 bytes per value, whereas maps need up to several hundred.
type tree struct {
	data           []byte
	spans          []span // in the order of the text
	hasEscapedName bool   // the name of a field contains a backslash
	// lengths has a bit for the length of each name, by its first letter. It shows quickly that a field is missing.
	lengths [32]uint32
	// embedded caches the trees of strings that contain JSON, by index. Their texts have embeddedSize bytes.
	embedded     map[int32]*tree
	embeddedSize int
}

// span is the position of a value in a [tree].
type span struct {
	name, nameEnd int32 // the bytes of its name with the quotes, if it is a field of an object
	start, end    int32 // the bytes of the value
	next          int32 // the index of the first span that is not inside the value
}

// node is a value in a [tree].
type node struct {
	tree  *tree
	index int32
	view  *view // further fields of an object, or nil
}

// parseTree returns the outermost value of data, which must be valid JSON. It returns an error if data exceeds a limit.
func parseTree(data []byte) (node, error) { return new(tree).parse(data) }

// parse is [parseTree] with the memory of t, whose earlier nodes become invalid.
func (t *tree) parse(data []byte) (node, error) {
	if len(data) > MaxRecord {
		return node{}, tooLarge(len(data), MaxRecord)
	}
	most := 1 // every further value follows one of these characters
	for _, c := range []byte(",[{") {
		most += bytes.Count(data, []byte{c})
	}
	*t = tree{data: data, spans: slices.Grow(t.spans[:0], min(most, maxValues))}
	_, err := t.add(span{start: t.skipSeparators(0)}, 0)
	return node{tree: t}, err
}

// add adds the value at s.start and all values inside it, and returns its end. depth is the number of objects and lists
// around the value.
func (t *tree) add(s span, depth int) (end int32, err error) {
	if len(t.spans) == maxValues {
		return 0, exceeded(maxValues, "values")
	}
	index := len(t.spans)
	t.spans = append(t.spans, s)
	switch t.data[s.start] {
	case '{', '[':
		s.end, err = t.addChildren(s.start, depth+1)
	case '"':
		s.end = t.stringEnd(s.start)
	default: // a number, true, false or null
		for s.end = s.start; int(s.end) < len(t.data) && !isSpace(t.data[s.end]) && !isEndOfValue(t.data[s.end]); {
			s.end++
		}
	}
	s.next = int32(len(t.spans))
	t.spans[index] = s
	return s.end, err
}

// addChildren adds the values inside the object or list at start, and returns its end.
func (t *tree) addChildren(start int32, depth int) (end int32, err error) {
	if depth > maxDepth {
		return 0, errTooDeep
	}
	end = start + 1
	for n := 0; err == nil; n++ {
		child := span{start: t.skipSeparators(end)}
		if isEndOfValue(t.data[child.start]) {
			return child.start + 1, nil
		}
		if t.data[start] == '{' {
			if n == maxFields {
				return 0, exceeded(maxFields, "fields in one object")
			}
			child.name, child.nameEnd = child.start, t.stringEnd(child.start)
			child.start = t.skipSeparators(child.nameEnd)
			t.lengths[t.data[child.name+1]%32] |= 1 << ((child.nameEnd - child.name - int32(len(`""`))) % 32)
			t.hasEscapedName = t.hasEscapedName || bytes.IndexByte(t.data[child.name:child.nameEnd], '\\') >= 0
		}
		end, err = t.add(child, depth)
	}
	return 0, err
}

func isEndOfValue(c byte) bool { return c == ',' || c == ']' || c == '}' }

// skipSeparators returns the position of the first byte from i on that is no white space, comma or colon.
func (t *tree) skipSeparators(i int32) int32 {
	for isSpace(t.data[i]) || t.data[i] == ',' || t.data[i] == ':' {
		i++
	}
	return i
}

// stringEnd returns the position after the string that begins at i.
func (t *tree) stringEnd(i int32) int32 {
	for i++; t.data[i] != '"'; i++ {
		if t.data[i] == '\\' {
			i++
		}
	}
	return i + 1
}

// raw returns the value as JSON.
func (n node) raw() []byte {
	s := n.tree.spans[n.index]
	return n.tree.data[s.start:s.end:s.end]
}

// rawName returns the name of a field as JSON.
func (n node) rawName() []byte {
	s := n.tree.spans[n.index]
	return n.tree.data[s.name:s.nameEnd]
}

func (n node) name() string   { return unquote(n.rawName()) }
func (n node) isObject() bool { return n.raw()[0] == '{' }
func (n node) isList() bool   { return n.raw()[0] == '[' }

// children returns the fields of an object or the elements of a list.
func (n node) children() iter.Seq[node] {
	return func(yield func(node) bool) {
		spans := n.tree.spans
		for i := n.index + 1; i < spans[n.index].next; i = spans[i].next {
			if !yield(node{tree: n.tree, index: i}) {
				return
			}
		}
	}
}

// member returns the last field of an object with the given name. If no name is equal, it ignores letter case.
func (n node) member(name string) (found node, ok bool) {
	if n.view != nil {
		return n.view.member(name)
	}
	const longestEscape = len(`\u0061`)
	t, isExact, longest := n.tree, false, len(name)
	if t.hasEscapedName {
		longest *= longestEscape
	} else if name != "" && name[0] < utf8.RuneSelf && t.lengths[name[0]%32]&(1<<(len(name)%32)) == 0 {
		return found, false
	}
	for i := n.index + 1; i < t.spans[n.index].next; i = t.spans[i].next {
		s := &t.spans[i]
		if size := int(s.nameEnd-s.name) - len(`""`); size < len(name) || size > longest {
			continue
		}
		child, key := node{tree: t, index: i}, t.data[s.name+1:s.nameEnd-1]
		if t.hasEscapedName && bytes.IndexByte(key, '\\') >= 0 {
			key = []byte(child.name())
		}
		switch {
		case string(key) == name:
			found, ok, isExact = child, true, true
		case !isExact && len(key) == len(name) && strings.EqualFold(string(key), name):
			found, ok = child, true
		}
	}
	return found, ok
}

// scalar returns a text, number or boolean as trimmed text, and an empty text for anything else.
func (n node) scalar() string {
	switch raw := n.raw(); raw[0] {
	case '"':
		return strings.TrimSpace(unquote(raw))
	case '{', '[', 'n':
		return ""
	default:
		return string(raw)
	}
}

// parsed returns the object or list that a string contains as JSON. It returns any other value unchanged, and also
// strings from which on a record has more than [maxText] bytes of such JSON.
func (n node) parsed() node {
	t, raw := n.tree, n.raw()
	if raw[0] != '"' || raw[1] != '{' && raw[1] != '[' {
		return n
	}
	inner, isCached := t.embedded[n.index]
	if !isCached && t.embeddedSize+len(raw) <= maxText && len(t.embedded) < maxFields {
		if data := []byte(unquote(raw)); json.Valid(data) {
			if root, err := parseTree(data); err == nil { // otherwise it stays a text
				inner, root.tree.embeddedSize = root.tree, maxText
			}
		}
		if t.embedded == nil {
			t.embedded = map[int32]*tree{}
		}
		t.embedded[n.index], t.embeddedSize = inner, t.embeddedSize+len(raw)
	}
	if inner == nil {
		return n
	}
	return node{tree: inner}
}

// isEmpty reports whether the value is null or a blank text.
func (n node) isEmpty() bool { return !n.isObject() && !n.isList() && n.scalar() == "" }

// unquote returns the text of a valid JSON string.
func unquote(raw []byte) string {
	if bytes.IndexByte(raw, '\\') < 0 && utf8.Valid(raw) {
		return string(raw[1 : len(raw)-1])
	}
	var s string
	_ = json.Unmarshal(raw, &s) // it is a valid string
	return s
}
