// Package yamlfields reads settings in YAML. In contrast to the YAML library, it reports unknown and invalid fields
// together, each with its path, its value and what is allowed.
package yamlfields

import (
	"encoding"
	"io"
	"iter"
	"reflect"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/auroramesh/auroramesh/internal/kit/yamldoc"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Read reads one YAML document into the value to which v points: a struct with yaml tags, a map, a list or a text. A
// type that implements [encoding.TextUnmarshaler] reads its own values; the text of its error says what is allowed. The
// error of Read is an Invalid fault without fields if the document is empty, is no YAML or exceeds the limits in
// docs/reference/limits.md. Invalid fields are added to wrong; Read stops when there are more than 20.
func Read(r io.Reader, name string, wrong *fault.Fields, v any) error {
	top, err := yamldoc.Parse(r, name)
	if err != nil {
		return err
	}
	read(wrong, "", top, reflect.ValueOf(v).Elem())
	return nil
}

// hasEnough reports whether wrong has more fields than an error lists.
func hasEnough(wrong *fault.Fields) bool { return len(*wrong) > yamldoc.MaxErrors }

func read(wrong *fault.Fields, path string, node *yaml.Node, v reflect.Value) {
	if node.Kind == yaml.AliasNode {
		node = node.Alias
	}
	if node.Kind == yaml.ScalarNode && node.ShortTag() == "!!null" && v.Kind() != reflect.Pointer {
		return // the same as a missing field
	}
	within := func(name string) string { return strings.TrimPrefix(path+"."+name, ".") }
	if text, ok := v.Addr().Interface().(encoding.TextUnmarshaler); ok && node.Kind == yaml.ScalarNode {
		if err := text.UnmarshalText([]byte(node.Value)); err != nil {
			wrong.Add(path, node.Value, err.Error())
		}
		return
	}
	switch v.Kind() {
	case reflect.Pointer: // "alerts:" without fields selects all alerts
		v.Set(reflect.New(v.Type().Elem()))
		read(wrong, path, node, v.Elem())
	case reflect.Struct:
		fields, names := map[string]reflect.Value{}, []string{}
		for i := range v.NumField() {
			if name := v.Type().Field(i).Tag.Get("yaml"); name != "-" {
				fields[name], names = v.Field(i), append(names, name)
			}
		}
		if node.Kind != yaml.MappingNode {
			wrong.Add(path, node.Value, "an object with the fields "+strings.Join(names, ", "))
			return
		}
		for name, value := range entries(wrong, within, node) {
			if field, isKnown := fields[name]; isKnown {
				read(wrong, within(name), value, field)
			} else {
				wrong.Add(within(name), "", "is unknown: use "+strings.Join(names, ", "))
			}
		}
	case reflect.Map:
		if node.Kind != yaml.MappingNode {
			wrong.Add(path, node.Value, "an object with names and values")
			return
		}
		v.Set(reflect.MakeMap(v.Type()))
		for name, value := range entries(wrong, within, node) {
			item := reflect.New(v.Type().Elem()).Elem()
			read(wrong, within(name), value, item)
			v.SetMapIndex(reflect.ValueOf(name), item)
		}
	case reflect.Slice:
		readList(wrong, path, node, v)
	default:
		readText(wrong, path, node, v)
	}
}

// readList reads a list. The path of an object in it contains its index.
func readList(wrong *fault.Fields, path string, node *yaml.Node, v reflect.Value) {
	if node.Kind != yaml.SequenceNode {
		wrong.Add(path, node.Value, "a list such as [a, b]")
		return
	}
	for i, n := range node.Content {
		if hasEnough(wrong) {
			return
		}
		item, at := reflect.New(v.Type().Elem()).Elem(), path
		if item.Kind() == reflect.Struct {
			at += "[" + strconv.Itoa(i) + "]"
		}
		read(wrong, at, n, item)
		v.Set(reflect.Append(v, item))
	}
}

func readText(wrong *fault.Fields, path string, node *yaml.Node, v reflect.Value) {
	switch {
	case node.Kind != yaml.ScalarNode:
		wrong.Add(path, "", "is a single value, no list or object")
	case v.Kind() != reflect.Bool:
		v.SetString(node.Value)
	case !strings.EqualFold(node.Value, "true") && !strings.EqualFold(node.Value, "false"):
		wrong.Add(path, node.Value, "true or false")
	default:
		v.SetBool(strings.EqualFold(node.Value, "true"))
	}
}

// entries returns the names and values of an object in their order. It reports repeated names.
func entries(wrong *fault.Fields, within func(string) string, node *yaml.Node) iter.Seq2[string, *yaml.Node] {
	return func(yield func(string, *yaml.Node) bool) {
		seen := map[string]bool{}
		for i := 0; i+1 < len(node.Content) && !hasEnough(wrong); i += 2 {
			name := node.Content[i].Value
			if seen[name] {
				wrong.Add(within(name), "", "occurs twice: delete one")
			} else if !yield(name, node.Content[i+1]) {
				return
			}
			seen[name] = true
		}
	}
}
